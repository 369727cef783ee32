package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// Whoever makes an append a second time with --expect-next is refused, and mostly wants to know whether the input is there already. So it is
// compared with what stands in its place.

// overlap is how much of an input stands in the stream where it was expected to go on.
type overlap struct {
	refused *aof.MismatchError
	reader  recordReader
	same    uint64  // records that are there, one after the other from the expected one on
	damaged aof.Seq // up to here they cannot be read
	unread  uint64  // so many of them, which count as the same
	all     bool    // the input has no others
	other   bool    // behind them is something else
}

// pauseFor is how long more of an input is waited for, only to compare it. It may be a pipe that brings nothing.
const pauseFor = 2 * time.Second

// compare has the rest of the input compared, and not appended. It returns the refusal if there is nothing to compare it with.
func (ap *appender) compare(ctx context.Context, refused *aof.MismatchError) error {
	ap.done.Expected = refused.Expected
	if refused.Next <= refused.Expected {
		return refused
	}
	r, err := ap.to.reader(ctx, aof.ReaderOptions{From: refused.Expected, To: refused.Next - 1, LocalOnly: true})
	if err != nil {
		return refused // which has to be said, and not why no more is known
	}
	ap.there = &overlap{refused: refused, reader: r}
	return nil
}

// match compares the next records of the input. Its error is the refusal, when all is known that can be.
func (o *overlap) match(ctx context.Context, records []aof.Entry) error {
	for i := range records {
		at := o.refused.Expected + aof.Seq(o.same)
		if at > o.damaged {
			rec, err := o.reader.Next(ctx)
			var damage *aof.CorruptError
			if errors.As(err, &damage) && damage.Last >= at {
				o.damaged = min(damage.Last, o.refused.Next-1)
			} else if err != nil { // it has no more, or they cannot be read here
				return o.refused
			} else if !wire.Same(&rec, &records[i]) {
				o.other = true
				return o.refused
			}
		}
		if o.same++; at <= o.damaged {
			o.unread++
		}
	}
	return nil
}

// end is how the reading of the input ended, which is the refusal if that was only to compare it.
func (o *overlap) end(err error) error {
	if o == nil || errors.Is(err, context.Canceled) {
		return err
	}
	o.all = err == nil && o.same > 0
	return o.refused
}

// paused tells when nothing more has come for a while.
func (o *overlap) paused() <-chan time.Time {
	if o == nil {
		return nil
	}
	return time.After(pauseFor)
}

func (o *overlap) close() {
	if o != nil {
		_ = o.reader.Close() // it has only read
	}
}

// unexpected explains a refusal. A command to go on with is named only if it appends nothing that is there.
func (ap *appender) unexpected(m *aof.MismatchError, durable uint64) error {
	f := &failure{code: exitDamage, err: m, what: fmt.Sprintf("the next record of stream %s is %d, and %d was expected", quoteName(m.Stream), m.Next, m.Expected)}
	o := ap.there
	if o == nil {
		o = &overlap{}
	}
	first, at := cmp.Or(ap.done.First, m.Expected), m.Expected+aof.Seq(o.same)
	far := ap.far(durable)
	if durable += o.same; o.same > 0 {
		of := "from this input,"
		if ap.skips > 0 {
			of = fmt.Sprintf("after record %d of this input,", ap.skips)
		}
		far = fmt.Sprintf("%s %s already present, %s", of, isAre(durable, "record"), seqRange(first, at-1))
	}
	ap.expect = at
	behind := fmt.Sprintf("use --expect-next %d if you still want to append after them", m.Next)
	if skip := ap.skips + durable; skip > 0 {
		behind = fmt.Sprintf("use --skip %d --expect-next %d to append the rest of this input after them", skip, m.Next)
	}
	switch {
	case m.Next < m.Expected:
		f.do = "check the stream name: this stream has fewer records than expected"
	case o.all:
		far = fmt.Sprintf("all of the input is already present, %s", seqRange(first, at-1))
		f.do = "nothing is left to do"
	case o.other:
		f.do = fmt.Sprintf("check the records from %d on, which differ from this input, then %s", at, behind)
	case o.same > 0:
		f.do = "append the rest: " + ap.again(durable)
	default:
		f.do = fmt.Sprintf("check the records from %d on, which may be from another writer or from this input, then %s", at,
			behind)
	}
	if o.unread > 0 {
		far += fmt.Sprintf(", of which %s damaged and could not be compared", isAre(o.unread, "record"))
	}
	return &stoppedError{far: far, err: f}
}
