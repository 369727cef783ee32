package seekable

import (
	"bytes"
	"errors"
	"testing"
)

func TestATableIsMadeAnewFromTheFrames(t *testing.T) {
	file := encode(t, append(contents(), make([]byte, 300_000), []byte("x")))
	harmed := bytes.Clone(file)
	clear(harmed[len(harmed)-int(TableBytes(int64(len(contents())+2))):])
	var made []byte
	put := func(b []byte) error { made = append(made, b...); return nil }
	if err := WithNewTable(bytes.NewReader(harmed), int64(len(harmed)), put); err != nil || !bytes.Equal(made, file) {
		t.Errorf("%d of %d bytes: %v", len(made), len(file), err)
	}
	harmed[0]++
	if err := WithNewTable(bytes.NewReader(harmed), int64(len(harmed)), put); !errors.Is(err, ErrDamaged) {
		t.Errorf("with a damaged frame: %v", err)
	}
}
