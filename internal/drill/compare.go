package drill

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object"
)

// Tally compares the answers that one client got with its stream.
type Tally struct {
	Stream       string `json:"stream"`
	Ack          string `json:"ack"`
	Acknowledged int    `json:"acknowledged"`
	InLog        int    `json:"in_log"`  // of those
	Kept         int    `json:"kept"`    // of those: taken back, and kept by the former leader
	Missing      int    `json:"missing"` // of those: neither
	Twice        int    `json:"twice"`
	Failed       int    `json:"failed"` // appends that returned an error
}

// Verdict is the result of a drill.
type Verdict struct {
	Streams    []Tally  `json:"streams"`
	Violations []string `json:"violations"` // each broken promise
}

func (v *Verdict) violated(format string, args ...any) {
	v.Violations = append(v.Violations, fmt.Sprintf(format, args...))
}

// Compare reads the log from the bucket alone, and the kept records from the machines. It is called after Stop.
func (p *Pair) Compare(ctx context.Context, bucket object.Store) (*Verdict, error) {
	v, kept := &Verdict{Violations: []string{}}, map[string]*Takeover{}
	for _, t := range p.Takeovers {
		for _, k := range t.Kept {
			if k.Problem != "" || len(k.Damaged) > 0 {
				v.violated("%s of %s is not whole: %s %v", k.Dir, t.From.Name, k.Problem, k.Damaged)
			}
			streams, err := readAll(ctx)(aof.Inspect(ctx, filepath.Join(t.From.Dir, k.Dir), nil))
			if err != nil {
				return nil, fmt.Errorf("read what %s has kept: %w", t.From.Name, err)
			}
			for _, records := range streams {
				for _, r := range records {
					kept[r.data] = t
				}
			}
		}
	}
	log, err := readAll(ctx)(aof.InspectBucket(ctx, bucket, nil))
	if err != nil {
		return nil, fmt.Errorf("read the bucket: %w", err)
	}
	for _, w := range p.Load.writers {
		v.judge(w, log[w.stream], kept)
		v.judgeReader(w, log[w.stream])
	}
	return v, nil
}

// readAll returns a function that reads each stream of a view, and closes the view.
func readAll(ctx context.Context) func(*aof.View, error) (map[string][]record, error) {
	return func(view *aof.View, err error) (map[string][]record, error) {
		if err != nil {
			return nil, err
		}
		defer func() { _ = view.Close() }() // it has only read
		streams := map[string][]record{}
		for name := range view.Streams() {
			reader, err := view.Reader(name, aof.ReaderOptions{ToNewest: true})
			if err != nil {
				return nil, err
			}
			for rec, failed := range reader.All(ctx) {
				streams[name], err = append(streams[name], record{rec.Seq, string(rec.Data)}), failed
			}
			if err := errors.Join(err, reader.Close()); err != nil {
				return nil, err
			}
		}
		return streams, nil
	}
}

// judge compares each answer of a writer with its stream. kept has the takeover that took a record back.
func (v *Verdict) judge(w *writer, log []record, kept map[string]*Takeover) {
	tally := Tally{Stream: w.stream, Ack: "durable"}
	if w.ack == aof.AckBucket {
		tally.Ack = "bucket"
	}
	seqs := map[string]aof.Seq{}
	for _, r := range log {
		if seqs[r.data] != 0 {
			tally.Twice++
			v.violated("%q is there twice, at seq %d and %d", r.data, seqs[r.data], r.seq)
			continue
		}
		seqs[r.data] = r.seq
	}
	for n, a := range w.attempts {
		text := w.text(n)
		seq, t := seqs[text], kept[text]
		delete(seqs, text)
		if a.err != nil {
			tally.Failed++
			if seq != 0 && !errors.Is(a.err, aof.ErrUnsettled) {
				v.violated("%q is in the log, but its append was refused: %v", text, a.err)
			}
			continue
		}
		tally.Acknowledged++
		switch {
		case seq != 0:
			tally.InLog++
			if seq != a.seq {
				v.violated("%q was acknowledged as seq %d, and is seq %d", text, a.seq, seq)
			}
		case t == nil:
			tally.Missing++
			v.violated("%q was acknowledged at %s, and is neither in the log nor kept", text, a.at.Format("15:04:05.000"))
		default:
			tally.Kept++
			t.tookBack(a)
			if w.ack == aof.AckBucket || t.Fault.Orderly {
				v.violated("%q was acknowledged as %s, and rolled back after %s", text, tally.Ack, t.Fault.Name)
			}
		}
	}
	for text, seq := range seqs {
		v.violated("seq %d of %s is %q, which no client has appended", seq, w.stream, text)
	}
	v.Streams = append(v.Streams, tally)
}

// judgeReader checks that the reader of a stream has seen a prefix of it.
func (v *Verdict) judgeReader(w *writer, log []record) {
	if w.readErr != nil {
		v.violated("the reader of %s has ended: %v", w.stream, w.readErr)
	}
	for i, r := range w.seen {
		if i >= len(log) || r != log[i] {
			v.violated("the reader of %s has seen %q at seq %d, and the log has not", w.stream, r.data, r.seq)
			return
		}
	}
}

// tookBack notes an acknowledged append that the takeover took back.
func (t *Takeover) tookBack(a attempt) {
	if t.First.IsZero() || a.at.Before(t.First) {
		t.First = a.at
	}
	if a.at.After(t.Last) {
		t.Last = a.at
	}
}
