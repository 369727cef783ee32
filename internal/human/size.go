package human

import (
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"
)

// Size writes a number of bytes.
func Size(n int64) string { return strings.Replace(SizeCell(n), ".0 ", " ", 1) }

// SizeCell writes a number of bytes for a column, where all have the same number of decimals.
func SizeCell(n int64) string {
	if n < 1<<10 {
		return strconv.FormatInt(n, 10) + " B"
	}
	v, unit := float64(n)/(1<<10), "KiB"
	for _, next := range []string{"MiB", "GiB", "TiB", "PiB", "EiB"} {
		if v < 1<<10 {
			break
		}
		v, unit = v/(1<<10), next
	}
	return strconv.FormatFloat(v, 'f', 1, 64) + " " + unit
}

// FineSize writes a number of bytes for a sentence that compares sizes. It counts in MiB up to 10 GiB, so that sizes
// which differ by one file still look different.
func FineSize(n int64) string {
	switch {
	case n >= 10<<30:
		return fmt.Sprintf("%.1f GiB", float64(n)/(1<<30))
	case n >= 1<<20:
		return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20))
	}
	return fmt.Sprintf("%.1f KiB", float64(n)/(1<<10))
}

// sizeUnit is a unit of a size.
type sizeUnit struct {
	name  string
	bytes int64
}

// sizeUnits has all units, the largest of each family first.
var sizeUnits = []sizeUnit{
	{"TiB", 1 << 40},
	{"GiB", 1 << 30},
	{"MiB", 1 << 20},
	{"KiB", 1 << 10},
	{"TB", 1e12},
	{"GB", 1e9},
	{"MB", 1e6},
	{"KB", 1e3},
	{"B", 1},
}

// ParseSize reads a number of bytes, with or without a unit: 64MiB, 1.5 GB, 1000.
func ParseSize(text string) (int64, error) {
	number := strings.TrimRight(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ")
	unit, bytes := text[len(number):], int64(1)
	number = strings.TrimSpace(number)
	if unit != "" && number != "" {
		i := slices.IndexFunc(sizeUnits, func(u sizeUnit) bool { return strings.EqualFold(u.name, unit) })
		if i < 0 {
			return 0, fmt.Errorf("must be a size in B, KB, MB, GB or TB (powers of 1000) "+
				"or KiB, MiB, GiB or TiB (powers of 1024), not in %q", unit)
		}
		bytes = sizeUnits[i].bytes
	}
	wrong := errors.New(`must be a size such as "64MiB", "64MB" or a number of bytes`)
	if strings.Trim(number, "0123456789.") != "" {
		return 0, wrong
	}
	n, ok := new(big.Rat).SetString(number)
	if !ok {
		return 0, wrong
	}
	n.Mul(n, new(big.Rat).SetInt64(bytes))
	switch {
	case !n.IsInt():
		return 0, errors.New("must be a size in whole bytes")
	case !n.Num().IsInt64():
		return 0, errors.New("must be a size below 8 EiB")
	}
	return n.Num().Int64(), nil
}

// ExactSize writes a size so that ParseSize gives it back.
func ExactSize(n int64) string {
	for _, u := range sizeUnits[:4] {
		if n > 0 && n%u.bytes == 0 {
			return strconv.FormatInt(n/u.bytes, 10) + u.name
		}
	}
	return strconv.FormatInt(n, 10)
}
