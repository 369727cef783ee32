package aof

import (
	"context"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/state"
)

// Receipt reports where the records of a Commit were appended.
type Receipt struct {
	Parts []PartReceipt // in the order of Commit.Append

	// Repeated reports that the commit had been applied before, so nothing was appended now. Parts describes the first
	// commit. If a stream was deleted since, the Cursor of its part belongs to no stream.
	Repeated bool
}

// PartReceipt reports where the records of a Part were appended.
type PartReceipt struct {
	Stream      string
	First, Last Seq
	Cursor      Cursor // right after Last
}

// placed computes where the commit's records are, once the journal has given them their seqs.
func (m *committing) placed() state.Receipt {
	parts := m.parts()
	m.done = state.Receipt{Place: m.Place + uint64(len(m.all[0].Records)), Parts: make([]state.Part, len(parts))}
	for i := range parts {
		p, n := &parts[i], len(parts[i].Records)
		last := segment.Record{TimeMs: m.TimeMs, Payload: p.Records[n-1]}
		if p.Attrs != nil {
			last.Attrs = p.Attrs[n-1]
		}
		m.done.Parts[i] = state.Part{Ordinal: p.Lane.Ordinal, Records: uint32(n), First: p.First, Digest: last.Fingerprint()}
	}
	return m.done
}

// result returns where the records of an accepted commit are, or those of the commit that it repeats.
func (m *committing) result() state.Receipt {
	switch {
	case m.first != nil:
		return m.first.Receipt
	case m.done.Parts != nil:
		return m.done
	}
	return m.placed()
}

// receipt describes the commit once it has been accepted, or recognised as a repeat.
func (m *committing) receipt() Receipt {
	r := m.result()
	done := Receipt{Parts: make([]PartReceipt, len(r.Parts)), Repeated: m.first != nil}
	lives, place := epochs{ledger: m.store.ledger}, r.Place-1
	for i, p := range r.Parts {
		place += uint64(p.Records)
		at := Cursor{Epoch: lives.of(place, 0), Seq: Seq(p.First) + Seq(p.Records) - 1, Digest: p.Digest}
		var name string
		name, at.Stream = m.streamOf(i, p.Ordinal)
		done.Parts[i] = PartReceipt{Stream: name, First: Seq(p.First), Last: at.Seq, Cursor: at}
	}
	return done
}

// streamOf returns the name and the Cursor.Stream of the stream that got part i.
func (m *committing) streamOf(i int, ordinal uint32) (name string, identity uint64) {
	if m.first == nil {
		name = m.asked.Append[i].Stream
		return name, m.store.journal.Identity(m.parts()[i].Lane, name, m.createdMs[i])
	}
	if st := m.store.handleOf(ordinal); st != nil {
		return st.name, st.Begin().Stream
	}
	if m.asked.Request == nil && i < len(m.asked.Append) { // the table stores no names
		name = m.asked.Append[i].Stream
	}
	return name, 0
}

// repeat makes the commit a repeat of one with these parts, whose state record the table has already.
func (m *committing) repeat(parts ...state.Part) {
	m.first = &state.Found{Receipt: state.Receipt{Parts: parts}, Seq: m.table.Position().At.Seq}
}

// accepted is a commit that was accepted, or the one that it repeats. It does not refer to the records' memory.
type accepted struct {
	store    *writer
	ticket   journal.Ticket // unless repeated is set
	repeated bool
	began    time.Time // zero if the wait is not to be measured
	parts    []state.Part
	state    *journal.Lane // nil without a state record
	stateSeq uint64
}

func (m *committing) accepted(t journal.Ticket, began time.Time) accepted {
	a := accepted{store: m.store, ticket: t, began: began, parts: m.result().Parts, stateSeq: m.stateSeq}
	if m.first != nil {
		a.repeated, a.stateSeq = true, m.first.Seq
	}
	if a.stateSeq != 0 {
		a.state = m.table.find().lane
	}
	return a
}

// wait returns when the commit has reached the level ack. Its error is an *UnsettledError.
func (a accepted) wait(ctx context.Context, ack Ack) (err error) {
	s := a.store
	unsettled := func(durable bool, err error) error {
		e := &UnsettledError{Durable: durable, Err: err}
		if len(a.parts) > 0 {
			e.First, e.Last = Seq(a.parts[0].First), Seq(a.parts[0].First)+Seq(a.parts[0].Records)-1
		}
		return e
	}
	switch {
	case ack == AckAccepted:
		return nil
	case !a.repeated:
		err = s.journal.Wait(ctx, a.ticket)
	case a.state != nil:
		err = s.journal.WaitDurable(ctx, a.state, a.stateSeq)
	}
	if err != nil {
		return unsettled(false, translate(err))
	}
	if !a.began.IsZero() {
		s.appendTime.Since(a.began)
	}
	if ack != AckBucket {
		return nil
	}
	var ranges []catalog.Range
	for _, p := range a.parts {
		ranges = append(ranges, catalog.Range{Ordinal: p.Ordinal, First: p.First, Last: p.First + uint64(p.Records) - 1})
	}
	if a.state != nil {
		ranges = append(ranges, catalog.Range{Ordinal: a.state.Ordinal, First: a.stateSeq, Last: a.stateSeq})
	}
	for _, r := range ranges {
		if err := s.uploads.wait(ctx, r); err != nil {
			return unsettled(true, err)
		}
	}
	return nil
}
