package aofcmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aofhttp/tokenfile"
	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/settings"
	"github.com/aof2/aof/object"
)

// defaultDir is where a store is when neither --dir nor AOF_DIR says so.
const defaultDir = "./aof-data"

// app is one run of the program: where it reads and writes, and what every verb
// can be asked.
type app struct {
	in       io.Reader
	out, err io.Writer
	dir      string // --dir, AOF_DIR or the default
	bucket   string // --bucket; if it is set, there is no directory
	json     bool   // --json of the verb that runs
	checks   bool   // the verb itself reports damage
	writes   bool   // the verb changes a store: it fails by itself where nothing can be appended, and what it has done stays done
	retains  bool   // what is due by the limits of streams goes while the verb runs
	archive  bool   // what it prints is not a report, but what was asked for
	limits   bool   // it trims by the limits that the command line names, also where a program has the store open
	clock    clock
	env      environment
	at       storeLocation
	looked   bool // the store has been looked into, and what is to be said of it was said

	// Of a verb that opens a store.
	flags     settings.Flags      // what the command line says of the settings
	settings  *settings.Effective // what all sources add up to, while the store is open
	newBucket bool                // --new-bucket
	clears    bool                // the verb clears what is the store's own: the bucket that a backup knows is the original's
	adopt     bool                // --adopt: take the bucket for this directory
	told      func(aof.Event)     // called with every event of the store, if set
	log       *slog.Logger        // that of the store, if set
	asides    []*asideWriter      // what a server says passes through these
	lockWait  time.Duration       // how long the verb waits for a store that another program has, or for a server that does not answer

	uploadEvery time.Duration // of aof serve
	lasts       bool          // the verb may have the store open for long, so records are uploaded as they come
	pair        pairing

	// Of a verb that runs where the store is open, for somebody who typed it elsewhere.
	open    *aof.Store
	home    string                    // its directory: dir is what that person calls it
	caller  *aofhttp.Caller           // who that is, nil for the owner
	next    func() (io.Reader, error) // the next file that it names, or stdin
	news    func(string)              // told how far the verb has come
	hold    func(int64) error         // counts the memory that the verb takes: see aofhttp.Command
	follows func() (func(), error)    // takes room for a verb that waits for new records
	kept    func(int64, string, bool) // told how much of an input is durable: see aofhttp.Command
	rest    string                    // how far the verb had come when the program ended that ran it before
	views   viewTurns                 // nil for the owner
	endless atomic.Bool               // the verb ends only when somebody ends it

	// Of a verb that runs elsewhere.
	serverURL, tokenFile string   // --server and --token-file
	server               *url.URL // where the store is, nil for this machine
	secret               string   // of the token
	dates                []string // flags with the times that the clocks here show
	args                 []string // the command line
	unused               bool     // it was told that settings have no effect
}

func (a *app) execute(ctx context.Context, args []string) int {
	a.args = args
	defer func() {
		for _, w := range a.asides {
			w.Close(lastWords)
		}
	}()
	root := a.rootCommand()
	root.SetArgs(append([]string{}, args...)) // cobra replaces nil by the arguments of the process
	root.SetIn(a.in)
	root.SetOut(a.out)
	root.SetErr(a.err)
	if err := checkVerb(root, args); err != nil {
		return a.complain(ctx, err)
	}
	if err := root.ExecuteContext(ctx); err != nil {
		return a.complain(ctx, err)
	}
	return exitDone
}

