// Package drill puts a pair of real servers under load, and takes its leader away again and again. It hides the
// processes, the clients, and how their acknowledgements are compared with the log. `aof demo --pair` runs it over a
// directory, and `make soak` over an S3 server.
package drill

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/aof2/aof"
)

const (
	patience = time.Minute           // for each step
	glance   = 20 * time.Millisecond // between two looks at another process
)

// Options say which pair to start.
type Options struct {
	Program string    // the path of the command aof
	Dir     string    // gets the directories and logs of the machines
	Cold    [2]string // the URL of the bucket, for each machine
	Lease   time.Duration
}

// Fault is a way to take a leader away.
type Fault struct {
	Name  string
	Begin func(*Machine) error
	End   func(context.Context, *Machine) error // brings the machine back, after the other one has taken over
	// Orderly says that the leader hands over, so that nothing may be taken back.
	Orderly bool
}

// The faults that end the process. It is started again with the same command.
var (
	Kill = Fault{
		Name:  "kill -9",
		Begin: func(m *Machine) error { return m.Signal(os.Kill) },
		End: func(ctx context.Context, m *Machine) error {
			m.kill()
			return m.start(ctx)
		},
	}
	Terminate = Fault{
		Name:  "SIGTERM",
		Begin: func(m *Machine) error { return m.Signal(syscall.SIGTERM) },
		End: func(ctx context.Context, m *Machine) error {
			if err := m.wait(ctx); err != nil {
				return err
			}
			return m.start(ctx)
		},
		Orderly: true,
	}
)

// Takeover is one change of the leader.
type Takeover struct {
	Fault    Fault // the zero value: the leader has lost its lease by itself, as on a machine that is too busy
	From, To *Machine
	At       time.Time     // of the fault; without one, when the takeover was noticed
	Took     time.Duration // from At until the other machine took appends
	Kept     []aof.Kept    // by the former leader

	// Compare sets when the first and the last record were acknowledged that this takeover took back.
	First, Last time.Time
}

// Pair is two servers over one bucket, and their clients.
type Pair struct {
	Machines  [2]*Machine
	Takeovers []*Takeover
	Load      *Load

	leader int
	listed map[string]bool // the kept directories that belong to a takeover
}

// Start returns when one machine leads, the other follows, and each client has appended. The caller closes the pair.
func Start(ctx context.Context, o Options) (_ *Pair, err error) {
	ctx, done := context.WithTimeout(ctx, patience)
	defer done()
	p := &Pair{listed: map[string]bool{}}
	defer func() {
		if err != nil {
			p.Close()
		}
	}()
	for i, name := range []string{"logs-1", "logs-2"} {
		dir := filepath.Join(o.Dir, name)
		p.Machines[i] = &Machine{
			Name: name, Dir: dir, Address: "127.0.0.1:0", Log: dir + ".log", program: o.Program,
			flags: []string{"--cold", o.Cold[i], "--lease", o.Lease.String(), "--tokens", filepath.Join(o.Dir, "tokens.toml")},
		}
		if err := p.Machines[i].start(ctx); err != nil {
			return nil, err
		}
	}
	token, err := os.ReadFile(filepath.Join(p.Machines[0].Dir, "first.token"))
	if err != nil {
		return nil, err
	}
	servers := "http://" + p.Machines[0].Address + ",http://" + p.Machines[1].Address
	if p.Load, err = startLoad(ctx, servers, strings.TrimSpace(string(token))); err != nil {
		return nil, err
	}
	return p, p.Settle(ctx)
}

// Close ends the clients, and kills the servers that still run.
func (p *Pair) Close() {
	if p.Load != nil {
		p.Load.close()
	}
	for _, m := range p.Machines {
		if m != nil {
			m.kill()
		}
	}
}

// Leader is the machine that was last seen to lead.
func (p *Pair) Leader() *Machine { return p.Machines[p.leader] }

func (p *Pair) follower() *Machine { return p.Machines[1-p.leader] }

// Settle waits until each client has appended once more, one machine leads, and the other could take over.
func (p *Pair) Settle(ctx context.Context) error {
	ctx, done := context.WithTimeout(ctx, patience)
	defer done()
	if err := p.Load.Resumed(ctx); err != nil {
		return err
	}
	settled := until(ctx, func() bool {
		if p.follower().is(ctx, leads) && !p.Leader().is(ctx, leads) {
			p.change(Fault{}, time.Now())
		}
		return p.Leader().is(ctx, leads) && p.follower().is(ctx, ready) && !p.follower().is(ctx, leads)
	})
	if settled != nil {
		return errors.Join(p.Leader().failure("should lead", settled), p.follower().failure("should follow", settled))
	}
	return p.listKept(ctx)
}

// change notes that the follower leads now.
func (p *Pair) change(f Fault, at time.Time) *Takeover {
	t := &Takeover{Fault: f, From: p.Leader(), To: p.follower(), At: at, Took: time.Since(at)}
	p.Takeovers, p.leader = append(p.Takeovers, t), 1-p.leader
	return t
}

// listKept gives each new kept directory to the last takeover from its machine.
func (p *Pair) listKept(ctx context.Context) error {
	for _, t := range []int{len(p.Takeovers) - 1, len(p.Takeovers) - 2} {
		if t < 0 {
			break
		}
		t := p.Takeovers[t]
		all, err := aof.ListKept(ctx, t.From.Dir, nil)
		if err != nil {
			return err
		}
		for _, k := range all {
			if dir := filepath.Join(t.From.Dir, k.Dir); !p.listed[dir] {
				p.listed[dir], t.Kept = true, append(t.Kept, k)
			}
		}
	}
	return nil
}

// Strike begins a fault at the leader, and returns when the other machine has taken over.
func (p *Pair) Strike(ctx context.Context, f Fault) (*Takeover, error) {
	ctx, done := context.WithTimeout(ctx, patience)
	defer done()
	at := time.Now()
	if err := f.Begin(p.Leader()); err != nil {
		return nil, p.Leader().failure("did not get its "+f.Name, err)
	}
	if err := until(ctx, func() bool { return p.follower().is(ctx, leads) }); err != nil {
		return nil, p.follower().failure("did not take over after "+f.Name, err)
	}
	return p.change(f, at), nil
}

// Mend ends the fault of a takeover, and returns when the pair has settled.
func (p *Pair) Mend(ctx context.Context, t *Takeover) error {
	ending, done := context.WithTimeout(ctx, patience)
	defer done()
	if err := t.Fault.End(ending, t.From); err != nil {
		return err
	}
	return p.Settle(ctx)
}

// Stop ends the clients, then the follower, and then the leader, which uploads what is left.
func (p *Pair) Stop(ctx context.Context) error {
	ctx, done := context.WithTimeout(ctx, patience)
	defer done()
	if err := p.Settle(ctx); err != nil {
		return err
	}
	if err := p.Load.finish(ctx); err != nil {
		return err
	}
	p.follower().kill()
	if p.Leader().Signal(syscall.SIGTERM) != nil { // Windows has no such signal
		p.Leader().kill()
		return nil
	}
	return p.Leader().wait(ctx)
}

// until looks again and again, because nothing tells of a change in another process.
func until(ctx context.Context, holds func() bool) error {
	for !holds() {
		if err := Pause(ctx, glance); err != nil {
			return fmt.Errorf("gave up waiting: %w", err)
		}
	}
	return nil
}

// Pause lets time pass, unless ctx ends.
func Pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
