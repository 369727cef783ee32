package aofkafka

import (
	"errors"
	"io"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/access"
	"github.com/aof2/aof/internal/memory"
)

const (
	// remoteWait is how long one pass over the partitions waits for the bucket, so that the others are not held up.
	remoteWait = 10 * time.Millisecond
	// remoteBytes is the memory of a reader's buffer.
	remoteBytes = 256 << 10
)

// remoteReaders are the readers of a connection whose records are only in the bucket. They outlast a fetch, because a
// request to the bucket may take longer than the client waits, and because they read ahead.
type remoteReaders struct {
	ticket   *access.Ticket // entered while there are any
	byStream map[*aof.Stream]*remoteReader
}

type remoteReader struct {
	*aof.Reader
	next  aof.Seq
	ahead *aof.Record // the record next, if it was read and did not fit into a response
	held  int64
}

// has reports whether there is a reader at the position of a partition. It closes one that is elsewhere.
func (rs *remoteReaders) has(part *fetchPart) bool {
	r := rs.byStream[part.st]
	if r != nil && r.next != part.next {
		rs.drop(part.st)
		return false
	}
	return r != nil
}

// open adds a reader for a partition, unless memory is short. A connection can always have one.
func (rs *remoteReaders) open(f *fetching, part *fetchPart, last aof.Seq) (err error) {
	r := &remoteReader{next: part.next}
	if len(rs.byStream) == 0 {
		// The ticket is a new one, because a request to the bucket may outlast its reader.
		rs.ticket, rs.byStream = new(access.Ticket), map[*aof.Stream]*remoteReader{}
		_ = f.s.host.Budget.Enter(rs.ticket, f.caller.Name, 1, false, overLimit) // without a limit, it cannot fail
	} else if r.held = remoteBytes; !rs.ticket.Answers.HoldSpare(r.held) {
		return nil
	}
	rs.byStream[part.st] = r
	ctx := memory.WithAccount(f.ctx, &rs.ticket.Answers)
	if r.Reader, err = f.s.engine.Reader(ctx, part.st, aof.ReaderOptions{From: part.next, To: last}); err != nil {
		rs.drop(part.st)
	}
	return err
}

func (rs *remoteReaders) drop(st *aof.Stream) {
	r := rs.byStream[st]
	if r.Reader != nil {
		_ = r.Close() // which never fails
	}
	rs.ticket.Answers.Give(r.held)
	if delete(rs.byStream, st); len(rs.byStream) == 0 {
		rs.ticket.Leave()
	}
}

// keepOnly closes the readers of partitions that the client has stopped asking for.
func (rs *remoteReaders) keepOnly(parts []*fetchPart) {
	if len(rs.byStream) == 0 {
		return
	}
	asked := map[*aof.Stream]bool{}
	for _, part := range parts {
		asked[part.st] = part.err == nil
	}
	for st := range rs.byStream {
		if !asked[st] {
			rs.drop(st)
		}
	}
}

func (rs *remoteReaders) close() { rs.keepOnly(nil) }

// readRemote is read for a partition whose next record is in the bucket.
func (f *fetching) readRemote(part *fetchPart, last aof.Seq) error {
	rs := &f.c.remote
	if !rs.has(part) {
		if err := rs.open(f, part, last); err != nil || !rs.has(part) {
			part.behind = true
			return err
		}
	}
	for r := rs.byStream[part.st]; ; r.next, r.ahead = part.next, nil {
		for r.ahead == nil {
			rec, err := r.TryNext()
			if blocked, is := errors.AsType[*aof.WouldBlockError](err); is {
				if part.ready = blocked.Ready(); !f.awaitRemote(part.ready) {
					part.behind = true
					return nil
				}
			} else if err == io.EOF {
				rs.drop(part.st)
				return nil
			} else if err != nil {
				return err
			} else {
				r.ahead = &rec
			}
		}
		if fits, err := f.add(part, r.ahead); !fits {
			return err
		}
	}
}

// awaitRemote reports whether a reader became ready before the pass ran out of patience.
func (f *fetching) awaitRemote(ready <-chan struct{}) bool {
	if f.patient.IsZero() {
		f.patient = time.Now().Add(remoteWait)
	}
	select {
	case <-ready:
		return true
	case <-time.After(time.Until(f.patient)):
		return false
	}
}
