package aofclient_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// commitTo has one record, "same", for each stream.
func commitTo(conditions []aof.Condition, streams ...string) *aof.Commit {
	c := &aof.Commit{If: conditions}
	for _, name := range streams {
		c.Append = append(c.Append, aof.Part{Stream: name, Records: []aof.Entry{{Data: []byte("same")}}})
	}
	return c
}

func TestACommitHasTheResultsOfTheStore(t *testing.T) {
	s, ctx := serve(t), t.Context()
	c := s.client(nil)
	done, err := c.Commit(ctx, commitTo([]aof.Condition{{Stream: "a", Absent: true}}, "a", "b", "a"))
	check(t, err)
	at, err := kit.Stream(t, s.store, "a").CursorAfter(ctx, 2)
	check(t, err)
	equal(t, done.Parts[2], aof.PartReceipt{Stream: "a", First: 2, Last: 2, Cursor: at})
	check(t, c.DeleteStream(ctx, "a"))
	s.stream("a", "same", "same")

	failing := commitTo([]aof.Condition{{Stream: "b", Next: 2}, {Stream: "a", After: at}, {Stream: "c", Next: 4}}, "b")
	var near, far *aof.ConditionError
	_, here := s.store.Commit(ctx, failing)
	if _, err = c.Commit(ctx, failing); !errors.As(here, &near) || !errors.As(err, &far) {
		t.Fatal(here, err)
	}
	if len(far.Failed) != 2 || far.Failed[0] != near.Failed[0] || far.Failed[1] != near.Failed[1] {
		t.Errorf("got %#v instead of %#v", far, near)
	}
	is(t, err, aof.ErrDiverged)

	badType := commitTo(nil, "b")
	badType.Append[0].Records[0].Type = "\xff"
	for _, bad := range []*aof.Commit{
		nil,
		{},
		{Append: []aof.Part{{Stream: "b"}}},
		commitTo(nil, "\xff"),
		badType,
		commitTo([]aof.Condition{{Stream: "b"}}, "b"),
		commitTo([]aof.Condition{{Stream: "\xff", Absent: true}}, "b"),
		commitTo([]aof.Condition{{Stream: "b", Next: 2}, {Stream: "b", Absent: true}}, "b"),
	} {
		_, err := c.Commit(ctx, bad)
		is(t, err, aof.ErrInvalid)
	}
	equal(t, texts(t, kit.Stream(t, s.store, "b")), []string{"same"})
}

// loseOnce breaks the connection of the next commit. The server has carried that out if it arrives.
func (s *site) loseOnce(arrives bool, then func()) {
	s.instead(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/commits" {
			s.h.ServeHTTP(w, r)
			return
		}
		s.instead(s.h.ServeHTTP)
		if arrives {
			s.h.ServeHTTP(httptest.NewRecorder(), r)
		}
		then()
		panic(http.ErrAbortHandler)
	})
}

func TestACommitWhoseAnswerIsLostIsNeitherDoubledNorRefused(t *testing.T) {
	s, ctx := serve(t), t.Context()
	c, log := s.client(&aofclient.Options{SoleWriter: true}), s.stream("log")
	other := s.stream("other")
	s.withoutNumbers()
	for i, conditions := range [][]aof.Condition{
		{{Stream: "log", After: log.Begin()}},
		nil,
		{{Stream: "log", Next: 3}},
		{{Stream: "other", After: other.Begin()}},
		{{Stream: "lock", Absent: true}}, // which holds again
	} {
		s.loseOnce(true, func() { check(t, s.store.DeleteStream(ctx, "lock")) })
		done, err := c.Commit(ctx, commitTo(conditions, "log", "lock"))
		if !errors.As(err, new(*aofclient.LostError)) || errors.Is(err, aof.ErrMismatch) || done.Parts != nil {
			t.Errorf("with %v: %v, %v", conditions, done, err)
		}
		equal(t, len(texts(t, log)), i+1)
	}
	s.loseOnce(false, func() {})
	done, err := c.Commit(ctx, commitTo([]aof.Condition{{Stream: "other", After: other.Begin()}}, "log", "other"))
	check(t, err)
	equal(t, done.Parts[0].First, 6)
}

