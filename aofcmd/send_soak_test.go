package aofcmd

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/internal/drill"
	"github.com/aof2/aof/object/location"
)

// A till of the soak is this test program again, with its orders in this variable.
const tillVariable = "SOAK_TILL"

// soakVariable says for how long forty tills sell. The tests remove the variables that begin with AOF_.
const soakVariable = "SOAK_SEND"

func init() {
	if orders := os.Getenv(tillVariable); orders != "" {
		fmt.Fprintln(os.Stderr, sellForEver(strings.Split(orders, "\n")))
		os.Exit(1)
	}
}

// sellForEver commits each sale to two streams, and prints its number once it is durable. Retention would trim all but
// the last sale.
func sellForEver(orders []string) error {
	dir, url, token, prefix, life := orders[0], orders[1], orders[2], orders[3], orders[4]
	pace, _ := time.ParseDuration(orders[5])
	ahead, _ := time.ParseDuration(orders[6])
	ctx := context.Background()
	store, err := aof.Open(ctx, dir, &aof.Options{
		HotFileSize: 1 << 20, Retention: aof.Retention{MaxRecords: 1},
		Now: func() time.Time { return time.Now().Add(ahead) },
	})
	if err != nil {
		return err
	}
	client, err := aofclient.New(url, &aofclient.Options{Token: token})
	if err = errors.Join(err, store.Sending().Keep(url, nil)); err != nil {
		return err
	}
	failed := make(chan error, 2)
	go func() { // the test may die without killing its tills
		_, err := io.Copy(io.Discard, os.Stdin)
		failed <- err
	}()
	if prefix != "" {
		go func() {
			_, err := client.Send(ctx, store, &aofclient.SendOptions{Prefix: prefix})
			failed <- fmt.Errorf("send: %w", err)
		}()
	}
	for n, tick := 0, time.Tick(pace); ; n++ {
		sale := []aof.Entry{{Data: fmt.Appendf(nil, "%s %d", life, n)}}
		parts := []aof.Part{{Stream: "sales", Records: sale}, {Stream: "stock", Records: sale}}
		if _, err := store.Commit(ctx, &aof.Commit{Append: parts}); err != nil {
			return err
		}
		if fmt.Println(n); n == 1 {
			if err := store.Seal(ctx); err != nil {
				return err
			}
		}
		select {
		case <-tick:
		case err := <-failed:
			return err
		}
	}
}

// badLine leads connections to the server. While it is bad, it cuts each after a few reads in either direction: so
// requests and answers are lost, whole and in part.
type badLine struct {
	net.Listener
	server atomic.Pointer[string]
	mended atomic.Bool
	cuts   atomic.Int64
	all    sync.WaitGroup
}

func (l *badLine) serve(ctx context.Context) {
	for {
		near, err := l.Accept()
		if err != nil {
			return
		}
		l.all.Go(func() {
			defer near.Close()
			far, err := net.Dial("tcp", *l.server.Load())
			if err != nil {
				return
			}
			cut := func() { _, _ = near.Close(), far.Close() }
			defer context.AfterFunc(ctx, cut)()
			l.all.Go(func() { l.pass(far, near); cut() })
			l.pass(near, far)
			cut()
		})
	}
}

func (l *badLine) pass(to, from net.Conn) {
	for b := make([]byte, 4096); ; {
		n, err := from.Read(b)
		if n > 0 && rand.IntN(12) == 0 && !l.mended.Load() {
			n, err = rand.IntN(2)*rand.IntN(n), io.EOF
			l.cuts.Add(1)
		}
		if _, lost := to.Write(b[:n]); err != nil || lost != nil {
			return
		}
	}
}

// soak is a centre and its tills.
type soak struct {
	*testing.T
	tills      int
	done       func(lives int) float64 // how much of the run is over for a till after so many lives
	kills      atomic.Int64
	pace       time.Duration // of the sales of a till; a life has three to seven of them
	line       badLine
	url, token string
}

// soakTill is one machine. Tills with an even number call Client.Send, and the others have aof send beside them.
type soakTill struct {
	*cli
	number int
	disks  []soakDisk
}

// soakDisk is what one disk of a till has acknowledged.
type soakDisk struct {
	sales []string
	lost  bool
	safe  int // sales that counted as sent when the disk was lost
}

func (t *soakTill) prefix() string { return fmt.Sprintf("till-%d/", t.number) }

