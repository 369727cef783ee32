package aof

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/kept"
	"github.com/aof2/aof/test/kit/testsize"
)

// comeBack lets the machine lose its turn, and then take it again.
func (m *machine) comeBack() {
	taker := m.depose()
	m.must(m.keep(taker.history()))
	m.must(taker.Close())
	_, err := Restore(m.t.Context(), "here", m.bucket, &RestoreOptions{FS: m.disk})
	m.must(err)
	m.must(m.start().AdoptBucket(m.t.Context()))
}

// filesWith returns the files below dir that have a text.
func (m *machine) filesWith(dir, text string) (with []string) {
	paths, _, err := kept.Files(m.disk, dir)
	m.must(err)
	for _, path := range paths {
		f, err := m.disk.Open(path)
		m.must(err)
		b, err := io.ReadAll(io.NewSectionReader(f, 0, 1<<30))
		m.must(errors.Join(err, f.Close()))
		if bytes.Contains(b, []byte(text)) {
			with = append(with, path)
		}
	}
	return with
}

func (m *machine) expectOnly(want ...string) {
	m.t.Helper()
	if got := m.records(m.list()[0].Dir); !slices.Equal(got, want) {
		m.t.Errorf("kept %q, want %q", got, want)
	}
}

func TestForgetClearsWhatIsKept(t *testing.T) {
	inBubble(t, "with name and metadata, also of a stream that only kept has", func(t *testing.T, m *machine) {
		m.add("a3", "b2", "c1")
		st, err := m.CreateStream(t.Context(), "Erika", &StreamOptions{Metadata: []byte("Erika's address")})
		m.must(err)
		_, err = st.Append(t.Context(), []byte("Erika's letter"))
		m.must(err)
		m.comeBack()
		v, err := Inspect(t.Context(), "here", &Options{FS: m.disk})
		m.must(err)
		plan, err := v.PlanForget("Erika", ForgetOptions{})
		m.must(errors.Join(err, v.Close()))
		if !slices.Equal(plan.Files, []string{m.list()[0].Dir}) || m.filesWith(".", "Erika") == nil {
			t.Errorf("the plan is %+v", plan)
		}
		m.must(m.Forget(t.Context(), "Erika", ForgetOptions{}))
		if left := m.filesWith(".", "Erika"); left != nil {
			t.Errorf("the name is still in %v", left)
		}
		m.expectOnly("a3", "b2", "c1")
		m.must(m.ForgetAll(t.Context(), func(name string, id uint32) bool { return id == 1 || name == "c" && id == 0 }))
		m.expectOnly("b2")
	})
	inBubble(t, "with Before, once a later record goes", func(t *testing.T, m *machine) {
		m.add("a3", "b2")
		m.comeBack()
		m.add("a3 since")
		m.must(m.Forget(t.Context(), "a", ForgetOptions{Before: 3}))
		m.expectOnly("a3", "b2")
		m.must(m.Forget(t.Context(), "a", ForgetOptions{Before: 4}))
		m.expectOnly("b2")
	})
}

func TestAFollowerClearsTheKeptRecordsOfADeletedStream(t *testing.T) {
	inBubble(t, "whenever the power fails", func(t *testing.T, m *machine) {
		m.add("a3", "b2", "c1")
		taker := m.depose()
		m.must(m.keep(taker.history()))
		taker.add("c1 of another stream")
		m.must(taker.DeleteStream(t.Context(), "c"))
		m.must(taker.DeleteStream(t.Context(), "a"))
		leader := taker.history()
		m.must(forgetDeletedKept(t.Context(), m.disk, winner{catalog: leader.catalog})) // of another store
		m.expect("a3", "b2", "c1")
		var mu sync.Mutex
		disks, rng := []*memfs.Mem{m.disk}, rand.New(rand.NewPCG(3, 4))
		m.disk.SetHook(func(op *memfs.Op) error {
			mu.Lock()
			defer mu.Unlock()
			if op.Kind.Changes() && rng.IntN(testsize.Pick(t, 8, 1)) == 0 {
				disks = append(disks, m.disk.Crash(rng, memfs.RandomLoss(rng)))
			}
			return nil
		})
		m.must(forgetDeletedKept(t.Context(), m.disk, leader))
		m.disk.SetHook(nil)
		for _, m.disk = range disks {
			m.must(forgetDeletedKept(t.Context(), m.disk, leader))
			m.expect("b2", "c1")
			if left := m.filesWith(".", "about a"); left != nil {
				t.Fatalf("the metadata is still in %v", left)
			}
		}
	})
}