const rootLong = `aof stores durable, append-only logs. A store is a directory with any number of named
streams, and a stream is a sequence of records numbered from 1. An acknowledged record
survives a crash.

Select the store with --dir or AOF_DIR (default ./aof-data), or a remote one with --server or
AOF_SERVER (URL,URL for a failover pair). aof config shows the settings.

These commands lock the store, or go through the server if one is running: append, commit,
cat, seal, upload, hydrate, evict, trim, retention run, retention set, rm, forget, repair,
consumer, kept append and serve. The others, cat --read-only and cat -f take no lock.

Results go to stdout, and notes and errors to stderr. With --json, a command prints its report
as one JSON object on one line. If the report of a completed change cannot be written, it goes
to stderr and the exit code is still 0.

Exit codes:
    0  success
    1  damage found, or a check failed
    2  invalid usage, or input over a limit
    3  no such store, stream, record or file
    4  locked by another program, written by a newer version, read-only, or unavailable
    5  I/O error, or the disk is full
  130  interrupted by Ctrl-C (143 for SIGTERM), after reporting its progress`

const rootExample = `  printf 'one\ntwo\n' | aof append orders
  aof cat orders --last 10 -f
  aof help serve`

func (a *app) rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:           "aof",
		Short:         "Append-only logs that survive any crash",
		Long:          rootLong,
		Example:       rootExample,
		SilenceErrors: true,
		SilenceUsage:  true,
		RunE: func(*cobra.Command, []string) error {
			return usagef("run `aof --help` for the commands, or `aof demo` for a tour", "no command was given")
		},
	}
	dir := cmp.Or(a.dir, a.env.get("AOF_DIR"), defaultDir)
	root.PersistentFlags().StringVar(&a.dir, "dir", dir, "the store's directory; overrides AOF_DIR")
	root.PersistentFlags().StringVar(&a.serverURL, "server", "", "use the server at this `URL`; overrides AOF_SERVER")
	root.PersistentFlags().StringVar(&a.tokenFile, "token-file", "",
		"read the token from this `FILE`; overrides AOF_TOKEN")
	root.PersistentFlags().StringVar(&a.bucket, "bucket", "",
		"read from the bucket at this `URL` (cat, ls, info, segments and verify)")
	root.PersistentPreRunE = a.admit
	root.SetFlagErrorFunc(flagError)
	root.SetHelpCommand(helpCommand(root))
	root.SetHelpFunc(a.help)
	// A server may run many commands for a long time, and each needs only its own row.
	sent := a.open != nil && len(a.args) > 0 && rowOf(a.args[0]).runs&onLeader != 0
	for _, c := range commands() {
		if c.build != nil && (!sent || c.name == a.args[0]) {
			cmd := c.build(a)
			cmd.Aliases, cmd.Hidden = strings.Fields(c.former), c.group == ""
			root.AddCommand(cmd)
		}
	}
	if completing(a.args) && a.open == nil { // cobra keeps what completes a flag for ever, and a program may run many verbs
		a.completeAll(root)
	}
	return root
}

// jsonFlag gives a verb that reports the flag --json.
func (a *app) jsonFlag(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&a.json, "json", false, "print the report as one JSON object")
	return cmd
}

// report prints what a verb found or did: v as JSON with --json, else the text. If the report of a change cannot be
// written, it goes to stderr, and that is no failure: somebody who is told of one repeats the command, and with it the
// change. Whoever read what else there is may have gone, and the verb goes on to its verdict.
func (a *app) report(v any, text func(w io.Writer)) error {
	var b bytes.Buffer
	if a.json {
		enc := json.NewEncoder(&b)
		enc.SetEscapeHTML(false)
		if err := enc.Encode(v); err != nil {
			return fmt.Errorf("write the report as JSON: %w", err)
		}
	} else {
		text(&b)
	}
	_, err := a.out.Write(b.Bytes())
	switch err = outputError(err); {
	case err == nil:
		return nil
	case a.writes:
		a.noteUnwritten(errors.Unwrap(err), b.Bytes())
		return nil
	case readerLeft(err):
		return nil
	}
	return err
}

// noteUnwritten tells of a change whose report could not be written.
func (a *app) noteUnwritten(err error, report []byte) {
	a.note("the command succeeded, so do not repeat it. Its report could not be written to stdout (%s):", plain(err))
	_, _ = a.err.Write(report) // there is nobody left to tell
}

