package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/aof2/aof"
)

// What the rows about a bucket lay down; tests take less. Compressed it is more than what is kept of a bucket in memory,
// so that who goes over all of it again finds nothing there. A scan goes over packs as they are by default, the other
// rows over many.
var (
	bucketBytes     = 192 << 20
	bucketScanFile  = int64(aof.DefaultHotFileSize)
	bucketOtherFile = int64(16 << 20)
)

const coldReaders = 10

func coldRecords(w work) int { return bucketBytes / w.size }

// fetched is row P9: records that lie in a bucket alone, 30 ms away and with 80 MB/s for each get.
func fetched() []cell {
	w := work{size: warmSize, streams: 1, writers: 1}
	gets := limit("gets a record", number, 1, func(s sample) float64 { return float64(s.gets) / float64(s.records) })
	shown := times("time a record", 0, sample.each)
	shown.atMost = false // there is no bar
	many := w
	many.writers = coldReaders
	return []cell{
		{
			name: "scan of packs in a bucket", work: w, quick: true,
			reference: "l: 16 ranged gets at a time, or decode", ours: newOursColdScan, other: newRangesLoop(16), checks: []check{rate(0.8)},
		},
		{
			name: "scan of packs in a bucket", work: w, quick: true,
			reference: "l: 4 ranged gets at a time, or decode", ours: newOursColdScan, other: newRangesLoop(4), checks: []check{rate(0)},
		},
		{
			name: "one record in a bucket, its index known", work: w, quick: true,
			reference: "m: a ranged get and decode of one frame", ours: newOursColdRecord, other: newRangeOneLoop, checks: []check{gets, shown},
		},
		{
			name: "ten readers of one pack in a bucket", work: many, quick: true,
			reference: "ours, one reader", ours: newOursColdPack(coldReaders), other: newOursColdPack(1),
			checks: []check{{
				measure: "gets", unit: number, atMost: true, bar: 1,
				ours:  func(s sample) float64 { return float64(s.gets) },
				other: func(_, other sample) float64 { return float64(other.gets) },
			}},
		},
	}
}

const coldStream = "in the bucket"

// oursCold is a store that was restored from a bucket: all its records are there and nowhere else.
type oursCold struct {
	home   string
	store  *aof.Store
	bucket *slowStore
	stream *aof.Stream
	last   aof.Seq
	turn   int
}

// openCold lays down records in files of that size, uploads them, and restores a store from that, which goes on with
// these options.
func openCold(dir string, w work, hotFile int64, opts aof.Options) (_ *oursCold, err error) {
	c := &oursCold{bucket: newSlowStore(), last: aof.Seq(coldRecords(w))}
	ctx, cancel := context.WithTimeout(context.Background(), 2*restLimit)
	defer cancel()
	first, home := filepath.Join(dir, "first"), filepath.Join(dir, "restored")
	if err := c.lay(ctx, first, w, hotFile); err != nil {
		return nil, err
	}
	if err := os.RemoveAll(first); err != nil {
		return nil, err
	}
	if _, err := aof.Restore(ctx, home, c.bucket, nil); err != nil {
		return nil, err
	}
	opts.Cold, c.home = c.bucket, home
	opts = uploadEvery(opts, aof.Forever)
	if c.store, err = aof.Open(ctx, home, &opts); err != nil {
		return nil, err
	}
	if c.stream, err = c.store.Stream(ctx, coldStream); err != nil {
		return nil, errors.Join(err, c.store.Close())
	}
	if b := c.stream.Bounds(); b.Durable < c.last {
		return nil, errors.Join(fmt.Errorf("records up to %d are in the bucket, not %d", b.Durable, c.last), c.store.Close())
	}
	c.bucket.slow.Store(true)
	return c, nil
}

