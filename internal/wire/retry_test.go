package wire_test

import (
	"errors"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/state"
	"github.com/aof2/aof/internal/wire"
)

// awkwardText joins up to eight pieces that need escaping or separate fields. The result may be invalid UTF-8.
func awkwardText(r *rand.Rand) string {
	pieces := []string{`"`, `\`, ".", "1", "a", " ", "\n", "\x00", "\xff", "é", "\u2028", "😀", "`", "'", `\x41`, "}"}
	var b strings.Builder
	for range r.IntN(9) {
		b.WriteString(pieces[r.IntN(len(pieces))])
	}
	return b.String()
}

// checkKey checks a text as a key that is sent in quotes, and as the value of the header.
func checkKey(t *testing.T, text string) {
	t.Helper()
	if key, err := wire.ParseKey(strconv.QuoteToASCII(text)); key != text || (err == nil) != (text != "") {
		t.Errorf("the quoted key %q arrives as %q, %v", text, key, err)
	}
	switch key, err := wire.ParseKey(text); {
	case err != nil && !errors.Is(err, aof.ErrInvalid), (key == "") != (err != nil):
		t.Errorf("%q gives %q, %v", text, key, err)
	case !strings.HasPrefix(text, `"`) && key != text:
		t.Errorf("the bare key %q arrives as %q, %v", text, key, err)
	case err == nil && !utf8.ValidString(text) && utf8.ValidString(key):
		t.Errorf("%q has lost bytes, so it collides with other keys: %q", text, key)
	}
}

func TestKeysArriveAsTheyWereSent(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(60, 1))
	for i := 0; i < 1000 && !t.Failed(); i++ {
		text := awkwardText(r)
		checkKey(t, text)
		checkKey(t, `"`+text+`"`)
	}
}

func FuzzParseKey(f *testing.F) {
	for _, seed := range []string{"", "key", `"key"`, `""`, `"`, `"a\"b"`, `"a"b"`, `"\xff"`, "`raw`"} {
		f.Add(seed)
	}
	f.Fuzz(checkKey)
}

func TestARequestNumberIsAcceptedOnlyWithinItsLimits(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(60, 2))
	for range 1000 {
		want := state.Origin{
			Client: strings.Repeat("c", r.IntN(70)), Number: r.Uint64() >> r.IntN(65), Lowest: r.Uint64() >> r.IntN(65),
		}
		text := wire.FormatRequest(want.Client, want.Number, want.Lowest)
		valid := len(want.Client) >= 16 && len(want.Client) <= 64 && want.Lowest >= 1 && want.Lowest <= want.Number
		if got, err := wire.ParseRequest(text); valid && (err != nil || got != want) || !valid && err == nil {
			t.Fatalf("%s gives %+v, %v", text, got, err)
		}
	}
}

func FuzzParseRequest(f *testing.F) {
	for _, seed := range []string{"", ".", ".1.1", ".2.1", ".1.2", ".01.1", ".+1.1", ".1.1.1", ".18446744073709551616.1"} {
		f.Add("0123456789abcdef" + seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := wire.ParseRequest(text)
		if err != nil {
			if !errors.Is(err, aof.ErrInvalid) || got != (state.Origin{}) {
				t.Fatalf("%q gives %+v, %v", text, got, err)
			}
			return
		}
		again, err := wire.ParseRequest(wire.FormatRequest(got.Client, got.Number, got.Lowest))
		if err != nil || again != got || got.Caller != "" || got.Lowest == 0 || got.Lowest > got.Number {
			t.Fatalf("%q gives %+v, and then %+v, %v", text, got, again, err)
		}
	})
}
