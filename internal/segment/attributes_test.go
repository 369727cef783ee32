package segment

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"time"
)

// Every instant comes back, also those far out.
func TestACallersTimeComesBackExactly(t *testing.T) {
	for _, want := range []time.Time{
		time.Unix(0, 0), time.Unix(-1, 999_999_999), time.Unix(1<<40, 1), time.Unix(math.MaxInt64, 999_999_999),
		time.Unix(math.MinInt64, 0), time.Date(9999, 12, 31, 23, 59, 59, 999_999_999, time.FixedZone("east", 3600)),
		time.Date(-290_000_000, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(1, 1, 1, 0, 0, 0, 1, time.UTC), time.Now(),
	} {
		b := AppendTime(nil, want)
		if len(b) != TimeAttributeBytes {
			t.Fatalf("%d bytes", len(b))
		}
		if got, err := decodeTime(b); err != nil || !got.Equal(want) || got.Unix() != want.Unix() || got.Nanosecond() != want.Nanosecond() {
			t.Errorf("%v came back as %v, %v", want, got, err)
		}
	}
}

func TestAttributesThatAreNot(t *testing.T) {
	whole := AppendTime(nil, time.Unix(7, 8))
	for name, row := range map[string]struct {
		attrs []byte
		err   error
	}{
		"nothing":                  {nil, nil},
		"one that may be ignored":  {[]byte{0x81, 1, 9}, nil},
		"one that must be known":   {[]byte{2, 1, 9}, ErrVersion},
		"half a header":            {[]byte{1}, ErrDamaged},
		"a value cut off":          {whole[:len(whole)-1], ErrDamaged},
		"a time of 11 bytes":       {append([]byte{1, 11}, make([]byte, 11)...), ErrDamaged},
		"more than a second of ns": {append([]byte{1, 12, 0, 0, 0, 0, 0, 0, 0, 0}, 0, 0xca, 0x9a, 0x3b), ErrDamaged},
		"an empty type":            {[]byte{0x85, 0}, ErrDamaged},
		"two types":                {AppendType(AppendType(nil, "a"), "b"), ErrDamaged},
		"an empty header":          {[]byte{0x83, 0}, ErrDamaged},
		"a header without a name":  {[]byte{0x83, 2, 0, 'v'}, ErrDamaged},
		"a name cut off":           {[]byte{0x83, 2, 2, 'n'}, ErrDamaged},
		"a header without its end": {attribute(0x83, bytes.Repeat([]byte{1}, 255)), ErrDamaged},
		"a type within a header":   {AppendType(attribute(0x83, bytes.Repeat([]byte{1}, 255)), "a"), ErrDamaged},
		"two times":                {append(bytes.Clone(whole), whole...), ErrDamaged},
	} {
		if _, err := decodeTime(row.attrs); !errors.Is(err, row.err) || (err == nil) != (row.err == nil) {
			t.Errorf("%s: %v, want %v", name, err, row.err)
		}
	}
}

func FuzzDecodeTime(f *testing.F) {
	f.Add([]byte{})
	f.Add(AppendTime(nil, time.Unix(1, 2)))
	f.Add([]byte{0x81, 1, 9})
	f.Fuzz(func(t *testing.T, attrs []byte) {
		got, err := decodeTime(attrs)
		if err != nil || got.IsZero() {
			return
		}
		if again, err := decodeTime(AppendTime(nil, got)); err != nil || !again.Equal(got) {
			t.Errorf("%v came back as %v, %v", got, again, err)
		}
	})
}

func decodeTime(attrs []byte) (time.Time, error) {
	var a Attributes
	err := a.Decode(attrs)
	return a.Time, err
}

type header struct{ Name, Value string }

func TestHeadersOfEveryLengthComeBack(t *testing.T) {
	for _, name := range []int{1, 2, 253, 254, 255} {
		for value := range 800 {
			h := header{strings.Repeat("n", name), string(fill(value, 3))}
			attrs := AppendRecordHeader(nil, h.Name, h.Value)
			if want := HeaderAttributeBytes(h.Name, h.Value); len(attrs) != want {
				t.Fatalf("a name of %d and a value of %d bytes take %d, not %d", name, value, len(attrs), want)
			}
			attrs = AppendRecordHeader(AppendType(attrs, "paid"), "k", "")
			var a Attributes
			if err := a.Decode(attrs); err != nil || string(a.Type) != "paid" || a.Labels != len(attrs) {
				t.Fatalf("a name of %d and a value of %d bytes: %+v, %v", name, value, a, err)
			}
			if got := DecodeHeaders[header](&a, attrs); !slices.Equal(got, []header{h, {"k", ""}}) {
				t.Fatalf("a name of %d and a value of %d bytes came back as %q", name, value, got)
			}
		}
	}
}

func TestTheBytesOfATypeAndOfHeaders(t *testing.T) {
	long := append([]byte("\x05trace"), fill(300, 4)...)
	want := slices.Concat([]byte("\x85\x04paid\x83\x06\x02byAda"), attribute(0x83, long[:255]),
		attribute(0x83, long[255:]), attribute(0x83, append([]byte("\x01k"), fill(253, 5)...)), attribute(0x83, nil))
	got := AppendType(nil, "paid")
	for _, h := range []header{{"by", "Ada"}, {"trace", string(fill(300, 4))}, {"k", string(fill(253, 5))}} {
		got = AppendRecordHeader(got, h.Name, h.Value)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("the attributes are\n%x, not\n%x", got, want)
	}
}

func FuzzDecodeHeaders(f *testing.F) {
	f.Add(AppendRecordHeader(AppendType(nil, "paid"), "by", strings.Repeat("a", 252)))
	f.Fuzz(func(t *testing.T, attrs []byte) {
		var a Attributes
		if a.Decode(attrs) != nil {
			return
		}
		size, headers := TypeBytes(string(a.Type)), DecodeHeaders[header](&a, attrs)
		for _, h := range headers {
			size += HeaderAttributeBytes(h.Name, h.Value)
		}
		if size != a.Labels || len(headers) != a.Headers {
			t.Errorf("%d headers and %d bytes in %+v", len(headers), size, a)
		}
	})
}

func TestAKeyOfAnyLengthComesBackBesideOtherAttributes(t *testing.T) {
	if got := AppendKey(nil, []byte("ann"), true); string(got) != "\x86\x03ann\x87\x00" {
		t.Errorf("the stored form is %q", got)
	}
	for n := -1; n < 3*attrFull+2; n++ {
		var key []byte
		if n >= 0 {
			key = append([]byte{}, fill(n, 7)...)
		}
		null, before := n%2 == 0, AppendRecordHeader(nil, "h", "v")
		attrs := AppendKey(before, key, null)
		var a Attributes
		if err := a.Decode(attrs); err != nil || a.HasKey != (key != nil) || a.Null != null || a.Labels != len(attrs) ||
			!bytes.Equal(DecodeKey(attrs), key) || KeyBytes(key, null) != len(attrs)-len(before) {
			t.Fatalf("a key of %d bytes gives %+v, %v", n, a, err)
		}
	}
}
