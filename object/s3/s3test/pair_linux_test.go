package s3test_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/drill"
	"github.com/aof2/aof/object/s3/s3test"
)

const uploadEvery = time.Second // the default

// soak is a pair of real servers over the S3 server.
type soak struct {
	*drill.Pair
	t       *testing.T
	lease   time.Duration
	lines   map[string]*line // to the bucket, by the name of the machine
	objects *objects
	secrets []string // of the people that were forgotten
}

// The soak of a pair ends after AOF_SOAK, or after AOF_TAKEOVERS takeovers. With AOF_SOAK_DIR, the directories and logs
// of the machines stay there. AOF_SOAK_SERVER names an installed S3 server to use instead of versitygw.
func TestAPairIsTakenOverAgainAndAgain(t *testing.T) {
	if os.Getenv("AOF_SOAK") == "" {
		t.Skip("make soak runs it")
	}
	length, err := time.ParseDuration(os.Getenv("AOF_SOAK"))
	must(t, err)
	most, err := strconv.Atoi(cmp.Or(os.Getenv("AOF_TAKEOVERS"), "200"))
	must(t, err)
	installed := os.Getenv("AOF_SOAK_SERVER")
	var server *s3test.Server
	if installed == "" {
		server = s3test.Start(t) // also before a namespace, in which the server could not be built
		server.Bucket(t, "bucket")
	}
	program := os.Getenv(programVariable)
	if program == "" {
		program = filepath.Join(t.TempDir(), "aof")
		build := exec.Command("go", "build", "-o", program, "./cmd/aof")
		build.Dir, build.Stderr = "../../..", os.Stderr
		must(t, build.Run())
		if ranInANamespace(t, program) {
			return
		}
	}
	if installed != "" {
		server = startInstalled(t, installed)
	}
	s := startSoak(t, server, program)
	faults := []drill.Fault{
		drill.Kill, drill.Terminate, freeze, s.cut(false), drill.Kill, drill.Terminate, freeze, s.cut(true),
	}
	for n, end, last := 0, time.Now().Add(length), false; !last; n++ {
		last = n+1 >= most || time.Now().After(end)
		// Each round of faults begins one further, so that both machines meet each fault.
		s.round(n, faults[(n+n/len(faults))%len(faults)], last)
	}
	must(t, s.Stop(ctx))
	verdict, err := s.Compare(ctx, bucketOf(t, server.Endpoint, owner, "pair"))
	must(t, err)
	for _, v := range verdict.Violations {
		t.Error(v)
	}
	for _, tally := range verdict.Streams {
		t.Logf("%+v", tally)
	}
	s.wantForgotten(s.secrets...)
	s.judgeTimes()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var freeze = drill.Fault{
	Name:  "SIGSTOP",
	Begin: func(m *drill.Machine) error { return m.Signal(syscall.SIGSTOP) },
	End:   func(_ context.Context, m *drill.Machine) error { return m.Signal(syscall.SIGCONT) },
}

func startSoak(t *testing.T, server *s3test.Server, program string) *soak {
	t.Helper()
	t.Setenv("AWS_PROFILE", owner)
	lease, err := time.ParseDuration(cmp.Or(os.Getenv("AOF_SOAK_LEASE"), "2s"))
	must(t, err)
	s := &soak{t: t, lease: lease, objects: newObjects(t, server), lines: map[string]*line{}}
	lines := [2]*line{newLine(t, server), newLine(t, server)}
	o := drill.Options{Program: program, Dir: cmp.Or(os.Getenv("AOF_SOAK_DIR"), t.TempDir()), Lease: lease}
	for i, l := range lines {
		o.Cold[i] = "s3://bucket/pair?region=" + s3test.Region + "&endpoint=" + l.Endpoint
	}
	s.Pair, err = drill.Start(ctx, o)
	must(t, err)
	t.Cleanup(s.Close)
	for i, m := range s.Machines {
		s.lines[m.Name] = lines[i]
	}
	return s
}

// round is one takeover. A person has records in the bucket before it, and is forgotten right after it.
func (s *soak) round(n int, f drill.Fault, last bool) {
	t := s.t
	ctx, done := context.WithTimeout(ctx, 5*time.Minute)
	defer done()
	name, secret := fmt.Sprintf("user-%d", n), secretPrefix+rand.Text()
	person, err := s.Load.Client().OpenStream(ctx, name, nil)
	must(t, err)
	_, err = person.AppendBatch(ctx, &aof.Batch{Records: []aof.Entry{{Data: []byte(secret)}}, Ack: aof.AckBucket})
	must(t, err)
	if s.objects.holding(secret) == nil && s.objects.holding(secret) == nil { // a merge may have hidden it once
		t.Errorf("the search does not find the record of %s before it is forgotten", name)
	}
	must(t, s.Settle(ctx))
	if mathrand.N(2) == 0 {
		s.Load.Quiet.Store(true)
		must(t, drill.Pause(ctx, mathrand.N(2*uploadEvery)))
	}
	_, err = person.Append(ctx, []byte(secret)) // this one may be in a put that lands after the takeover
	must(t, err)
	must(t, drill.Pause(ctx, mathrand.N(50*time.Millisecond)))
	takeover, err := s.Strike(ctx, f)
	must(t, err)
	s.Load.Quiet.Store(false)
	forgetting, giveUp := context.WithCancel(ctx)
	defer giveUp()
	forgotten := s.forget(forgetting, takeover.To, name, secret)
	gone := time.Since(takeover.At) - takeover.Took
	if mathrand.N(4) == 0 { // the clients have to find the new leader while the old one is still away
		must(t, s.Load.Resumed(ctx))
	}
	must(t, s.Mend(ctx, takeover))
	t.Logf("%d. %s %s at %s: %s leads after %.2f s; the person is gone %.2f s later", n+1, takeover.At.Format(clock),
		f.Name, takeover.From.Name, takeover.To.Name, takeover.Took.Seconds(), gone.Seconds())
	rests := last || (n+1)%restsEvery == 0
	if !rests {
		giveUp()
	}
	if err := forgotten(); err != nil && (rests || !errors.Is(err, errGivenUp)) {
		t.Errorf("forget %s: %v", name, err)
	}
	if rests {
		s.wantForgotten(s.secrets...)
	}
}

// restsEvery says after how many takeovers a forget runs to its end. That takes two minutes, in which late puts may
// arrive. Only such a rest lets a leader delete the objects of its predecessors.
const restsEvery = 20

var errGivenUp = errors.New("it was ended")

// forget starts `aof forget`, and returns when the bucket has the secret no more. wait returns the command's result.
func (s *soak) forget(ctx context.Context, leader *drill.Machine, name, secret string) (wait func() error) {
	var said bytes.Buffer
	cmd := leader.Command(ctx, "forget", name, "--yes")
	cmd.Stdout, cmd.Stderr = &said, &said
	must(s.t, cmd.Start())
	s.secrets = append(s.secrets, secret)
	for end := time.Now().Add(time.Minute); s.objects.holding(secret) != nil && time.Now().Before(end); {
		must(s.t, drill.Pause(ctx, 300*time.Millisecond))
	}
	s.wantForgotten(secret)
	return func() error {
		if err := cmd.Wait(); cmd.ProcessState.ExitCode() < 0 {
			return errGivenUp
		} else if !cmd.ProcessState.Success() {
			return fmt.Errorf("%w: %s", err, said.String())
		}
		return nil
	}
}

const clock = "15:04:05.000"

func (s *soak) wantForgotten(secrets ...string) {
	if keys := s.objects.holding(secrets...); keys != nil {
		s.t.Errorf("records that were forgotten are in %v", keys)
	}
}

// judgeTimes checks when the records were acknowledged that each takeover took back. It only reports how long the
// takeovers took, because that depends on what else the machine does.
func (s *soak) judgeTimes() {
	took, back := map[string][]time.Duration{}, map[string]time.Duration{}
	for _, t := range s.Takeovers {
		name := cmp.Or(t.Fault.Name, "no fault")
		took[name] = append(took[name], t.Took.Round(time.Millisecond))
		if t.First.IsZero() || t.Fault.Name == "" {
			continue
		}
		before := t.At.Sub(t.First)
		back[name] = max(back[name], before.Round(time.Millisecond))
		if most := uploadEvery + 2*s.lines[t.From.Name].slowest(t.First.Add(-uploadEvery), t.At); before > most {
			s.t.Errorf("%s at %s took back a record from %v before it; %v are allowed", name, t.At.Format(clock), before, most)
		}
		if after := t.Last.Sub(t.At); after > s.lease && name != freeze.Name {
			s.t.Errorf("%s at %s: the old leader acknowledged a record %v later", name, t.At.Format(clock), after)
		}
	}
	for name, all := range took {
		slices.Sort(all)
		s.t.Logf("%s: %d takeovers, after %v (median), %v (9 of 10), %v (most); taken back from up to %v before", name,
			len(all), all[len(all)/2], all[len(all)*9/10], all[len(all)-1], back[name])
	}
}
