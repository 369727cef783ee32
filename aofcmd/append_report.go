package aofcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/logfile"
	"github.com/aof2/aof/internal/records"
)

// explain joins what failed with how far the work came.
func (ap *appender) explain(failed, unsettled error) error {
	if failed == nil && unsettled == nil {
		return nil
	}
	err := failed
	if err == nil {
		err = unsettled
	}
	if errors.Is(unsettled, aof.ErrDiverged) { // what was durable is not any more
		return unsettled
	}
	durable := ap.durable()
	stopped := &stoppedError{far: ap.far(durable), do: "continue with the same input: " + ap.again(durable), err: err}
	if errors.Is(err, aof.ErrUnsettled) && ap.expect == 0 && len(ap.batches) > 0 {
		first := ap.batches[0].last - aof.Seq(ap.batches[0].records-durable) + 1
		ap.expect = first + aof.Seq(ap.done.Records-durable)
		stopped.do = "continue with the same input, " + refusedIfThere + ap.again(durable)
	}
	if failed == nil && durable == ap.done.Records && len(ap.onlyHere) > 0 {
		stopped.do = "do not append them again: run `aof upload` to upload them"
	}
	var doubt *doubtError
	if errors.As(err, &doubt) && doubt.shared { // no expectation tells its records from those of others
		stopped.do = fmt.Sprintf("search for the next %s of this input from seq %d on. If they are absent, "+
			"continue with the same input: %s. If they are present: %s",
			plural(doubt.records, "record"), doubt.next, ap.again(durable), ap.again(durable+doubt.records))
	} else if doubt != nil {
		ap.expect = doubt.next
		stopped.do = "continue with the same input, " + refusedIfThere + ap.again(durable)
	}
	if pair := ap.lasting != nil && ap.lasting.settles; len(ap.onlyHere) > 0 && (pair || ap.serverGone || doubt != nil) {
		ask := "check whether the server's store was restored"
		if pair {
			ask = askTakeover
		}
		stopped.do = fmt.Sprintf("%s: if so, read from seq %d on, and append the records that it lacks. Otherwise %s",
			ask, ap.done.First, stopped.do)
	}
	var bad *records.Error
	if errors.As(err, &bad) {
		code, do := exitDamage, bad.Advice
		if bad.TooLong {
			code = exitUsage
		}
		if bad.Foreign && ap.skips+durable == 0 { // then so are all lines
			ap.args = withoutFlags(ap.args, "--format")
			do = "append these lines unchanged: " + ap.again(0) +
				". Or convert them to records with a time, for example with `jq -Rc '{event_time: (fromjson | .time), data: .}'`"
			stopped.do = ""
		}
		stopped.err = &failure{code: code, err: err, what: ap.in + ": " + bad.After(ap.before[bad.Unit]), do: do}
	}
	var mismatch *aof.MismatchError
	if errors.As(err, &mismatch) {
		return ap.unexpected(mismatch, durable)
	}
	return stopped
}

// askTakeover begins the advice about records that only the leader of a pair is known to have.
const askTakeover = "check whether there was a failover"

const refusedIfThere = "which fails safely if these records were appended after all: "

// far says how many records of the input are durable.
func (ap *appender) far(durable uint64) string {
	far := fmt.Sprintf("from this input, %s durable in stream %s", isAre(durable, "record"), quoteName(ap.done.Stream))
	if durable > 0 {
		far += fmt.Sprintf(" (%s)", seqsAmong(ap.done.First, ap.durably.last, durable))
	}
	if durable > 0 && len(ap.onlyHere) > 0 {
		far += ", but not known to be in the bucket"
	}
	return far
}

// again is the command that appends the rest of the input, of which so many records are durable.
func (ap *appender) again(durable uint64) string {
	args := withoutFlags(ap.args, "--skip", "--expect-next")
	var more []string
	if skip := ap.skips + durable; skip > 0 {
		more = append(more, "--skip", strconv.FormatUint(skip, 10))
	}
	if ap.expect != 0 {
		lost := max(ap.done.Records, durable) - durable // accepted behind the last durable one
		more = append(more, "--expect-next", strconv.FormatUint(uint64(ap.expect)-lost, 10))
	}
	return "`aof " + human.ShellWords(slices.Insert(args, endOfFlags(args), more...)) + "`"
}

// durable counts the accepted records that are known to be durable.
func (ap *appender) durable() uint64 {
	end := ap.to.bounds().Durable
	for len(ap.batches) > 0 && ap.batches[0].last <= end {
		ap.durably, ap.batches = ap.batches[0], ap.batches[1:]
	}
	return ap.durably.records
}

// settle waits until everything accepted is durable. A signal does not end this
// wait, because it is one sync long and tells the user where to go on; a second
// signal ends the process.
func (ap *appender) settle(ctx context.Context) error {
	ap.done.Next = ap.to.bounds().Next
	if ap.done.Last == 0 {
		ap.done.Seconds = time.Since(ap.start).Seconds()
		return nil
	}
	err := ap.to.waitDurable(context.WithoutCancel(ctx), ap.done.Last)
	ap.done.Seconds = time.Since(ap.start).Seconds()
	return err
}

// seqsAmong is where so many records of an input are. Those that others appended meanwhile may lie in between.
func seqsAmong(first, last aof.Seq, records uint64) string {
	text := seqRange(first, last)
	if others := uint64(last-first) + 1 - records; others > 0 {
		text += fmt.Sprintf(" with %s from other writers in between", plural(others, "record"))
	}
	return text
}

func (ap *appender) text(w io.Writer) {
	d := ap.done
	if d.Records == 0 {
		fmt.Fprintf(w, "%s: nothing to append\n", quoteName(d.Stream))
		return
	}
	state := "durable"
	if ap.bucket {
		state = "durable and in the bucket"
	}
	fmt.Fprintf(w, "%s: %s %s, %s, %s, %.3f s\n", quoteName(d.Stream),
		isAre(d.Records, "record"), state, seqsAmong(d.First, d.Last, d.Records), sizeText(d.Bytes), d.Seconds)
	if d.WithoutEventTime > 0 {
		fmt.Fprintf(w, "%s: %s got no event time\n", quoteName(d.Stream), plural(d.WithoutEventTime, "record"))
	}
	if ts := ap.times; ts != nil && ts.LastYear() != ts.Year { // Files in the wrong order can look like New Year.
		fmt.Fprintf(w, "%s: timestamps without a year ran from %d into %d\n",
			quoteName(d.Stream), ts.Year, ts.LastYear())
	}
}

// noteMissingTimes says why records got no event time. It is silent if only some lines have no timestamp, because that
// is normal in a log with stack traces.
func (ap *appender) noteMissingTimes() {
	missing := ap.done.WithoutEventTime
	if missing == 0 || ap.times.Unusable == nil && missing < ap.done.Records {
		return
	}
	why := "because no line has a timestamp in a format that `aof append --help` lists"
	if ap.times.Unusable != nil {
		why = "for example because a timestamp " + ap.times.Unusable.Error()
	}
	if errors.Is(ap.times.Unusable, logfile.ErrNoYear) {
		why += ", which --year supplies"
	}
	ap.note("%d of %s got no event time, %s. Searches by time use the time of this import for them",
		missing, plural(ap.done.Records, "record"), why)
}
