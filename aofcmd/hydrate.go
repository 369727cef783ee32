package aofcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// span is the flags of a range of records; 0 stands for an end that was not given.
type span struct{ from, to number }

func newSpan() *span { return &span{from: number{least: 1}, to: number{least: 1}} }

func (r *span) flags(f *pflag.FlagSet, verb string) {
	f.Var(&r.from, "from", "the sequence number of the first record to "+verb)
	f.Var(&r.to, "to", "the sequence number of the last record")
}

func (r *span) check() error {
	if r.from.set && r.to.set && r.to.value < r.from.value {
		return usagef("--from is the first record and --to the last", "--to %d is before --from %d", r.to.value, r.from.value)
	}
	return nil
}

func (a *app) hydrateCommand() *cobra.Command {
	r := newSpan()
	cmd := &cobra.Command{
		Use:   "hydrate STREAM",
		Short: "Download records from the bucket to the disk",
		Long: `Download the packs with records of STREAM that are only in the bucket, so that those records can
be read from the disk. Each pack is verified, and a damaged local pack is downloaded again. If an
object has a single corrupt byte, hydrate corrects it and uploads a replacement.

Packs must fit in warm_budget. To free space, other uploaded packs are evicted: first those
hydrated earlier, then the oldest. A range that does not fit is refused. Hydrated packs are
evicted again when new packs need the space.

With --json, packs and bytes count what was downloaded:
  {"stream":"orders","packs":2,"bytes":9000,"seconds":0.2}`,
		Example: "  aof hydrate orders\n  aof hydrate orders --from 1000 --to 2000 --json",
		Args:    arguments(1, 1, "STREAM"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := errors.Join(checkName(args[0]), r.check()); err != nil {
				return err
			}
			return a.hydrate(cmd.Context(), args[0], r)
		},
	}
	r.flags(cmd.Flags(), "hydrate")
	return a.jsonFlag(a.changeFlags(cmd))
}

func (a *app) evictCommand() *cobra.Command {
	r := newSpan()
	cmd := &cobra.Command{
		Use:   "evict STREAM",
		Short: "Free disk space by removing local copies of uploaded packs",
		Long: `Remove the uploaded packs with records of STREAM from the disk. Nothing is lost: their records,
including those of other streams in the same packs, are then read from the bucket. Journal files
and packs that are not uploaded yet stay on the disk;
` + "`aof upload`" + ` uploads all of them.

With --json, packs and bytes count what was removed, and kept lists the packs that stayed:
  {"stream":"orders","packs":2,"bytes":9000,
   "kept":[{"pack":7,"bytes":4000,"why":"it is not uploaded yet"}]}`,
		Example: "  aof evict orders\n  aof evict orders --to 1000 --json",
		Args:    arguments(1, 1, "STREAM"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := errors.Join(checkName(args[0]), r.check()); err != nil {
				return err
			}
			return a.evict(cmd.Context(), args[0], r)
		},
	}
	r.flags(cmd.Flags(), "evict")
	return a.jsonFlag(a.changeFlags(cmd))
}

// withBucketOf opens the store and a stream of it for what needs the bucket.
func (a *app) withBucketOf(ctx context.Context, name, what string, use func(*aof.Store, *aof.Stream) error) error {
	return a.withStore(ctx, false, func(s *aof.Store) error {
		if a.settings.Given.Bucket == "" {
			return noBucket("nothing can be " + what)
		}
		if a.settings.Given.HotOnly {
			return usagef("turn off hot_only. `aof config` shows where it is set",
				"nothing can be %s, because hot_only prevents moving packs", what)
		}
		st, err := s.Stream(ctx, name)
		if err != nil {
			return streamError(a.dir, name, s.Recovery(), err)
		}
		return use(s, st)
	})
}

