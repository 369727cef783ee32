package budget_test

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"testing"

	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func disk(t *testing.T, fsy fsys.FS, limit int64) *budget.Disk {
	t.Helper()
	d, err := budget.New(fsy, limit, budget.Everybody, ".", "d")
	must(t, err)
	return d
}

func create(t *testing.T, d fsys.FS, name string, size int64) fsys.File {
	t.Helper()
	f, err := d.Create(name)
	must(t, err)
	must(t, f.Allocate(size))
	return f
}

// Whatever is done to files, the account is what the file system says, and after
// each step a new one finds the same.
func TestTheAccountIsTheFileSystems(t *testing.T) {
	for seed := range uint64(50) {
		mem := memfs.New(seed)
		must(t, mem.Mkdir("d"))
		d := disk(t, mem, 400<<10)
		rng := rand.New(rand.NewPCG(seed, 1))
		w := walk{t: t, d: d, rng: rng, open: map[string]fsys.File{}}
		for step := range 300 {
			what := w.step()
			if d.Used() != mem.Used() {
				t.Fatalf("seed %d, step %d, %s: %d by the account, %d are taken", seed, step, what, d.Used(), mem.Used())
			}
			if d.Used() > d.Limit() {
				t.Fatalf("seed %d, step %d, %s: %d are taken", seed, step, what, d.Used())
			}
		}
		for _, f := range w.open {
			w.nameless = append(w.nameless, f)
		}
		for _, f := range w.nameless {
			must(t, f.Close())
		}
		if again := disk(t, mem, 0); again.Used() != mem.Used() || d.Used() != mem.Used() {
			t.Errorf("seed %d: %d by the account, %d by a new one, %d are taken", seed, d.Used(), again.Used(), mem.Used())
		}
		if w.refused == 0 {
			t.Errorf("seed %d: nothing was refused", seed)
		}
	}
}

// Where the file system counts late, the account is never below what is taken, nor is the
// one of the next life, and what was cut off or removed goes from it at once.
func TestTheAccountIsAheadOfWhoCountsLate(t *testing.T) {
	for seed := range uint64(50) {
		mem := memfs.New(seed)
		mem.SetKind(memfs.CountsLate)
		must(t, mem.Mkdir("d"))
		d := disk(t, mem, 400<<10)
		rng := rand.New(rand.NewPCG(seed, 2))
		w := walk{t: t, d: d, rng: rng, open: map[string]fsys.File{}}
		for step := range 300 {
			what := w.step()
			if rng.IntN(10) == 0 {
				mem.Count()
			}
			const files = 4 // at most, and a block for each, which the file system may have added
			if got := d.Used(); got < mem.Used() || got > d.Limit() || got > mem.Used()+files*memfs.PageBytes && len(w.nameless) == 0 {
				t.Fatalf("seed %d, step %d, %s: %d by the account, %d are taken", seed, step, what, got, mem.Used())
			}
			if got := disk(t, mem, 0); len(w.nameless) == 0 && got.Used() < mem.Taken("d") {
				t.Fatalf("seed %d, step %d, %s: %d by the next account, %d are taken", seed, step, what, got.Used(), mem.Taken("d"))
			}
		}
		if w.refused == 0 {
			t.Errorf("seed %d: nothing was refused", seed)
		}
	}
}

// What others have put beside the store's files counts with what it takes, and not with its size.
func TestASparseFileOfOthersCountsByBlocks(t *testing.T) {
	mem := memfs.New(1)
	write := func(at int64) {
		t.Helper()
		f, err := mem.OpenWrite("sparse")
		if errors.Is(err, fs.ErrNotExist) {
			f, err = mem.Create("sparse")
		}
		must(t, err)
		_, err = f.WriteAt([]byte("x"), at)
		must(t, errors.Join(err, f.Close()))
	}
	write(1 << 30)
	d := disk(t, mem, 1<<20)
	if d.Used() != memfs.PageBytes {
		t.Errorf("%d bytes by the account", d.Used())
	}
	f, err := d.OpenWrite("sparse")
	must(t, err)
	if _, err := f.WriteAt([]byte("y"), 5*memfs.PageBytes); err != nil || d.Used() < mem.Used() {
		t.Errorf("%v; %d by the account, %d are taken", err, d.Used(), mem.Used())
	}
	must(t, f.Close())
}

// What a failed sync has lost may come back in any size: the account stays what was written.
func TestAFailedSyncTakesNothingOffTheAccount(t *testing.T) {
	mem := memfs.New(1)
	d := disk(t, mem, 1<<20)
	f, err := d.Create("a")
	must(t, err)
	_, err = f.WriteAt(make([]byte, 64<<10), 0)
	must(t, err)
	mem.SetHook(func(op *memfs.Op) error {
		if op.Kind == memfs.OpSync {
			return memfs.ErrIO
		}
		return nil
	})
	if f.Sync() == nil {
		t.Fatal("the sync did not fail")
	}
	must(t, f.DropCache())
	if d.Used() != 64<<10 {
		t.Errorf("%d by the account", d.Used())
	}
	_, err = f.WriteAt(make([]byte, 64<<10), 0) // into what is covered
	must(t, err)
	if d.Used() < mem.Used() {
		t.Errorf("%d by the account, %d are taken", d.Used(), mem.Used())
	}
	must(t, f.Close())
}

