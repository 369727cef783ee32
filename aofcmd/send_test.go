package aofcmd

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	senders "github.com/aof2/aof/internal/sent"
)

// shop is a centre that is served, and a till that has a token for it.
type shop struct {
	*cli   // the till
	centre *served
	token  string // its file
}

func newShop(t *testing.T) *shop {
	t.Helper()
	s := &shop{cli: newCLI(t), centre: newCLI(t).serve()}
	s.token = filepath.Join(s.centre.c.dir, "first.token")
	s.sell("sales", "a\nb\n")
	return s
}

func (s *shop) sell(stream, lines string) {
	s.t.Helper()
	if r := s.pipe(lines, "append", stream); r.code != exitDone {
		s.t.Fatalf("append: %+v", r)
	}
}

// sending is a command line that sends to the centre.
func (s *shop) sending(args ...string) []string {
	return append([]string{"send", s.centre.URL, "--token-file", s.token, "--name", "till-7"}, args...)
}

// centreGets waits until a stream of the centre has a record.
func (s *shop) centreGets(stream string, seq aof.Seq) {
	s.t.Helper()
	client, err := aofclient.New(s.centre.URL, &aofclient.Options{Token: s.centre.away().token})
	if err != nil {
		s.t.Fatal(err)
	}
	defer client.Close()
	for rec, err := range client.Read(s.t.Context(), aof.StoreReaderOptions{Names: []string{stream + "*"}}) {
		if err != nil {
			s.t.Fatal(err)
		}
		if rec.Seq == seq {
			return
		}
	}
}

func TestSendOnceSendsWhatIsNewAndBothEndsSayHowFar(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.sell("debug", "x\n")
	once := s.sending("sal*", "--prefix", "7/", "--once")
	s.wantText(s.ok(once...), "sent 2 records", "it has everything")
	s.sell("sales", "c\n")
	s.wantText(s.ok("info"), s.centre.URL+": 1 record is not sent yet; it last responded at", "sal*")
	if sends := decode[infoReport](t, s.ok("info", "debug", "--json")).Sends; len(sends) != 0 {
		t.Errorf("debug is sent to %+v", sends)
	}
	if report := decode[sendReport](t, s.ok(append(once, "--json")...)); report.Records != 1 {
		t.Errorf("the second run reports %+v", report)
	}
	s.wantText(s.ok("info", "sales"), "everything is sent")
	if got := s.centre.c.ok("cat", "7/*"); strings.Count(got, "\n") != 3 {
		t.Errorf("the centre has %q", got)
	}
	s.wantText(s.centre.c.ok("info"), "till-7: 3 records")
	s.wantText(s.centre.gives(200, "GET", "/v1/store", ""), `"has_senders":true`)
	s.wantText(s.run("__complete", "send", "").stdout, s.centre.URL)
}

func TestAProgramStartsAndSellsWhileSendRuns(t *testing.T) {
	t.Parallel()
	needSignals(t)
	s := newShop(t)
	verb := s.start(s.sending("--json")...)
	s.centreGets("sales", 2)
	store, err := aof.Open(t.Context(), s.dir, nil) // it has no socket
	if err != nil {
		t.Fatal(err)
	}
	appendTo(t, store, "sales", "c")
	s.centreGets("sales", 3)
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	s.serve()
	s.sell("sales", "d\n")
	s.centreGets("sales", 4)
	s.wantFailure(verb.signal(syscall.SIGTERM), exitSignal+int(syscall.SIGTERM), "interrupted: sent ", s.centre.URL)
}

func TestStopEndsSendAndLetsRetentionTrim(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	verb := s.start(s.sending()...)
	s.centreGets("sales", 2)
	s.wantText(s.ok("send", "--stop", s.centre.URL+"/"), "no longer sends")
	s.sell("sales", "c\n")
	if r := verb.wait(); r.code != exitDone || !strings.Contains(r.stdout, "sending was stopped") {
		t.Errorf("send has ended with %+v", r)
	}
	s.fails(exitNotFound, []string{"does not send to", "has no destinations"}, "send", "--stop", s.centre.URL)
}

func TestRecordsAreKeptForAServerThatWasNeverReached(t *testing.T) {
	was := sendWait
	sendWait = time.Millisecond
	t.Cleanup(func() { sendWait = was })
	s := newShop(t)
	dead, err := net.Listen("tcp", "127.0.0.1:0") // it hangs up at once
	if err != nil {
		t.Fatal(err)
	}
	defer dead.Close()
	go func() {
		for c, err := dead.Accept(); err == nil; c, err = dead.Accept() {
			c.Close()
		}
	}()
	wrong := "http://" + dead.Addr().String()
	s.fails(exitUnavailable, []string{wrong + " cannot be reached", "`aof serve` is running"}, "send", wrong, "--once")
	s.wantText(s.ok("info"), "2 records are not sent yet; it has never responded", "failure")
	s.ok("seal")
	s.sell("sales", "c\n")
	s.wantText(s.run(s.sending("--once")...).stderr, "aof send --stop "+wrong)
	trimmed := func() aof.Seq {
		s.run("retention", "run", "--retention-records", "1")
		return decode[infoReport](t, s.ok("info", "sales", "--json")).First - 1
	}
	if n := trimmed(); n != 0 {
		t.Errorf("%d records were trimmed", n)
	}
	s.wantText(s.ok("send", "--stop", wrong), "3 records are unsent")
	if n := trimmed(); n != 2 {
		t.Errorf("after --stop, %d records were trimmed", n)
	}
}

