// Package aofcmd is the command aof: one verb a file, each a thin layer over package aof. A program that has a store open calls
// ServeLocal, and from then on all verbs work beside it:
//
//	verbs, err := aofcmd.ServeLocal(store, dir)
//
// It hides how a run of the command is put together: flags, signals, exit codes, where reports, notes and errors go, how names and
// numbers are written, and how a verb finds the program that runs it.
package aofcmd

import (
	"context"
	"fmt"
	"io"
	"sync"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
)

// Run executes one command line, without the name of the program, and returns the exit code of the process. SIGINT and SIGTERM interrupt
// it. It is what the program aof does.
func Run(args []string, in io.Reader, out, errw io.Writer) (code int) {
	ctx, stop := untilSignal(context.Background())
	defer stop()
	return (&app{in: in, out: out, err: errw}).execute(ctx, args)
}

// ServeLocal lets the command aof work beside a program that has a store open, dir being the directory of the store: verbs that need the
// store for themselves are sent to the program, through a socket in that directory, and run here. Whoever can open the socket owns the
// directory, or is root.
//
// Close what it returns before the store is closed: that waits for verbs on their way. The routes of package aofhttp are on the socket too. A
// program that has an aofhttp.Handler of its own uses Command instead.
func ServeLocal(store *aof.Store, dir string) (*aofhttp.Local, error) {
	h, err := aofhttp.New(store, aofhttp.Options{Allow: aofhttp.Everybody, Command: Command(store, dir)}) // only the owner gets there
	if err != nil {
		return nil, fmt.Errorf("aofcmd: %w", err)
	}
	return aofhttp.ServeLocal(dir, h)
}

// Command returns what runs command lines on an open store, dir being its directory. It is an aofhttp.Options.Command: the owner of the store
// may do everything, through the socket of aofhttp.ServeLocal, and others what the handler's Options.Allow says, with aof --server.
func Command(store *aof.Store, dir string) func(context.Context, *aofhttp.Command) (code int) {
	clicked()
	turns := newViewTurns()
	return func(ctx context.Context, c *aofhttp.Command) int { return obey(ctx, store, dir, turns, c) }
}

// clicked keeps a verb from ending the program that runs it, where somebody has started that with a click on Windows.
var clicked = sync.OnceFunc(func() { cobra.MousetrapHelpText = "" })
