package fsys_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
)

func TestOnlyABadSectorReadsAsZeros(t *testing.T) {
	const sector = 4096
	for what, row := range map[string]struct {
		fails func(n int, second bool) bool // the nth read, which may touch the second sector
		zeros int
		err   error
	}{
		"a bad sector":        {fails: func(_ int, second bool) bool { return second }, zeros: sector},
		"a disk that is gone": {fails: func(int, bool) bool { return true }, err: memfs.ErrIO},
		"a failure that ends": {fails: func(n int, _ bool) bool { return n <= 3 }},
	} {
		mem, reads := memfs.New(1), 0
		f, err := mem.Create("f")
		if err == nil {
			_, err = f.WriteAt(bytes.Repeat([]byte{1}, 4*sector), 0)
		}
		if err != nil {
			t.Fatal(err)
		}
		mem.SetHook(func(op *memfs.Op) error {
			if op.Kind == memfs.OpRead {
				if reads++; row.fails(reads, op.Off < 2*sector && op.Off+op.Len > sector) {
					return memfs.ErrIO
				}
			}
			return nil
		})
		b := make([]byte, 3*sector)
		n, lost, err := fsys.Salvage(f, b, 100)
		if zeros := bytes.Count(b[:n], []byte{0}); !errors.Is(err, row.err) || zeros != row.zeros || lost != (zeros > 0) || err == nil && n != len(b) {
			t.Errorf("%s: %d bytes, %d zeros, lost %v, %v", what, n, zeros, lost, err)
		}
	}
}
