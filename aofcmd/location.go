package aofcmd

import (
	"cmp"
	"context"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object"
)

// storeLocation is where the store of a command is. admit resolves it once, and commands reach the store through it.
type storeLocation interface {
	// useStore runs use on the open store. If another program has that open, it calls beside instead.
	useStore(ctx context.Context, create bool, use func(*aof.Store) error, beside onLocked) error
	// useView runs use on a view, without the store's lock, and closes the view.
	useView(ctx context.Context, kind viewKind, use func(*aof.View) error) error
	// forward runs the whole command in the program that has the store open. If the directory has no program that runs
	// commands, it returns unserved, and nothing has happened.
	forward(ctx context.Context, unserved error) error

	where() string    // the store, in messages
	who() string      // the program that has it open, in messages
	localDir() string // its directory on this machine; app.dir may be a client's name for it
}

type (
	atDirectory struct{ *app }        // --dir, whether or not another program has it open
	atProgram   struct{ atDirectory } // open in this process, which runs the command for a client
	atServer    struct{ atDirectory } // --server
	atBucket    struct{ atDirectory } // --bucket, which only commands that use views accept
)

func (d atDirectory) where() string    { return d.dir }
func (d atDirectory) who() string      { return "the program that has " + d.dir + " open" }
func (d atDirectory) localDir() string { return d.dir }
func (p atProgram) localDir() string   { return p.home }
func (s atServer) where() string       { return cmp.Or(s.pair.servers, s.server.String()) }
func (s atServer) who() string         { return s.where() }

// onLocked deals with a store that another program has open. It returns locked to have the opening tried again. For a
// store on another machine, locked is nil.
type onLocked func(locked error) error

// viewKind says which of the store's settings a view needs.
type viewKind int

const (
	ofFiles   viewKind = iota // none
	ofRecords                 // the bucket
	ofLimits                  // the retention limits and disk budgets
)

// withStore runs use on the store, or the whole command in the program that has the store open. With create, an absent
// store is created; otherwise its absence is ErrNotFound.
func (a *app) withStore(ctx context.Context, create bool, use func(*aof.Store) error) error {
	return a.at.useStore(ctx, create, use, func(locked error) error { return a.at.forward(ctx, locked) })
}

func (a *app) withView(ctx context.Context, use func(*aof.View) error) error {
	return a.at.useView(ctx, ofFiles, use)
}

func (d atDirectory) useView(ctx context.Context, kind viewKind, use func(*aof.View) error) error {
	if kind == ofFiles {
		if err := checkDir(d.dir, false); err != nil {
			return err
		}
		return d.view(ctx, nil, use)
	}
	e, err := d.settle(false)
	if err != nil {
		return err
	}
	if kind == ofLimits {
		return d.viewWith(ctx, limitOptions(&e.Given), use)
	}
	return withBucket(ctx, e.Given.Bucket, func(bucket object.Store) error { return d.view(ctx, bucket, use) })
}

func (p atProgram) useView(ctx context.Context, kind viewKind, use func(*aof.View) error) error {
	given, _ := p.limitsNamed()
	switch kind {
	case ofLimits:
		return p.viewWith(ctx, limitOptions(&given), use)
	case ofRecords:
		return p.view(ctx, given.Cold, use)
	}
	return p.view(ctx, nil, use)
}

func (s atServer) useStore(_ context.Context, _ bool, _ func(*aof.Store) error, beside onLocked) error {
	return beside(nil)
}

func (s atServer) useView(ctx context.Context, _ viewKind, _ func(*aof.View) error) error {
	return s.forward(ctx, nil)
}