func TestKeepingDestroysNothingThatItCannotRead(t *testing.T) {
	inBubble(t, "a damaged record", func(t *testing.T, m *machine) {
		m.add("a3", "a4 is damaged", "a5")
		theirs := m.depose().history()
		file := m.filesWith("journal", "is damaged")[0]
		f, err := m.disk.Open(file)
		m.must(err)
		b, err := io.ReadAll(io.NewSectionReader(f, 0, 1<<30))
		m.must(errors.Join(err, f.Close()))
		m.disk.FlipBit(file, 8*int64(bytes.Index(b, []byte("a4 is"))))
		m.must(m.keep(theirs))
		m.expect("a3", "a5")
		k := m.list()[0]
		if !slices.Equal(k.Damaged, []string{k.Dir + "/old/" + file}) || k.Streams[0].Unreadable != 1 {
			t.Errorf("got %+v", k)
		}
		var left *RemainsError
		none := func(*kept.Stream) bool { return false }
		if _, err := forgetKept(t.Context(), m.disk, none); !errors.As(err, &left) {
			t.Errorf("forgetting beside the damaged file: %v", err)
		}
	})
	inBubble(t, "a store that does not open", func(t *testing.T, m *machine) {
		m.add("a3 is hidden")
		theirs := m.depose().history()
		m.disk.CutFile("journal/current", 3)
		m.must(m.keep(theirs))
		m.must(mayBegin(m.disk))
		if k := m.list()[0]; k.Problem == "" || m.filesWith(k.Dir+"/old", "is hidden") == nil {
			t.Errorf("got %+v", k)
		}
	})
	inBubble(t, "a file that is not the store's", func(t *testing.T, m *machine) {
		theirs := m.depose().history()
		m.disk.DuplicateFile("journal/current", "journal/my notes")
		m.must(m.keep(theirs))
		m.expect()
		if k := m.list()[0]; len(k.Damaged) != 1 || !strings.HasSuffix(k.Damaged[0], "my notes") || k.Problem != "" {
			t.Errorf("got %+v", k)
		}
	})
	inBubble(t, "a disk without room for the copy", func(t *testing.T, m *machine) {
		m.add("a3")
		theirs := m.depose().history()
		for _, free := range []int64{0, 20 << 10} {
			m.disk.SetFree(free)
			if err := m.keep(theirs); !errors.Is(err, ErrFull) || len(m.records(".")) != 4 || m.list() != nil {
				t.Errorf("with %d bytes free: %v", free, err)
			}
		}
		m.disk.SetFree(-1)
		m.must(m.keep(theirs))
		m.expect("a3")
	})
}

func TestKeepingFindsRecordsInPacksThatTheWinnerLacks(t *testing.T) {
	inBubble(t, "evicted, and in a bucket that was put back", func(t *testing.T, m *machine) {
		m.bucket.SetScript(nil)
		older := m.bucket.Clone()
		m.add("a3", "b2")
		m.must(m.Upload(t.Context()))
		_, err := m.Evict(t.Context())
		m.must(err)
		m.must(m.Close())
		for _, file := range m.filesWith("journal", "a3") {
			m.disk.DeleteFile(file)
		}
		own := m.bucket
		m.bucket = older
		theirs := m.depose().history()
		m.bucket = own
		m.bucket.SetScript(away)
		if err := m.keep(theirs); !errors.Is(err, ErrUnavailable) {
			t.Errorf("without the bucket: %v", err)
		}
		m.bucket.SetScript(nil)
		m.must(m.keep(theirs))
		m.expect("a3", "b2")
	})
}
