package logfile

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/bzip2"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sort"

	"github.com/klauspost/compress/zstd"
)

// The extensions of compressed files. Those in unknownExts cannot be read.
var (
	compressedExts = append([]string{".gz", ".bz2", ".zst"}, unknownExts...)
	unknownExts    = []string{".xz", ".lz4", ".lzo", ".Z", ".zip"}
)

// ErrCompression is the error for a file whose compression this package cannot read.
var ErrCompression = errors.New("this compression format is not supported")

// body is the text in an open file, which may be compressed. Leading NUL bytes do not belong to the text: a program
// that writes without O_APPEND leaves them after its file was emptied.
type body struct {
	file
	f          *os.File
	compressed bool
	hole       int64 // bytes before the text in a file that is not compressed
	failed     error // see failure

	in     *bufio.Reader // of a compressed one, unpacked
	pos    int64         // of in
	first  []byte        // see head
	length int64         // see size
}

// open opens the file that was listed. If another one has its name by now, it is not there.
func (b *body) open() error {
	path, err := filepath.EvalSymlinks(b.path)
	if err != nil {
		return err
	}
	// on Windows, os.Open keeps the owner from renaming or removing it
	f, err := os.OpenInRoot(filepath.Dir(path), filepath.Base(path))
	if err != nil {
		return fmt.Errorf("open %s: %w", b.path, cmp.Or(errors.Unwrap(err), err))
	}
	info, err := f.Stat()
	if err == nil && !os.SameFile(info, b.info) {
		err = fs.ErrNotExist
	}
	if err != nil {
		f.Close()
		return err
	}
	b.f, b.info = f, info
	return nil
}

// failure returns and clears the first read error of the methods that return none. After an error, their results are
// void.
func (b *body) failure() (err error) {
	err, b.failed = b.failed, nil
	return err
}

// start goes to the beginning of the text.
func (b *body) start() (err error) {
	if !b.compressed {
		b.hole, err = hole(b.f, b.info.Size())
		return err
	}
	raw := io.NewSectionReader(b.f, 0, math.MaxInt64)
	var in io.Reader
	switch ext := filepath.Ext(b.path); ext {
	case ".gz":
		in, err = gzip.NewReader(raw)
	case ".bz2":
		in = bzip2.NewReader(raw)
	case ".zst":
		in, err = zstd.NewReader(raw, zstd.WithDecoderConcurrency(1))
	default:
		err = ErrCompression
	}
	if err != nil {
		return fmt.Errorf("unpack %s: %w", b.path, err)
	}
	b.in, b.pos = bufio.NewReaderSize(in, 64<<10), 0
	for {
		next, err := b.in.Peek(1)
		if err != nil || next[0] != 0 {
			return nil // The next read meets the error.
		}
		next, _ = b.in.Peek(b.in.Buffered())
		_, _ = b.in.Discard(len(next) - len(bytes.TrimLeft(next, "\x00"))) // The bytes are buffered, so this cannot fail.
	}
}

// hole counts the NUL bytes at the beginning of a file. There may be gigabytes, so it searches by halves. That works
// because no text has a whole block of them.
func hole(f io.ReaderAt, size int64) (int64, error) {
	const block = 4 << 10
	var failed error
	text := func(i int64) int {
		buffer := make([]byte, block)
		n, err := f.ReadAt(buffer, i*block)
		if err != nil && !errors.Is(err, io.EOF) {
			failed = err
		}
		return slices.IndexFunc(buffer[:n], func(c byte) bool { return c != 0 })
	}
	if at := text(0); at >= 0 || failed != nil {
		return int64(at), failed
	}
	blocks := int((size + block - 1) / block)
	first := sort.Search(blocks, func(i int) bool { return text(int64(i)) >= 0 })
	if first == blocks {
		return size, failed
	}
	return int64(first)*block + int64(text(int64(first))), failed
}

// read is ReadAt for the text.
func (b *body) read(p []byte, offset int64) (n int, err error) {
	if !b.compressed {
		return b.f.ReadAt(p, b.hole+offset)
	}
	if offset < b.pos {
		if err := b.start(); err != nil {
			return 0, err
		}
	}
	passed, err := io.CopyN(io.Discard, b.in, offset-b.pos)
	b.pos += passed
	if err == nil {
		n, err = io.ReadFull(b.in, p)
		b.pos += int64(n)
		if errors.Is(err, io.ErrUnexpectedEOF) && n > 0 {
			_, err = b.in.Peek(1) // This tells the end of the text from a damaged file.
		}
	}
	if err != nil && !errors.Is(err, io.EOF) {
		err = fmt.Errorf("unpack %s: %w", b.path, err)
	}
	return n, err
}

// part returns n bytes from an offset on, or fewer where the text ends.
func (b *body) part(offset, n int64) []byte {
	if b.compressed && offset+n <= shortText { // The head is needed often, and is decompressed only once.
		head := b.head()
		return head[min(offset, int64(len(head))):min(offset+n, int64(len(head)))]
	}
	return b.fetch(offset, n)
}

func (b *body) fetch(offset, n int64) []byte {
	p := make([]byte, n)
	got, err := b.read(p, offset)
	b.failed = cmp.Or(b.failed, ignoreEOF(err))
	return p[:got]
}

// head returns the first bytes of the text: all of a short one.
func (b *body) head() []byte {
	if !b.compressed {
		return b.fetch(0, min(shortText, b.size()))
	}
	if b.first == nil {
		b.first = b.fetch(0, shortText)
	}
	return b.first
}

// size is how long the text is.
func (b *body) size() int64 {
	if !b.compressed {
		return max(0, b.info.Size()-b.hole)
	}
	if n := len(b.head()); n < shortText {
		return int64(n)
	}
	if b.length == 0 {
		b.fetch(math.MaxInt64, 0)
		b.length = b.pos
	}
	return b.length
}

// before returns the last edgeBytes before an offset, or fewer if the text ends earlier.
func (b *body) before(offset int64) []byte {
	n := min(edgeBytes, offset)
	return b.part(offset-n, n)
}

// longer reports whether the text goes on after an offset.
func (b *body) longer(offset int64) bool { return len(b.part(offset, 1)) == 1 }

// begins reports whether another text begins with this one.
func (b *body) begins(other *body) bool {
	head := b.head()
	if len(head) == 0 || !bytes.Equal(head, other.part(0, int64(len(head)))) {
		return false
	}
	return bytes.Equal(b.before(b.size()), other.before(b.size()))
}

// ignoreNotExist drops the error for a file that was renamed since it was listed. The next look finds the file.
func ignoreNotExist(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
