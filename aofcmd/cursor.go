package aofcmd

import (
	"errors"
	"fmt"

	"github.com/aof2/aof"
)

// cursorFlag is the value of a flag that takes a cursor.
type cursorFlag struct {
	cursor   aof.Cursor
	position aof.Position // instead, if several streams were printed
	set      bool
}

func (f *cursorFlag) String() string {
	if !f.set {
		return ""
	}
	if f.position != (aof.Position{}) {
		return f.position.String()
	}
	return f.cursor.String()
}

// Type is the word that help shows behind the flag.
func (f *cursorFlag) Type() string { return "CURSOR" }

// Set parses a value from the command line. The zero cursor is of no stream.
func (f *cursorFlag) Set(s string) error {
	if p, err := aof.ParsePosition(s); err == nil && p != (aof.Position{}) {
		f.cursor, f.position, f.set = aof.Cursor{}, p, true
		return nil
	}
	c, err := aof.ParseCursor(s)
	if err != nil || c == (aof.Cursor{}) {
		return errors.New("must be a complete cursor from cat --cursor, such as 3e1f5a9c07d2b846-1-100-525ffe88")
	}
	f.cursor, f.position, f.set = c, aof.Position{}, true
	return nil
}

// lost explains why reading cannot go on at a cursor, if that is what err says.
func (f *cursorFlag) lost(name string, b aof.Bounds, err error) error {
	var diverged *aof.DivergedError
	var trimmed *aof.TrimmedError
	switch {
	case errors.As(err, &diverged):
		return &failure{
			code: exitDamage, err: err,
			what: fmt.Sprintf("stream %s does not match the cursor after seq %d: %s", quoteName(name), diverged.Seq, diverged.Why),
			do: fmt.Sprintf("check any results derived from records up to the cursor, which this stream may not have, "+
				"then start again without --after: the stream has %s",
				seqRange(b.First, b.Durable)),
		}
	case errors.As(err, &trimmed) && f.set && trimmed.First > f.cursor.Seq+1:
		return &failure{
			code: exitNotFound, err: err,
			what: fmt.Sprintf("%s of stream %s, right after the cursor, has been trimmed", seqRange(f.cursor.Seq+1, trimmed.First-1), quoteName(name)),
			do:   fmt.Sprintf("continue without these records with --from %d", trimmed.First),
		}
	}
	return nil
}
