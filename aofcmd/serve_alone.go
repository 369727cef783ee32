package aofcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/checkup"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object"
)

// A server without a lease that starts on an empty volume must not begin a second log beside the one in its bucket.
// Until the bucket has answered, the file checkup.UncheckedFile makes every restart repeat the check.

const (
	bucketCheckWait  = 5 * time.Second // for the bucket's response
	bucketCheckPause = time.Second     // between two checks of a running server
)

// bucketLog says whose log a bucket holds.
type bucketLog uint8

const (
	unknownLog bucketLog = iota // the bucket has not answered
	noLog
	ownLog
	otherLog
)

// volumeGuard checks the bucket of a store that was created in an empty directory.
type volumeGuard struct {
	store *aof.Store
	dir   string
	url   string // of the bucket, without secrets
	log   *slog.Logger
	head  cold.Head // the manifest that was read last
	warn  sync.Once // of a bucket directory that does not exist
}

// run calls serve unless the bucket holds another log. If that turns out only later, it ends the context of serve.
func (g *volumeGuard) run(ctx context.Context, serve func(context.Context) error) error {
	_, unmarked := os.Stat(filepath.Join(g.dir, checkup.UncheckedFile))
	if g.store.Options().Cold == nil || !g.store.Recovery().Fresh && unmarked != nil {
		return serve(ctx)
	}
	found, err := g.check(ctx)
	if found == otherLog {
		return g.refusal()
	}
	if err != nil && ctx.Err() == nil {
		g.log.Error("starting a new log without knowing whether the bucket holds one: if it does, the server stops, "+
			"and `aof restore` is needed", "error", plain(err))
	}
	g.mark(found)
	ctx, stop := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		if found = g.watch(ctx, found); found == otherLog {
			stop()
		}
	})
	err = serve(ctx)
	stop()
	if watcher.Wait(); found == otherLog {
		return g.refusal()
	}
	return err
}

// watch repeats the check until its result is final, or ctx ends. An empty directory is not final, because a disk may
// be mounted there later.
func (g *volumeGuard) watch(ctx context.Context, found bucketLog) bucketLog {
	_, isDirectory := g.store.Options().Cold.(*object.Directory)
	for found == unknownLog || found == noLog && isDirectory {
		select {
		case <-time.After(bucketCheckPause):
		case <-ctx.Done():
			return found
		}
		if now, _ := g.check(ctx); now != unknownLog && now != found { // the store reports the errors
			found = now
			g.mark(found)
		}
	}
	return found
}

// check reads the bucket's manifest, and returns an error with unknownLog.
func (g *volumeGuard) check(ctx context.Context) (bucketLog, error) {
	bucket := g.store.Options().Cold
	head, err := readManifest(ctx, bucket)
	switch g.head = head; {
	case errors.Is(err, cold.ErrNoHead):
		if errors.Is(err, fs.ErrNotExist) {
			g.warn.Do(func() { g.log.Warn("the bucket's directory does not exist: is its disk mounted?", "bucket", g.url) })
		}
		return noLog, nil
	case !hasJournal(g.dir) && (err == nil || errors.Is(err, cold.ErrDamaged) || errors.Is(err, cold.ErrVersion)):
		return otherLog, nil // a store without data has written no manifest
	case err != nil:
		return unknownLog, err
	}
	v, err := aof.InspectBucket(ctx, bucket, nil)
	if err != nil {
		return unknownLog, err
	}
	defer func() { _ = v.Close() }() // it was only read from
	if v.End().Store == g.store.End().Store {
		return ownLog, nil
	}
	return otherLog, nil
}

// readManifest reads the manifest of a bucket, and retries passing errors for up to bucketCheckWait.
func readManifest(ctx context.Context, bucket object.Store) (head cold.Head, err error) {
	ctx, cancel := context.WithTimeout(ctx, bucketCheckWait)
	defer cancel()
	reader := cold.NewBucket(bucket, rand.Uint64)
	patience := cold.Patience{Attempts: 20, Total: bucketCheckWait, Longest: bucketCheckPause}
	err = cold.Patiently(ctx, patience, rand.Uint64, func() (err error) { head, err = reader.Look(ctx); return err })
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("%w: the bucket has not responded within %v", aof.ErrUnavailable, bucketCheckWait)
	}
	return head, err
}

// mark records in the directory whether the next start has to check the bucket.
func (g *volumeGuard) mark(found bucketLog) {
	const text = "This store was created in an empty directory. `aof serve` checks its bucket for another log.\n"
	var err error
	if path := filepath.Join(g.dir, checkup.UncheckedFile); found == noLog || found == ownLog {
		err = os.Remove(path)
	} else {
		err = fsys.WriteSecret(path, []byte(text))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		g.log.Warn("the result of the bucket check could not be recorded", "error", err)
	}
}

// refusal is the failure of a server whose bucket holds another log.
func (g *volumeGuard) refusal() error {
	if g.head.Lease.Length > 0 {
		return usagef("use the same --lease as the other machine, and an empty directory. If the pair is gone, "+
			"use `aof restore`", "the bucket has a lease, last held by %s, and no lease is set", g.head.Lease.Name)
	}
	if g.head.Claim != 0 && g.head.LastSeq() == 0 {
		return &failure{
			code: exitUnavailable,
			what: "appends are refused: another store has claimed the bucket, but has not uploaded anything yet",
			do:   "start that store, or choose an empty bucket or prefix",
		}
	}
	f := &failure{
		code: exitUnavailable, what: "appends are refused: the bucket already holds a log, and " + g.dir + " does not",
		do: fmt.Sprintf("continue that log with `aof restore --from %s --dir %s`, or choose an empty bucket or prefix",
			g.url, g.dir),
	}
	if hasJournal(g.dir) {
		f.what += fmt.Sprintf(". It holds a second log with %s, which cannot be uploaded",
			plural(g.store.Stats().OnlyHere.Records, "record"))
		f.do = "move the directory aside, where `aof cat` still reads it. Then " + f.do
	}
	return f
}

// hasJournal reports whether a directory has a store's data. A store that never had a stream has none, and neither has
// an interrupted restore.
func hasJournal(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "journal", "current"))
	return err == nil
}
