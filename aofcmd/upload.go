package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/serve"
)

func (a *app) uploadCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "upload [STREAM]",
		Short: "Upload all records to the bucket now",
		Long: `Seal the journal, compress it into packs, and upload them to the bucket (--cold) now. A running
program also does this automatically. After exit code 0, aof restore can recover every record
accepted before the command. With STREAM, it also reports that stream's last uploaded record. An
interrupted upload continues on the next run.

upload then deletes obsolete objects, lists the bucket, and uploads missing objects again if they
are on the disk. If the bucket's URL has changed and objects with no other copy are missing, it
changes nothing until you have copied them.

A store that has uploaded before refuses an empty bucket, which usually means a wrong URL or an
unmounted disk. To replace the bucket, first hydrate the records that are only in the old one, and
then use --new-bucket. A running program that was given the empty bucket needs --adopt instead,
which fails while local records are damaged.

--adopt reclaims a bucket from a copy or a restore of this store, if it has the objects that this
directory needs. Records that this directory lacks are removed from the bucket, so save them first
with aof cat --bucket. --adopt also confirms that no other copy of a moved or copied store is in
use, and recreates a missing manifest (the object "owner"); delete a damaged one first.

With --json, packs and bytes count this upload, and bucket_packs and bucket_bytes the total. stream
and last are present with STREAM, and objects_left if obsolete objects could not be deleted:
  {"stream":"s","last":900,"packs":2,"bytes":9000,"bucket_packs":12,
   "bucket_bytes":90000,"objects_left":1,"seconds":0.2}`,
		Example: "  aof upload --cold s3://backups/orders\n  AOF_COLD=file:///mnt/bucket aof upload orders --json",
		Args:    arguments(0, 1, "[STREAM]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return a.upload(cmd.Context(), "")
			}
			if err := checkName(args[0]); err != nil {
				return err
			}
			return a.upload(cmd.Context(), args[0])
		},
	}
	cmd.Flags().BoolVar(&a.adopt, "adopt", false, "claim the bucket for this directory, even if another store owns it")
	cmd.Flags().BoolVar(&a.newBucket, "new-bucket", false, "accept an empty bucket in place of the previous one")
	return a.jsonFlag(a.changeFlags(cmd))
}

type uploadReport struct {
	Stream      string   `json:"stream,omitempty"`
	Last        *aof.Seq `json:"last,omitempty"`
	Packs       int      `json:"packs"`
	Bytes       int64    `json:"bytes"`
	BucketPacks int      `json:"bucket_packs"`
	BucketBytes int64    `json:"bucket_bytes"`
	Left        int      `json:"objects_left,omitempty"` // that nobody needs any more and that could not be deleted
	Seconds     float64  `json:"seconds"`

	why    error // that is so
	anew   int64 // packs that came into a new bucket, those among them that the one before had
	beside bool  // the bucket is on the disk of the store
}

// upload uploads everything. Where name is a stream's, that is reported too.
func (a *app) upload(ctx context.Context, name string) error {
	start := time.Now()
	p := a.newProgress()
	var uploaded atomic.Int64
	gone := newErasing()
	a.told = func(e aof.Event) {
		gone.event(e)
		if e.Kind == aof.EventUploaded {
			p.show("upload: %s so far", plural(uploaded.Add(1), "pack"))
		}
	}
	report := uploadReport{}
	err := a.withStore(ctx, false, func(s *aof.Store) error {
		if a.settings.Given.Bucket == "" {
			return noBucket("nothing can be uploaded")
		}
		if a.settings.Given.HotOnly {
			return usagef("turn off hot_only. `aof config` shows where it is set",
				"nothing can be uploaded, because hot_only prevents compression into packs")
		}
		var last *aof.Seq
		if name != "" {
			st, err := s.Stream(ctx, name)
			if err != nil {
				return streamError(a.dir, name, s.Recovery(), err)
			}
			last = new(st.Bounds().Durable)
		}
		before := s.Packs()
		var err error
		if a.adopt {
			err = s.AdoptBucket(ctx)
		}
		if err == nil {
			err = uploadAll(ctx, s)
		}
		report = arrived(before, s.Packs())
		report.Stream, report.Last = name, last
		report.beside = serve.IsBeside(s.Options().Cold.Address(), a.at.localDir())
		if err == nil {
			report.Left, report.why = gone.wait(ctx, s,
				func(left int) { p.show("upload: complete; %s to be deleted", plural(left, "object")) })
		}
		return err
	})
	p.done() // the store is closed: no event comes any more
	if err != nil {
		return report.explain(err)
	}
	report.Seconds = time.Since(start).Seconds()
	if a.newBucket {
		report.anew = uploaded.Load()
	}
	if report.Left > 0 {
		a.note("%s obsolete but still in the bucket: %s", isAre(uint64(report.Left), "object"), plain(report.why))
	}
	return a.report(report, report.text)
}