// noter is app.note, for a function that needs nothing else of the app.
type noter func(format string, args ...any)

// note tells the user something on stderr that is neither result nor failure.
func (a *app) note(format string, args ...any) {
	fmt.Fprintf(a.err, "aof: note: %s\n", human.Visible(fmt.Sprintf(format, args...)))
}

// settle loads the settings of the directory's store, which must exist unless create is set.
func (a *app) settle(create bool) (e *settings.Effective, err error) {
	if err = checkDir(a.dir, create); err != nil {
		return nil, err
	}
	if e, err = a.resolve(); err != nil {
		return nil, err
	}
	if create && e.Given.MustExist {
		if err = checkDir(a.dir, false); errors.Is(err, aof.ErrNotFound) {
			return nil, &failure{
				code: exitNotFound, what: "there is no store in " + a.dir + ", and must_exist prevents creating one",
				do: "check that its disk is mounted, and that --dir or AOF_DIR is correct", err: err,
			}
		}
		if err != nil {
			return nil, err
		}
	}
	a.settings = e
	return e, nil
}

// useStore opens the store, runs use and closes it.
func (d atDirectory) useStore(ctx context.Context, create bool, use func(*aof.Store) error, beside onLocked) error {
	e, err := d.settle(create)
	if err != nil {
		return err
	}
	done, isNew := false, false
	cold := e.Given.Bucket
	if d.clears && cold != "" && d.isBackup(ctx) {
		cold = ""
	}
	err = withBucket(ctx, cold, func(bucket object.Store) error {
		o, watch := e.Given.Options, &storeWatch{told: d.told}
		o.Cold, o.NewBucket, o.OnEvent, o.RetentionManual, o.Logger = bucket, d.newBucket, watch.event, !d.retains, d.log
		o.UploadOnClose = d.log != nil // only aof serve has a logger
		if o.UploadEvery = d.uploadEvery; !d.lasts {
			o.UploadEvery = aof.Forever
		}
		var s *aof.Store
		open := opener(ctx, d.app, bucket)
		err := d.patiently(ctx, func() (err error) {
			isNew = create && errors.Is(checkDir(d.dir, false), aof.ErrNotFound)
			if s, err = open(&o); errors.Is(err, aof.ErrLocked) && d.log == nil {
				err = beside(err)
			}
			return err
		})
		if err != nil {
			return openFailure(d.dir, create, err)
		}
		if isNew {
			d.noteNew()
		}
		d.noteRecovery(s.Recovery())
		err = use(s)
		done = err == nil
		if closing := s.Close(); closing == nil {
			err = settledByClose(err)
		} else {
			err = errors.Join(err, closing)
		}
		noteUpgrade(d.note, watch)
		d.noteBucket(watch, err)
		return err
	})
	return d.afterwards(done, err)
}

// noteNew says where a store was made, unless AOF_DIR names that directory. Where nobody names one, as in a new
// terminal, with sudo or from cron, the variables may be missing that name another one, and what is typed for --dir may
// be misspelt.
func (a *app) noteNew() {
	switch {
	case a.log != nil || a.dir == a.env.get("AOF_DIR"):
	case a.dir == defaultDir:
		a.note("created a new store in %s. To use another store, set --dir, AOF_DIR, --server or AOF_SERVER",
			absolutePath(a.dir))
	default:
		a.note("created a new store in %s", absolutePath(a.dir))
	}
}

// absolutePath is the whole path of the directory.
func absolutePath(dir string) string {
	if path, err := filepath.Abs(dir); err == nil {
		return path
	}
	return dir
}

// settledByClose is what a verb met, once the store has closed without an error: then everything accepted is durable,
// also the change that the verb was told to wait for no longer.
func settledByClose(err error) error {
	var accepted *aof.UnsettledError
	var stopped *stoppedError
	if !errors.As(err, &accepted) || errors.As(err, &stopped) {
		return err
	}
	return &stoppedError{far: "the change had been accepted, and is durable", do: "do not repeat the command: `aof ls` and `aof info` show what it did", err: err}
}

