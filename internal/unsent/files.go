// Package unsent knows to which servers a store sends, and which of its records are not safe there yet. It hides the
// two files that say so for each server. A process needs no lock of the store to write them.
//
// One file is the order to keep records. The other is a note of how far they are safe. A note
// that is missing, damaged or of another history counts as "nothing is safe". An order that cannot be read counts for
// all streams. So only the removal of the order lets retention take a record that has not been sent.
package unsent

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/notes"
)

// ErrStopped says that the store does not send to a server.
var ErrStopped = errors.New("the store does not send to that server")

// Order says that the records of some streams are kept until they are safe at a server.
type Order struct {
	Server  string   `json:"server"`
	Names   []string `json:"names"` // one that ends in * is the beginning of names; nil is all streams
	SinceMs int64    `json:"since"`
}

// Selects reports whether the order is for a stream.
func (o *Order) Selects(name string) bool { return catalog.Selects(o.Names, name) }

// Same reports whether both orders are for the same server and the same streams.
func (o *Order) Same(other *Order) bool {
	return o.Server == other.Server && slices.Equal(o.Names, other.Names) && (o.Names == nil) == (other.Names == nil)
}

// with returns an order for the streams of this order and of an earlier one.
func (o *Order) with(earlier Order) *Order {
	both := &Order{Server: o.Server, SinceMs: cmp.Or(earlier.SinceMs, o.SinceMs)}
	if o.Names != nil && earlier.Names != nil {
		both.Names = append(append([]string{}, o.Names...), earlier.Names...)
		slices.Sort(both.Names)
		both.Names = slices.Compact(both.Names)
	}
	return both
}

// Note says how far a server has the records. It names streams by their numbers, so a forgotten name is not in it.
type Note struct {
	ReachedMs int64             `json:"reached,omitempty"` // when the server last answered
	FailedMs  int64             `json:"failed,omitempty"`  // when the last attempt failed; 0 if it did not
	Failure   string            `json:"failure,omitempty"`
	Stopped   string            `json:"stopped,omitempty"`    // why the server does not take some streams
	StoppedMs int64             `json:"stopped_at,omitempty"` // since when there is such a stream
	Streams   map[uint32]Stream `json:"streams,omitempty"`    // by ordinal

	// EndedSince is the SinceMs of an order that was stopped in the directory of a pair. See Files.Reconcile.
	EndedSince int64 `json:"ended_since,omitempty"`
}

// Stream is how far a server has the records of one stream.
type Stream struct {
	Identity uint64      `json:"id"`
	Sent     Record      `json:"sent"`
	Safe     Record      `json:"safe"`
	Gaps     [][2]uint64 `json:"gaps,omitempty"` // the first and the last seq of each
	Into     string      `json:"into,omitempty"` // with ownName in the place of the stream's name
	Parted   uint64      `json:"parted,omitempty"`
	Receipt  string      `json:"receipt,omitempty"`
}

// Record is the seq of a record, and the Epoch of its cursor.
type Record [2]uint64

// Server is the two files of one server.
type Server struct {
	Order
	Note
	Unreadable bool // the order is damaged, and Order.Server is the name of its file
}

// keyOf also takes the name of an order's file, which is all that is known of a damaged one.
func keyOf(server string) string {
	sum := sha256.Sum256([]byte(server))
	return cmp.Or(fsys.KeyIn(server, fsys.SendPrefix), fmt.Sprintf("%x", sum[:fsys.KeyDigits/2]))
}

// Orders lists the files of all orders.
func Orders(fsy fsys.FS) (files []fsys.Entry, err error) {
	entries, err := fsy.List(".")
	if err != nil {
		return nil, fmt.Errorf("look for the servers that the store sends to: %w", err)
	}
	other := func(e fsys.Entry) bool { return fsys.KeyIn(e.Name, fsys.SendPrefix) == "" }
	return slices.DeleteFunc(entries, other), nil
}

