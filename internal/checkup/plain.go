package checkup

import (
	"slices"
	"strings"
)

// Plain is the text of an error on one line, without the names of the packages that it came through and what they repeat.
func Plain(err error) string { return plain(err.Error()) }

func plain(text string) string { return strings.Join(parts(text), ": ") }

func sentence(text string) string { return strings.ToUpper(text[:1]) + text[1:] + "." }

// Reason is what an error says behind the words for its kind, for who has said these: that the store is full, or that the bucket cannot be used.
func Reason(err error) string {
	all := parts(err.Error())
	for len(all) > 1 && slices.Contains(kinds, all[0]) {
		all = all[1:]
	}
	return strings.Join(all, ": ")
}

func parts(text string) (all []string) {
	for word := range strings.SplitSeq(strings.ReplaceAll(text, "\n", "; "), ": ") {
		if !slices.Contains(packages, word) && (len(all) == 0 || all[len(all)-1] != word) {
			all = append(all, word)
		}
	}
	return all
}

var (
	packages = []string{"aof", "journal", "segment", "catalog", "coordinator", "fsys", "cold", "lone", "seekable"}
	kinds    = []string{
		"the bucket is not available", "the bucket cannot be used for now",
		"no space for another journal file", "prepare a journal file",
	}
)
