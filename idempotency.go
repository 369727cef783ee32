package aof

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/state"
)

// Limits of idempotency keys.
const (
	MaxIdempotencyKey = 255       // bytes
	DefaultKeyAge     = time.Hour // for Options.KeyAge
	DefaultMaxKeys    = 1_000_000 // for Options.MaxKeys
)

// dedup has the tables by which a writer recognises a repeated commit.
type dedup struct {
	keys, clients *stateTable
	byKey         *state.Keys    // guarded by the lock of keys
	byClient      *state.Clients // guarded by the lock of clients
}

func newDedup(s *writer) *dedup {
	r := new(dedup)
	r.keys = newStateTable(s.readState, s.opts.Now, catalog.KeysStream, stateContents{
		reset: func() {
			r.byKey = state.NewKeys(int(s.opts.MaxKeys), s.opts.KeyAge)
			r.byKey.AsWritten = s.opts.KeyAge == DefaultKeyAge // a maintenance command may not know the store's setting
		},
		check: state.Check,
		apply: func(rec stateRecord, seq uint64) { r.byKey.Apply(rec.data, seq, rec.age) },
	})
	r.clients = newStateTable(s.readState, s.opts.Now, catalog.ClientsStream, stateContents{
		reset: func() { r.byClient = state.NewClients() }, check: state.Check,
		apply: func(rec stateRecord, seq uint64) { r.byClient.Apply(rec.data, seq) },
		size:  func() int { return r.byClient.Used() }, parts: func() []func() [][]byte { return r.byClient.Parts() },
	})
	return r
}

// usedKeys returns the number of keys that count against the limit. It does not load the table.
func (r *dedup) usedKeys() (n int) {
	if r.keys.loaded.Load() {
		_ = r.keys.locked(func() error { r.byKey.Expire(); n = r.byKey.Used(); return nil })
	}
	return n
}

// checkKey refuses a key that is too long, and a Request without a key.
func checkKey(key string, request []byte) error {
	switch {
	case len(key) > MaxIdempotencyKey:
		return invalidf("the idempotency key has %d bytes, more than %d", len(key), MaxIdempotencyKey)
	case key == "" && request != nil:
		return invalidf("Request is only compared under an idempotency key, and the key is empty")
	}
	return nil
}

// contents returns the hash by which two commits with one key are compared. Conditions and Ack do not count, because a
// retry may have others.
func (m *committing) contents() uint64 {
	if m.asked.Request != nil {
		return ^xxhash.Sum64(m.asked.Request)
	}
	var h xxhash.Digest
	h.Reset()
	number := func(n uint64) { _, _ = h.Write(binary.LittleEndian.AppendUint64(make([]byte, 0, 8), n)) }
	for i, p := range m.parts() {
		number(xxhash.Sum64String(m.asked.Append[i].Stream))
		number(uint64(len(p.Records)))
		for j, data := range p.Records {
			e := m.asked.Append[i].Records[j]
			if len(e.Headers) > 1 { // many JSON libraries do not keep the order
				e.Headers = slices.Clone(e.Headers)
				slices.SortFunc(e.Headers, func(a, b Header) int { return strings.Compare(a.Name, b.Name) })
			}
			number(xxhash.Sum64(data))
			number(xxhash.Sum64(e.attributes()))
		}
	}
	return h.Sum64()
}

// guardByKey makes the commit a repeat if its caller has used its key before.
func (m *committing) guardByKey(caller string) {
	r, contents := m.store.dedup, m.contents()
	name := state.NameOf(m.store.journal.Store(), caller, m.asked.IdempotencyKey)
	m.table = r.keys
	m.guard = func(w *journal.Waiter) (t journal.Ticket, err error) {
		if m.first, err = r.findKey(&name, contents); m.first != nil || err != nil {
			return t, err
		}
		record, err := r.byKey.Admit(&name, contents, len(m.parts()))
		if err != nil {
			return t, fmt.Errorf("%w idempotency keys: %w. Retry when older keys have expired, or raise MaxKeys "+
				"(max_keys)", ErrTooMany, err)
		}
		return m.tryWithReceipt(&name, record, w)
	}
}

func (r *dedup) findKey(name *state.Name, contents uint64) (*state.Found, error) {
	first, err := r.byKey.Find(name, contents)
	if err != nil {
		return nil, fmt.Errorf("%w with other contents, and nothing was appended. Use a new key", ErrKeyReused)
	}
	return first, nil
}

