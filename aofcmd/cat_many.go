package aofcmd

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
)

// Several streams are printed as one, in the order in which the store accepted their records.

// isMany reports whether names on the command line may mean more than one stream.
func isMany(names []string) bool { return len(names) > 1 || strings.HasSuffix(names[0], "*") }

// ofOne are the flags that are about the numbers of one stream. With them, a single name is that of a stream, whatever it ends in.
func (o *catOptions) ofOne() []string {
	return given([]string{"--from", "--to", "--after with a cursor of one stream"}, o.from.set, o.to.set, o.after.set && o.after.position == aof.Position{})
}

func (o *catOptions) checkMany() error {
	if of := o.ofOne(); len(of) > 0 {
		return usagef("name one stream, or select records with --since, --until, --last and --limit",
			"%s works only with one stream, and these names may match several", of[0])
	}
	return nil
}

// manyCat prints several streams, in one look or more.
type manyCat struct {
	*app
	names   []string
	options catOptions
	printer *printer
	looked  bool
	from    shelf // of the last look
}

// catMany prints several streams.
func (a *app) catMany(ctx context.Context, names []string, o catOptions) error {
	c := &manyCat{app: a, names: names, options: o, printer: a.printer(&o)}
	c.printer.position = o.after.position
	look := func(from shelf) error { return c.look(ctx, from) }
	if !o.follow || o.inBucket || a.server != nil || a.pair.role != "" || follows(a) {
		return c.ended(withShelf(ctx, a, &o, o.local || o.keepGoing, look))
	}
	return c.ended(followShelves(ctx, a, &o, func(from shelf) (complete bool, err error) {
		if err = look(from); err == nil && !c.printer.complete() {
			err = outputError(c.printer.w.Flush())
		}
		return c.printer.complete(), err
	}))
}

// look prints what the chosen streams hold, and was not printed before.
func (c *manyCat) look(ctx context.Context, from shelf) error {
	p, o := c.printer, &c.options
	chosen, err := from.choose(ctx, c)
	if errors.Is(err, errOneStream) {
		return c.catStream(ctx, from, c.names[0], *o)
	} else if err != nil {
		return err
	}
	c.from = from
	chosen.ToNewest, chosen.LocalOnly = !from.lasts, o.local
	ask := chosen
	ask.InBucket = o.inBucket
	switch ask.After = p.position; {
	case c.looked || o.after.set:
	case o.last.set && o.last.value == 0:
		if ask.After, err = from.end(ctx); err != nil {
			return err
		}
		p.position = ask.After
	default:
		ask.FromTime, ask.Last = o.begins(), o.last.value
	}
	chosen.Last = 1
	newest := func() (recordReader, error) { return from.merged(ctx, chosen) }
	if !o.follow {
		p.window.last = lastOf(ctx, newest)
	}
	if c.looked = true; p.hits != nil && o.after.set {
		p.hits.back = from.one
	}
	m, err := from.merged(ctx, ask)
	if err != nil {
		return err
	}
	defer func() { _ = m.Close() }() // it was only read from
	if err = p.all(ctx, m); errors.Is(err, io.EOF) {
		p.mark(m)
		err = nil
	}
	if err == nil {
		noteOwnTimes(ctx, c.note, o, p, newest)
	}
	return err
}

// chosen returns which streams are asked for, and may be read. Each name has to mean one when the printing begins.
func (c *manyCat) chosen(s nearStreams) (only func(name string) bool, err error) {
	missing := map[string]bool{}
	for _, name := range c.names {
		if !isMany([]string{name}) { // whether there is such a stream is only for those who may read it
			if err := c.may(aofhttp.Read, name); err != nil {
				return nil, err
			}
		}
		missing[name] = c.needs(name)
	}
	alone := false // a stream has the very name that could mean several
	for name := range s.Streams() {
		for _, n := range c.names {
			if !selects(n, name) {
				continue
			}
			alone = alone || len(c.names) == 1 && name == n
			if refused := c.may(aofhttp.Read, name); refused == nil {
				missing[n] = false
			} else if n == name {
				return nil, refused
			}
		}
	}
	for _, name := range c.names {
		if missing[name] {
			return nil, streamError(c.dir, name, s.Recovery(), aof.ErrNotFound)
		}
	}
	c.printer.named = !alone
	return func(name string) bool {
		if alone && name != c.names[0] {
			return false
		}
		return slices.ContainsFunc(c.names, func(n string) bool { return selects(n, name) }) && c.may(aofhttp.Read, name) == nil
	}, nil
}

// needs reports whether a name has to mean a stream. Later, streams may begin, and whoever goes on has found some that have gone since.
func (c *manyCat) needs(name string) bool {
	later := c.options.follow || c.options.after.set
	return !c.looked && !(later && isMany([]string{name}))
}

// ended says how far the printing came, and what ended it where that was not the end.
func (c *manyCat) ended(err error) error {
	p, o := c.printer, &c.options
	if flushErr := p.w.Flush(); flushErr != nil {
		return outputError(flushErr)
	}
	if readerLeft(err) || err != nil && !c.looked {
		return err
	}
	if errors.Is(err, aof.ErrDiverged) && p.records == 0 {
		return &failure{
			code: exitDamage, err: err, what: "this store does not match the cursor: " + plain(err),
			do: "check any results derived from records up to the cursor, which this store may not have, " +
				"then start again without --after",
		}
	}
	p.noteNone(c.note, err)
	if o.cursor && p.position != (aof.Position{}) && !errors.Is(err, aof.ErrDiverged) { // no later record follows that cursor
		c.note("continue with --after %s", p.position)
	}
	if err != nil {
		return p.explain(err)
	}
	if err := p.gaps.verdict(p.records); err != nil || p.ended || o.limit.set || !c.from.hidden {
		return err
	}
	return &failure{
		code: exitDamage, err: aof.ErrCorrupt,
		what: "there may be more records, because there is damage in an unknown stream",
		do:   "restore the rest from a backup. `aof verify` shows what is damaged",
	}
}

// merged is several streams as one reader.
type merged struct {
	storeReader
	lasts bool   // it waits for new records
	name  string // of the stream of the record that was returned last
}

// storeReader is an *aof.StoreReader, or one of a store on another machine.
type storeReader interface {
	TryNext() (aof.StreamRecord, error)
	Next(ctx context.Context) (aof.StreamRecord, error)
	Position() aof.Position
	Close() error
}

func (f *shelf) merged(ctx context.Context, o aof.StoreReaderOptions) (*merged, error) {
	r, err := f.reader(ctx, o)
	if err != nil {
		return nil, err
	}
	return &merged{storeReader: r, lasts: f.lasts}, nil
}

// TryNext returns the next record if it is in memory.
func (m *merged) TryNext() (aof.Record, error) { return m.take(m.storeReader.TryNext()) }

// Next returns the next record.
func (m *merged) Next(ctx context.Context) (aof.Record, error) {
	return m.take(m.storeReader.Next(ctx))
}

func (m *merged) take(r aof.StreamRecord, err error) (aof.Record, error) {
	m.name = r.Stream
	return r.Record, err
}

// Cursor is that of the last record in its stream.
func (m *merged) Cursor() aof.Cursor { return m.Position().Record }

// Seek goes on behind records that are not local, as the reader has done by itself.
func (m *merged) Seek(aof.Seq) error { return nil }