// Read returns the servers that a store sends to, sorted.
func Read(fsy fsys.FS) (servers []Server, err error) {
	files, err := Orders(fsy)
	for _, f := range files {
		s := Server{Order: Order{Server: f.Name}, Unreadable: true}
		if order, found := notes.Read[Order](fsy, f.Name); found {
			s = Server{Order: order}
			s.Note, _ = notes.Read[Note](fsy, fsys.SentPrefix+fsys.KeyIn(f.Name, fsys.SendPrefix))
		}
		servers = append(servers, s)
	}
	slices.SortFunc(servers, func(a, b Server) int { return cmp.Compare(a.Server, b.Server) })
	return servers, err
}

// Files changes the orders and notes of one directory.
//
// Calls of Keep for one server take turns, also between processes. Other changes take no lock. Of two changes to a note
// at the same moment one may be undone, which leaves an older note.
type Files struct{ FS fsys.FS }

// Keep adds an order to the one that the store has for that server. It writes an unchanged order too: the call that
// wrote it may have failed or died before the order was durable.
func (f Files) Keep(o Order) error {
	name := fsys.SendPrefix + keyOf(o.Server)
	unlock, err := fsys.LockEdits(f.FS, name)
	if err == nil {
		err = errors.Join(f.add(o), unlock())
	}
	if errors.Is(err, fsys.ErrNoSpace) { // a full store has to send to get room
		if was, found := notes.Read[Order](f.FS, name); found && was.Same(o.with(was)) {
			return f.FS.SyncDir(".")
		}
	}
	return err
}

// add writes an order together with the one that exists.
func (f Files) add(o Order) error {
	key := keyOf(o.Server)
	was, _ := notes.Read[Order](f.FS, fsys.SendPrefix+key) // a damaged order is for all streams
	exists, err := f.has(fsys.SendPrefix + key)
	if err == nil && !exists {
		was = o
		err = f.remove(fsys.SentPrefix + key) // a note that came late for an earlier order
	}
	if err != nil {
		return err
	}
	return f.write(fsys.SendPrefix+key, o.with(was))
}

// Change rewrites the note of a server.
func (f Files) Change(server string, change func(*Note)) error {
	key := keyOf(server)
	if exists, err := f.has(fsys.SendPrefix + key); !exists {
		return cmp.Or(err, ErrStopped)
	}
	note, _ := notes.Read[Note](f.FS, fsys.SentPrefix+key)
	change(&note)
	err := f.write(fsys.SentPrefix+key, note)
	if errors.Is(err, fsys.ErrNoSpace) { // only this note lets retention make room
		if err = f.remove(fsys.SentPrefix + key); err == nil {
			err = f.write(fsys.SentPrefix+key, note)
		}
	}
	return err
}

// Stop removes the order and the note of a server, durably.
func (f Files) Stop(server string) error {
	key := keyOf(server)
	order, found := notes.Read[Order](f.FS, fsys.SendPrefix+key)
	paired := found && notes.PairMachine(f.FS) != ""
	if paired {
		if err := f.Change(server, func(n *Note) { *n = Note{EndedSince: order.SinceMs} }); err != nil {
			return err
		}
	}
	err := f.FS.Remove(fsys.SendPrefix + key)
	if errors.Is(err, fs.ErrNotExist) {
		return ErrStopped
	}
	if err == nil && !paired {
		err = f.remove(fsys.SentPrefix + key)
	}
	return errors.Join(err, f.FS.SyncDir("."))
}

// writeTries is how often a file is written, because another process may take its temporary file away.
const writeTries = 3

func (f Files) write(name string, v any) (err error) {
	for range writeTries {
		if err = notes.Write(f.FS, name, v); !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) {
			break
		}
	}
	return err
}

func (f Files) has(name string) (bool, error) {
	file, err := f.FS.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, file.Close()
}

func (f Files) remove(name string) error {
	if err := f.FS.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