func (a *app) hydrate(ctx context.Context, name string, r *span) error {
	start, p := time.Now(), a.newProgress()
	report := wire.Hydrated{Stream: name}
	err := a.withBucketOf(ctx, name, "hydrated", func(s *aof.Store, st *aof.Stream) error {
		before := s.Stats().Hydrated
		err := st.Hydrate(ctx, aof.HydrateOptions{From: aof.Seq(r.from.value), To: aof.Seq(r.to.value), Verify: true, Progress: func(done, total int64) {
			report.Bytes = done
			p.show("hydrate %s: %s of %s", quoteName(name), sizeText(done), sizeText(total))
		}})
		report.Packs = int(s.Stats().Hydrated - before)
		if err := replaceObjects(ctx, s); err != nil {
			a.note("a damaged object was not replaced: %s. `aof verify --tier all` identifies it", plain(err))
		}
		return err
	})
	p.done()
	switch full := (*aof.FullError)(nil); {
	case errors.As(err, &full):
		do := "hydrate a smaller range with --from and --to, raise warm_budget, " +
			"or run `aof upload` first so that other packs can be evicted"
		if full.UploadErr != nil {
			do = "raise warm_budget: no other pack can be evicted while nothing is uploaded"
		}
		return &failure{
			code: exitIO, what: fmt.Sprintf("%s. Downloaded so far: %s", plain(err), plural(report.Packs, "pack")), do: do,
			err: err,
		}
	case err != nil && report.Packs > 0:
		return &stoppedError{
			far: plural(report.Packs, "pack") + " downloaded so far", do: "run `aof hydrate` again to continue", err: err,
		}
	case err != nil:
		return err
	}
	report.Seconds = time.Since(start).Seconds()
	return a.report(report, func(w io.Writer) { hydratedText(report, w) })
}

// replaceObjects waits until damaged objects are put again whose packs are on the disk. The next life would not know
// of their damage.
func replaceObjects(ctx context.Context, s *aof.Store) error {
	replaceable := func(d aof.KnownDamage) bool { return d.Spared && strings.HasPrefix(d.File, "packs/") }
	if !slices.ContainsFunc(s.Damaged(), replaceable) {
		return nil
	}
	if err := s.Upload(ctx); slices.ContainsFunc(s.Damaged(), replaceable) {
		return err
	}
	return nil
}

func hydratedText(r wire.Hydrated, w io.Writer) {
	if r.Packs == 0 {
		fmt.Fprintf(w, "%s: nothing to hydrate: all of it is on the disk\n", quoteName(r.Stream))
		return
	}
	fmt.Fprintf(w, "%s: hydrated %s, %s, in %s\n", quoteName(r.Stream), plural(r.Packs, "pack"), sizeText(r.Bytes), secondsText(time.Duration(r.Seconds*float64(time.Second))))
}

func (a *app) evict(ctx context.Context, name string, r *span) error {
	report := wire.Evicted{Stream: name, Kept: []wire.Kept{}}
	hot := 0
	err := a.withBucketOf(ctx, name, "evicted", func(s *aof.Store, st *aof.Stream) error {
		o := aof.EvictOptions{From: aof.Seq(r.from.value), To: aof.Seq(r.to.value)}
		rep, err := st.Evict(ctx, o)
		hot = hotFiles(s, st.Info().ID, o)
		if rep == nil {
			return err
		}
		report.Packs, report.Bytes = rep.Packs, rep.Bytes
		for _, k := range rep.Kept {
			report.Kept = append(report.Kept, wire.Kept{Pack: k.ID, Bytes: k.Bytes, Why: k.Why})
		}
		if err != nil && rep.Packs > 0 {
			return &stoppedError{
				far: plural(rep.Packs, "pack") + " evicted so far", do: "run `aof evict` again to continue", err: err,
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	return a.report(report, func(w io.Writer) { evictedText(report, w, hot) })
}

// hotFiles counts the files of the journal that hold records of a range.
func hotFiles(s *aof.Store, stream uint32, o aof.EvictOptions) (n int) {
	for _, f := range s.Files() {
		if slices.ContainsFunc(f.Runs, func(run aof.RunInfo) bool {
			return run.ID == stream && run.Last >= o.From && (o.To == 0 || run.First <= o.To)
		}) {
			n++
		}
	}
	return n
}

func evictedText(r wire.Evicted, w io.Writer, hot int) {
	if r.Packs == 0 {
		fmt.Fprintf(w, "%s: nothing to evict", quoteName(r.Stream))
	} else {
		fmt.Fprintf(w, "%s: evicted %s, %s; they are now only in the bucket", quoteName(r.Stream), plural(r.Packs, "pack"), sizeText(r.Bytes))
	}
	if len(r.Kept) > 0 {
		fmt.Fprintf(w, "; %s not uploaded yet: run `aof upload`", isAre(uint64(len(r.Kept)), "pack"))
	}
	if hot > 0 {
		fmt.Fprintf(w, "; %s with its records kept until the space is needed", plural(hot, "journal file"))
	}
	fmt.Fprintln(w)
}
