package aof

import (
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
)

// Streams lists the streams, sorted by name. The names are collected when the loop begins, and each StreamInfo when the
// loop reaches its stream.
func (s *Store) Streams() iter.Seq2[string, StreamInfo] { return s.StreamsAfter("") }

// StreamsAfter is like Streams for the streams whose names sort after name. No stream of that name needs to exist. Use
// it to show a list page by page.
func (s *Store) StreamsAfter(name string) iter.Seq2[string, StreamInfo] {
	return func(yield func(string, StreamInfo) bool) {
		s := s.instance()
		var names []catalog.Named
		s.ledger.Read(func(c *catalog.Catalog) { names = c.NamesAfter(name) })
		for _, n := range names {
			st := s.handleOf(n.Ordinal)
			// The first record of a stream is acknowledged a moment before the ticket of the stream is done.
			if st == nil || catalog.IsState(n.Name) || !st.ticket.Done() && st.lane.Durable() == 0 {
				continue
			}
			if !yield(n.Name, st.Info()) {
				return
			}
		}
	}
}

// StreamNames returns the names of the streams that begin with prefix, sorted. Unlike Streams, it gathers no other
// information about them.
func (s *Store) StreamNames(prefix string) (names []string) {
	s.instance().ledger.Read(func(c *catalog.Catalog) {
		for st := range c.Unsorted() {
			if strings.HasPrefix(st.Name, prefix) && !catalog.IsState(st.Name) {
				names = append(names, st.Name)
			}
		}
	})
	slices.Sort(names)
	return names
}

// FilesAfter lists the journal files with an id above id that existed when the loop began, oldest first. Unlike Files,
// it leaves out which records they hold, because that requires visiting every stream. Stream.Places gives this
// information for one stream.
func (s *Store) FilesAfter(id uint64) iter.Seq[FileInfo] {
	return func(yield func(FileInfo) bool) {
		for _, f := range s.instance().journal.Files() {
			if f.ID <= id {
				continue
			}
			info := FileInfo{ID: f.ID, Path: f.Name(), State: fileStates[f.State()], Bytes: f.Size(), DataBytes: f.End()}
			if f.State() == read.StatePrepared {
				info.DataBytes = 0
			}
			if !yield(info) {
				return
			}
		}
	}
}

// PacksAfter lists the packs with an id above id that existed when the loop began, in the order of their ids. Unlike
// Packs, it examines one pack at a time, and leaves out which records they hold. Use it to show a list page by page.
func (s *Store) PacksAfter(id uint64) iter.Seq[PackInfo] {
	return func(yield func(PackInfo) bool) {
		s := s.instance()
		var ids []uint64
		s.ledger.Read(func(c *catalog.Catalog) { ids = c.PackIDsAfter(id) })
		for _, id := range ids {
			var info PackInfo
			var known bool
			s.ledger.Read(func(c *catalog.Catalog) { info, known = packWithoutRuns(c, id) })
			if known && !yield(info) {
				return
			}
		}
	}
}

func packWithoutRuns(c *catalog.Catalog, id uint64) (info PackInfo, known bool) {
	if _, known = c.PackFile(id); !known {
		return info, false
	}
	w := c.Weight(id)
	info = PackInfo{
		ID: id, Path: warm.Name(id), File: w.File, OldestFile: w.Oldest, Bytes: w.Size, DataBytes: w.Raw, LiveBytes: w.Live, Local: !w.Evicted,
	}
	if w.Uploaded {
		info.Key = cold.Key(w.Claim, id)
	}
	if since := c.LeftoversSince(id); since != 0 {
		info.DeadSince = time.UnixMilli(since)
	}
	return info, true
}

// describe is the information about a stream.
func describe(j *journal.Journal, l *journal.Lane, s catalog.StreamState, known *ledger.Ledger) StreamInfo {
	info := StreamInfo{Name: s.Name, ID: s.Ordinal, Created: time.UnixMilli(s.CreatedMs), Bounds: bounds(j, l), Metadata: slices.Clone(s.Options)}
	cut := s.Segments
	runs := l.Runs()
	for _, r := range runs {
		bytes := j.Records.RunBytes(&l.Stream, r)
		info.Runs, info.Bytes = info.Runs+1, info.Bytes+bytes
		for len(cut) > 0 && cut[0].Last < r.First {
			cut = cut[1:]
		}
		if len(cut) == 0 || cut[0].First > r.First {
			info.Size += bytes // it is in no pack
		}
	}
	known.Read(func(c *catalog.Catalog) {
		open, givenUp := c.MissingOf(s.Ordinal)
		for _, r := range slices.Concat(open, givenUp) {
			info.Missing += r.Last + 1 - r.First
		}
	})
	newest := int64(0)
	if n := len(runs); n > 0 {
		newest = runs[n-1].Newest
	}
	if n := len(s.Segments); n > 0 {
		newest = max(newest, s.Segments[n-1].Newest)
	}
	if newest != 0 && info.Records() > 0 {
		info.Newest = time.UnixMilli(newest)
	}
	for _, r := range s.Segments {
		info.Size += r.Len
		info.Segments++
		info.WarmBytes += r.Len
		if known.Location(r.Pack).Evicted {
			info.ColdBytes += r.Len
		}
	}
	return info
}
