package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// onNewFiles is row NEW: durable appends to a store that has just been made, none of whose files was written before. All
// other rows append to recycled files.
func onNewFiles() []cell {
	crowd := rate(0)
	crowd.least = 0.75
	return []cell{
		{
			name: "durable on new files, 64 writers", work: work{size: 16 << 10, writers: 64, batch: 1}, quick: true,
			reference: "ours on recycled files", ours: newOursUnused, other: newOurs, checks: []check{crowd},
		},
		{
			name: "durable on new files, 1 writer", work: work{size: 16 << 10, writers: 1, batch: 1}, quick: true,
			ours: newOursUnused, checks: []check{limit("p99 of an append", seconds, 0.0012, sample.slow)},
		},
	}
}

// oursUnused makes a store for each run, and removes it.
type oursUnused struct {
	dir  string
	work work
	n    int
}

func newOursUnused(dir string, w work) (side, error) { return &oursUnused{dir: dir, work: w}, nil }

func (u *oursUnused) run(d time.Duration) (out sample, err error) {
	u.n++
	home := filepath.Join(u.dir, fmt.Sprint(u.n))
	o, err := openOurs(home, u.work, hotFile, waitDurable)
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, o.close(), os.RemoveAll(home)) }()
	ctx, cancel := context.WithTimeout(context.Background(), restLimit)
	defer cancel()
	if err := o.settled(ctx); err != nil {
		return out, err
	}
	before := o.store.Stats()
	took := make(latencies, u.work.writers)
	out, err = drive(u.work, d, func(writer int) appender { return took.timed(writer, o.appender(writer)) })
	o.count(&out, before)
	out.fresh = 0 // that all are is what this row is about
	took.into(&out)
	return out, err
}

func (u *oursUnused) rest() error     { return nil }
func (u *oursUnused) ahead() []string { return nil }
func (u *oursUnused) close() error    { return nil }
