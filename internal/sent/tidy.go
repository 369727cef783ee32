package sent

import (
	"context"
	"maps"
	"slices"

	"github.com/aof2/aof"
)

// This file keeps Stream short: it writes the whole table again, and trims the records before that.

// tidying is how far that work has come.
type tidying struct {
	busy bool
	next aof.Seq // the table is not measured before Stream has this record
	// Records first to last repeat all facts. Both are 0 unless the earlier records wait to be trimmed.
	first, last aof.Seq
}

// tidyChunk is how many entries are written in one turn.
const tidyChunk = 256

// size returns about how many items the table has.
func (t *Table) size() int {
	n := len(t.rows)
	for _, e := range t.entries {
		n += len(e.branches) + len(e.lives)/livesPerItem
	}
	return n
}

// tidy writes the table again if most records of Stream are outdated. Loads are taken between its commits. After a
// failure, a later load begins the work again.
func (s *Server) tidy(ctx context.Context, from *Caller) {
	var keys []string
	var life string
	var first aof.Seq
	_ = s.with(ctx, func() error {
		w := &s.tidying
		if w.busy || w.last != 0 || s.at.Seq < w.next {
			return nil
		}
		h, err := Open(ctx, s.store, Stream)
		if w.next = h.Bounds.First + aof.Seq(s.slack+3*s.size()); err == nil && s.at.Seq >= w.next {
			w.busy, keys, life, first = true, slices.Collect(maps.Keys(s.entries)), s.life, s.at.Seq+1
		}
		return nil
	})
	if first == 0 {
		return
	}
	// The work is not left half done because its sender has gone. Room ends each wait for the disk.
	ctx = context.WithoutCancel(ctx)
	err := s.rewrite(ctx, from, func() (items []*item) {
		for _, r := range s.rows {
			items = append(items, &item{Sender: r})
		}
		return items
	})
	for i := 0; i < len(keys) && err == nil; i += tidyChunk {
		err = s.rewrite(ctx, from, func() (items []*item) {
			for _, key := range keys[i:min(i+tidyChunk, len(keys))] {
				if e := s.entries[key]; e != nil {
					items = appendItems(items, key, e.branches, e.newestLives())
				}
			}
			return items
		})
	}
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	if s.life != life {
		return
	}
	if s.tidying = (tidying{next: s.at.Seq + aof.Seq(s.slack)}); err == nil {
		s.tidying = tidying{first: first, last: s.at.Seq}
	}
}

// itemBytes is more than an item takes in a batch.
const itemBytes = 3 << 10

// rewrite appends the items that collect returns, within one turn.
func (s *Server) rewrite(ctx context.Context, from *Caller, collect func() []*item) error {
	ctx, done := from.Room(ctx)
	defer done()
	return s.with(ctx, func() error {
		for items := range slices.Chunk(collect(), int(max(1, s.store.Options().MaxBatch/itemBytes))) {
			if _, err := s.write(ctx, s.store, items, nil, nil); err != nil {
				return err
			}
		}
		return nil
	})
}

// noteSafe notes the Safe of an answer. It trims the outdated records of Stream once those that replace them are safe.
// A bucket can know of a trim before it has earlier records, so an earlier trim could cost a restored store its table.
func (s *Server) noteSafe(ctx context.Context, st *aof.Stream, a *Standing) {
	var before aof.Seq
	_ = s.with(ctx, func() error {
		if a.Life == s.life {
			s.safe = max(s.safe, a.Safe)
		}
		if w := &s.tidying; w.last != 0 && w.last <= s.safe {
			before = w.first
		}
		return nil
	})
	if before == 0 || st.TrimBefore(ctx, before) != nil { // the next answer tries again
		return
	}
	_ = s.with(ctx, func() error {
		if s.tidying.first == before {
			s.tidying = tidying{}
		}
		return nil
	})
}
