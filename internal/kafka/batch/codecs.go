package batch

import (
	"bytes"
	"io"
	"runtime"
	"slices"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/aof2/aof/internal/memory"
)

type codec int16

const (
	uncompressed codec = iota
	gzipCodec
	snappyCodec
	lz4Codec
	zstdCodec
)

// maxWindow is the largest zstd window. Levels up to 19 use 8 MiB at most.
const maxWindow = 32 << 20

// decoders keep their buffers between batches.
type decoders struct {
	gzip gzip.Reader
	lz4  *lz4.Reader
	zstd *zstd.Decoder
}

var (
	idle = sync.Pool{New: func() any {
		// The options are valid, and with a concurrency of 1 the decoder starts no goroutine.
		z, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxWindow(maxWindow))
		return &decoders{lz4: lz4.NewReader(nil), zstd: z}
	}}
	// decoding limits the decoders in use, whose memory no account counts. More would not be faster.
	decoding = make(chan struct{}, runtime.GOMAXPROCS(0))
)

// output is the decompressed form of a batch.
type output struct {
	bytes   []byte
	limit   int
	account memory.Account
}

// grow makes space for n more bytes.
func (o *output) grow(n int) error {
	if n > o.limit-len(o.bytes) {
		return refusef(kerr.MessageTooLarge, "the record batch has %d bytes or more after decompression", o.limit)
	} else if n <= cap(o.bytes)-len(o.bytes) {
		return nil
	}
	size := min(o.limit, max(len(o.bytes)+n, 2*cap(o.bytes)))
	if err := o.account.Hold(int64(size - cap(o.bytes))); err != nil {
		return err
	}
	o.bytes = append(make([]byte, 0, size), o.bytes...)
	return nil
}

func errCodec(err error) error {
	return refusef(kerr.InvalidRecord, "the record batch cannot be decompressed: %v", err)
}

func decompress(c codec, src []byte, limit int, account memory.Account) ([]byte, error) {
	o := output{limit: limit, account: account}
	switch {
	case c == uncompressed:
		return src, nil
	case c == snappyCodec:
		err := o.unsnappy(src)
		return o.bytes, err
	case c > zstdCodec:
		return nil, refusef(kerr.UnsupportedCompressionType, "compression type %d is unknown", c)
	}
	if err := o.grow(min(limit, 4*len(src))); err != nil {
		return nil, err
	}
	decoding <- struct{}{}
	defer func() { <-decoding }()
	d := idle.Get().(*decoders)
	defer idle.Put(d)
	var r io.Reader
	var err error
	from := bytes.NewReader(src)
	defer from.Reset(nil) // an idle decoder must not keep the request
	switch c {
	case gzipCodec:
		r, err = &d.gzip, d.gzip.Reset(from)
	case lz4Codec:
		d.lz4.Reset(from)
		r = d.lz4
	default:
		r, err = d.zstd, d.zstd.Reset(from)
	}
	for err == nil {
		if err := o.grow(1); err != nil {
			return nil, err
		}
		var n int
		n, err = r.Read(o.bytes[len(o.bytes):cap(o.bytes)])
		o.bytes = o.bytes[:len(o.bytes)+n]
	}
	if err != io.EOF {
		return nil, errCodec(err)
	}
	return o.bytes, nil
}

// xerialMagic begins the framing of Java's snappy library. Two versions follow, and then blocks with their lengths.
var xerialMagic = []byte("\x82SNAPPY\x00")

// unsnappy decodes one block of snappy, or Java's series of them.
func (o *output) unsnappy(src []byte) error {
	if !bytes.HasPrefix(src, xerialMagic) {
		return o.block(src)
	}
	r := kbin.Reader{Src: src}
	for r.Span(len(xerialMagic) + 8); len(r.Src) > 0; {
		if err := o.block(r.Bytes()); err != nil {
			return err
		}
	}
	return nil
}

func (o *output) block(src []byte) error {
	n, err := s2.DecodedLen(src)
	if err != nil {
		return errCodec(err)
	} else if err := o.grow(n); err != nil {
		return err
	}
	end := len(o.bytes) + n
	if _, err := s2.Decode(slices.Clip(o.bytes[len(o.bytes):end]), src); err != nil {
		return errCodec(err)
	}
	o.bytes = o.bytes[:end]
	return nil
}
