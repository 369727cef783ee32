package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/checkup"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/object"
)

// The exit codes; the help of the root command explains them to users. A run
// ended by a signal exits with exitSignal plus the signal's number.
const (
	exitDone        = 0
	exitDamage      = 1
	exitUsage       = 2
	exitNotFound    = 3
	exitUnavailable = 4
	exitIO          = 5
	exitSignal      = 128
)

// failure is an error whose exit code and advice are known where it arises.
type failure struct {
	code int
	what string // what went wrong
	do   string // what to do about it
	err  error  // the cause, if there is one
}

func (f *failure) Error() string { return f.what }
func (f *failure) Unwrap() error { return f.err }

// usagef is a mistake in the command line.
func usagef(do, format string, args ...any) error {
	return &failure{code: exitUsage, what: fmt.Sprintf(format, args...), do: do}
}

func noStore(dir string) error {
	do := "select its directory with --dir or AOF_DIR, or create a store with `aof append STREAM`"
	if strings.Contains(dir, "://") {
		do = "--dir must be a directory. Use --bucket URL for a bucket, or --server URL for a server"
	}
	return &failure{
		code: exitNotFound,
		what: "there is no store in " + dir,
		do:   do,
		err:  aof.ErrNotFound,
	}
}

func noStream(dir, name string) error {
	do := "`aof ls` lists the streams"
	if strings.Contains(strings.TrimSuffix(name, "*"), "*") {
		do = "* is a wildcard only at the end of a name, as in 'web*', " +
			"and only for commands that accept several streams. " + do
	}
	return &failure{
		code: exitNotFound,
		what: fmt.Sprintf("there is no stream %s in %s", quoteName(name), dir),
		do:   do,
		err:  aof.ErrNotFound,
	}
}

// streamError names the stream in an error about it. In a store that has lost its
// thread nobody knows whether there was such a stream.
func streamError(dir, name string, r aof.Recovery, err error) error {
	switch {
	case !errors.Is(err, aof.ErrNotFound):
		return err
	case lostThread(r):
		return hiddenStream(dir, name)
	}
	return noStream(dir, name)
}

func hiddenStream(dir, name string) error {
	return &failure{
		code: exitDamage,
		what: fmt.Sprintf("no stream %s is known in %s, and damage may hide it", quoteName(name), dir),
		do:   saveFirst + ". `aof verify` shows what is damaged, and " + readAlone,
		err:  aof.ErrCorrupt,
	}
}

// saveFirst is the advice where damage may hide records. An older backup lacks the records that came after it.
const saveFirst = "save the intact data with `aof backup NEW_DIR` before you restore the store from a backup"

// readAlone is what helps where a store does not know its records.
const readAlone = "`aof cat --file` reads a single file, including streams whose name is lost"

// lostThread reports whether there is damage of which nobody knows what it held:
// streams may be missing, or the end of those that are there.
func lostThread(r aof.Recovery) bool { return len(r.Damage) > 0 && r.ReadOnly != nil }

// hides reports whether damage may hide records: it took the store its thread, and
// not all of it is known to have been records of a stream that is there.
func hides(r aof.Recovery) bool {
	return lostThread(r) && slices.ContainsFunc(r.Damage, func(d aof.Damage) bool { return d.Stream == "" })
}

// withoutReadOnly is why a store takes no appends, without saying that it does not.
func withoutReadOnly(err error) string { return strings.TrimPrefix(plain(err), "read-only: ") }

// openFailure gives advice where a directory could not be opened as a store.
func openFailure(dir string, create bool, err error) error {
	switch {
	case errors.Is(err, fs.ErrExist):
		return &failure{
			code: exitUsage, what: plain(err), err: err,
			do: "the store needs that path for its lock, so move it away if it is unused. Nothing was changed",
		}
	case errors.Is(err, aof.ErrNotFound) || errors.Is(err, aof.ErrInvalid) && !create:
		return noStore(dir)
	case errors.Is(err, aof.ErrInvalid): // nothing was asked for that could be invalid but the directory
		return &failure{
			code: exitUsage, what: plain(err), err: err,
			do: "select a store's directory with --dir or AOF_DIR. A directory that does not exist is created",
		}
	case errors.Is(err, aof.ErrCorrupt):
		return &failure{
			code: exitDamage, what: plain(err), err: err,
			do: cmp.Or(advised(err),
				"the store cannot be trusted without this file, so restore it from a backup. Nothing was changed"),
		}
	}
	return err
}

// lookFailure gives advice where a directory could not be looked into as a store.
func lookFailure(dir string, err error) error {
	if errors.Is(err, fs.ErrPermission) {
		do := cmp.Or(advised(err), "run this as the user who owns the store, because no other user can read its files")
		return &failure{code: exitUnavailable, what: plain(err), do: do, err: err}
	}
	return openFailure(dir, false, err)
}

// advised is what to do by the word of an error that knows more than its kind, "" if there is none.
func advised(err error) string {
	var known interface{ Advice() string }
	if !errors.As(err, &known) {
		return ""
	}
	return known.Advice()
}