// The route has no such key, so the server would take the records as one group.
func TestACommitWithGroupsIsRefused(t *testing.T) {
	commit := commitTo(nil, "a", "b")
	commit.Groups = []int{1, 1}
	if _, err := serve(t).client(nil).Commit(t.Context(), commit); !errors.Is(err, aof.ErrInvalid) {
		t.Errorf("got %v", err)
	}
}

func TestACommitThatMayNotBeDurableHasItsReceipt(t *testing.T) {
	disk := aoftest.NewDisk(t)
	s := serveOn(t, disk, nil)
	s.stream("a", "one")
	s.stream("b")
	disk.ExpectDamage()
	disk.FailSyncs(1000)
	done, err := s.client(nil).Commit(t.Context(), commitTo(nil, "a", "b"))
	if !errors.As(err, new(*aof.UnsettledError)) || errors.As(err, new(*aofclient.LostError)) || len(done.Parts) != 2 {
		t.Fatal(done, err)
	}
	equal(t, done.Parts[0].First, 2)
	_ = s.store.Close() // its disk has failed
}

func TestAServerWithoutCommitsIsCalledTooOld(t *testing.T) {
	s := serve(t)
	s.instead(func(w http.ResponseWriter, r *http.Request) {
		r.URL.Path += "-unknown"
		s.h.ServeHTTP(w, r)
	})
	_, err := s.client(nil).Commit(t.Context(), commitTo(nil, "a"))
	if !errors.Is(err, aof.ErrInvalid) || !strings.Contains(err.Error(), "too old for commits") {
		t.Error(err)
	}
}

// An append that expected the seq of a commit's equal record would be taken for a repeat, and be lost.
func TestASoleWriterLosesNoAppendToItsCommits(t *testing.T) {
	withBucket(t, aofclient.Options{SoleWriter: true}, func(s *site, _ *objecttest.Memory, c *aofclient.Client) {
		t, ctx := s.t, s.t.Context()
		s.withoutNumbers()
		add := func() {
			if _, err := c.Stream("x").Append(ctx, []byte("same")); err != nil {
				t.Error(err)
			}
		}
		add()
		s.instead(func(w http.ResponseWriter, r *http.Request) { // the answer to a commit is late
			if s.h.ServeHTTP(w, r); r.URL.Path == "/v1/commits" {
				kit.PassTime(time.Second)
			}
		})
		var both sync.WaitGroup
		both.Go(func() {
			if _, err := c.Commit(ctx, commitTo(nil, "x", "y")); err != nil {
				t.Error(err)
			}
		})
		synctest.Wait()
		add()
		both.Wait()
		s.loseOnce(true, func() {})
		_, err := c.Commit(ctx, commitTo(nil, "x"))
		is(t, err, aof.ErrUnsettled)
		add()
		equal(t, count(texts(t, kit.Stream(t, s.store, "x")), "same"), 5)
	})
}

func TestACommitDoesNotHideThatTheServerWentBack(t *testing.T) {
	s, ctx := serve(t), t.Context()
	c := s.client(&aofclient.Options{SoleWriter: true})
	_, err := c.Commit(ctx, commitTo(nil, "till", "till"))
	check(t, err)
	s.putBack(aoftest.Memory(t, nil))
	_, err = c.Commit(ctx, commitTo(nil, "till", "till", "till"))
	check(t, err)
	seq, err := c.Stream("till").Append(ctx, nil)
	wentBack(t, seq, err, 1, 2)
	seq, err = c.Stream("till").Append(ctx, []byte("same"))
	check(t, err)
	equal(t, seq, 4)
}

func TestACommitWaitsForTheBucket(t *testing.T) {
	withBucket(t, aofclient.Options{}, func(s *site, b *objecttest.Memory, c *aofclient.Client) {
		commit := commitTo(nil, "x", "y")
		commit.Ack = aof.AckBucket
		_, err := c.Commit(s.t.Context(), commit)
		check(s.t, err)
		equal(s.t, s.store.Stats().OnlyHere.Records, 0)
		b.SetScript(kit.Away)
		defer b.SetScript(nil)
		ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
		defer cancel()
		done, err := c.Commit(ctx, commit)
		onlyHere(s.t, err, 3, context.DeadlineExceeded)
		equal(s.t, len(done.Parts), 2)
	})
}
