package aofcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/wire"
)

// A kept record is recognised in its stream by its bytes and its event time. So a repeated command needs no count of
// what was appended, only the seq at which each stream stood before the first attempt.

const (
	againName    = "appended.json" // in a kept store
	againBytes   = 256 << 10       // of a batch, at most, unless it has one record
	againRecords = 1000            // of a batch, at most
	againTries   = 10              // with a condition; a stream that is busy for longer gets the batch without one
)

// againState is the content of againName. It has no names, because Forget does not clear it.
type againState struct {
	From map[uint32]aof.Seq `json:"from"` // by the id of the stream in the kept store
	Done time.Time          `json:"done,omitzero"`

	Equal string `json:"equal,omitempty"` // the flag --equal of the first attempt that had it
}

func readAgain(dir string) (againState, error) {
	state := againState{From: map[uint32]aof.Seq{}}
	b, err := os.ReadFile(filepath.Join(dir, againName))
	if errors.Is(err, fs.ErrNotExist) {
		return state, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &state)
	}
	if err != nil {
		return state, fmt.Errorf("read the progress of an earlier aof kept append in %s: %w", filepath.Join(dir, againName),
			err)
	}
	return state, nil
}

func (s *againState) write(dir string) error {
	return fsys.Edit(filepath.Join(dir, againName), func([]byte) ([]byte, error) { return json.Marshal(s) })
}

// againStream is a stream of the leading store, here or at a server.
type againStream interface {
	AppendBatch(ctx context.Context, b *aof.Batch) (aof.Seq, error)
	Read(ctx context.Context, o aof.ReaderOptions) iter.Seq2[aof.Record, error]
}

// againOpener returns a stream of the leading store and its next seq. It creates the stream only if o is not nil.
type againOpener func(ctx context.Context, name string, o *aof.StreamOptions) (againStream, aof.Seq, error)

func openerOfStore(s *aof.Store) againOpener {
	return func(ctx context.Context, name string, o *aof.StreamOptions) (againStream, aof.Seq, error) {
		st, err := s.Stream(ctx, name)
		if errors.Is(err, aof.ErrNotFound) && o != nil {
			st, err = s.OpenStream(ctx, name, o)
		}
		if err != nil {
			return nil, 0, err
		}
		return st, st.Bounds().Next, nil
	}
}

func openerOfServer(s *remote) againOpener {
	return func(ctx context.Context, name string, o *aof.StreamOptions) (againStream, aof.Seq, error) {
		st := s.client.Stream(name)
		b, err := st.Bounds(ctx)
		if errors.Is(err, aof.ErrNotFound) && o != nil {
			if _, err = s.client.OpenStream(ctx, name, o); err == nil {
				b, err = st.Bounds(ctx)
			}
		}
		return st, b.Next, err
	}
}

// appendKept appends the records of all kept stores to the store that leads.
func appendKept(ctx context.Context, a *app, all []aof.Kept, equal string) error {
	if len(all) == 0 {
		a.note("there are no rolled-back records in %s", a.dir)
		return nil
	}
	if a.server == nil && !holdsStore(ctx, a.dir) {
		return usagef("specify the leader with --server", "the server in %s is not the leader", a.dir)
	}
	run := func(store committer, open againOpener, server *remote) error {
		for _, k := range all {
			g := &again{Dir: filepath.Join(a.dir, k.Dir), kept: k, store: store, open: open, note: a.note, equal: equal}
			if err := g.run(ctx); errors.Is(err, errEqual) {
				return err
			} else if err != nil {
				if server != nil {
					err = server.explain("", err)
				}
				far := fmt.Sprintf("%s of %s appended again", plural(g.Appended, "record"), g.Dir)
				return &stoppedError{far: far, do: "run the same command again to continue without duplicates", err: err}
			}
			if err := a.report(g, g.text); err != nil {
				return err
			}
		}
		return nil
	}
	here := func(s *aof.Store) error { return run(s, openerOfStore(s), nil) }
	return nearOrServed(ctx, a, false, here, func(s *remote) error { return run(s.client, openerOfServer(s), s) })
}

