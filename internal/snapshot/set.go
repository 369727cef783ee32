// Package snapshot keeps what all decisions add up to in small files: so that no life has to fold all of them, and hot
// files with old decisions can go. It hides the room that is set aside for the next one, because a full disk must not
// keep a store from giving room back, and it holds snapshots against the decisions in the journal.
package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
)

// Config is what snapshots are made of.
type Config struct {
	FS      fsys.FS
	Journal *journal.Journal
	Ledger  *ledger.Ledger
	Store   [16]byte
}

// Set is the snapshots that a store keeps, and the room that is set aside for the next ones. It is for one goroutine at
// a time, but for Kept, Lacks and Replace.
type Set struct {
	cfg    Config
	spares spares
	made   bool // the directory is there, durably
	found  bool // spares tells of those that the last life left

	mu struct {
		sync.Mutex
		files   []kept   // the newest last; more than are kept where a life ended before it gave one up
		spare   int64    // what is set aside for the next one
		damaged []string // snapshots that are removed after the next one is written
		Kept
	}
}

// kept is a snapshot that is kept.
type kept struct {
	name   string
	seq    uint64
	file   uint64
	serial uint64
	bytes  int64
}

// Kept is what is known of the snapshots that are kept.
type Kept struct {
	Any     bool   // there is one
	Few     bool   // there are fewer than are kept: the next one gives back most of the room that is set aside for it
	Damaged bool   // a damaged snapshot waits for the next one to replace it
	Last    uint64 // the last decision in the newest
	File    uint64 // the hot file in which the oldest begins, 0 while there are fewer than are kept
	Newest  uint64 // the hot file in which the newest begins: those before it hold no decision that it lacks
	Folded  uint64 // what the catalog had folded when the newest of this life was written
	Written uint64 // how many were written in this life
	Since   uint64 // nothing in the directory is from before this decision, see Blank; 0: that is not known
}

// NewSet returns the set of a store in which these were found, the newest last.
func NewSet(cfg Config, found []File) *Set {
	s := &Set{cfg: cfg}
	for _, f := range found {
		s.mu.files = append(s.mu.files, kept{f.Name, f.Position.Seq, f.Position.File, f.serial, f.bytes})
	}
	s.noteLocked()
	return s
}

// Kept tells of the snapshots that are kept.
func (s *Set) Kept() Kept {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.Kept
}

func (s *Set) noteLocked() {
	n := len(s.mu.files)
	if s.mu.Any = n > 0; s.mu.Any {
		s.mu.Last, s.mu.Newest = s.mu.files[n-1].seq, s.mu.files[n-1].file
	}
	if s.mu.Few = n < keeps; !s.mu.Few {
		s.mu.File = s.mu.files[0].file
	}
}

// Write writes the catalog, and says what it wrote. Its decisions must be durable first, or a crash could
// leave a snapshot that is ahead of the journal.
func (s *Set) Write(ctx context.Context) (wrote string, err error) {
	cat, at := s.cfg.Ledger.Freeze()
	if err := s.cfg.Journal.WaitDecided(ctx, at.Seq); err != nil {
		return "", err
	}
	if err := errors.Join(s.makeDir(), s.findSpares()); err != nil {
		return "", fmt.Errorf("make %s: %w", Dir, err)
	}
	serial := uint64(1)
	s.mu.Lock()
	if n := len(s.mu.files); n > 0 {
		serial = s.mu.files[n-1].serial + 1
	}
	for slices.Contains(s.mu.damaged, fileName(at.Seq, serial)) {
		serial++
	}
	s.mu.Unlock()
	k := kept{name: fileName(at.Seq, serial), seq: at.Seq, file: at.File, serial: serial & 0xffff}
	if err := s.dropOld(); err != nil { // what the last life could not: its room is for this one
		return "", err
	}
	b := catalog.EncodeSnapshot(nil, cat, at, s.cfg.Store)
	k.bytes = int64(len(b))
	if err := Fits(b); err != nil {
		return "", fmt.Errorf("write %s: %w", k.name, err) // those before it stay, and the journal behind them
	}
	spare := s.spares.bySize()[0]
	s.spares[spare] = 0
	if err := writeFile(s.cfg.FS, spareName(spare), k.name, b); err != nil {
		return "", fmt.Errorf("write %s: %w", k.name, err)
	}
	s.keep(k, cat.Folded())
	return fmt.Sprintf("%s, %d bytes", k.name, len(b)), errors.Join(s.dropDamaged(), s.dropOld())
}

// Replace has a damaged snapshot removed as soon as another one has been written.
func (s *Set) Replace(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.damaged, s.mu.Damaged = append(s.mu.damaged, name), true
}

// dropDamaged removes the damaged snapshots. It runs before dropOld, so that an older, intact one stays instead.
func (s *Set) dropDamaged() error {
	s.mu.Lock()
	names := slices.Clone(s.mu.damaged)
	s.mu.Unlock()
	for _, name := range names {
		if err := s.cfg.FS.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove %s: %w", name, err)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.files = slices.DeleteFunc(s.mu.files, func(k kept) bool { return slices.Contains(names, k.name) })
	s.mu.damaged = s.mu.damaged[len(names):]
	s.mu.Damaged = len(s.mu.damaged) > 0
	s.noteLocked()
	return nil
}

// keep adds a snapshot to those that are kept.
func (s *Set) keep(k kept, folded uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.files = append(s.mu.files, k)
	s.mu.Written++
	s.mu.Folded = folded
	s.noteLocked()
}

// dropOld lets go of snapshots that are no longer needed; the room of one goes to a spare file. Only then may the
// decisions go that it needs.
func (s *Set) dropOld() error {
	s.mu.Lock()
	old := slices.Clone(s.mu.files[:max(0, len(s.mu.files)-keeps)])
	s.mu.Unlock()
	if len(old) == 0 {
		return nil
	}
	for _, o := range old[1:] {
		if err := s.cfg.FS.Remove(o.name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove %s: %w", o.name, err)
		}
	}
	if err := s.keepAsSpare(s.spares.bySize()[keeps], old[0]); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.files = slices.Clone(s.mu.files[len(old):])
	s.noteLocked()
	return nil
}

// makeDir makes the directory of the snapshots, durably, before the first one.
func (s *Set) makeDir() error {
	if s.made {
		return nil
	}
	err := s.cfg.FS.Mkdir(Dir)
	if err == nil {
		err = s.cfg.FS.SyncDir(".")
	}
	s.made = err == nil
	return err
}
