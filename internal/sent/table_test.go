package sent

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
)

var anybody = &Caller{
	Name: "till", Append: func(string) error { return nil }, Create: func(string) error { return nil },
	Room: context.WithCancel,
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// feed is a server with one sender.
type feed struct {
	*Server
	t    *testing.T
	last map[ID]Mark
}

func newFeed(t *testing.T, o *aof.Options) *feed {
	f := &feed{NewServer(aoftest.Memory(t, o)), t, map[ID]Mark{}}
	f.slack = 20
	return f
}

// send sends the next record of a stream.
func (f *feed) send(stream ID, life uint32) *Standing {
	after := f.last[stream]
	next := Mark{Life: life, Seq: after.Seq + 1}
	piece := Piece{Stream: stream, Name: "s" + stream.String(), After: after, Spans: []Span{{next.Seq, next}}}
	l := &Load{Greeting: Greeting{Life: f.log.Position().Instance}, Streams: []Piece{piece}, Parts: []int{0, 1}}
	took, err := f.Take(f.t.Context(), anybody, l, []aof.Entry{{}})
	check(f.t, err)
	a, err := took.Settle(f.t.Context())
	check(f.t, err)
	f.last[stream] = next
	return a
}

func (f *feed) bounds() aof.Bounds {
	h, err := Open(f.t.Context(), f.store, Stream)
	check(f.t, err)
	return h.Bounds
}

// describe returns all that a server says of the feed.
func (f *feed) describe(s *Server) string {
	q := &Question{}
	for stream := range ID(4) {
		q.Streams = append(q.Streams, Asked{stream, "s" + stream.String(), true})
	}
	a, err := s.Ask(f.t.Context(), anybody, q)
	check(f.t, err)
	senders, err := s.Senders(f.t.Context())
	check(f.t, err)
	text := fmt.Sprint(len(senders), senders[0].Records)
	for _, k := range a.Streams {
		text += fmt.Sprint(k.Branches, k.Lives)
	}
	return text
}

func TestTheStreamStaysShortAndLosesNothing(t *testing.T) {
	f := newFeed(t, aoftest.Small())
	for life := range uint32(20) {
		f.send(1, life+1)
	}
	f.send(2, 1)
	for i := range 200 {
		f.send(3, 1)
		if b := f.bounds(); b.Next-b.First > 60 {
			t.Fatalf("after %d loads the stream has %+v", i, b)
		}
		if got, want := f.describe(NewServer(f.store)), f.describe(f.Server); i%7 == 0 && got != want {
			t.Fatalf("after %d loads the stream says %s, want %s", i, got, want)
		}
	}
}

func TestOldRecordsAreTrimmedOnlyOnceTheBucketHasTheNewOnes(t *testing.T) {
	o := aoftest.Small()
	o.Cold = objecttest.NewMemory()
	f := newFeed(t, o)
	early := f.send(1, 1)
	var a *Standing
	for range 30 {
		a = f.send(2, 1)
	}
	wait := func(st *aof.Stream, seq aof.Seq) error { return st.WaitInBucket(t.Context(), seq) }
	f.Await(t.Context(), a, early.Version, wait)
	f.Await(t.Context(), a, a.Version, func(*aof.Stream, aof.Seq) error { return errors.New("away") })
	if b := f.bounds(); b.First != 1 || a.Safe != early.Version || a.Why != "away" {
		t.Errorf("without the bucket: %+v, %+v", b, a)
	}
	if f.Await(t.Context(), a, a.Version, wait); f.bounds().First == 1 || a.Safe != a.Version {
		t.Errorf("with the bucket: %+v, %+v", f.bounds(), a)
	}
}

func TestAnEntryKeepsItsNewestLives(t *testing.T) {
	table := NewTable(nil)
	for n := range uint32(3 * mostLives / 2) {
		seq := aof.Seq(n + 1)
		table.apply(&item{Key: "k", Lives: []Span{{seq, Mark{Life: ^n, Seq: seq}}}}, uint64(seq))
	}
	lives := table.entries["k"].newestLives()
	if len(lives) > mostLives+mostLives/10 || lives[mostLives-1].First != mostLives/2+1 {
		t.Errorf("%d lives, back to %+v", len(lives), lives[len(lives)-1])
	}
}

// Later versions have to read these bytes as this one does.
func TestTheStoredFormStays(t *testing.T) {
	store := aoftest.Memory(t, aoftest.Small())
	own := aof.Part{Stream: Stream}
	for _, text := range []string{
		`{"key":"b8b07d2693b5552adda1461f995ed3e2",` +
			`"branch":{"suffix":"@00000002","after":3,"head":{"life":2,"nth":9,"seq":7},` +
			`"gaps":[{"first":4,"last":5,"time":"2026-01-01T00:00:00Z"}],"into":1,"began":"2026-01-01T00:00:00Z",` +
			`"sender":"ee6aa938cf792b0f",` +
			`"via":["00000000000000ab"]},"lives":[{"first":6,"last":{"life":2,"nth":9,"seq":7}}]}`,
		`{"sender":{"store":"00000000000000ab","name":"n","caller":"c","records":2,"bytes":3,` +
			`"last":"2026-01-01T00:00:00Z"}}`,
	} {
		own.Records = append(own.Records, aof.Entry{Type: "sent", Data: []byte(text)})
	}
	_, err := store.Commit(t.Context(), &aof.Commit{Append: []aof.Part{{Stream: "a", Records: []aof.Entry{{}}}, own}})
	check(t, err)
	a, err := NewServer(store).Ask(t.Context(), anybody, &Question{Streams: []Asked{{0x0102, "a", true}}})
	check(t, err)
	senders, err := Senders(t.Context(), store)
	check(t, err)
	k, s := a.Streams[0], senders[0]
	got := fmt.Sprintln(k.Branches[0].Suffix, k.Branches[0].Head, k.Lives,
		s.Name, s.Records, s.Gaps[0].Last, s.Parted[0].Stream)
	if want := "@00000002 {2 9 7} [{6 {2 9 7}}] n 2 5 a\n"; got != want {
		t.Errorf("got %s", got)
	}
}

// The first two loads of a store come at once. One creates Stream after the other has looked for it.
func TestALoadIsTakenIfTheStreamOfTheTableHasJustBeenCreated(t *testing.T) {
	f := newFeed(t, nil)
	f.now = func() time.Time { // a load asks for the time after the table has caught up
		check(t, f.create(t.Context(), anybody, []string{Stream, "s" + ID(1).String()}))
		return time.Now()
	}
	if a := f.send(1, 1); a.Version == 0 {
		t.Errorf("the answer is %+v", a)
	}
}
