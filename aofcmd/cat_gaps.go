package aofcmd

import (
	"errors"
	"fmt"

	"github.com/aof2/aof"
)

// gaps are records that cannot be read, and that a reading passes over if it is asked to.
type gaps struct {
	passed  bool    // they are
	end     aof.Seq // nothing behind it is asked for; 0 is no end
	note    noter
	records uint64 // in all of them
	first   error  // why the first ones cannot be read
}

// pass goes on behind the records that an error names, if that is wanted and all of them are known.
func (g *gaps) pass(r recordReader, err error) bool {
	var damage *aof.CorruptError
	var far *aof.NotLocalError
	var from, to aof.Seq
	switch {
	case !g.passed:
		return false
	case errors.As(err, &damage): // the reader has gone on by itself
		from, to = damage.First, damage.Last
	case errors.As(err, &far):
		from, to = far.First, far.Last
		if s, can := r.(interface{ Seek(seq aof.Seq) error }); !can || s.Seek(to+1) != nil {
			return false
		}
	}
	if to == 0 {
		return false
	}
	if g.end != 0 {
		to = min(to, g.end)
	}
	g.note("skipped %s: %s", seqRange(from, to), plain(err))
	g.records += uint64(to - from + 1)
	if g.first == nil {
		g.first = err
	}
	return true
}

// text says how much was left out, behind how much was printed.
func (g *gaps) text() string {
	if g.records == 0 {
		return ""
	}
	return fmt.Sprintf(", %d skipped", g.records)
}

// verdict is the failure that it is not to have printed everything.
func (g *gaps) verdict(printed uint64) error {
	if g.first == nil {
		return nil
	}
	why := classify(g.first)
	return &failure{
		code: why.code, err: g.first, do: why.do,
		what: fmt.Sprintf("%s could not be read. %s printed, which is everything else that was requested",
			plural(g.records, "record"), plural(printed, "record")),
	}
}