// uploadAll uploads what the bucket has not got, also of what it had: a list of it shows that.
func uploadAll(ctx context.Context, s *aof.Store) error {
	if err := s.Upload(ctx); err != nil {
		return err
	}
	missing, err := s.MissingObjects(ctx)
	if len(missing) == 0 {
		return err
	}
	if err := s.Upload(ctx); err != nil {
		return err
	}
	if missing, err = s.MissingObjects(ctx); len(missing) > 0 {
		return &failure{
			code: exitDamage, what: missingText(missing),
			do: cmp.Or(wayOut(missing[len(missing)-1].Key), copyRest+". Everything else is uploaded"),
		}
	}
	return err
}

// arrived reports what has come into the bucket. Packs may have gone from there meanwhile.
func arrived(before, after []aof.PackInfo) uploadReport {
	there := map[uint64]bool{}
	for _, p := range before {
		there[p.ID] = p.Key != ""
	}
	all := inBucket(after)
	came := inBucket(slices.DeleteFunc(after, func(p aof.PackInfo) bool { return there[p.ID] }))
	return uploadReport{Packs: came.packs, Bytes: came.bytes, BucketPacks: all.packs, BucketBytes: all.bytes}
}

// ifIncomplete adds advice to the error of a bucket that is an incomplete copy.
func ifIncomplete(err error) error {
	lacks, is := errors.AsType[*aof.MissingError](err)
	if !is {
		return err
	}
	do := copyRest + ". If they are lost, `aof upload --new-bucket` continues without them"
	return &failure{code: exitDamage, what: missingText(lacks.Objects), do: do, err: err}
}

// explain joins what ended the upload with how far it came.
func (r *uploadReport) explain(err error) error {
	if err = ifIncomplete(err); r.Packs == 0 {
		return err
	}
	far := fmt.Sprintf("%s, %s, uploaded so far", plural(r.Packs, "pack"), sizeText(r.Bytes))
	return &stoppedError{far: far, do: "run `aof upload` again to continue", err: err}
}

func (r uploadReport) text(w io.Writer) {
	there := fmt.Sprintf("%s, %s", plural(r.BucketPacks, "pack"), sizeText(r.BucketBytes))
	switch {
	case r.anew > 0:
		fmt.Fprintf(w, "uploaded %s; the new bucket has everything, %s\n", plural(r.anew, "pack"), there)
	case r.Packs == 0:
		fmt.Fprintf(w, "nothing to upload: the bucket has everything, %s\n", there)
	default:
		fmt.Fprintf(w, "uploaded %s, %s, in %s; the bucket now has everything, %s\n", plural(r.Packs, "pack"), sizeText(r.Bytes), secondsText(time.Duration(r.Seconds*float64(time.Second))), there)
	}
	switch {
	case r.Last == nil:
	case *r.Last == 0:
		fmt.Fprintf(w, "stream %s has no records yet\n", quoteName(r.Stream))
	default:
		fmt.Fprintf(w, "stream %s is in the bucket up to record %d\n", quoteName(r.Stream), *r.Last)
	}
	if r.beside {
		fmt.Fprintln(w, "the bucket is on the same disk as the store, and would be lost with it")
	}
}
