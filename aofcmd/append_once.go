package aofcmd

import (
	"bytes"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/records"
	"github.com/aof2/aof/internal/wire"
)

const keyFlag = "idempotency-key"

// idempotencyKey returns the value of keyFlag. An empty one usually comes from an unset variable, so it is refused.
func idempotencyKey(flags *pflag.FlagSet) (string, error) {
	key := flags.Lookup(keyFlag).Value.String()
	if flags.Changed(keyFlag) && (key == "" || len(key) > aof.MaxIdempotencyKey) {
		return "", usagef("nothing was appended", "--%s must have 1 to %d bytes, not %d",
			keyFlag, aof.MaxIdempotencyKey, len(key))
	}
	return key, nil
}

// appendOnce is aof append with an idempotency key. The input becomes one commit, because the boundaries of several
// batches could differ from run to run.
func appendOnce(cmd *cobra.Command, a *app, args []string, o *cutOptions, format records.Format) (err error) {
	for _, name := range []string{"follow", "skip", "expect-next"} {
		if cmd.Flags().Changed(name) {
			return usagef("omit it", "--%s cannot be used with --%s", name, keyFlag)
		}
	}
	if a.open != nil {
		return usagef("send the header "+wire.KeyHeader, "--%s cannot be forwarded to a server as a command", keyFlag)
	}
	commit := &aof.Commit{Append: []aof.Part{{Stream: args[0]}}}
	if cmd.Flags().Lookup("ack").Value.String() == "bucket" {
		commit.Ack = aof.AckBucket
	}
	if commit.IdempotencyKey, err = idempotencyKey(cmd.Flags()); err != nil {
		return err
	}
	if err := checkAppendedName(args[0]); err != nil {
		return err
	}
	if commit.Append[0].Records, err = readEntries(cmd, a, args[1:], o, format); err != nil {
		return err
	}
	a.retains = true
	return runCommit(cmd.Context(), a, commit, func(done wire.Committed) any {
		p := done.Parts[0]
		return wire.Appended{
			Stream: args[0], First: p.First, Last: p.Last, Next: p.Last + 1, Records: done.Records,
			Bytes: done.Bytes, Seconds: done.Seconds, Repeated: done.Repeated,
		}
	})
}

// readEntries reads all records of the files. There is at least one.
func readEntries(
	cmd *cobra.Command, a *app, files []string, o *cutOptions, format records.Format,
) (all []aof.Entry, err error) {
	const mostRecords = 1 << 20 // short records take many times their bytes
	labels, err := o.labels()
	if err != nil {
		return nil, err
	}
	ins, err := a.openInputs(files)
	if err != nil {
		return nil, err
	}
	defer ins.close()
	left := mostCommit
	for _, in := range ins {
		text, err := readWhole(cmd.Context(), in, left)
		if err != nil {
			return nil, err
		}
		left -= len(text)
		cutter := format.Cutter(mostCommit)
		cutter.Feed(text)
		for cutter.End(); ; {
			data, ok, err := cutter.Next()
			if err != nil {
				return nil, &failure{code: exitUsage, err: err, what: fmt.Sprint(in.name, ": ", err), do: "nothing was appended"}
			} else if !ok {
				break
			} else if len(all) == mostRecords {
				return nil, usagef("split the input", "--%s takes at most %d records", keyFlag, mostRecords)
			}
			all = append(all, entryOf(cutter, bytes.Clone(data), &labels))
		}
	}
	if len(all) == 0 {
		return nil, usagef("nothing was appended", "--%s needs at least one record, and the input has none", keyFlag)
	}
	return all, nil
}