// afterwards is err, which a verb met while it let go of what it had open. If it had changed a store by then, that
// stays done, and err is a note.
func (a *app) afterwards(done bool, err error) error {
	if err == nil || !done || !a.writes {
		return err
	}
	f := classify(err)
	a.note("the change is durable, so do not repeat the command. Closing failed afterwards: %s. %s", f.what,
		sentence(strings.TrimSuffix(f.do, runAgain)))
	return nil
}

// view inspects the store, runs use and closes it.
func (a *app) view(ctx context.Context, bucket object.Store, use func(*aof.View) error) error {
	return a.viewWith(ctx, &aof.Options{Cold: bucket}, use)
}

func (a *app) viewWith(ctx context.Context, o *aof.Options, use func(*aof.View) error) error {
	if a.open != nil {
		o.FS = a.open.Options().FS
	}
	if _, err := o.Effective(); err != nil { // or Inspect would be taken to say that there is no store
		return misfit(err)
	}
	inspect := func() (*aof.View, error) { return a.views.inspect(ctx, a.at.localDir(), o) }
	if follows(a) { // its directory has no records
		inspect = func() (*aof.View, error) { return inspectAsFollower(ctx, a.open) }
	}
	v, err := inspect()
	if err != nil {
		return lookFailure(a.dir, err)
	}
	if !a.looked {
		a.noteRecovery(v.Recovery())
	}
	a.looked = true
	err = use(v)
	a.tellDamage(context.WithoutCancel(ctx), v) // also if somebody had enough
	return errors.Join(err, v.Close())
}

// checkDir refuses what can be seen to be no store, before anything is made.
func checkDir(dir string, create bool) error {
	if dir == "" || strings.ContainsRune(dir, 0) {
		return usagef("specify a directory: --dir DIR", "--dir %q is not a directory name", dir)
	}
	info, err := os.Stat(dir)
	switch {
	case err == nil && !info.IsDir(), errors.Is(err, syscall.ENOTDIR): // itself, or one above it
		return usagef("specify a directory: --dir DIR", "%s is not a directory", dir)
	case errors.Is(err, fs.ErrNotExist) && !create:
		return noStore(dir)
	case errors.Is(err, fs.ErrNotExist):
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the store's directory: %w", err)
	}
	if !create && isEmptyDir(dir) {
		return noStore(dir)
	}
	return nil
}

// isEmptyDir reports whether a directory holds nothing but what may be there before
// a store is.
func isEmptyDir(dir string) bool {
	d, err := os.Open(filepath.Clean(dir))
	if err != nil {
		return false
	}
	defer d.Close()
	before := []string{settings.FileName, tokenfile.Name, tokenfile.FirstName, "lost+found"}
	names, err := d.Readdirnames(len(before) + 1)
	if err != nil && !errors.Is(err, io.EOF) {
		return false
	}
	return !slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(before, name) })
}

// noteRecovery says on stderr what the last life left behind, if it is news.
func (a *app) noteRecovery(r aof.Recovery) {
	for _, n := range r.Notes {
		a.note("%s", n)
	}
	if lostThread(r) && !a.checks {
		a.note("appends and uploads are disabled, because damage may hide records. " +
			"First run `aof backup DIR` to save the intact data on another disk")
	}
	if len(r.Damage) > 0 && !a.checks {
		a.note("%s damaged. Run `aof verify` for details",
			plural(len(r.Damage), "range of acknowledged bytes is", "ranges of acknowledged bytes are"))
	}
	if r.ReadOnly != nil && !a.checks && !a.writes {
		a.note("the store is read-only: %s", withoutReadOnly(r.ReadOnly))
	}
}
