package aofcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/internal/records"
	"github.com/aof2/aof/internal/wire"
)

const commitLong = `Append records to several streams atomically, if all conditions hold. FILE ("-" for stdin)
contains the commit as JSON, in the format of POST /v1/commits:
  {"if":     [{"stream":"course-7","next":25}, {"stream":"closed-7","absent":true}],
   "append": [{"stream":"course-7",  "records":[{"data":"ann"}]},
              {"stream":"student-3", "records":[{"data":"course-7","type":"enrolled"}]}]}

A condition can name any stream, and has one of these fields:
  next    the sequence number of its next record; 1 also holds if the stream does not exist
  after   a cursor: the stream has no later records, and has not been deleted and recreated
  absent  true: the stream does not exist

A record has data or data_base64, and optionally event_time, type, headers, key or key_base64,
and null. A missing stream is created with the metadata_base64 and retention of its part, unless
the part has "must_exist":true. A missing store is created if the commit can succeed in it.

The exit code is 0 only if the commit is durable (and uploaded, with --ack bucket). It is 1 if
a condition failed and 2 if FILE is invalid; in both cases nothing was appended. If the server's
response is lost, the commit is resent and applied once. If that fails too, the exit code is 4,
and the commit may have been applied.

With --idempotency-key, repeating the command within key_age (an hour by default) appends nothing
and reports the first commit, with "repeated":true. The same key with other records exits with 1.

With --json, cursor points after the last record of a part. failed lists the failed conditions,
indexed from 0. diverged means that the cursor belongs to another stream or another history:
  {"parts":[{"stream":"s","first":25,"last":25,"cursor":"..."}],"records":1,"bytes":3,"seconds":0.01}
  {"parts":[],"records":0,"bytes":0,"seconds":0,"failed":[{"index":0,
   "condition":{"stream":"s","after":"..."},"exists":true,"next":3,"diverged":true}]}`

const commitExample = `  aof commit transfer.json
  aof commit transfer.json --ack bucket --json
  echo '{"append":[{"stream":"a","records":[{"data":"x"}]}]}' | aof commit -`

// commitReport is the report of aof commit.
type commitReport struct {
	wire.Committed
	Failed []wire.FailedCondition `json:"failed,omitempty"`
}

func commitCommand(a *app) *cobra.Command {
	ack := oneOf{value: "durable", choices: []string{"durable", "bucket"}}
	cmd := &cobra.Command{
		Use:     "commit FILE",
		Short:   "Append to several streams atomically, with optional conditions",
		Long:    commitLong,
		Example: commitExample,
		Args:    arguments(1, 1, "FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if a.open != nil { // the route checks the rights for each stream
				return usagef("send the commit to POST /v1/commits", "aof commit cannot be forwarded to a server as a command")
			}
			commit, err := readCommit(cmd.Context(), a, args[0])
			if err != nil {
				return err
			}
			if ack.value == "bucket" {
				commit.Ack = aof.AckBucket
			}
			if commit.IdempotencyKey, err = idempotencyKey(cmd.Flags()); err != nil {
				return err
			}
			a.retains = true
			return runCommit(cmd.Context(), a, commit, func(done wire.Committed) any { return commitReport{Committed: done} })
		},
	}
	cmd.Flags().String(keyFlag, "", "apply the commit only once for this `KEY`")
	cmd.Flags().Var(&ack, "ack", "wait until the commit is on the disk, or also in the bucket")
	return a.jsonFlag(a.changeFlags(cmd))
}

// mostCommit is the size of the largest file that is read. It keeps a mistaken file from filling the memory.
const mostCommit = 256 << 20

// readCommit reads the whole input before any store is opened.
func readCommit(ctx context.Context, a *app, file string) (*aof.Commit, error) {
	if info, err := os.Stat(file); err == nil && info.IsDir() && file != "-" {
		return nil, usagef("specify the file with the commit, and the store with --dir", "%s is a directory", file)
	}
	ins, err := a.openInputs([]string{file})
	if err != nil {
		return nil, err
	}
	defer ins.close()
	text, err := readWhole(ctx, ins[0], mostCommit)
	if err != nil {
		return nil, err
	}
	commit, err := wire.ParseCommit(text, math.MaxInt, func(int64) error { return nil })
	if err != nil {
		return nil, usagef("nothing was appended. See `aof commit --help` for the format", "%s: %v", ins[0].name, err)
	}
	for i := range commit.Append {
		if err := checkAppendedName(commit.Append[i].Stream); err != nil {
			return nil, err
		}
	}
	return commit, nil
}

// readWhole reads an input of at most most bytes.
func readWhole(ctx context.Context, in input, most int) (text []byte, err error) {
	stop := make(chan struct{})
	defer close(stop)
	for chunks := records.ReadAhead(in.r, stop); err == nil; {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case c := <-chunks:
			text, err = append(text, c.Data...), c.Err
		}
		if len(text) > most {
			return nil, usagef("use `aof append` without a key for input of any size",
				"%s is larger than %s, the limit for a commit", in.name, sizeText(int64(most)))
		}
	}
	if !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read %s: %w", in.name, err)
	}
	return text, nil
}

