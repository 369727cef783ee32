package aofhttp

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/checkup"
	"github.com/aof2/aof/internal/sent"
	"github.com/aof2/aof/internal/wire"
)

// bucketWait is how long whoever looks at a store waits for the word of its bucket. One that is there has answered by then, and one that is gone
// too. What comes later is seen at the next look.
const bucketWait = time.Second

// describeStore answers with how the store is.
func (c *call) describeStore() error {
	ctx, cancel := context.WithTimeout(c.ctx(), bucketWait)
	defer cancel()
	_, noSenders := c.h.store.Stream(ctx, sent.Stream)
	err := c.h.store.CheckBucket(ctx) // the stats have what it found
	now := c.h.now(err != nil && ctx.Err() != nil)
	now.HasSenders = noSenders == nil
	return c.answer(http.StatusOK, &now)
}

// Findings maps each kind of health check to whether it currently reports a problem. It does not contact the bucket. On
// a server with senders, it may wait up to a second for their cursors.
func (h *Handler) Findings() map[string]bool {
	all := map[string]bool{}
	for _, kind := range checkup.Kinds {
		all[kind] = false
	}
	for _, f := range h.now(false).Findings {
		all[f.Kind] = true
	}
	return all
}

// now is how the store is, with what is wrong. awaited says that the bucket was asked, and has not answered in time.
func (h *Handler) now(awaited bool) wire.Now {
	s := h.store
	stats, recovery, at := s.Stats(), s.Recovery(), time.Now()
	free, size, err := s.DiskSpace()
	if err != nil { // what can be told is told
		free, size = 0, 0
	}
	state := checkup.State{
		Stats: &stats, Writable: h.writable(), Free: free, Disk: size, DiskErr: err, Awaited: awaited, Now: at, Harm: s.Damaged(), Backup: recovery.Backup,
		Hidden: recovery.ReadOnly != nil && len(recovery.Damage) > 0, Manual: s.Options().RetentionManual, Refused: h.refused.often(at),
	}
	began := h.began
	if h.o.History != nil {
		h.o.History.tell(&state)
		began = began.Add(h.o.History.clock.moved())
	}
	if h.o.Certificate != nil {
		state.Certificate, state.Distrust = h.o.Certificate()
	}
	if dir := h.dir.Load(); dir != nil {
		state.FreeInodes, state.Inodes = inodes(*dir)
		_, err := os.Stat(filepath.Join(*dir, checkup.UncheckedFile))
		state.Unchecked = err == nil
	}
	state.Pair, state.UploadEvery = wire.OfPair(s), s.Options().UploadEvery
	state.Kept = h.kept()
	servers, _ := s.Sending().Servers() // a directory that cannot be listed shows in other findings
	state.Sends = wire.OfSends(servers, "")
	state.Senders, state.Consumers, state.Kafka = checkSenders(h), checkConsumers(h), h.kafka.Load()
	state.Next = s.Full()
	short := errors.Is(state.Next, aof.ErrFull) || errors.Is(state.Writable, aof.ErrFull)
	if state.IsTight() {
		state.Frees = frees(s)
	}
	now := wire.Now{
		Store: wire.OfStore(&stats, state.Writable), Time: at.UTC().Format(time.RFC3339Nano), Findings: state.Findings(),
		DiskFree: free, DiskSize: size, DiskLacks: max(checkup.Lacks(state.Writable), checkup.Lacks(state.Next)), Short: short, Appends: stats.Appends, Records: stats.Records, Bytes: stats.Bytes, Syncs: stats.Syncs, Event: h.events.newest(),
	}
	now.SetPair(state.Pair)
	now.Sends, now.Consumers = state.Sends, state.Consumers.All
	since, verified := h.watch.state()
	now.Killed = !recovery.Clean && !recovery.Fresh && (h.o.History == nil || !h.o.History.closed)
	now.Killed = now.Killed && isOwnPast(s)
	now.Started, now.Watched, now.Verified = wire.Moment(began), wire.Moment(since), wire.Moment(verified)
	if h.o.History != nil {
		now.Second = h.o.History.rates(&stats, at)
	}
	if left, grows := state.Full(); grows {
		now.FullSeconds = left.Seconds()
	}
	if n := len(state.History); n > 0 {
		now.Sample = state.History[n-1].ID
	}
	return now
}

