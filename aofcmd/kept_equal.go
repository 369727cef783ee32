package aofcmd

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"

	"github.com/aof2/aof"
)

// A writer whose append had no answer sends it again to the new leader, and the former one keeps the first attempt.
// Only the user knows whether a record with the same bytes is the same record.

const (
	equalSkip   = "skip"
	equalAppend = "append"
	equalReach  = 100_000 // records behind the kept ones, among which a repeated append is looked for
)

var errEqual = errors.New("the stream has identical records")

type fingerprint = [sha256.Size]byte

// fingerprintOf is of a record's type, key and value. Its headers and event time may differ between two attempts.
func fingerprintOf(r *aof.Record) fingerprint {
	sum := sha256.Sum256(r.Data)
	return sha256.Sum256(fmt.Appendf(sum[:], "%q %t %q %t", r.Type, r.Key != nil, r.Key, r.Null))
}

// learn notes the records that the stream has got between the takeover and the first attempt.
func (t *againTarget) learn(ctx context.Context, s *aof.KeptStream) error {
	t.got = map[fingerprint]int{}
	from, to := s.First, min(t.searched-1, s.Last+equalReach)
	for from != 0 && from <= to {
		read := t.Read(ctx, aof.ReaderOptions{From: from, To: to})
		from = 0
		for rec, err := range read {
			if trimmed := (*aof.TrimmedError)(nil); errors.As(err, &trimmed) {
				from = trimmed.First
				break
			} else if err != nil {
				return fmt.Errorf("find records that their writers have sent again: %w", err)
			}
			t.got[fingerprintOf(&rec)]++
		}
	}
	return nil
}

// takeEqual reports whether got has such a record, and takes it out: each stands for one kept record.
func takeEqual(got map[fingerprint]int, r *aof.Record) bool {
	if len(got) == 0 {
		return false
	}
	sum := fingerprintOf(r)
	if got[sum] == 0 {
		return false
	}
	got[sum]--
	return true
}

// decide refuses equal records of which the user has said nothing. Otherwise it writes the state down.
func (g *again) decide(ctx context.Context, v *aof.View, state *againState) error {
	if state.Equal = cmp.Or(state.Equal, g.equal); state.Equal != "" {
		return state.write(g.Dir)
	}
	got := map[string]map[fingerprint]int{}
	for name, t := range g.targets {
		got[name] = maps.Clone(t.got)
	}
	equal, stream := 0, ""
	for rec, err := range ownRecords(ctx, v, new(uint64)) {
		if err != nil {
			return err
		}
		if takeEqual(got[rec.Stream], &rec.Record) {
			equal, stream = equal+1, cmp.Or(stream, rec.Stream)
		}
	}
	if equal == 0 {
		return state.write(g.Dir)
	}
	return &failure{
		code: exitUsage, err: errEqual,
		what: fmt.Sprintf("nothing from %s was appended: since the failover, the log has received identical copies of %s, "+
			"first in stream %s. A writer may have sent them again", g.Dir, plural(equal, "record"), quoteName(stream)),
		do: "add --equal skip to append only the others, or --equal append if records can be identical by chance",
	}
}
