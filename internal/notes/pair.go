package notes

import (
	"fmt"
	"io"
	"strings"

	"github.com/aof2/aof/internal/fsys"
)

// PairName is the file that marks the directory of a machine of a pair, for commands that are given neither its bucket
// nor its lease. It is plain text, and its first line is the machine's name.
const PairName = "pair.txt"

// PairMachine returns the name in the file, or "" if the directory has none that can be read.
func PairMachine(fsy fsys.FS) string {
	f, err := fsy.Open(PairName)
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }() // it was only read
	text, _ := io.ReadAll(io.NewSectionReader(f, 0, 1<<10))
	name, _, _ := strings.Cut(string(text), "\n")
	return name
}

// MarkPair writes the file, unless it already has that name.
func MarkPair(fsy fsys.FS, name string) error {
	if PairMachine(fsy) == name {
		return nil
	}
	const text = "%s\n\nThis machine is one of a pair. Open this directory only with a lease.\n"
	return replace(fsy, PairName, fmt.Appendf(nil, text, name))
}
