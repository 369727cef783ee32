package follow

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/aof2/aof"
	"github.com/aof2/aof/test/kit/testsize"
)

func TestMain(m *testing.M) {
	testsize.RelaxGC()
	goleak.VerifyTestMain(m)
}

// site is a store in a directory, with the notes of its followers. As the command does, it opens the store for each
// call. So a test can replace or damage the directory between two steps.
type site struct {
	t            *testing.T
	dir          string
	options      aof.Options
	said         bytes.Buffer
	beforeAppend func()
}

func newSite(t *testing.T) *site {
	return &site{t: t, dir: filepath.Join(t.TempDir(), "store"), options: aof.Options{HotFileSize: 128 << 10}}
}

func needUnix(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("open files cannot be renamed or removed")
	}
}

func (c *site) Explain(err error) (string, Failure) { return err.Error(), OtherFailure }

func (c *site) Use(ctx context.Context, _ io.Writer, use func(Stream) error) error {
	return c.with(func(store *aof.Store) error {
		stream, err := store.Stream(ctx, "web")
		if err != nil && !errors.Is(err, aof.ErrNotFound) {
			return err
		}
		return use(&siteStream{c, store, stream})
	})
}

func (c *site) with(use func(*aof.Store) error) error {
	store, err := aof.Open(c.t.Context(), c.dir, &c.options)
	if err != nil {
		return err
	}
	return errors.Join(use(store), store.Close())
}

// siteStream is the stream web, which may be nil.
type siteStream struct {
	site   *site
	store  *aof.Store
	stream *aof.Stream
}

func (s *siteStream) Bounds() (aof.Bounds, bool) {
	if s.stream == nil {
		return aof.Bounds{First: 1, Next: 1}, false
	}
	return s.stream.Bounds(), true
}

func (s *siteStream) Create(ctx context.Context) (err error) {
	if s.stream == nil {
		s.stream, err = s.store.OpenStream(ctx, "web", nil)
	}
	return err
}

func (s *siteStream) Append(ctx context.Context, b *aof.Batch) (aof.Seq, error) {
	if s.site.beforeAppend != nil {
		s.site.beforeAppend()
	}
	if err := s.Create(ctx); err != nil {
		return 0, err
	}
	first, err := s.stream.AppendBatch(ctx, b)
	switch {
	case !errors.Is(err, aof.ErrTooLarge):
		return first, err
	case len(b.Records) > 1:
		return 0, ErrLargeBatch
	}
	return 0, ErrLongLine
}

func (s *siteStream) Reader(_ context.Context, from, to aof.Seq) (Reader, error) {
	return s.stream.Reader(aof.ReaderOptions{From: from, To: to})
}

func (s *siteStream) CursorAfter(ctx context.Context, seq aof.Seq) (aof.Cursor, error) {
	if seq == 0 {
		return s.stream.Begin(), nil
	}
	return s.stream.CursorAfter(ctx, seq)
}

func (s *siteStream) End(context.Context) (aof.Position, error) { return s.store.End(), nil }

func (c *site) wantText(text, want string) {
	c.t.Helper()
	if !strings.Contains(text, want) {
		c.t.Errorf("%q lacks %q", text, want)
	}
}

// file makes a file in a directory of its own.
func (c *site) file(name, text string) string {
	c.t.Helper()
	path := filepath.Join(c.t.TempDir(), name)
	c.must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// ofLog starts a follower, and forgets the notes of earlier ones.
func (c *site) ofLog(log string) *Follower {
	c.t.Helper()
	c.said.Reset()
	f, err := Open(c.t.Context(), Options{Path: log, Stream: "web", Store: c, Notes: &c.said})
	c.must(err)
	return f
}

// sends takes a follower on until nothing is left to send.
func (c *site) sends(f *Follower) {
	c.t.Helper()
	for range 1000 {
		more, err := f.Step(c.t.Context())
		if c.must(err); !more && f.settled {
			return
		}
	}
	c.t.Fatalf("the lines are not sent; it said %s", &c.said)
}

// writes appends to a log, and has it sent.
func (c *site) writes(f *Follower, text string) {
	c.t.Helper()
	log, err := os.OpenFile(f.path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	c.must(err)
	_, err = log.WriteString(text)
	c.must(errors.Join(err, log.Close()))
	c.sends(f)
}

// append appends lines as another writer.
func (c *site) append(name, text string) {
	c.t.Helper()
	c.must(c.with(func(store *aof.Store) error {
		var b aof.Batch
		for line := range strings.Lines(text) {
			b.Records = append(b.Records, aof.Entry{Data: []byte(strings.TrimSuffix(line, "\n"))})
		}
		stream, err := store.OpenStream(c.t.Context(), name, nil)
		if err == nil && text != "" {
			_, err = stream.AppendBatch(c.t.Context(), &b)
		}
		return err
	}))
}

func (c *site) deleteStream() {
	c.t.Helper()
	c.must(c.with(func(store *aof.Store) error { return store.DeleteStream(c.t.Context(), "web") }))
}

// cat returns the readable records of the stream as lines.
func (c *site) cat() string {
	c.t.Helper()
	var text strings.Builder
	c.must(c.Use(c.t.Context(), nil, func(s Stream) error {
		b, _ := s.Bounds()
		r, err := s.Reader(c.t.Context(), b.First, b.Durable)
		c.must(err)
		for {
			switch record, err := r.Next(c.t.Context()); {
			case err == nil:
				text.WriteString(string(record.Data) + "\n")
			case errors.Is(err, io.EOF):
				return r.Close()
			case !errors.Is(err, aof.ErrCorrupt):
				return err
			}
		}
	}))
	return text.String()
}

// restored puts a store back by way of a backup, which is a later life of it.
func (c *site) restored(older string) {
	c.t.Helper()
	c.must(os.RemoveAll(c.dir))
	view, err := aof.Inspect(c.t.Context(), older, nil)
	c.must(err)
	_, err = view.Backup(c.t.Context(), c.dir, nil)
	c.must(errors.Join(err, view.Close()))
}

// harm changes a byte of the record that has a text.
func (c *site) harm(text string) {
	c.t.Helper()
	paths, err := filepath.Glob(filepath.Join(c.dir, "journal", "*"))
	c.must(err)
	for _, path := range paths {
		data, err := os.ReadFile(path)
		c.must(err)
		if at := bytes.Index(data, []byte(text)); at > 0 {
			data[at] = 'X'
			c.must(os.WriteFile(path, data, 0o600))
			return
		}
	}
	c.t.Fatalf("no file has %q", text)
}

func (c *site) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// put replaces the store with a copy.
func (c *site) put(older string) {
	c.t.Helper()
	c.must(os.RemoveAll(c.dir))
	c.must(os.CopyFS(c.dir, os.DirFS(older)))
}

// numbered are lines that differ.
func numbered(from, to int) (text string) {
	for i := from; i <= to; i++ {
		text += fmt.Sprintf("line %04d\n", i)
	}
	return text
}
