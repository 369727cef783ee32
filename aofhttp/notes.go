package aofhttp

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/wire"
)

// HistoryName is the file in the directory of a store in which aof serve leaves its history.
const HistoryName = "history.json.gz"

const (
	notesEvery = 30 * time.Second // while something happens
	noteEvents = 200
	mostNotes  = 8 << 20 // bytes that are read
	mostLives  = 100     // that are told apart
)

// notes are what a history leaves for the next program, as JSON behind gzip, whose checksum says whether they are whole.
// They name no stream, because Forget does not reach them.
type notes struct {
	Lives    []life        `json:"lives"`
	Samples  []wire.Sample `json:"samples"`
	Since    time.Time     `json:"since"` // when damage began to be remembered
	Verified time.Time     `json:"verified"`
	Damage   []notedDamage
	Events   []wire.Event `json:"events"`
	Steady   []uint32     `json:"steady,omitempty"` // the streams that always have records
	Closed   bool         `json:"closed"`           // these are the last that the program left
}

// notedDamage is damage whose stream is given by its id. Released versions have left the name in its place.
type notedDamage struct {
	aof.KnownDamage
	ID uint32 `json:",omitempty"`
}

// namedStream is how errors and events name a stream.
var namedStream = regexp.MustCompile(`stream "(?:[^"\\]|\\.)*"`)

// withoutNames returns the damage that a store knows of, for the notes.
func withoutNames(store *aof.Store) (noted []notedDamage) {
	for _, d := range store.Damaged() {
		noted = append(noted, notedDamage{KnownDamage: d})
	}
	if noted == nil {
		return nil
	}
	ids := map[string]uint32{}
	for name, info := range store.Streams() {
		ids[name] = info.ID
	}
	for i, d := range noted {
		noted[i].ID, noted[i].Stream = ids[d.Stream], ""
	}
	return noted
}

// withNames undoes withoutNames. It leaves out deleted streams, and damage in no file, of which nobody would know when
// it is over.
func withNames(store *aof.Store, noted []notedDamage) (damage []aof.KnownDamage) {
	if noted == nil {
		return nil
	}
	names := map[uint32]string{}
	for name, info := range store.Streams() {
		names[info.ID] = name
	}
	for _, d := range noted {
		if d.Stream = cmp.Or(d.Stream, names[d.ID]); (d.ID == 0 || d.Stream != "") && (d.File != "" || d.Write) {
			damage = append(damage, d.KnownDamage)
		}
	}
	return damage
}

// recall begins with the notes of the last program, and returns its events. What is from a time that has not come yet was written by another clock.
func (h *History) recall(now time.Time) []wire.Event {
	n, err := readNotes(h.file)
	if err != nil || n.Since.IsZero() {
		return nil
	}
	h.store.NoteDamage(withNames(h.store, n.Damage))
	if n.Since.After(now) { // the clock went back, which mends no damage
		return nil
	}
	for _, l := range n.Lives {
		if now.Sub(l.To) < time.Hour && !l.To.After(now) && !l.From.After(l.To) {
			h.lives = append(h.lives, l)
		}
	}
	h.lives = h.lives[max(0, len(h.lives)-mostLives):]
	for _, s := range n.Samples {
		if len(h.lives) > 0 && s.ID > h.lives[0].From.UnixMicro() && s.ID <= now.UnixMicro() && len(h.kept) < mostSamples {
			h.kept = append(h.kept, s)
		}
	}
	h.watch.mu.Lock()
	defer h.watch.mu.Unlock()
	h.watch.since, h.watch.verified = n.Since, n.Verified
	h.closed = n.Closed
	h.pulses.before = n.Steady
	return n.Events
}

func readNotes(file string) (n *notes, err error) {
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	z, err := gzip.NewReader(bytes.NewReader(b))
	if err != nil {
		return nil, err
	}
	if b, err = io.ReadAll(io.LimitReader(z, mostNotes)); err != nil {
		return nil, err
	}
	n = new(notes)
	return n, json.Unmarshal(b, n)
}

// leaveNotes writes the notes when damage was met, when there is a new sample and the last notes are a while ago, and at the end. So an idle store is
// neither written to nor woken for it, and a program that is killed leaves all but the last seconds.
func (h *History) leaveNotes() {
	var due <-chan time.Time
	for written := (time.Time{}); ; {
		select {
		case <-h.stopped:
			h.write(true)
			return
		case <-h.fresh:
			if due == nil {
				due = time.After(time.Until(written.Add(notesEvery)))
			}
			continue
		case <-due:
		case <-h.watch.news:
		}
		due, written = nil, time.Now()
		h.write(false)
	}
}

// write writes the notes. What fails is tried again with the next ones. A store whose directory was taken away, or that cannot be written to, is left alone.
func (h *History) write(last bool) {
	if _, err := os.Stat(filepath.Dir(h.file)); err != nil || errors.Is(h.store.Writable(), aof.ErrReadOnly) {
		return
	}
	now := time.Now()
	n := h.notes(now)
	n.Closed = last
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	if err := errors.Join(json.NewEncoder(z).Encode(n), z.Close()); err == nil {
		_ = fsys.WriteSecret(h.file, b.Bytes())
	}
}

func (h *History) notes(now time.Time) *notes {
	n := &notes{Samples: h.after(0, now)}
	h.mu.Lock()
	n.Lives = append(n.Lives, h.lives...)
	n.Lives[len(n.Lives)-1].To = h.looks[0].at // what happened since is in no sample
	h.mu.Unlock()
	n.Events, _ = h.events.after(0)
	n.Events = n.Events[max(0, len(n.Events)-noteEvents):]
	for i := range n.Events {
		for _, text := range []*string{&n.Events[i].Detail, &n.Events[i].Error, &n.Events[i].Why} {
			*text = namedStream.ReplaceAllString(*text, "a stream")
		}
	}
	n.Damage, n.Steady = withoutNames(h.store), h.pulses.steady()
	h.watch.mu.Lock()
	defer h.watch.mu.Unlock()
	n.Since, n.Verified, h.watch.noted = h.watch.since, h.watch.verified, len(n.Damage) > 0
	return n
}
