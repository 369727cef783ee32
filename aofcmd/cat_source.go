package aofcmd

import (
	"context"
	"errors"
	"iter"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
)

// shelf is what cat reads, for one stream or several: an open store, a view or a server.
type shelf struct {
	stream func(ctx context.Context, name string) (source, error)
	// choose returns which streams are asked for.
	choose func(context.Context, *manyCat) (aof.StoreReaderOptions, error)
	reader func(context.Context, aof.StoreReaderOptions) (storeReader, error)
	end    func(context.Context) (aof.Position, error)
	// one reads a stream from a seq on, or from its oldest record, up to its newest.
	one    func(ctx context.Context, name string, from aof.Seq) (recordReader, error)
	hidden bool // damage may hide records
	lasts  bool // its readers wait for new records
}

// withShelf runs use on the store, on its server or on a snapshot. With carried, the server runs the whole command:
// its routes cannot leave out records that are not local, or name what they skip among several streams.
func withShelf(ctx context.Context, a *app, o *catOptions, carried bool, use func(shelf) error) error {
	if !o.readOnly {
		if err := withLiveShelf(ctx, a, o, carried, use); o.locks || !errors.Is(err, aof.ErrLocked) {
			return err
		}
	}
	return a.at.useView(ctx, ofRecords, func(v *aof.View) error { return use(viewShelf(a.dir, v, o)) })
}

// withLiveShelf is withShelf without the snapshot. A search runs in the server if that runs commands, so that only the
// hits travel. With -f it does not, because only a reader here resumes after a broken connection.
func withLiveShelf(ctx context.Context, a *app, o *catOptions, carried bool, use func(shelf) error) error {
	near := func(s *aof.Store) error {
		if err := o.checkInBucket(s, a.open == nil); err != nil {
			return err
		}
		return use(storeShelf(a.dir, s, o, o.follow))
	}
	if carried || o.find.on() && !o.follow && a.pair.role == "" {
		err := a.withStore(ctx, false, near)
		refused, _ := errors.AsType[*aofhttp.Problem](err)
		if carried || !errors.Is(err, aofhttp.ErrOneWay) && (refused == nil || refused.Kind != "no-route") {
			return err
		}
	}
	return nearOrServed(ctx, a, o.follow, near, func(s *remote) error { return use(s.shelf(o)) })
}

func storeShelf(dir string, s *aof.Store, o *catOptions, lasts bool) shelf {
	from := nearShelf(s, s.Reader, o)
	from.lasts = lasts
	from.stream = func(ctx context.Context, name string) (source, error) {
		stream, err := s.Stream(ctx, name)
		if err != nil {
			return source{}, streamError(dir, name, s.Recovery(), err)
		}
		return source{name, stream.Bounds(), from.hidden, readerOf(stream.Reader)}, nil
	}
	return from
}

func viewShelf(dir string, v *aof.View, o *catOptions) shelf {
	from := nearShelf(v, v.StoreReader, o)
	from.stream = func(_ context.Context, name string) (source, error) {
		info, err := v.Stream(name)
		if err != nil {
			return source{}, streamError(dir, name, v.Recovery(), err)
		}
		reader := readerOf(func(r aof.ReaderOptions) (*aof.Reader, error) { return v.Reader(name, r) })
		return source{name, info.Bounds, from.hidden, reader}, nil
	}
	return from
}

// nearStreams is an *aof.Store or an *aof.View.
type nearStreams interface {
	Streams() iter.Seq2[string, aof.StreamInfo]
	Recovery() aof.Recovery
	End() aof.Position
}

func nearShelf(
	s nearStreams, open func(context.Context, aof.StoreReaderOptions) (*aof.StoreReader, error), o *catOptions,
) shelf {
	return shelf{
		choose: func(_ context.Context, c *manyCat) (aof.StoreReaderOptions, error) {
			only, err := c.chosen(s)
			return aof.StoreReaderOptions{Only: only}, err
		},
		reader: func(ctx context.Context, o aof.StoreReaderOptions) (storeReader, error) { return open(ctx, o) },
		end:    func(context.Context) (aof.Position, error) { return s.End(), nil },
		one: func(ctx context.Context, name string, from aof.Seq) (recordReader, error) {
			r, err := open(ctx, aof.StoreReaderOptions{
				Names: []string{name}, Only: func(n string) bool { return n == name }, ToNewest: true,
				FromSeq: func(string, aof.Cursor) aof.Seq { return from }, LocalOnly: o.local,
			})
			return &merged{storeReader: r}, err
		},
		hidden: lostThread(s.Recovery()),
	}
}