// stoppedError is work that ended before it was complete and knows how far it
// came and how to go on.
type stoppedError struct {
	far string // "3 records are durable"
	do  string // how to go on
	err error
}

func (e *stoppedError) Error() string { return plain(e.err) + ". " + sentence(e.far) }
func (e *stoppedError) Unwrap() error { return e.err }

// outputFailure is a failed write of the result itself.
type outputFailure struct{ err error }

func (e *outputFailure) Error() string { return "write the output: " + e.err.Error() }
func (e *outputFailure) Unwrap() error { return e.err }

func outputError(err error) error {
	if err == nil {
		return nil
	}
	return &outputFailure{err}
}

// readerLeft reports whether writing failed because whoever read the output has
// gone, which is their right.
func readerLeft(err error) bool {
	var out *outputFailure
	if !errors.As(err, &out) {
		return false
	}
	var number syscall.Errno
	if runtime.GOOS == "windows" && errors.As(err, &number) {
		const brokenPipe, noData = 109, 232
		return number == brokenPipe || number == noData
	}
	return errors.Is(err, syscall.EPIPE)
}

// complain tells the user what went wrong and what to do, on stderr, and returns
// the exit code.
func (a *app) complain(ctx context.Context, err error) int {
	var ran *ranElsewhere
	if errors.As(err, &ran) {
		return ran.code
	}
	if readerLeft(err) {
		return exitDone
	}
	if s, ok := signalOf(ctx); ok && errors.Is(err, context.Canceled) {
		far, do := "nothing was changed", "run the same command again"
		var stopped *stoppedError
		if errors.As(err, &stopped) {
			far, do = stopped.far, stopped.do
		}
		fmt.Fprintf(a.err, "aof: interrupted: %s\n%s", human.Visible(far), advice(do))
		return exitSignal + int(s)
	}
	var end *endError
	if errors.As(context.Cause(ctx), &end) && errors.Is(err, context.Canceled) {
		err = end.of(err)
	}
	var full *aof.FullError
	if a.caller != nil && errors.As(err, &full) && slices.ContainsFunc(full.Pinned, func(name string) bool { return a.may(aofhttp.List, name) != nil }) {
		err = withoutNames(err, full)
	}
	f := classify(err)
	if a.lockWait > 0 && errors.Is(err, aof.ErrLocked) {
		f.do = "wait longer with --lock-wait, " + f.do
	}
	fmt.Fprintf(a.err, "aof: %s\n%s", human.Visible(f.what), advice(f.do))
	return f.code
}

// withoutNames is the error of a full store for a caller that may not know of all streams which it names. How far the verb came stays.
func withoutNames(err error, full *aof.FullError) error {
	nameless := *full
	nameless.Pinned = nil
	var stopped *stoppedError
	if errors.As(err, &stopped) {
		return &stoppedError{far: stopped.far, do: stopped.do, err: &nameless}
	}
	return &nameless
}

// of is what became of a verb that was ended for this reason.
func (e *endError) of(err error) error {
	f := &failure{code: exitUnavailable, what: e.why + ": nothing was changed", do: "run the same command again " + e.when}
	var stopped *stoppedError
	if errors.As(err, &stopped) {
		f.what, f.do = e.why+": "+stopped.far, e.when+": "+stopped.do
	}
	return f
}

func advice(do string) string {
	if do == "" {
		return ""
	}
	return "     " + human.Visible(do) + "\n"
}

// classify finds the exit code and the advice for an error.
func classify(err error) failure {
	f := classifyCause(err)
	var stopped *stoppedError
	if errors.As(err, &stopped) {
		f.what = classifyCause(stopped.err).what + ". " + sentence(stopped.far)
		if stopped.do != "" && f.do != "" && !strings.HasPrefix(f.do, stopped.do) {
			f.do = strings.TrimSuffix(f.do, runAgain)
			if strings.Contains(f.do, ". ") {
				f.do += ". Then " + stopped.do
			} else {
				f.do += ", then " + stopped.do
			}
		}
	}
	return f
}

func classifyCause(err error) failure {
	var own *failure
	if errors.As(err, &own) {
		return *own
	}
	what := plain(err)
	var out *outputFailure
	if errors.As(err, &out) {
		return failure{code: exitIO, what: what, do: "make sure that there is space for the output" + runAgain}
	}
	for _, c := range causes {
		if errors.Is(err, c.err) {
			if do := object.Advice(err); do != "" && errors.Is(c.err, aof.ErrUnavailable) {
				c.do = do // the bucket has said more exactly what it wants
			}
			if errors.Is(c.err, aof.ErrFenced) { // what is said behind why is for a program, and c.do has it
				what, _, _ = strings.Cut(what, ". To ")
			}
			full := (*aof.FullError)(nil)
			if errors.As(err, &full) {
				what = fullText(full)
				c.do = fullAdvice(full, c.do)
			}
			if full != nil && full.UploadErr != nil {
				c.do = "run `aof upload` to see why uploads, which would free space, are failing, or " + c.do
			}
			if displaced := (*aof.DisplacedError)(nil); errors.As(err, &displaced) {
				c.do = "find out what changed the directory, and where the store should be: " +
					"another program may have created one there"
			}
			return failure{code: c.code, what: what, do: cmp.Or(advised(err), c.do)}
		}
	}
	return failure{code: exitIO, what: what, do: cmp.Or(advised(err), "check the disk and the system log"+runAgain)}
}