// frees are the three streams that free most on the disk if they are trimmed. Files with records that are in a pack too, and packs that are in the
// bucket too, go without that when their room is needed. The others go, or are written smaller, as far as their records are trimmed.
func frees(s *aof.Store) (most []checkup.Freed) {
	packed, room := map[uint64]bool{}, map[string]float64{}
	add := func(bytes, of int64, runs []aof.RunInfo) {
		for _, r := range runs {
			if r.Stream != "" && !aof.IsReservedStream(r.Stream) {
				room[r.Stream] += float64(bytes) * float64(r.Bytes) / float64(max(1, of))
			}
		}
	}
	for _, p := range s.Packs() {
		if packed[p.File] = true; p.Local && p.Key == "" {
			add(p.Bytes, p.DataBytes, p.Runs)
		}
	}
	for _, f := range s.Files() {
		if (f.State == aof.FileSealed || f.State == aof.FileRolled) && !packed[f.ID] {
			add(f.Bytes, f.DataBytes, f.Runs)
		}
	}
	for name, bytes := range room {
		most = append(most, checkup.Freed{Stream: name, Bytes: int64(bytes)})
	}
	slices.SortFunc(most, func(a, b checkup.Freed) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), strings.Compare(a.Stream, b.Stream))
	})
	return most[:min(3, len(most))]
}

// pageAsk reads which page of a list is wanted.
func (c *call) pageAsk() (after uint64, limit int, err error) {
	if after, _, err = c.number("after", 0); err != nil {
		return 0, 0, err
	}
	n, given, err := c.number("limit", 1)
	switch {
	case err != nil:
		return 0, 0, err
	case n > mostList:
		p := problem("invalid", "limit must be at most %d; use after=ID for the next page", mostList)
		p.Limit = mostList
		return 0, 0, p
	case !given:
		n = listLimit
	}
	return after, int(n), nil
}

// files answers with a page of the files of the journal.
func (c *call) files() error {
	after, limit, err := c.pageAsk()
	if err != nil {
		return err
	}
	page := wire.Files{Files: []wire.File{}}
	for f := range c.h.store.FilesAfter(after) {
		if len(page.Files) == limit {
			page.Next = page.Files[limit-1].ID
			break
		}
		page.Files = append(page.Files, wire.OfFile(f))
	}
	return c.answer(http.StatusOK, &page)
}

// packs answers with a page of the packs.
func (c *call) packs() error {
	after, limit, err := c.pageAsk()
	if err != nil {
		return err
	}
	sealed := map[uint64]bool{}
	for f := range c.h.store.FilesAfter(0) {
		sealed[f.ID] = f.State == aof.FileSealed
	}
	page := wire.Packs{Packs: []wire.Pack{}}
	for p := range c.h.store.PacksAfter(after) {
		if len(page.Packs) == limit {
			page.Next = page.Packs[limit-1].ID
			break
		}
		page.Packs = append(page.Packs, wire.OfPack(p, sealed[p.File]))
	}
	return c.answer(http.StatusOK, &page)
}

const (
	fewCells  = 400
	mostCells = 4000
)

// places answers with where the records of a stream are, in at most so many cells.
func (c *call) places() error {
	cells, given, err := c.number("cells", 1)
	switch {
	case err != nil:
		return err
	case cells > mostCells:
		p := problem("invalid", "cells must be at most %d; use from and to for more detail", mostCells)
		p.Limit = mostCells
		return p
	case !given:
		cells = fewCells
	}
	from, _, err := c.number("from", 1)
	if err != nil {
		return err
	}
	to, given, err := c.number("to", 1)
	if err != nil {
		return err
	}
	if given && to < from {
		return problem("invalid", "to=%d is before from=%d", to, from)
	}
	st, err := c.stream()
	if err != nil {
		return err
	}
	soon, cancel := context.WithTimeout(c.ctx(), time.Second)
	defer cancel()
	uploaded, _ := st.InBucket(soon) // without a bucket or its response, only packs count as uploaded
	b := st.Bounds()
	all := []wire.Place{}
	for _, p := range st.Places() {
		if uint64(p.Last) >= from && (!given || uint64(p.First) <= to) {
			all = append(all, wire.OfPlace(p, uploaded))
		}
	}
	return c.answer(http.StatusOK, wire.Places{Stream: c.name, First: b.First, Last: b.Durable, Places: joined(all, int(cells))})
}

// joined makes at most so many cells of ranges that lie side by side. It joins those of a kind, as few as will do. Only if there are more changes
// of kind than cells, it joins others as well.
func joined(all []wire.Place, cells int) []wire.Place {
	if len(all) <= cells {
		return all
	}
	var alike []wire.Place
	for most := 2; most < 2*len(all); most *= 2 {
		if alike = joinedAlike(all, most); len(alike) <= cells {
			return alike
		}
	}
	few := make([]wire.Place, 0, cells)
	for i := range cells {
		part := alike[i*len(alike)/cells : (i+1)*len(alike)/cells]
		cell := part[0]
		for j := range part[1:] {
			cell.Join(&part[j+1])
		}
		few = append(few, cell)
	}
	return few
}

// joinedAlike joins at most so many neighbours of a kind.
func joinedAlike(all []wire.Place, most int) (cells []wire.Place) {
	for i := range all {
		if n := len(cells); n > 0 && cells[n-1].Ranges < most && cells[n-1].Kind() == all[i].Kind() {
			cells[n-1].Join(&all[i])
		} else {
			cells = append(cells, all[i])
		}
	}
	return cells
}
