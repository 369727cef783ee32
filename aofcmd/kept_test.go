package aofcmd

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/kept"
)

// keep puts a kept store into the directory, and returns its path. Each record is in the stream that its first letter
// names. Stream a had records before, b was created too late, and the deletion of c was taken back.
// Records that are joined by a plus are one commit. An underscore stands for the cursors of senders.
func (c *cli) keep(records ...string) string {
	ctx, dir := c.t.Context(), filepath.Join(c.dir, "kept", "20260102T030405Z")
	s, err := aof.Open(ctx, dir, nil)
	c.must(err)
	for _, name := range []string{"a", "b", "c"} {
		_, err := s.CreateStream(ctx, name, &aof.StreamOptions{Metadata: []byte("about " + name)})
		c.must(err)
	}
	for _, r := range records {
		var commit aof.Commit
		for text := range strings.SplitSeq(r, "+") {
			entry := aof.Entry{Data: []byte(text), EventTime: time.Unix(7, 7)}
			if text == "b1" {
				entry.Type, entry.Headers = "paid", []aof.Header{{Name: "by", Value: "Ada"}}
			}
			name := strings.Replace(text[:1], "_", aof.SendersStream, 1)
			commit.Append = append(commit.Append, aof.Part{Stream: name, Records: []aof.Entry{entry}})
		}
		_, err = s.Commit(ctx, &commit)
		c.must(err)
	}
	c.must(s.Close())
	tree, err := fsys.Dir(dir, false)
	c.must(err)
	c.must(errors.Join(kept.WriteNote(tree, &kept.Note{To: "logs-2", Streams: []kept.Stream{
		{In: 1, ID: 1, Same: true, Seqs: []kept.Range{{First: 8, Last: 9}}},
		{In: 2, ID: 3, Created: true, Seqs: []kept.Range{{First: 1, Last: 1}}},
		{In: 3, ID: 2, Same: true, Deleted: true},
	}}), tree.Close()))
	return dir
}

func TestKeptListsPrintsAndAppendsAgain(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.okPipe("first\n", "append", "a")
	c.wantText(c.ok("kept"), "no failover has rolled back anything")
	dir := c.keep("a8", "b1", "a9")
	c.wantText(c.ok("kept"), "3 records", "by a failover to logs-2", "a: 2 records, formerly seq 8 to 9",
		"c: ITS DELETION")
	if got := c.ok("kept", "print", "a"); got != "a8\na9\n" {
		t.Errorf("printed %q", got)
	}
	c.wantText(c.ok("kept", "print", "--json"), "1970-01-01T00:00:07", "a8", "b1", "a9")
	c.fails(exitNotFound, []string{"stream c has no rolled-back records"}, "kept", "print", "c")
	c.fails(exitUsage, []string{"aof kept append"}, "kept", "delete")
	c.wantText(c.ok("kept", "append"), "3 records appended again", "rm -r "+quoteName(dir), "metadata changes to repeat")
	c.wantText(c.ok("kept", "append"), "0 records appended again, 3 already appended")
	if got := c.ok("cat", "a") + c.ok("cat", "b"); got != "first\na8\na9\nb1\n" {
		t.Errorf("the store has %q", got)
	}
	c.wantText(c.ok("cat", "b", "--format", "json"), `"type":"paid","headers":{"by":"Ada"}`)
	if list := decode[keptList](t, c.ok("kept", "--json")).Kept; len(list) != 1 || list[0].Appended.IsZero() {
		t.Errorf("got %+v", list)
	}
	c.wantText(c.ok("forget", "a", "--dry-run"), "kept/20260102T030405Z")
	c.ok("forget", "a", "b")
	c.wantText(c.ok("kept"), "0 records")
}

func TestAFollowerAppendsWhatItKeptAtTheLeader(t *testing.T) {
	t.Parallel()
	c, leader := newCLI(t), newCLI(t)
	c.keep("a8", "b1", "a9")
	c.fails(exitUsage, []string{"--server"}, "kept", "append")
	if _, err := os.Stat(filepath.Join(c.dir, "journal")); err == nil {
		t.Error("a store was made on the follower")
	}
	away := leader.serve().away()
	again := []string{"kept", "append", "--dir", c.dir, "--server", away.server}
	(&cli{t: t, server: away.server}).fails(exitUnavailable, []string{"AOF_TOKEN"}, again...)
	r := away.run(again...)
	c.wantText(r.stdout+r.stderr, "1 record appended again, 2 left out",
		"stream a was skipped because it has since been deleted")
	away.okPipe("first\n", "append", "a")
	c.wantText(away.ok(again...), "2 records appended again, 1 already appended")
	if got := away.ok("cat", "a") + away.ok("cat", "b"); got != "first\na8\na9\nb1\n" {
		t.Errorf("the leader has %q", got)
	}
}