// walk does one thing after the other to a few files.
type walk struct {
	t        *testing.T
	d        *budget.Disk
	rng      *rand.Rand
	open     map[string]fsys.File
	nameless []fsys.File // removed and still open
	refused  int
}

func (w *walk) name() string { return []string{"a", "d/b", "d/c"}[w.rng.IntN(3)] }

func (w *walk) step() string {
	name := w.name()
	f := w.open[name]
	if f == nil {
		f, err := w.d.OpenWrite(name)
		if errors.Is(err, fs.ErrNotExist) {
			f, err = w.d.Create(name)
		}
		must(w.t, err)
		w.open[name] = f
		return "open " + name
	}
	size, err := f.Size()
	must(w.t, err)
	n, what := w.rng.Int64N(200<<10), ""
	switch w.rng.IntN(8) {
	case 0, 1:
		what, err = "allocate", f.Allocate(n)
	case 2, 3:
		what = "write"
		_, err = f.WriteAt(make([]byte, w.rng.IntN(9000)+1), min(n, size))
	case 4:
		what, err = "truncate", f.Truncate(min(n, size))
	case 5:
		what, err = "close", f.Close()
		delete(w.open, name)
	case 6:
		what, err = "remove", w.d.Remove(name)
		if w.rng.IntN(2) == 0 {
			err = errors.Join(err, f.Close())
		} else {
			w.nameless = append(w.nameless, f)
		}
		delete(w.open, name)
	case 7:
		to := w.name()
		what, err = "rename to "+to, w.d.Rename(name, to)
		if to != name {
			if old := w.open[to]; old != nil {
				err = errors.Join(err, old.Close())
			}
			w.open[to] = f
			delete(w.open, name)
		}
	}
	var over *budget.Error
	if errors.As(err, &over) {
		w.refused++
		err = nil
	}
	must(w.t, err)
	return what + " " + name
}

// What is refused has no effect, and is a full disk to who asked.
func TestWhatIsRefusedHasNoEffect(t *testing.T) {
	mem := memfs.New(1)
	must(t, mem.Mkdir("d"))
	d := disk(t, mem, 100<<10)
	f := create(t, d, "d/a", 40<<10)
	var over *budget.Error
	err := f.Allocate(90 << 10)
	if !errors.As(err, &over) || !errors.Is(err, fsys.ErrNoSpace) || over.Limit != 100<<10 || over.Used != 40<<10 || over.Need != 52<<10 {
		t.Errorf("allocate: %v (%+v)", err, over)
	}
	if over.Used+over.Need+over.Spare <= over.Limit {
		t.Errorf("by these figures it fits: %+v", over)
	}
	if err := d.Admit(50<<10, 0); !errors.As(err, &over) || over.Used+over.Need+over.Spare <= over.Limit {
		t.Errorf("admit: %+v", over)
	}
	if n, err := f.WriteAt(make([]byte, 90<<10), 0); n != 0 || !errors.As(err, &over) {
		t.Errorf("write: %d, %v", n, err)
	}
	if size, err := f.Size(); size != 40<<10 || err != nil || mem.Used() != 40<<10 || d.Used() != 40<<10 {
		t.Errorf("%d bytes, %v, %d are taken and %d by the account", size, err, mem.Used(), d.Used())
	}
	if _, err := f.WriteAt(make([]byte, 40<<10), 0); err != nil {
		t.Errorf("a write into its own room: %v", err)
	}
	must(t, f.Close())
}

// A large file leaves room for a small one to be replaced at the limit.
func TestSmallFilesFindRoomBehindLargeOnes(t *testing.T) {
	mem := memfs.New(1)
	must(t, mem.Mkdir("d"))
	d := disk(t, mem, 200<<10)
	small := create(t, d, "d/current", 8<<10)
	for i := 0; ; i++ {
		f, err := d.Create(fmt.Sprint("d/", i))
		must(t, err)
		err = f.Allocate(20 << 10)
		must(t, f.Close())
		if err != nil {
			must(t, d.Remove(fmt.Sprint("d/", i)))
			break
		}
	}
	next := create(t, d, "d/current.tmp", 8<<10)
	must(t, d.Rename("d/current.tmp", "d/current"))
	must(t, errors.Join(small.Close(), next.Close()))
	if d.Used() != mem.Used() {
		t.Errorf("%d by the account, %d are taken", d.Used(), mem.Used())
	}
}

