package aof

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/unsent"
)

// Sending is the store-and-forward state of a store: the servers to which it sends its records, and the progress for
// each. Package aofclient and the command aof send call Keep and Note. An application needs only Servers and Stop, and
// Keep if it appends before it starts sending.
//
// Retention trims no record that a server has yet to receive. If the store runs out of space for that reason, appends
// fail with a *FullError that names the server. Stream.TrimBefore, DeleteStream and Forget do not wait for any server.
//
// A Sending needs no closing, and is safe for use by multiple goroutines and processes. It works until its store or
// view is closed. An open store sees each change within a few seconds.
type Sending struct {
	files unsent.Files
	log   unsent.Log
	now   func() time.Time
	err   error // why there is no directory
}

// Sending returns the store's store-and-forward state.
func (s *Store) Sending() *Sending {
	in := s.instance()
	log := unsent.Log{Journal: in.journal, Ledger: in.ledger}
	return &Sending{files: unsent.Files{FS: s.fs}, log: log, now: s.opts.Now}
}

// Sending is like [Store.Sending] for the view's directory, whether or not a program has the store open. It is the only
// way to write through a View.
func (v *View) Sending() *Sending {
	log := unsent.Log{Journal: v.journal, Ledger: v.ledger}
	return &Sending{files: unsent.Files{FS: v.fs}, log: log, now: v.opts.Now, err: v.needsDir("sending")}
}

// Keep makes retention keep the records of the named streams until they are safe at a server, across restarts. The
// server can have any name, such as its URL. The names are matched like StoreReaderOptions.Names, and add to those of
// earlier calls. The setting is durable when Keep returns. It is copied to backups. The leader of a pair also stores it
// in the log within a few seconds, so that it survives a failover.
//
// A trim that is in progress during the call can still remove records that were already beyond their limits. Calls for
// one server are serialised, even across processes, and a call fails if others block it for ten seconds.
func (g *Sending) Keep(server string, names []string) error {
	if g.err != nil {
		return g.err
	}
	if server == "" {
		return invalidf("the name of the server is empty")
	}
	return sendingError(server, g.files.Keep(unsent.Order{Server: server, Names: names, SinceMs: g.now().UnixMilli()}))
}

// Stop records that the store no longer sends to a server. Retention then trims records whether or not that server has
// them. Stop returns ErrNotFound if the store does not send to that server.
func (g *Sending) Stop(server string) error {
	if g.err != nil {
		return g.err
	}
	return sendingError(server, g.files.Stop(server))
}

func sendingError(server string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, unsent.ErrStopped):
		return fmt.Errorf("%w: the store does not send to %s, or sending was stopped", ErrNotFound, server)
	}
	return fmt.Errorf("save the progress of sending to %s: %w", server, translate(err))
}

// SendNote is the outcome of an attempt to send.
type SendNote struct {
	Streams []SentStream // streams that are not listed keep their saved state
	Err     error        // why the attempt failed; nil if the server has just responded
	Stopped string       // why the server, although reachable, refuses some streams; "" if it accepts all
}

// SentStream describes how much of one stream a server has.
type SentStream struct {
	Stream string    // the name at the sender
	Sent   Cursor    // the last record that the server has; zero if none
	Safe   Cursor    // the last record that counts as sent: it is in the server's bucket, if there is one
	Gaps   []SentGap // Note adds them to the earlier ones, and keeps the last eight
	// Into is the stream on the server that receives the records after seq Parted, because the server already has
	// different records with those seqs from another copy of this store. It is "" if the histories have not diverged.
	Into   string
	Parted Seq
	// Receipt is an opaque text from the server. It lets a server that has lost its cursors recognise the records.
	Receipt string
}

// SentGap is a range of records that a server lacks, and that the sender does not have any more.
type SentGap struct{ First, Last Seq }

// Note saves the progress for a server, so that retention may trim the records that are safe there. It rewrites a file
// of about 150 bytes per stream. If that fails, retention keeps more. Note returns ErrNotFound if Keep has not been
// called, or Stop has.
func (g *Sending) Note(server string, news SendNote) error {
	if g.err != nil {
		return g.err
	}
	return sendingError(server, g.files.Change(server, func(n *unsent.Note) {
		if now := g.now().UnixMilli(); news.Err != nil {
			n.FailedMs, n.Failure = now, news.Err.Error()
		} else {
			n.ReachedMs, n.FailedMs, n.Failure = now, 0, ""
		}
		if n.Stopped = news.Stopped; n.Stopped == "" {
			n.StoppedMs = 0
		} else if n.StoppedMs == 0 {
			n.StoppedMs = g.now().UnixMilli()
		}
		g.log.Prune(n)
		for _, s := range news.Streams {
			noted := unsent.Stream{
				Identity: cmp.Or(s.Safe.Stream, s.Sent.Stream), Into: s.Into, Parted: uint64(s.Parted),
				Sent: unsent.Record{uint64(s.Sent.Seq), s.Sent.Epoch}, Safe: unsent.Record{uint64(s.Safe.Seq), s.Safe.Epoch},
				Receipt: s.Receipt,
			}
			for _, gap := range s.Gaps {
				noted.Gaps = append(noted.Gaps, [2]uint64{uint64(gap.First), uint64(gap.Last)})
			}
			g.log.Put(n, s.Stream, noted)
		}
	}))
}