// live runs a till until it is killed.
func (s *soak) live(t *soakTill, life int) error {
	disk := &t.disks[len(t.disks)-1]
	name, prefix, ahead := fmt.Sprintf("%d %d", len(t.disks)-1, life), "", time.Duration(0)
	if t.number%2 == 0 {
		prefix = t.prefix()
	}
	if t.number == 0 {
		ahead = 365 * 24 * time.Hour
	}
	var said strings.Builder
	till := exec.CommandContext(s.Context(), os.Args[0])
	till.Env = append(os.Environ(), tillVariable+"="+strings.Join(
		[]string{t.dir, s.url, s.token, prefix, name, s.pace.String(), ahead.String()}, "\n"))
	till.Stderr = &said
	out, err := till.StdoutPipe()
	_, noInput := till.StdinPipe()
	if err = errors.Join(err, noInput); err != nil {
		return err
	}
	if err := till.Start(); err != nil {
		return err
	}
	var verb *exec.Cmd
	var verbSaid strings.Builder
	sales, enough := bufio.NewScanner(out), 3+rand.IntN(5)
	for n := 1; sales.Scan(); n++ {
		if disk.sales = append(disk.sales, name+" "+sales.Text()); n == 1 && prefix == "" {
			verb = t.command("send", s.url, "--prefix", t.prefix())
			verb.Env, verb.Stderr = append(verb.Env, tokenVariable+"="+s.token), &verbSaid
			if err = verb.Start(); err != nil {
				verb = nil
			}
		}
		if n == enough {
			_ = drill.Pause(s.Context(), rand.N(s.pace)) // any moment between two sales
			_ = till.Process.Kill()
			s.kills.Add(1)
		}
	}
	if _ = till.Wait(); said.Len() > 0 {
		err = fmt.Errorf("the till has ended by itself: %s", &said)
	}
	if verb != nil {
		_ = verb.Process.Kill()
		if _ = verb.Wait(); verb.ProcessState.Exited() && verb.ProcessState.ExitCode() != 1 { // which Windows gives
			err = fmt.Errorf("aof send has ended by itself: %s", &verbSaid)
		}
	}
	return err
}

func (t *soakTill) loseDisk(ctx context.Context) error {
	v, err := aof.Inspect(ctx, t.dir, nil)
	if err != nil {
		return err
	}
	servers, err := v.Sending().Servers()
	if err = errors.Join(err, v.Close()); err != nil {
		return err
	}
	disk := &t.disks[len(t.disks)-1]
	disk.lost, disk.safe = true, int(servers[0].Streams[0].Safe)
	t.disks = append(t.disks, soakDisk{})
	return os.RemoveAll(t.dir)
}

// The whole size is that of make soak-send: forty tills for ten minutes.
func TestSendersThatAreKilledAndCutSendEachRecordOnce(t *testing.T) {
	s := &soak{T: t, tills: 4, pace: 250 * time.Millisecond, done: func(lives int) float64 { return float64(lives) / 4 }}
	if long, err := time.ParseDuration(os.Getenv(soakVariable)); err == nil {
		start := time.Now()
		s.tills, s.pace, s.done = 40, time.Second, func(int) float64 { return float64(time.Since(start)) / float64(long) }
	}
	centre := newCLI(t)
	cold, tokens := fileURL(t.TempDir()), filepath.Join(t.TempDir(), "tokens.toml")
	s.token = strings.TrimSpace(centre.run("token", "create", "tills", "--allow", "all", "--tokens", tokens).stdout)
	serve := func() *served {
		server := centre.serve("--cold", cold, "--tokens", tokens)
		s.line.server.Store(new(strings.TrimPrefix(server.URL, "http://")))
		return server
	}
	server := serve()
	var err error
	if s.line.Listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	s.url = "http://" + s.line.Addr().String()
	s.line.all.Go(func() { s.line.serve(t.Context()) })
	t.Cleanup(func() { _ = s.line.Close(); s.line.all.Wait() })

	tills := make([]*soakTill, s.tills)
	half := make(chan struct{})
	reachHalf := sync.OnceFunc(func() { close(half) })
	var selling sync.WaitGroup
	defer selling.Wait()
	for i := range tills {
		till := &soakTill{cli: newCLI(t), number: i, disks: make([]soakDisk, 1)}
		tills[i] = till
		selling.Go(func() {
			for life, last := 0, false; !last; life++ {
				err, done := s.live(till, life), s.done(life+1)
				if done >= 0.5 {
					reachHalf()
				}
				last = done >= 1
				if (i == 1 || i == 2) && len(till.disks) == 1 && done >= float64(i)/3 {
					last = false
					err = errors.Join(err, till.loseDisk(t.Context()))
				}
				if err != nil {
					t.Errorf("till %d, life %d: %v", i, life, err)
				}
			}
		})
	}
	<-half
	server.kill()
	if err := os.RemoveAll(centre.dir); err != nil {
		t.Fatal(err)
	}
	if r := centre.apart("", "restore", "--from", cold); r.code != exitDone {
		t.Fatalf("restore: %+v", r)
	}
	server = serve()
	selling.Wait()
	s.line.mended.Store(true)
	s.finish(tills)
	server.stop()
	s.judge(centre.dir, cold, tills)
}