// runCommit carries out a commit wherever the store is open. form converts its report for --json.
func runCommit(ctx context.Context, a *app, commit *aof.Commit, form func(wire.Committed) any) error {
	began := time.Now()
	var receipt aof.Receipt
	var result error
	beside, err := a.withStoreOr(ctx, needsNoRecords(commit), func(s *aof.Store) error {
		if commit.Ack == aof.AckBucket {
			if err := needBucket(s, "--ack bucket"); err != nil {
				return err
			}
		}
		defer unlessSoon(longWait, func() { noteWait(a.note, s) })()
		receipt, err := s.Commit(ctx, commit)
		if err = endCommit(a, commit, form, receipt, began, err); err == nil {
			a.catchUp(ctx, s)
		}
		return err
	}, func() error {
		s, err := a.connect(ctx, "", false)
		if err != nil {
			return err
		}
		defer s.close()
		// A commit is sent again only if the server is away, and has done nothing.
		if receipt, result = commitAt(ctx, s, commit); errors.Is(result, errAway) && !errors.Is(result, aof.ErrUnsettled) {
			return result
		}
		return nil
	})
	if !beside {
		return err
	}
	return endCommit(a, commit, form, receipt, began, result)
}

// needsNoRecords reports whether a commit can succeed in a new store.
func needsNoRecords(commit *aof.Commit) bool {
	return !slices.ContainsFunc(commit.If, func(c aof.Condition) bool { return !c.Absent && c.Next != 1 }) &&
		!slices.ContainsFunc(commit.Append, func(p aof.Part) bool { return p.MustExist })
}

// commitAt sends a commit to the program that has the store open.
func commitAt(ctx context.Context, s *remote, commit *aof.Commit) (receipt aof.Receipt, err error) {
	send := func(ctx context.Context) (err error) {
		receipt, err = s.client.Commit(ctx, commit)
		return err
	}
	if commit.Ack == aof.AckBucket { // the bucket may be away for long
		err = s.explain("", send(ctx))
		if early := (*aof.UnsettledError)(nil); s.terms.Role != "" && errors.As(err, &early) && early.Durable {
			return receipt, s.onlyAtLeader(receipt, early)
		}
	} else {
		size := 0
		for _, p := range commit.Append {
			for i := range p.Records {
				size += len(p.Records[i].Data)
			}
		}
		err = s.within(ctx, 2*answerWait+time.Duration(2*size/slowestLine)*time.Second, "", send)
	}
	var answer *aofclient.AnswerError
	if errors.As(err, &answer) && answer.Kind == "invalid" && answer.Status == http.StatusNotFound &&
		!errors.Is(err, aof.ErrUnsettled) {
		err = &failure{code: exitUnavailable, err: err, what: s.at.who() + ": " + answer.Detail, do: "nothing was appended"}
	}
	return receipt, err
}

// onlyAtLeader is the error of a commit that is durable at the leader of a pair, and not known to be in the bucket.
func (s *remote) onlyAtLeader(receipt aof.Receipt, early *aof.UnsettledError) error {
	stopped := unsettledCommit(receipt, true, early.Err)
	stopped.do = askTakeover + ": if so, repeat the commit unless its streams have it. Otherwise " + stopped.do
	if s.leaderLeft(early) {
		stopped.err = noLeader(early.Err)
	}
	return stopped
}

// endCommit prints the report of a commit, or explains its error.
func endCommit(
	a *app, commit *aof.Commit, form func(wire.Committed) any, receipt aof.Receipt, began time.Time, err error,
) error {
	report := commitReport{Committed: wire.OfReceipt(commit, receipt)}
	var unsettled *aof.UnsettledError
	var refused *aof.ConditionError
	switch {
	case errors.As(err, &unsettled):
		return unsettledCommit(receipt, unsettled.Durable, err)
	case errors.As(err, &refused):
		if report.Failed = wire.OfFailed(refused); a.json {
			a.writes = false // a report that cannot be written must not be told as done
			err = errors.Join(err, a.report(report, nil))
		}
		return &failure{
			code: exitDamage, err: err, what: plain(refused),
			do: "nothing was appended. Read the new records in these streams before you retry",
		}
	case errors.Is(err, aof.ErrKeyReused):
		const what = "the idempotency key was used before, with other records"
		return &failure{code: exitDamage, err: err, what: what, do: "nothing was appended. Use a new key for new records"}
	case errors.Is(err, aof.ErrTooMany):
		return &failure{code: exitUnavailable, err: err, what: plain(err), do: "nothing was appended"}
	case errors.Is(err, aof.ErrTooLarge):
		do := "nothing was appended. Split the commit, or raise max_batch or max_record: `aof config` shows them"
		return &failure{code: exitUsage, err: err, what: plain(err), do: do}
	case err != nil:
		return err
	}
	report.Seconds = time.Since(began).Seconds()
	appended := "appended"
	if receipt.Repeated {
		appended = "already appended with this key"
	}
	return a.report(form(report.Committed), func(w io.Writer) {
		for _, p := range receipt.Parts {
			count := plural(uint64(p.Last-p.First+1), "record")
			fmt.Fprintf(w, "%s: %s %s (%s)\n", quoteName(p.Stream), count, appended, seqRange(p.First, p.Last))
		}
	})
}

// unsettledCommit says what is known of a commit that must not be repeated blindly.
func unsettledCommit(receipt aof.Receipt, durable bool, err error) *stoppedError {
	const look = "before you repeat it, check the end of one of its streams: `aof cat STREAM --last 10`"
	if len(receipt.Parts) == 0 {
		return &stoppedError{
			far: "the commit was applied either completely or not at all", do: look,
			err: &failure{code: exitUnavailable, err: err, what: plain(err), do: look},
		}
	}
	p := receipt.Parts[0]
	where := fmt.Sprintf("Its first part is %s of stream %s", seqRange(p.First, p.Last), quoteName(p.Stream))
	if durable {
		const do = "do not repeat it: run `aof upload` to upload it"
		return &stoppedError{far: "the commit is durable, but not known to be in the bucket. " + where, do: do, err: err}
	}
	return &stoppedError{far: "the commit was accepted, but is not known to be durable. " + where, do: look, err: err}
}
