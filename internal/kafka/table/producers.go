package table

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"
)

// Limits of idempotent producers. A producer counts once for each partition to which it has written.
const (
	ProducerAge  = 24 * time.Hour // a producer is forgotten after this time without a batch
	MaxProducers = 200_000

	remembered = 5 // batches; clients have no more than these in flight
)

// The reasons for which a batch is refused.
var (
	ErrOutOfOrder = errors.New("the batch does not follow the producer's last one")
	ErrOldEpoch   = errors.New("the producer has used a later epoch")
)

// Batch is a batch of an idempotent producer.
type Batch struct {
	Producer          int64
	Epoch             int16
	Sequence, Records int32
	Stream            uint32
	First             uint64 // the seq of its first record
	TimeMs            int64  // when it was appended
}

// writer is a producer of one partition.
type writer struct {
	producer int64
	stream   uint32
}

// Admit decides whether b may be appended. If b repeats an earlier batch, first is the seq of that one's first record.
//
// A producer that the table does not know may have expired, and so may begin at any sequence number. Set overtakes if
// an earlier batch of the producer was refused: b must then not become its first, or that batch could never follow.
func (t *Table) Admit(b *Batch, overtakes bool) (first uint64, err error) {
	known := t.producers[writer{b.Producer, b.Stream}]
	switch {
	case known == nil && overtakes:
		return 0, ErrOutOfOrder
	case known == nil && len(t.producers) >= MaxProducers:
		return 0, fmt.Errorf("%w: %d idempotent producers have written within a day, counting each once for each "+
			"partition. Reuse producers instead of starting one for each record", ErrLimit, MaxProducers)
	case known == nil:
		return 0, nil
	}
	last, next := known[len(known)-1], int32(0)
	if b.Epoch < last.Epoch {
		return 0, ErrOldEpoch
	}
	for _, k := range known {
		if k.Epoch == b.Epoch && k.Sequence == b.Sequence && k.Records == b.Records {
			return k.First, nil
		}
	}
	if b.Epoch == last.Epoch {
		next = (last.Sequence + last.Records) & math.MaxInt32 // sequence numbers wrap
	}
	if b.Sequence != next {
		return 0, fmt.Errorf("%w: its sequence number is %d, not %d", ErrOutOfOrder, b.Sequence, next)
	}
	return 0, nil
}

// remember adds a batch. A snapshot repeats batches, and may have earlier ones than the records before it.
func (t *Table) remember(b Batch) {
	w := writer{b.Producer, b.Stream}
	known := t.producers[w]
	i, found := slices.BinarySearchFunc(known, b.First, func(k Batch, first uint64) int {
		return cmp.Compare(k.First, first)
	})
	switch {
	case found:
	case len(known) < remembered:
		t.producers[w] = slices.Insert(known, i, b)
	case i > 0:
		copy(known, known[1:i])
		known[i-1] = b
	}
}