// finish sends what the tills still have.
func (s *soak) finish(tills []*soakTill) {
	var sending sync.WaitGroup
	var late atomic.Uint64
	for _, till := range tills {
		sending.Go(func() {
			cmd := till.command("send", s.url, "--prefix", till.prefix(), "--once", "--json")
			cmd.Env = append(cmd.Env, tokenVariable+"="+s.token)
			out, err := cmd.CombinedOutput()
			var report sendReport
			if err = errors.Join(err, json.Unmarshal(out, &report)); err != nil {
				s.Errorf("the last send of till %d: %v: %s", till.number, err, out)
			}
			late.Add(report.Records)
		})
	}
	sending.Wait()
	s.Logf("%d connections were cut; %d records were left for the last send", s.line.cuts.Load(), late.Load())
}

// judge compares the centre's store with what the tills have acknowledged.
func (s *soak) judge(dir, cold string, tills []*soakTill) {
	bucket, err := location.OpenExisting(s.Context(), cold)
	if err != nil {
		s.Fatal(err)
	}
	defer bucket.Close()
	v, err := aof.Inspect(s.Context(), dir, &aof.Options{Cold: bucket})
	if err != nil {
		s.Fatal(err)
	}
	defer v.Close()
	there, stock := map[string][]string{}, ""
	r, err := v.StoreReader(s.Context(), aof.StoreReaderOptions{Prefix: "till-"})
	if err != nil {
		s.Fatal(err)
	}
	defer r.Close()
	for rec, err := range r.All(s.Context()) {
		if err != nil {
			s.Fatal(err)
		}
		till, stream, _ := strings.Cut(rec.Stream, "/")
		switch sale := till + " " + string(rec.Data); {
		case stream == "sales" && stock == "":
			stock = sale
			disk, _, _ := strings.Cut(string(rec.Data), " ")
			there[till+" "+disk] = append(there[till+" "+disk], string(rec.Data))
		case stream == "stock" && stock == sale:
			stock = ""
		default:
			s.Fatalf("%s has %q where the other half of %q is due", rec.Stream, rec.Data, stock)
		}
	}
	acknowledged, lost, trimmed := 0, 0, aof.Seq(0)
	for _, till := range tills {
		for i, disk := range till.disks {
			missing, err := disk.compare(there[fmt.Sprintf("till-%d %d", till.number, i)])
			if err != nil {
				s.Errorf("till %d, disk %d: %v", till.number, i, err)
			}
			acknowledged, lost = acknowledged+len(disk.sales), lost+missing
		}
		trimmed += decode[infoReport](s.T, till.run("info", "sales", "--json").stdout).First - 1
	}
	s.Logf("%d tills, %d kills: %d sales were acknowledged, %d were trimmed at the tills, and %d were only on a lost disk",
		s.tills, s.kills.Load(), acknowledged, trimmed, lost)
}

// compare returns how many sales were lost with the disk. The centre may also have the sale that a till was killed in.
func (d *soakDisk) compare(there []string) (missing int, err error) {
	seen, next := map[string]bool{}, 0
	for _, sale := range there {
		switch {
		case seen[sale]:
			return 0, fmt.Errorf("sale %q is there twice", sale)
		case next < len(d.sales) && sale == d.sales[next]:
			next++
		case slices.Contains(d.sales, sale):
			return 0, fmt.Errorf("sale %q is there in the place of %q", sale, d.sales[next])
		}
		seen[sale] = true
	}
	if missing = len(d.sales) - next; missing > 0 && !d.lost || len(there) < d.safe {
		return 0, fmt.Errorf("%d sales of %d are there; %d had counted as sent", len(there), len(d.sales), d.safe)
	}
	return missing, nil
}