// guardByNumber makes the commit a repeat if its client has sent its number before.
func (m *committing) guardByNumber(o state.Origin) {
	r, name := m.store.dedup, state.NameOf(m.store.journal.Store(), o.Caller, o.Client)
	m.table = r.clients
	m.guard = func(w *journal.Waiter) (t journal.Ticket, err error) {
		if m.first, err = r.byClient.Find(&name, o.Number); err != nil {
			return t, invalidf("%w", err)
		} else if m.first != nil {
			return t, nil
		}
		record, err := r.byClient.Admit(&name, o.Number, o.Lowest, len(m.parts()))
		if err == nil {
			t, err = m.tryWithReceipt(&name, record, w)
		}
		if errors.Is(err, state.ErrLimit) || errors.Is(err, ErrTooLarge) {
			err = fmt.Errorf("%w: %s", state.ErrUnnumbered, err.Error())
		}
		return t, err
	}
}

// tryWithReceipt accepts the commit together with a record that holds its receipt.
func (m *committing) tryWithReceipt(name *state.Name, record []byte, w *journal.Waiter) (journal.Ticket, error) {
	m.Stamped = func() { name.Fill(record, m.placed()) }
	return m.table.tryWrite(m, w, stateRecord{data: record})
}

// Receipt returns the receipt of the commit that has used c.IdempotencyKey, once that commit has reached the level
// c.Ack. It appends nothing. c.Request must be set, and the other fields are ignored. Receipt returns ErrNotFound if
// the key is unknown or has expired, and ErrKeyReused if it was used with another Request.
func (s *Store) Receipt(ctx context.Context, c *Commit) (Receipt, error) {
	if c == nil || c.Request == nil {
		return Receipt{}, invalidf("looking up a receipt needs an IdempotencyKey and a Request")
	}
	if err := checkKey(c.IdempotencyKey, c.Request); err != nil {
		return Receipt{}, err
	}
	wr, err := s.leader(ctx)
	if err == nil {
		err = wr.uploads.checkAck(c.Ack)
	}
	if err != nil {
		return Receipt{}, err
	}
	m := &committing{creation: creation{store: wr}, asked: &Commit{Request: c.Request}, table: wr.dedup.keys}
	name := state.NameOf(wr.journal.Store(), state.OriginOf(ctx).Caller, c.IdempotencyKey)
	if err = m.table.load(ctx); err == nil {
		err = m.table.locked(func() (err error) { m.first, err = wr.dedup.findKey(&name, m.contents()); return err })
	}
	if err != nil {
		return Receipt{}, err
	} else if m.first == nil {
		return Receipt{}, fmt.Errorf("%w: no commit has this idempotency key", ErrNotFound)
	}
	return m.receipt(), m.accepted(journal.Ticket{}, time.Time{}).wait(ctx, c.Ack)
}

// keyedCommit returns the commit that appends a batch with an idempotency key. Its records keep their bytes.
func keyedCommit(o *Options, name string, b *Batch) (*committing, error) {
	return newCommitting(o, &Commit{
		Append: []Part{{Stream: name, Records: b.Records}}, Groups: []int{1}, IdempotencyKey: b.IdempotencyKey, Ack: b.Ack,
	})
}

// appendKeyed appends a batch with an idempotency key, with Store.commit or Store.tryCommit.
func (st *Stream) appendKeyed(b *Batch, commit func(*committing) (Receipt, error)) (Seq, error) {
	m, err := keyedCommit(st.store.opts, st.name, b)
	if err != nil {
		return 0, err
	}
	m.only, m.parts()[0].Expect = st, uint64(b.ExpectNext)
	done, err := commit(m)
	if mismatch := (*journal.MismatchError)(nil); errors.As(err, &mismatch) {
		return 0, &MismatchError{Stream: st.name, Expected: b.ExpectNext, Next: Seq(mismatch.Next)}
	} else if done.Parts == nil {
		return 0, err
	}
	return done.Parts[0].First, err
}

// beginKeyed is Store.BeginStream for a batch with an idempotency key.
func (s *Store) beginKeyed(ctx context.Context, name string, o *StreamOptions, b *Batch) (*Stream, error) {
	m, err := keyedCommit(&s.opts, name, b)
	if err == nil {
		err = checkStream(name, o)
	}
	if err != nil {
		return nil, err
	} else if b.ExpectNext > 1 {
		return nil, &MismatchError{Stream: name, Expected: b.ExpectNext, Next: 1}
	}
	m.asked.Append[0].Options, m.conditions = o, conditions{{Condition: &Condition{Stream: name, Absent: true}}}
	done, err := s.commit(ctx, m)
	if errors.Is(err, ErrMismatch) {
		return nil, fmt.Errorf("%w: stream %q", ErrExists, name)
	} else if done.Parts == nil {
		return nil, err
	}
	if st := m.store.handleOf(m.result().Parts[0].Ordinal); st != nil {
		return st, err
	}
	return nil, fmt.Errorf("%w: stream %q has been deleted", ErrNotFound, name)
}
