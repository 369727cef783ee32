package notes

import (
	"io"
	"strings"

	"github.com/aof2/aof/internal/fsys"
)

// PairName is the file that marks the directory of a machine of a pair, for commands that are given neither its bucket
// nor its lease. It is plain text, and its first line is the machine's name.
const PairName = "pair.txt"

// hasLog ends the file of a machine that has seen a log in its bucket.
const hasLog = "Its bucket holds a log. Remove this file to start a new log in an empty bucket.\n"

func readPair(fsy fsys.FS) string {
	f, err := fsy.Open(PairName)
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }() // it was only read
	text, _ := io.ReadAll(io.NewSectionReader(f, 0, 1<<10))
	return string(text)
}

// PairMachine returns the name in the file, or "" if the directory has none that can be read.
func PairMachine(fsy fsys.FS) string {
	name, _, _ := strings.Cut(readPair(fsy), "\n")
	return name
}

// PairHasLog reports whether the machine has ever seen a log in its bucket.
func PairHasLog(fsy fsys.FS) bool { return strings.HasSuffix(readPair(fsy), hasLog) }

// MarkPair writes the file, unless it is up to date. seen says that the machine has seen a log in its bucket.
func MarkPair(fsy fsys.FS, name string, seen bool) error {
	text := name + "\n\nThis machine is one of a pair. Open this directory only with a lease.\n"
	if seen || PairHasLog(fsy) {
		text += hasLog
	}
	if readPair(fsy) == text {
		return nil
	}
	return replace(fsy, PairName, []byte(text))
}
