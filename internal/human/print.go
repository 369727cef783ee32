// Package human parses times, ages and sizes as people type them, and prints these, counts, names and tables.
// It hides how they look, which is the same in the command, the server, the demo and the errors of a store.
package human

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// Plural writes a count with its noun: "1 record", "2 records". Without the second form an s makes it.
func Plural[N int | int64 | uint64](n N, one string, many ...string) string {
	switch {
	case n == 1:
		return "1 " + one
	case len(many) > 0:
		return fmt.Sprintf("%d %s", n, many[0])
	}
	return fmt.Sprintf("%d %ss", n, one)
}

// Seconds writes a duration.
func Seconds(d time.Duration) string {
	return strconv.FormatFloat(d.Seconds(), 'f', 3, 64) + " s"
}

// Age writes an age as it is given in settings, such as 30d or 1h30m.
func Age(d time.Duration) string {
	const day = 24 * time.Hour
	days, text := d/day, ""
	if days > 0 {
		text = strconv.FormatInt(int64(days), 10) + "d"
	}
	rest := d % day
	if rest == 0 {
		return text
	}
	clock := rest.String()
	if strings.HasSuffix(clock, "m0s") {
		clock = strings.TrimSuffix(clock, "0s")
	}
	if strings.HasSuffix(clock, "h0m") {
		clock = strings.TrimSuffix(clock, "0m")
	}
	return text + clock
}

// Table lines up columns; the rows hold tab separated cells. A column whose first cell begins with ">" is set to the right.
func Table(w io.Writer, rows ...string) {
	var widths []int
	right := map[int]bool{}
	cells := make([][]string, len(rows))
	for i, row := range rows {
		cells[i] = strings.Split(row, "\t")
		for k, cell := range cells[i] {
			cell = Visible(cell)
			if cells[i][k] = cell; i == 0 && strings.HasPrefix(cell, ">") {
				right[k], cells[i][k] = true, cell[1:]
			}
			if k == len(widths) {
				widths = append(widths, 0)
			}
			widths[k] = max(widths[k], utf8.RuneCountInString(cells[i][k]))
		}
	}
	for _, row := range cells {
		var line strings.Builder
		for k, cell := range row {
			pad := strings.Repeat(" ", widths[k]-utf8.RuneCountInString(cell))
			if right[k] {
				line.WriteString(pad + cell + "  ")
			} else {
				line.WriteString(cell + pad + "  ")
			}
		}
		fmt.Fprintln(w, strings.TrimRight(line.String(), " "))
	}
}

// Seqs writes which records there are: "none", "seq 7" or "seq 7 to 9".
func Seqs(first, last uint64) string {
	switch {
	case last < first || last == 0:
		return "none"
	case first == last:
		return fmt.Sprintf("seq %d", first)
	}
	return fmt.Sprintf("seq %d to %d", first, last)
}