// The room of a file that was removed comes back when nobody has it open.
func TestAnOpenFileTakesRoomWithoutAName(t *testing.T) {
	d := disk(t, memfs.New(1), 0)
	f := create(t, d, "a", 16<<10)
	must(t, d.Remove("a"))
	if d.Used() != 16<<10 {
		t.Errorf("%d are taken while it is open", d.Used())
	}
	must(t, f.Close())
	_ = f.Close() // a second time changes nothing
	if d.Used() != 0 {
		t.Errorf("%d are taken behind it", d.Used())
	}
}

// Without a limit the disk is left a reserve.
func TestARefusalIsWrittenForPeople(t *testing.T) {
	for want, e := range map[string]budget.Error{
		"another 64.0 MiB would exceed the budget of 20.0 GiB, of which 1023.5 MiB are used and 27.5 KiB are reserved": {
			Need: 64 << 20, Limit: 20 << 30, Used: 1023<<20 + 512<<10, Spare: 27<<10 + 512,
		},
		"1.6 MiB are free on the disk, and 1.8 MiB are needed: 1.0 MiB for a new file, and 819.2 KiB that have to stay free beside it": {Need: 1 << 20, Reserve: 838860, Free: 1716224},
		"800.0 KiB are free on the disk, and 819.2 KiB have to stay free":                                                              {Reserve: 838860, Free: 800 << 10},
	} {
		if got := e.Error(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestTheReserve(t *testing.T) {
	mem := memfs.New(1)
	mem.SetCapacity(100 << 10)
	d := disk(t, mem, 0)
	must(t, d.Admit(98<<10, 0))
	var short *budget.Error
	err := d.Admit(98<<10+1, 0)
	if !errors.As(err, &short) || short.Limit != 0 || short.Free != 100<<10 || short.Reserve != 2<<10 || !errors.Is(err, fsys.ErrNoSpace) {
		t.Errorf("%v (%+v)", err, short)
	}
	mem.SetCapacity(1 << 40)
	err = d.Admit(1<<40-255<<20, 0)
	if !errors.As(err, &short) || short.Reserve != 256<<20 {
		t.Errorf("%v (%+v)", err, short)
	}
	if limited := disk(t, mem, 1<<20); limited.Admit(1<<20-20<<10, 0) != nil || limited.Admit(900<<10, 200<<10) == nil || limited.Over() {
		t.Error("with a limit the disk is not looked at")
	}
}

// A limit that was lowered is told, and nothing more is handed out.
func TestALimitBelowWhatIsTaken(t *testing.T) {
	mem := memfs.New(1)
	must(t, create(t, mem, "a", 64<<10).Close())
	d := disk(t, mem, 48<<10)
	if !d.Over() || d.Used() != 64<<10 {
		t.Errorf("over %v, %d are taken", d.Over(), d.Used())
	}
	f, err := d.OpenWrite("a")
	must(t, err)
	var over *budget.Error
	if err := f.Allocate(65 << 10); !errors.As(err, &over) {
		t.Errorf("allocate: %v", err)
	}
	must(t, f.Allocate(64<<10)) // what it has already
	must(t, f.Close())
}

// Who does not ask is refused nothing, and who asks hears that there is no room as soon as that is so.
func TestWhoDoesNotAskGoesBeyondTheLimit(t *testing.T) {
	mem := memfs.New(1)
	must(t, mem.Mkdir("d"))
	d, err := budget.New(mem, 100<<10, budget.WhoAsks, ".", "d")
	must(t, err)
	must(t, errors.Join(d.Fits(60<<10), d.Admit(60<<10, 20<<10)))
	f := create(t, d, "d/a", 80<<10)
	var over *budget.Error
	if err := d.Fits(20 << 10); !errors.As(err, &over) || over.Used+over.Need+over.Spare <= over.Limit {
		t.Errorf("fits: %v (%+v)", err, over)
	}
	if err := d.Admit(0, 40<<10); !errors.As(err, &over) {
		t.Errorf("admit: %v", err)
	}
	must(t, f.Allocate(120<<10))
	if !d.Over() || d.Used() != mem.Used() {
		t.Errorf("over %v, %d by the account, %d are taken", d.Over(), d.Used(), mem.Used())
	}
	must(t, errors.Join(f.Truncate(0), d.Fits(60<<10), f.Close()))
}

// What Wants says is the least that has to be free for a file to be admitted, with a limit and without.
func TestWhatIsWantedIsJustEnough(t *testing.T) {
	const file, spare = 1 << 20, 3 << 20
	for _, limit := range []int64{0, 50 << 20} {
		mem := memfs.New(1)
		mem.SetCapacity(50 << 20)
		d, err := budget.New(mem, limit, budget.WhoAsks)
		must(t, err)
		create(t, d, "a", 1<<20)
		left := 49<<20 - d.Wants(file, spare)
		for more, want := range map[int64]bool{0: true, 2 * memfs.PageBytes: false} {
			if err := d.Admit(file+left/memfs.PageBytes*memfs.PageBytes+more, spare); (err == nil) != want {
				t.Errorf("limit %d, with %d more than there is room for: %v", limit, more, err)
			}
		}
	}
}
