package aofcmd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/settings"
	"github.com/aof2/aof/internal/wire"
)

// Without a stream it is the store that is shown, and what waits in it, by how old the next one is.
func TestInfoOfTheStoreTellsWhatWaits(t *testing.T) {
	t.Parallel()
	c := paced(t, time.Now().Add(-50*time.Hour), 3)
	c.ok("seal", "--hot-only")
	got := decode[storeReport](t, c.ok("info", "--json"))
	if q := got.Queues.Cut; got.Streams != 1 || got.Files == 0 || got.Hot == 0 || q.Waiting != 1 || q.Oldest < 49*3600 || q.Oldest > 51*3600 {
		t.Errorf("%+v", got)
	}
	c.wantText(c.ok("info"), "streams    1\n", "\nto pack    1 file; the newest record in the next one is 2d",
		"\nto upload  none\n")
	if got := decode[storeReport](t, c.ok("info", "--config", c.file("hot.toml", "hot_only = true"), "--json")).Queues.Cut; got.Waiting != 0 {
		t.Errorf("what is not cut any more waits: %+v", got)
	}
}

// Of a full store the streams are named that keep room from coming back, as its error does.
func TestInfoOfTheStoreNamesWhoHoldsOnToRoom(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	hot := c.file("hot.toml", "hot_only = true\nhot_file_size = \"1MiB\"\nhot_budget = \"8MiB\"\n")
	c.okPipe("1\n", "append", "audit", "--config", hot)
	for range 2 { // files become smaller as they are sealed, and may have left room for another one
		r := c.apart(strings.Repeat(strings.Repeat("x", 1023)+"\n", 10<<10), "append", "orders", "--config", hot)
		c.wantFailure(r, exitIO, `the oldest records belong to ["audit" "orders"]`, "raise hot_budget")
	}
	got := decode[storeReport](t, c.ok("info", "--json"))
	if !slices.Equal(got.Pinned, []string{"audit", "orders"}) || got.PinWarm != nil {
		t.Errorf("hot files are held by %q, packs by %q", got.Pinned, got.PinWarm)
	}
	if text := c.ok("info"); strings.Contains(text, "\npins") { // that is how each store is that has room
		t.Errorf("with room there is\n%s", text)
	}
	c.wantText(c.ok("info", "--config", hot), "\npins hot   audit, orders\n")
	if full := decode[storeReport](t, c.ok("info", "--json", "--config", hot)).Full; !strings.Contains(full, "would exceed the budget of 8.0 MiB") || got.Full != "" {
		t.Errorf("with the budget it is full because %q, and without because %q", full, got.Full)
	}
	c.wantText(c.ok("info", "--config", hot), "\nspace      none, so appends will fail once the open file is full: ")

	cut, _ := frozen(t)
	if got := decode[storeReport](t, cut.ok("info", "--json")).PinWarm; len(got) == 0 {
		t.Error("nobody holds on to the oldest pack")
	}
}

// What is in no bucket yet waits for one that was used before, whoever looks.
func TestInfoOfAStoreWhoseBucketIsLeftOut(t *testing.T) {
	t.Parallel()
	c, _ := frozen(t)
	before := decode[storeReport](t, c.ok("info", "--json"))
	before.Queues.Seal = wire.Queue{} // the last file may have been completed since
	if before.Cold == 0 || before.ColdPacks < 5 || before.WarmPacks == 0 || before.Warm == 0 || before.Queues != (queuesReport{}) || *before.OnlyHere != 0 {
		t.Errorf("all is uploaded: %+v", before)
	}
	cut := make(chan struct{}, 100)
	o := coldOptions(nil)
	o.WarmBudget = 0 // nothing can go from the disk while the bucket is left out
	o.OnEvent = func(e aof.Event) {
		if e.Kind == aof.EventCut {
			cut <- struct{}{}
		}
	}
	s, err := aof.Open(t.Context(), c.dir, o)
	if err != nil {
		t.Fatal(err)
	}
	st, err := s.Stream(t.Context(), "orders")
	if err == nil {
		_, err = st.Append(t.Context(), []byte("one more"))
	}
	if err == nil {
		err = s.Seal(t.Context())
	}
	if err == nil {
		<-cut
	}
	if err := errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
	got := decode[storeReport](t, c.ok("info", "--json")).Queues.Upload
	if got.Waiting == 0 || got.Oldest <= 0 || got.Oldest > 3600 {
		t.Errorf("a pack was cut since: %+v", got)
	}
	c.wantText(c.ok("info"), "\nto upload  ", "; the newest record in the next one is ")
}

// What waits to be uploaded is packs. Records of the open file are in none, and would be
// lost with the disk all the same.
func TestInfoTellsWhatTheBucketDoesNotHave(t *testing.T) {
	t.Parallel()
	c := ten(t)
	if got := decode[storeReport](t, c.ok("info", "--json")); got.OnlyHere != nil {
		t.Errorf("there is no bucket: %d", *got.OnlyHere)
	}
	bucket := filepath.Join(t.TempDir(), "bucket")
	text := fmt.Appendf(nil, "cold = %q\n", fileURL(bucket))
	if err := os.WriteFile(filepath.Join(c.dir, settings.FileName), text, 0o600); err != nil {
		t.Fatal(err)
	}
	c.wantText(c.ok("info"), "\nto upload  none\n", "\nbacklog    up to 10 records would be lost with the disk; `aof upload`")
	c.ok("upload")
	c.wantText(c.ok("info"), "\nbacklog    none: every record was uploaded; `aof verify --objects` checks")
	if err := os.Rename(bucket, bucket+".away"); err != nil {
		t.Fatal(err)
	}
	c.wantText(c.ok("info"), "\nbacklog    unknown: the bucket's directory is missing. Mount "+bucket)
	if err := os.Rename(bucket+".away", bucket); err != nil {
		t.Fatal(err)
	}
	c.okPipe("one more\n", "append", "orders")
	c.okPipe("a\nb\n", "append", "others")
	c.ok("trim", "orders", "--before", "5")
	if got := decode[storeReport](t, c.ok("info", "--json")); *got.OnlyHere != 3 {
		t.Errorf("%d records are said to be here only, want 3", *got.OnlyHere)
	}
}

// What a deletion has still to rewrite is told before that is due, in packs and bytes.
func TestInfoOfTheStoreTellsWhatIsStillToBeCleared(t *testing.T) {
	t.Parallel()
	c := warmed(t)
	c.wantText(c.ok("info"), "\nto clear   none\n")
	c.ok("rm", "trickle")
	got := decode[storeReport](t, c.ok("info", "--json"))
	if got.clearReport.Packs == 0 || got.clearReport.Bytes == 0 || got.Since == nil || time.Since(*got.Since) > time.Hour {
		t.Errorf("%+v", got.clearReport)
	}
	c.wantText(c.ok("info"), "\nto clear   ", "the oldest deletion in them is from 20")
}