// holdsStore reports whether a directory has a store. The directory of a follower has none, and must not get one.
func holdsStore(ctx context.Context, dir string) bool {
	v, err := aof.Inspect(ctx, dir, nil)
	if err != nil {
		return !errors.Is(err, aof.ErrNotFound) // opening it reports any other error
	}
	defer func() { _ = v.Close() }() // it was only read
	return !v.Recovery().Fresh
}

// again appends the records of one kept store. Its exported fields are the report.
type again struct {
	Dir      string `json:"dir"`
	Appended uint64 `json:"appended"`
	Before   uint64 `json:"before"`   // records that the streams had already
	LeftOut  uint64 `json:"left_out"` // records of streams that have been deleted since
	Equal    uint64 `json:"equal"`    // records that --equal skip has left out
	Sent     uint64 `json:"sent"`     // records that are left out, because the stores that sent them do so again

	equal   string // the flag
	kept    aof.Kept
	store   committer
	open    againOpener
	note    noter
	targets map[string]*againTarget // a stream that is left out has none
}

// againTarget is a stream of the leading store, and how far it was searched for kept records.
type againTarget struct {
	againStream
	searched, next aof.Seq
	got            map[fingerprint]int // the records that others have appended since the takeover
}

func (g *again) run(ctx context.Context) error {
	if len(g.kept.Streams) == 0 {
		return nil
	}
	dir, err := fsys.Dir(g.Dir, false)
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }() // it only holds the lock
	lock, err := dir.Lock("appending.lock", fmt.Appendf(nil, "pid %d", os.Getpid()))
	if errors.Is(err, fsys.ErrLocked) {
		return &aof.LockedError{Dir: g.Dir, Holder: "another aof kept append"}
	} else if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // the end of the process releases it too
	state, err := readAgain(g.Dir)
	if err != nil {
		return err
	}
	if !state.Done.IsZero() {
		g.Before = g.kept.Records
		return nil
	}
	v, err := aof.Inspect(ctx, g.Dir, nil)
	if err != nil {
		return err
	}
	defer func() { _ = v.Close() }() // it was only read
	if err := g.find(ctx, v, &state); err != nil {
		return err
	}
	if err := g.decide(ctx, v, &state); err != nil {
		return err
	}
	if err := g.send(ctx, v); err != nil || g.LeftOut > 0 {
		return err
	}
	state.Done = time.Now().UTC().Truncate(time.Second)
	return state.write(g.Dir)
}

// find opens the streams that get records, and notes where they stand.
func (g *again) find(ctx context.Context, v *aof.View, state *againState) error {
	g.targets = map[string]*againTarget{}
	for _, s := range g.kept.Streams {
		info, err := v.Stream(s.Name)
		if s.Records == 0 || errors.Is(err, aof.ErrNotFound) { // it was forgotten a moment ago
			continue
		}
		var create *aof.StreamOptions
		if s.Created && state.From[info.ID] == 0 {
			create = &aof.StreamOptions{Metadata: info.Metadata}
		}
		st, next, err := g.open(ctx, s.Name, create)
		if errors.Is(err, aof.ErrNotFound) && create == nil {
			g.note("stream %s was skipped because it has since been deleted; create it if you want its %s",
				quoteName(s.Name), plural(s.Records, "record"))
			continue
		} else if err != nil {
			return err
		}
		if from := state.From[info.ID]; from == 0 || from > next {
			state.From[info.ID] = next
		}
		t := &againTarget{againStream: st, searched: state.From[info.ID], next: next}
		if g.targets[s.Name] = t; cmp.Or(state.Equal, g.equal) != equalAppend {
			if err := t.learn(ctx, &s); err != nil {
				return err
			}
		}
	}
	return nil
}

