package aof

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
)

// Condition is a precondition of a Commit on one stream, to which the commit need not append. Set exactly one of Next,
// After and Absent. Accepted records count even if they are not durable yet.
type Condition struct {
	Stream string

	// Next is the seq that the stream's next record must get. The value 1 also holds if the stream does not exist. The
	// stream is identified by name, so one that was deleted and recreated can satisfy the condition.
	Next Seq
	// After holds if the cursor is at the end of the stream that it came from. It fails for another stream of the same
	// name, and if the same seqs now belong to other records, as after a restore.
	After Cursor
	// Absent holds if there is no stream of that name, not even an empty one.
	Absent bool
}

// next is the seq that the stream's next record must have.
func (c *Condition) next() Seq { return max(c.Next, c.After.Seq+1) }

// check refuses a condition that does not say exactly one thing.
func (c *Condition) check() error {
	set := 0
	for _, is := range []bool{c.Next != 0, c.After != Cursor{}, c.Absent} {
		if is {
			set++
		}
	}
	if set != 1 {
		return invalidf("the condition on stream %q needs exactly one of Next, After and Absent", c.Stream)
	}
	return checkStream(c.Stream, nil)
}

// contradicts reports whether two conditions on one stream cannot both hold.
func (c *Condition) contradicts(d *Condition) bool {
	mine, other := c.After != Cursor{}, d.After != Cursor{}
	return c.next() != d.next() || mine && d.Absent || other && c.Absent ||
		mine && other && c.After.Stream != d.After.Stream
}

// ConditionError reports that a Commit was refused, without effect, because conditions do not hold. Read the new
// records of these streams, decide again, and commit with new conditions.
type ConditionError struct {
	Failed []FailedCondition // every condition that does not hold, in the order of Commit.If
}

// FailedCondition describes the current state of the stream of a condition that does not hold.
type FailedCondition struct {
	Index     int // in Commit.If
	Condition Condition
	Exists    bool
	Next      Seq // the stream's next seq, counting records that are not durable yet; 1 if there is no stream

	// Diverged reports that the stream does not contain the record of the cursor After, because the stream was deleted
	// or the record was lost. Read the stream from its beginning.
	Diverged bool
}

// String briefly explains why the condition does not hold.
func (f FailedCondition) String() string {
	name := f.Condition.Stream
	switch {
	case !f.Exists:
		return fmt.Sprintf("stream %q does not exist", name)
	case f.Condition.Absent:
		return fmt.Sprintf("stream %q exists", name)
	case f.Diverged:
		return fmt.Sprintf("stream %q has diverged from the cursor, and its next record is %d", name, f.Next)
	}
	return fmt.Sprintf("stream %q: expected record %d to be the next one, but that is %d", name, f.Condition.next(), f.Next)
}

func (e *ConditionError) Error() string {
	const mostNamed = 8
	var why []string
	for _, f := range e.Failed[:min(len(e.Failed), mostNamed)] {
		why = append(why, f.String())
	}
	if more := len(e.Failed) - mostNamed; more > 0 {
		why = append(why, fmt.Sprintf("and %d more", more))
	}
	return "aof: the commit's conditions do not hold: " + strings.Join(why, "; ")
}

// Is matches ErrMismatch. It matches ErrDiverged too if a stream has diverged from its cursor.
func (e *ConditionError) Is(target error) bool {
	return errors.Is(ErrMismatch, target) ||
		errors.Is(ErrDiverged, target) && slices.ContainsFunc(e.Failed, func(f FailedCondition) bool { return f.Diverged })
}

// conditions are those of a commit while it is being accepted. Each is judged in three steps, because each step needs
// another mutex: the life of its cursor, the stream that has its name, and the seq of that stream's next record.
type conditions []condition

type condition struct {
	*Condition
	strange bool          // the cursor's record was never in this store
	lane    *journal.Lane // nil if there is no such stream
	other   bool          // the cursor is not of the stream that has the name
}

// newConditions refuses conditions that can never hold.
func newConditions(asked []Condition) (conditions, error) {
	all := make(conditions, len(asked))
	strictest := map[string]*Condition{}
	for i := range asked {
		c := &asked[i]
		if err := c.check(); err != nil {
			return nil, err
		}
		before := strictest[c.Stream]
		if before != nil && before.contradicts(c) {
			return nil, invalidf("two conditions on stream %q cannot both hold", c.Stream)
		}
		if all[i].Condition = c; before == nil || c.Next == 0 {
			strictest[c.Stream] = c
		}
	}
	return all, nil
}

// judgeCursors looks for the lives of the cursors. The result holds as long as the store is open.
func (all conditions) judgeCursors(known *ledger.Ledger) {
	lives := epochs{ledger: known}
	for i := range all {
		all[i].strange = lives.strange(all[i].After.Epoch, 0)
	}
}

// find looks for the streams, under the ledger's mutex.
func (all conditions) find(cat *catalog.Catalog, j *journal.Journal) {
	for i := range all {
		c := &all[i]
		c.lane, c.other = nil, c.After != Cursor{}
		if state, ok := cat.ByName(c.Stream); ok {
			c.lane = j.Lane(state.Ordinal)
			c.other = c.other && c.After.Stream != j.Identity(c.lane, state.Name, state.CreatedMs)
		}
	}
}

// check is the journal's Commit.Check.
func (all conditions) check(nextOf func(*journal.Lane) uint64) error {
	var failed []FailedCondition
	for i, c := range all {
		next, exists := Seq(1), c.lane != nil
		if exists {
			next = Seq(nextOf(c.lane))
		}
		diverged := c.other || c.strange || c.After.Seq >= next
		if diverged || next != c.next() || c.Absent && exists {
			failed = append(failed, FailedCondition{i, *c.Condition, exists, next, diverged})
		}
	}
	if failed != nil {
		return &ConditionError{failed}
	}
	return nil
}