func TestKeptRecordsThatTheirWriterSentAgainAreNotAppendedUnasked(t *testing.T) {
	t.Parallel()
	for what, want := range map[string]string{"skip": "a8\na8\na9\n", "append": "a8\na8\na8\na9\n"} {
		c := newCLI(t)
		c.okPipe("1\n2\n3\n4\n5\n6\n7\n8\na8\n", "append", "a")
		c.ok("trim", "a", "--before", "9")
		c.keep("a8", "a8", "a9")
		c.fails(exitUsage, []string{"1 record", "stream a", "--equal skip"}, "kept", "append")
		c.fails(exitUsage, []string{"skip or append"}, "kept", "append", "--equal", "yes")
		c.ok("kept", "append", "--equal", what)
		if got := c.ok("cat", "a"); got != want {
			t.Errorf("with %s, the stream has %q", what, got)
		}
	}
}

// Half a transfer must not be appended, nor skipped.
func TestAKeptCommitIsAppendedWholeAndOnce(t *testing.T) {
	t.Parallel()
	for sentAgain, want := range map[string]string{"a8\n": "a8\na8\na9\na8\n", "a8\na9\n": "a8\na9\na8\n"} {
		c := newCLI(t)
		c.okPipe("1\n2\n3\n4\n5\n6\n7\n"+sentAgain, "append", "a")
		c.ok("trim", "a", "--before", "8")
		dir := c.keep("a8+a9", "b1", "b2+a8")
		c.wantText(c.run("kept", "append", "--equal", "skip").stdout, "records appended again")
		state, err := readAgain(dir)
		state.Done = time.Time{} // as if the command had been interrupted at its end
		c.must(errors.Join(err, state.write(dir)))
		c.wantText(c.ok("kept", "append"), ": 0 records appended again")
		if got := c.ok("cat", "a") + c.ok("cat", "b"); got != want+"b1\nb2\n" {
			t.Errorf("after %q was sent again, the store has %q", sentAgain, got)
		}
		c.wantText(c.ok("cat", "b", "--from", "2", "--format", "json"), `"records":2`)
	}
}

// The senders bring these records again, also if they come only after the command.
func TestKeptRecordsThatCameBySendingAreLeftOut(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.okPipe("first\n", "append", "a")
	c.keep("_+_+a1+b1", "a2+b2", "_", "a3", "_+a4")
	c.wantText(c.ok("kept"), "6 records")
	c.wantText(c.run("kept", "append").stdout, "3 records appended again", "left out: 3 records from `aof send`")
	if got := c.ok("cat", "a") + c.ok("cat", "b"); got != "first\na2\na3\nb2\n" {
		t.Errorf("the store has %q", got)
	}
}

// meddled is a stream that calls meddle in place of each append.
type meddled struct {
	againStream
	meddle func(appends func() (aof.Seq, error)) (aof.Seq, error)
}

func (m meddled) AppendBatch(ctx context.Context, b *aof.Batch) (aof.Seq, error) {
	return m.meddle(func() (aof.Seq, error) { return m.againStream.AppendBatch(ctx, b) })
}

// The answer to one append is lost. Its request arrives before the command is repeated, or after the repeated command
// has looked at the stream. Another client appends meanwhile, and two kept records are equal.
func TestKeptRecordsAreAppendedOnceWhateverInterrupts(t *testing.T) {
	t.Parallel()
	records := []string{"a8", "b1", "a8", "a9"}
	for round := range 6 {
		c, s := &cli{t: t, dir: t.TempDir()}, aoftest.Memory(t, nil)
		dir := c.keep(records...)
		all, err := aof.ListKept(t.Context(), c.dir, nil)
		c.must(err)
		a, err := s.CreateStream(t.Context(), "a", nil)
		c.must(err)
		count, lost, late := 0, 1+round/2, round%2 == 1
		var onItsWay func() (aof.Seq, error)
		meddle := func(appends func() (aof.Seq, error)) (aof.Seq, error) {
			switch count++; {
			case count == lost && late:
				onItsWay = appends
				return 0, errors.New("no answer")
			case count == lost:
				_, _ = appends()
				_, err := a.Append(t.Context(), []byte("other"))
				return 0, errors.Join(err, errors.New("no answer"))
			case count == lost+1 && late:
				_, _ = onItsWay()
			}
			return appends()
		}
		open := func(ctx context.Context, name string, o *aof.StreamOptions) (againStream, aof.Seq, error) {
			st, next, err := openerOfStore(s)(ctx, name, o)
			return meddled{st, meddle}, next, err
		}
		if err := (&again{Dir: dir, kept: all[0], open: open}).run(t.Context()); err == nil {
			t.Fatal("the first attempt was not interrupted")
		}
		c.must((&again{Dir: dir, kept: all[0], open: open}).run(t.Context()))
		var got []string
		for rec, err := range s.Read(t.Context(), aof.StoreReaderOptions{ToNewest: true}) {
			if c.must(err); strings.HasPrefix(string(rec.Data), rec.Stream) && rec.EventTime.Equal(time.Unix(7, 7)) {
				got = append(got, string(rec.Data))
			}
		}
		if !slices.Equal(got, records) {
			t.Errorf("append %d is lost, late %v: the store has %q", lost, late, got)
		}
	}
}