// send appends the records in their order. A batch has records of one stream that follow each other. The
// records of a commit go together.
func (g *again) send(ctx context.Context, v *aof.View) error {
	var batch []aof.Entry
	var commit []aof.StreamRecord
	var to *againTarget
	size := 0
	for rec, err := range ownRecords(ctx, v, &g.Sent) {
		if err != nil {
			return err
		}
		t := g.targets[rec.Stream]
		if t == nil {
			g.LeftOut++
			continue
		}
		if len(commit) > 0 && rec.Commit.Place != commit[0].Commit.Place {
			if err := g.appendCommit(ctx, commit); err != nil {
				return err
			}
			commit = nil
		}
		if rec.Commit.Records > 0 {
			if err := g.append(ctx, to, batch); err != nil {
				return err
			}
			rec.Record = rec.Clone()
			batch, to, commit = nil, nil, append(commit, rec)
			continue
		}
		if takeEqual(t.got, &rec.Record) {
			g.Equal++
			continue
		}
		entry := rec.Clone().Entry()
		if size += entry.Size(); t != to || size > againBytes || len(batch) == againRecords {
			if err := g.append(ctx, to, batch); err != nil {
				return err
			}
			batch, to, size = nil, t, entry.Size()
		}
		batch = append(batch, entry)
	}
	return cmp.Or(g.append(ctx, to, batch), g.appendCommit(ctx, commit)) // at most one of them has records
}

// append appends those records of a batch that the stream lacks. The condition keeps out a request of an earlier
// attempt that is still on its way.
func (g *again) append(ctx context.Context, t *againTarget, batch []aof.Entry) error {
	for try, most := 1, len(batch); len(batch) > 0; try++ {
		had, err := t.search(ctx, batch)
		g.Before += uint64(had)
		if batch = batch[had:]; err != nil || len(batch) == 0 {
			return err
		}
		b := &aof.Batch{Records: batch[:min(most, len(batch))]}
		if try <= againTries {
			b.ExpectNext = t.next
		}
		var moved *aof.MismatchError
		switch first, err := t.AppendBatch(ctx, b); {
		case errors.As(err, &moved):
			t.next = moved.Next
		case errors.Is(err, aof.ErrTooLarge) && len(b.Records) > 1:
			most = len(b.Records) / 2
		case err != nil:
			return err
		default:
			t.next = first + aof.Seq(len(b.Records))
			t.searched, batch, try = t.next, batch[len(b.Records):], 0
			g.Appended += uint64(len(b.Records))
		}
	}
	return nil
}

// search returns how many of the first records of a batch the stream has already.
func (t *againTarget) search(ctx context.Context, batch []aof.Entry) (had int, err error) {
	if t.searched >= t.next {
		return 0, nil
	}
	for rec, err := range t.Read(ctx, aof.ReaderOptions{From: t.searched, To: t.next - 1}) {
		if err != nil {
			return had, fmt.Errorf("find the records that were already appended: %w", err)
		}
		t.searched = rec.Seq + 1
		if wire.Same(&rec, &batch[had]) {
			if had++; had == len(batch) {
				break
			}
		}
	}
	return had, nil
}

func (g *again) text(w io.Writer) {
	fmt.Fprintf(w, "%s: %s appended again", g.Dir, plural(g.Appended, "record"))
	if g.Before > 0 {
		fmt.Fprintf(w, ", %d already appended", g.Before)
	}
	if g.Equal > 0 {
		fmt.Fprintf(w, ", %d skipped as identical", g.Equal)
	}
	if g.LeftOut > 0 {
		fmt.Fprintf(w, ", %d left out", g.LeftOut)
	}
	if g.Sent > 0 {
		fmt.Fprintf(w, "\nleft out: %s from `aof send`, which sends them again unless the sender is lost",
			plural(g.Sent, "record"))
	}
	more := len(g.kept.Damaged) > 0 || g.kept.Problem != ""
	for _, s := range g.kept.Streams {
		more = more || s.Deleted || s.TrimmedBefore != 0 || s.Limited
	}
	if more {
		fmt.Fprint(w, "\n`aof kept` lists more to check: damage, or metadata changes to repeat")
	}
	fmt.Fprintf(w, "\nif you no longer need it, %s\n", howToDelete(g.Dir))
}