// fullAdvice tells a disk that is full from a budget that is used up: what helps against one is no help against the other.
func fullAdvice(e *aof.FullError, otherwise string) string {
	switch {
	case e.Budget > 0:
		return "trim streams with `aof trim`, or raise hot_budget and warm_budget" + runAgain
	case e.Backlog == 0:
		return "free space on that disk, or trim streams with `aof trim`" + runAgain
	}
	return otherwise
}

// fullText says why a store has no room, one fact a sentence.
func fullText(e *aof.FullError) string {
	text := "the store is full"
	if e.Err != nil {
		text += ": " + sentences(checkup.Reason(e.Err))
	}
	if len(e.Pinned) > 0 {
		text += fmt.Sprintf(". The oldest records belong to %q", e.Pinned)
	}
	if e.UploadErr != nil {
		text += ". Uploads are failing: " + plain(e.UploadErr)
	}
	return text
}

// runAgain ends the advice for what keeps a command from doing anything. Where it had done a part, that says how to go on.
const runAgain = ", then run the same command again"

// causes is tried from the top; the first that matches decides. What the disk
// said comes before what the store made of it.
var causes = []struct {
	err  error
	code int
	do   string
}{
	{aof.ErrLocked, exitUnavailable, "stop that program, or use a command that needs no lock: ls, info, segments, " +
		"verify or cat --read-only"},
	{aof.ErrVersion, exitUnavailable, "use the version of aof that wrote it, or a later one. Nothing was changed"},
	{aof.ErrFenced, exitUnavailable, "check that --cold is correct, that a bucket directory is mounted, and which " +
		"store should own the bucket. `aof upload --adopt` reclaims it from a copy of this store, " +
		"and `aof upload --new-bucket` accepts an empty one"},
	{aof.ErrUnavailable, exitUnavailable, "run the same command again when the bucket is reachable. " +
		"`aof config` shows its URL, and `aof probe URL` tests it"},
	{aof.ErrNotLocal, exitUnavailable, "omit --local, and set the bucket with --cold URL"},
	{aof.ErrDiverged, exitDamage, "check any results derived from records up to the cursor, then start again"},
	{aof.ErrMismatch, exitDamage, "check the records that another writer appended before you retry"},
	{aof.ErrCorrupt, exitDamage, "`aof verify` lists the damaged ranges (add --tier all for the bucket). " +
		"All other records can still be read"},
	{aof.ErrStale, exitUnavailable, "run the same command again: a running program changed the store during the read"},
	{syscall.ENOSPC, exitIO, "free space on that disk, or trim streams with `aof trim`" + runAgain},
	{fsys.ErrNoSpace, exitIO, "free disk space, trim streams, or raise hot_budget or warm_budget" + runAgain},
	{aof.ErrFull, exitIO, "free space on that disk, trim streams with `aof trim`, or raise hot_budget and warm_budget" + runAgain},
	{syscall.EROFS, exitUnavailable, "the disk is read-only, so only ls, info, segments, verify and cat --read-only work"},
	{fs.ErrPermission, exitUnavailable, "run as a user with write access, or use ls, info, segments, " +
		"verify or cat --read-only"},
	{syscall.ENOLCK, exitIO, "put the store on a local disk, or mount that file system with locks" + runAgain},
	{syscall.EMFILE, exitIO, "raise the open file limit with `ulimit -n`" + runAgain},
	{syscall.EFBIG, exitIO, "raise the file size limit with `ulimit -f`, or lower hot_file_size" + runAgain},
	{syscall.EIO, exitIO, "check the system log, and that the disk is connected and mounted"},
	{aof.ErrReadOnly, exitUnavailable, "save the intact data on another disk with `aof backup DIR`, " +
		"and find the cause with `aof verify`. Reading still works"},
	{aof.ErrTrimmed, exitNotFound, "`aof info STREAM` shows the available records"},
	{aof.ErrNotFound, exitNotFound, "`aof ls` lists the streams, and --dir or AOF_DIR selects the store"},
	{aof.ErrTooLarge, exitUsage, "split the record, or raise max_record: `aof config` shows it"},
	{aof.ErrInvalid, exitUsage, "see `aof --help` for usage"},
	{fs.ErrNotExist, exitNotFound, "check the name" + runAgain},
}

// plain is the text of an error on one line, without the names of the packages
// that it came through and what they repeat. Its clauses are sentences.
func plain(err error) string { return sentences(checkup.Plain(err)) }
