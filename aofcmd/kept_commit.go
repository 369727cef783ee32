package aofcmd

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/aof2/aof"
)

// committer is the leading store, here or at a server.
type committer interface {
	Commit(context.Context, *aof.Commit) (aof.Receipt, error)
}

// ownRecords yields the records of a kept store, but for those that came from stores that send. It counts these in
// sent. The takeover has taken their cursors back too, so their senders bring them again.
func ownRecords(ctx context.Context, v *aof.View, sent *uint64) iter.Seq2[aof.StreamRecord, error] {
	return func(yield func(aof.StreamRecord, error) bool) {
		r, err := v.StoreReader(ctx, aof.StoreReaderOptions{Names: []string{"*", aof.SendersStream}})
		if err != nil {
			yield(aof.StreamRecord{}, err)
			return
		}
		defer func() { _ = r.Close() }() // which never fails

		var load uint64 // the place of the last commit that began with cursors
		for rec, err := range r.All(ctx) {
			switch {
			case err == nil && rec.Stream == aof.SendersStream:
				load = rec.Commit.Place
			case err == nil && load != 0 && rec.Commit.Place == load:
				*sent++
			case !yield(rec, err):
				return
			}
		}
	}
}

// appendCommit appends the kept records of one commit as one commit, unless the log has all of them.
func (g *again) appendCommit(ctx context.Context, records []aof.StreamRecord) error {
	if len(records) == 0 || g.skipsEqual(records) {
		return nil
	}
	var c aof.Commit
	var names []string
	byStream := map[string][]aof.Entry{}
	for _, r := range records {
		if byStream[r.Stream] == nil {
			names = append(names, r.Stream)
		}
		byStream[r.Stream] = append(byStream[r.Stream], r.Entry())
		c.Append = append(c.Append, aof.Part{Stream: r.Stream, Records: []aof.Entry{r.Entry()}, MustExist: true})
	}
	found := map[string]int{}
	for try := 1; ; try++ {
		had := 0
		c.If = nil
		for _, name := range names {
			t := g.targets[name]
			if lacking := byStream[name][found[name]:]; len(lacking) > 0 {
				n, err := t.search(ctx, lacking)
				if err != nil {
					return err
				}
				found[name] += n
			}
			if had += found[name]; try <= againTries {
				c.If = append(c.If, aof.Condition{Stream: name, Next: t.next})
			}
		}
		if had == len(records) {
			g.Before += uint64(had)
			return nil
		}
		done, err := g.store.Commit(ctx, &c)
		var moved *aof.ConditionError
		if errors.As(err, &moved) {
			for _, f := range moved.Failed {
				g.targets[f.Condition.Stream].next = f.Next
			}
			continue
		} else if err != nil {
			return err
		}
		for _, p := range done.Parts {
			t := g.targets[p.Stream]
			t.searched, t.next = p.Last+1, p.Last+1
		}
		g.Appended += uint64(len(records))
		return nil
	}
}

// skipsEqual reports whether --equal skip leaves a commit out. It does so only if each of its records has an equal one.
func (g *again) skipsEqual(records []aof.StreamRecord) bool {
	other := slices.IndexFunc(records, func(r aof.StreamRecord) bool {
		return !takeEqual(g.targets[r.Stream].got, &r.Record)
	})
	if other < 0 {
		g.Equal += uint64(len(records))
		return true
	}
	for _, r := range records[:other] {
		g.targets[r.Stream].got[fingerprintOf(&r.Record)]++
	}
	return false
}
