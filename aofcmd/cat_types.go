package aofcmd

import (
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/aof2/aof"
)

// typeChoice is --type. The printer looks at the types itself, so that it sees the times of all records.
type typeChoice struct {
	set   aof.TypeSet
	list  []string // nil selects all records
	alike string   // a type that was met, and differs from one of the list only in letter case
}

func (c *typeChoice) selects(typ string) bool {
	if c.set.Has(typ) {
		return true
	}
	if c.alike == "" && slices.ContainsFunc(c.list, func(asked string) bool { return strings.EqualFold(asked, typ) }) {
		c.alike = typ
	}
	return false
}

// noteNone says that types are exact, if that may be why the reading has ended without a record.
func (c *typeChoice) noteNone(note noter, printed uint64, ended error) {
	switch {
	case c.list == nil || printed > 0 || ended != nil && !errors.Is(ended, io.EOF):
	case c.alike != "":
		note("no record has that type, but some have the type %q: types are case-sensitive", c.alike)
	default:
		note("no record has that type. Types are case-sensitive")
	}
}

// typesAway returns the types for a server to look for. A record of any type can be the first after --until, so with
// that flag the server sends all.
func (o *catOptions) typesAway() aof.TypeSet {
	if o.until.set && !o.eventTime {
		return aof.TypeSet{}
	}
	return aof.Types(o.types...)
}