func (c *oursCold) lay(ctx context.Context, dir string, w work, hotFile int64) (err error) {
	o := uploadEvery(aof.Options{HotFileSize: hotFile, Cold: c.bucket}, aof.Forever)
	s, err := aof.Open(ctx, dir, &o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	st, err := s.CreateStream(ctx, coldStream, nil)
	if err != nil {
		return err
	}
	add := goOn(st)
	for _, rec := range logLines(coldRecords(w), w.size) {
		if err := add([][]byte{rec}); err != nil {
			return err
		}
	}
	if err := st.WaitDurable(ctx, c.last); err != nil {
		return err
	}
	return s.Upload(ctx)
}

// scan reads a range of records.
func (c *oursCold) scan(from, to aof.Seq) (int64, error) {
	r, err := c.stream.Reader(aof.ReaderOptions{From: from, To: to})
	if err != nil {
		return 0, err
	}
	records, err := toTheEnd(r)
	return records, errors.Join(err, r.Close())
}

func (c *oursCold) rest() error     { return nil }
func (c *oursCold) ahead() []string { return nil }
func (c *oursCold) close() error    { return c.store.Close() }

// counted adds to a sample how many gets it took.
func (c *oursCold) counted(run func() (sample, error)) (sample, error) {
	before := c.bucket.gets.Load()
	s, err := run()
	s.gets = c.bucket.gets.Load() - before
	return s, err
}

// oursColdScan reads all of it, in order.
type oursColdScan struct{ *oursCold }

func newOursColdScan(dir string, w work) (side, error) {
	c, err := openCold(dir, w, bucketScanFile, aof.Options{})
	if err != nil {
		return nil, err
	}
	return oursColdScan{c}, nil
}

func (c oursColdScan) run(d time.Duration) (sample, error) {
	return c.counted(func() (sample, error) {
		return passes(d, func() (int64, error) { return c.scan(1, c.last) })
	})
}

// oursColdRecord reads a record here and one there.
type oursColdRecord struct {
	*oursCold
	reader *aof.Reader
}

func newOursColdRecord(dir string, w work) (side, error) {
	c, err := openCold(dir, w, bucketOtherFile, aof.Options{})
	if err != nil {
		return nil, err
	}
	r, err := c.stream.Reader(aof.ReaderOptions{})
	if err != nil {
		return nil, errors.Join(err, c.close())
	}
	return &oursColdRecord{c, r}, nil
}

// prepare reads a record of each pack, and so what says where its records are.
func (c *oursColdRecord) prepare(time.Duration) error {
	for _, p := range c.store.Packs() {
		if err := c.read(p.Runs[0].First); err != nil {
			return err
		}
	}
	return nil
}

func (c *oursColdRecord) read(seq aof.Seq) error {
	if err := c.reader.Seek(seq); err != nil {
		return err
	}
	rec, err := c.reader.Next(context.Background())
	if err == nil && rec.Seq != seq {
		err = fmt.Errorf("record %d came for %d", rec.Seq, seq)
	}
	return err
}

func (c *oursColdRecord) run(d time.Duration) (sample, error) {
	return c.counted(func() (sample, error) {
		return passes(d, func() (int64, error) {
			c.turn++
			return 1, c.read(aof.Seq(1 + spread(c.turn, int(c.last))))
		})
	})
}

func (c *oursColdRecord) close() error { return errors.Join(c.reader.Close(), c.oursCold.close()) }

// oursColdPack has several readers read one pack from its beginning to its end at the same time; the next run takes the
// next pack, so that nothing of it is in memory any more.
type oursColdPack struct {
	*oursCold
	readers int
}

func newOursColdPack(readers int) contestant {
	return func(dir string, w work) (side, error) {
		c, err := openCold(dir, w, bucketOtherFile, aof.Options{})
		if err != nil {
			return nil, err
		}
		return &oursColdPack{c, readers}, nil
	}
}

// prepare reads every pack once: what says where records are is known from then on.
func (c *oursColdPack) prepare(time.Duration) error {
	for range c.store.Packs() {
		if _, err := c.run(0); err != nil {
			return err
		}
	}
	return nil
}

func (c *oursColdPack) run(time.Duration) (sample, error) {
	packs := c.store.Packs()
	whole := packs[:len(packs)-1] // the last one is shorter
	pack := whole[c.turn%len(whole)].Runs[0]
	c.turn++
	return c.counted(func() (sample, error) {
		start := time.Now()
		errs, records := make([]error, c.readers), make([]int64, c.readers)
		var wait sync.WaitGroup
		for i := range c.readers {
			wait.Go(func() { records[i], errs[i] = c.scan(pack.First, pack.Last) })
		}
		wait.Wait()
		out := sample{syncs: -1, elapsed: time.Since(start)}
		for _, n := range records {
			out.records += n
		}
		return out, errors.Join(errs...)
	})
}
