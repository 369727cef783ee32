package sent

import (
	"context"
	"errors"
	"io"
	"iter"
	"slices"
	"strings"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/fsys"
)

// Source is an *aof.Store or an *aof.View.
type Source interface {
	End() aof.Position
	Streams() iter.Seq2[string, aof.StreamInfo]
	Missing() []aof.MissingRecords
}

// IsLost reports whether damage is certain: the store lists the records as missing, or the disk has given wrong bytes
// for a journal file. Other damage may pass, because it can come from a read error or from the way to the bucket.
func IsLost(src Source, d *aof.CorruptError) bool {
	if strings.HasPrefix(d.File, "journal/") && !strings.Contains(d.Problem, fsys.BadSector) {
		return true
	}
	return slices.ContainsFunc(src.Missing(), func(m aof.MissingRecords) bool {
		return m.Stream == d.Stream && m.First <= d.First && d.Last <= m.Last
	})
}

// Handle is a stream of a Source.
type Handle struct {
	ID     ID
	Bounds aof.Bounds // as of Open
	Reader func(aof.ReaderOptions) (*aof.Reader, error)
}

// Has reports whether a record is in the history of a stream, even if it has been trimmed.
func (h Handle) Has(ctx context.Context, m Mark) (bool, error) {
	if m.Seq == 0 {
		return true, nil
	}
	r, err := h.Reader(aof.ReaderOptions{FromCursor: m.In(h.ID), To: m.Seq, LocalOnly: true})
	if err == nil {
		_, err = r.Next(ctx)
		_ = r.Close() // which never fails
	}
	switch {
	case errors.Is(err, aof.ErrDiverged), errors.Is(err, aof.ErrStale) && m.Seq > h.Bounds.Durable:
		return false, nil
	case errors.Is(err, io.EOF), errors.Is(err, aof.ErrTrimmed), errors.Is(err, aof.ErrCorrupt),
		errors.Is(err, aof.ErrNotLocal):
		return true, nil
	}
	return false, err
}

// Open returns a stream of a Source. ErrNotFound: there is none of that name.
func Open(ctx context.Context, src Source, name string) (Handle, error) {
	switch src := src.(type) {
	case *aof.Store:
		st, err := src.Stream(ctx, name)
		if err != nil {
			return Handle{}, err
		}
		return Handle{ID(st.Begin().Stream), st.Bounds(), st.Reader}, nil
	case *aof.View:
		info, err := src.Stream(name)
		if err != nil {
			return Handle{}, err
		}
		open := func(o aof.ReaderOptions) (*aof.Reader, error) { return src.Reader(name, o) }
		r, err := open(aof.ReaderOptions{})
		if err != nil {
			return Handle{}, err
		}
		id := ID(r.Cursor().Stream)
		return Handle{id, info.Bounds, open}, r.Close()
	}
	return Handle{}, notSource(src)
}

// ReadAll returns a reader of the streams of a Source.
func ReadAll(ctx context.Context, src Source, o aof.StoreReaderOptions) (*aof.StoreReader, error) {
	switch src := src.(type) {
	case *aof.Store:
		return src.Reader(ctx, o)
	case *aof.View:
		return src.StoreReader(ctx, o)
	}
	return nil, notSource(src)
}

func notSource(src Source) error {
	return invalidf("a %T is neither an *aof.Store nor an *aof.View", src)
}