func TestAServerWithoutItsBucketIsNotCalledUnreachable(t *testing.T) {
	t.Parallel()
	s := &sender{url: "https://centre", far: &app{}}
	f := classify(s.explain(fmt.Errorf("%w: %w: no route", aof.ErrUnavailable, senders.ErrNotInBucket)))
	if f.code != exitUnavailable || f.what != "https://centre has the records, but its bucket does not: no route" {
		t.Errorf("got %+v", f)
	}
}

// The specifier %d needs systemd 251, and an older one refuses the whole unit. LoadCredential needs only 247.
func TestTheUnitForSendNamesItsTokenAsOlderVersionsOfSystemdDo(t *testing.T) {
	t.Parallel()
	unit, err := os.ReadFile("../ops/systemd/aof-send.service")
	if err != nil || !strings.Contains(string(unit), "--token-file ${CREDENTIALS_DIRECTORY}/token\n") {
		t.Errorf("%v, and the unit is:\n%s", err, unit)
	}
}

func TestBothEndsNameGapsAndPartedHistories(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.ok("trim", "sales", "--before", "2")
	twin := &shop{cli: newCLI(t), centre: s.centre, token: s.token}
	if err := os.CopyFS(twin.dir, os.DirFS(s.dir)); err != nil {
		t.Fatal(err)
	}
	s.sell("sales", "c\n")
	s.wantText(s.run(s.sending("--once")...).stderr, "the server lacks seq 1 of sales")
	s.wantText(s.ok("info"), "the server lacks seq 1 of sales")
	twin.sell("sales", "other\n")
	r := twin.run(twin.sending("--once", "--json")...)
	report := decode[sendReport](t, r.stdout)
	if r.code != exitDone || len(report.Parted) != 1 || report.Parted[0].After != 2 {
		t.Fatalf("the twin has ended with %+v", r)
	}
	into := report.Parted[0].Into
	s.wantText(twin.ok("info"), "a different history of sales", into)
	s.centre.stop()
	s.wantText(s.centre.c.ok("info"), "sales lacks seq 1", "after seq 2", into)
}

func TestAStreamWithoutARightIsNamedAndTheOthersAreSent(t *testing.T) {
	t.Parallel()
	s := &shop{cli: newCLI(t), token: filepath.Join(t.TempDir(), "token")}
	centre := newCLI(t)
	secret := centre.run("token", "create", "till", "--allow", "append:sales", "--allow", "create:sales").stdout
	if err := os.WriteFile(s.token, []byte(secret), 0o600); err != nil {
		t.Fatal(err)
	}
	s.centre = centre.serve()
	s.sell("debug", "x\n")
	s.sell("sales", "a\n")
	says := []string{"debug is not sent from seq 1 on", "sent 1 record", "aof token change"}
	s.fails(exitUnavailable, says, s.sending("--once")...)
	s.wantText(s.ok("info"), "stopped", `"debug" is not sent from record 1 on`, `requires the permission "append"`)
}

func TestSendReadsRecordsThatAreOnlyInTheBucketOfTheSender(t *testing.T) {
	t.Parallel()
	s, bucket := newShop(t), fileURL(t.TempDir())
	s.run("upload", "--cold", bucket)
	s.cli = newCLI(t)
	s.run("restore", "--from", bucket)
	if err := os.Remove(filepath.Join(s.dir, "aof.toml")); err != nil { // it names the bucket
		t.Fatal(err)
	}
	s.fails(exitUnavailable, []string{"name the bucket"}, s.sending("--once")...)
	s.wantText(s.ok(s.sending("--once", "--cold", bucket)...), "sent 2 records")
}

func TestSendRefusesMistakes(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.fails(exitUsage, []string{"not a valid server URL"}, "send", "sales")
	s.fails(exitUsage, []string{"first argument"}, "send", "--server", s.centre.URL)
	s.fails(exitUsage, []string{"accepts only the URL"}, "send", "--stop", s.centre.URL, "sales")
	s.fails(exitUsage, []string{"--prefix"}, s.sending("--prefix", strings.Repeat("x", 255))...)
	s.fails(exitUnavailable, []string{"requires a token"}, "send", s.centre.URL)
	newCLI(t).fails(exitNotFound, []string{"no store"}, s.sending()...)
	(&shop{cli: s.centre.c}).sell("own", "x\n")
	s.centre.c.fails(exitUsage, []string{"this very store"}, s.sending()...)
}

func TestSendSaysThatItIsTheServerWhichIsFullOrTooOld(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.fails(exitUnavailable, []string{"too old", "--stop"}, "send", s.centre.URL+"/v1", "--token-file", s.token)
	full := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusInsufficientStorage)
		_, _ = io.WriteString(w, `{"kind":"full","detail":"full: no room","why":"no room"}`)
	}))
	defer full.Close()
	s.fails(exitIO, []string{full.URL + " is full: no room", "do not trim anything here"}, "send", full.URL, "--once")
	s.wantText(s.ok("info"), "the server reports: full")
}
