package catalog

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// Selects reports whether a list of patterns selects a stream. A pattern is a name, a prefix followed by *, or a name
// that Conceal has replaced. A nil list selects every stream.
func Selects(patterns []string, name string) bool {
	return patterns == nil || slices.ContainsFunc(patterns, func(p string) bool {
		if salt, hidden := saltOf(p); hidden {
			return p == conceal(salt, name)
		}
		prefix, many := strings.CutSuffix(p, "*")
		return p == name || many && strings.HasPrefix(name, prefix)
	})
}

// Conceal returns the patterns sorted, with a salted hash in place of each exact name. Stored patterns then hold no
// name that Forget would have to erase.
func Conceal(patterns []string, salt uint64) []string {
	patterns = slices.Clone(patterns)
	for i, p := range patterns {
		if _, hidden := saltOf(p); !hidden && !strings.HasSuffix(p, "*") {
			patterns[i] = conceal(fmt.Sprintf("\x00%016x", salt), p)
		}
	}
	slices.Sort(patterns)
	return slices.Compact(patterns)
}

// A concealed name is a NUL, the salt and the hash, both as 16 hexadecimal digits.
const saltEnd, concealedLength = 17, 33

func saltOf(pattern string) (salt string, hidden bool) {
	if len(pattern) != concealedLength || pattern[0] != 0 {
		return "", false
	}
	return pattern[:saltEnd], true
}

func conceal(salt, name string) string {
	sum := sha256.Sum256([]byte(salt + name))
	return fmt.Sprintf("%s%x", salt, sum[:8])
}

// Revealer returns the inverse of Conceal for the names of these streams. It leaves out other concealed names.
func Revealer(streams []Named) func(patterns []string) []string {
	names, salted := map[string]string{}, map[string]bool{}
	return func(patterns []string) []string {
		patterns = slices.Clone(patterns)
		for i, p := range patterns {
			salt, hidden := saltOf(p)
			if !hidden {
				continue
			}
			if !salted[salt] {
				salted[salt] = true
				for _, s := range streams {
					names[conceal(salt, s.Name)] = s.Name
				}
			}
			patterns[i] = names[p]
		}
		slices.Sort(patterns)
		return slices.DeleteFunc(slices.Compact(patterns), func(p string) bool { return p == "" })
	}
}