// SendState is the progress of store-and-forward to one server, as last saved by [Sending.Note].
type SendState struct {
	Server  string
	Names   []string  // as for Keep
	Since   time.Time // of the first call of Keep
	Reached time.Time // the last saved time at which the server responded; zero if never
	Failed  time.Time // when the last attempt failed; zero if it did not
	Failure string    // why it failed
	Unsent  uint64    // the sum for all Streams
	Kept    uint64    // the sum for all Streams
	Streams []SendStreamState

	Stopped      string    // as in SendNote
	StoppedSince time.Time // when Stopped became non-empty

	Receipts map[string]string // SentStream.Receipt, by the names of the streams that have one
}

// SendStreamState is the part of a SendState for one stream.
type SendStreamState struct {
	Stream     string
	Sent, Safe Seq    // see SentStream
	Unsent     uint64 // durable records after Sent
	Kept       uint64 // durable records after Safe, which retention does not trim
	Gaps       []SentGap
	Into       string
	Parted     Seq
}

// Servers lists the servers that the store sends to, sorted by name, with their streams in the same order. If the file
// of a server is damaged, the file's name is listed as the server, and retention keeps all streams.
func (g *Sending) Servers() ([]SendState, error) {
	if g.err != nil {
		return nil, nil // a bucket sends nothing
	}
	servers, err := unsent.Read(g.files.FS)
	if err != nil || len(servers) == 0 {
		return nil, translate(err)
	}
	var names []catalog.Named
	g.log.Ledger.Read(func(c *catalog.Catalog) { names = c.Names() })
	states := make([]SendState, len(servers))
	for i := range servers {
		states[i] = g.stateOf(&servers[i], names)
	}
	return states, nil
}

func (g *Sending) stateOf(to *unsent.Server, names []catalog.Named) SendState {
	at := func(ms int64) (t time.Time) {
		if ms != 0 {
			t = time.UnixMilli(ms)
		}
		return t
	}
	state := SendState{
		Server: to.Server, Names: catalog.Revealer(names)(to.Names),
		Since: at(to.SinceMs), Reached: at(to.ReachedMs), Failed: at(to.FailedMs),
		Failure: to.Failure, Stopped: to.Stopped, StoppedSince: at(to.StoppedMs),
	}
	if to.Unreadable {
		state.Failure = "this file, which records the server that the store sends to, cannot be read"
	}
	for _, n := range names {
		var s catalog.StreamState
		g.log.Ledger.Read(func(c *catalog.Catalog) { s, _ = c.ByOrdinal(n.Ordinal) })
		lane := g.log.Journal.Lane(n.Ordinal)
		if lane == nil || !to.Selects(s.Name) || IsReservedStream(s.Name) {
			continue
		}
		noted := g.log.Noted(&to.Note, &s)
		after := func(seq uint64) uint64 { return lane.Durable() - min(lane.Durable(), max(seq, lane.First()-1)) }
		one := SendStreamState{
			Stream: s.Name, Sent: Seq(noted.Sent[0]), Safe: Seq(noted.Safe[0]), Unsent: after(noted.Sent[0]),
			Kept: after(noted.Safe[0]), Into: noted.Into, Parted: Seq(noted.Parted),
		}
		for _, gap := range noted.Gaps {
			one.Gaps = append(one.Gaps, SentGap{Seq(gap[0]), Seq(gap[1])})
		}
		state.Unsent, state.Kept = state.Unsent+one.Unsent, state.Kept+one.Kept
		state.Streams = append(state.Streams, one)
		if noted.Receipt != "" {
			if state.Receipts == nil {
				state.Receipts = map[string]string{}
			}
			state.Receipts[s.Name] = noted.Receipt
		}
	}
	return state
}

// keptFor adds to the cause of a full store that retention waits for servers, if it does.
func keptFor(err error, servers []string) error {
	if len(servers) == 0 {
		return err
	}
	return fmt.Errorf("%w; records beyond their limits are kept until they are sent to %s: send them, "+
		"or abandon them with `aof send --stop URL` or Sending.Stop", err, strings.Join(servers, " and "))
}
