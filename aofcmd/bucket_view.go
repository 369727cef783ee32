package aofcmd

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/settings"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/location"
)

// bucketPause is how long cat -f waits between two looks at the head of a bucket.
const bucketPause = time.Second

// admitBucket is admit for a command line with --bucket. From then on the URL stands for the store's directory.
func admitBucket(a *app, c command, cmd *cobra.Command) (err error) {
	if cmd.HasParent() && c.runs&onBucket == 0 {
		do := "select the store with --dir or --server. To set the bucket that it uploads to, use --cold"
		switch cmd.Name() {
		case "restore":
			do = "specify the bucket with --from"
		case "append":
			do += ", and --ack bucket waits for it"
		}
		return usagef(do, "aof %s does not work with --bucket, which is read-only and works only with "+
			"cat, ls, info, segments, verify", c.name)
	}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		_, setting := f.Value.(*settings.Flag)
		switch given := f.Name + "=" + f.Value.String(); {
		case f.Name == "dir", f.Name == "server", f.Name == "file":
			err = usagef("use only one of them", "--bucket and --%s cannot be used together", f.Name)
		case setting, f.Name == "config", slices.Contains([]string{"local=true", "read-only=false", "tier=local"}, given):
			err = usagef("omit it", "--%s applies to a store's directory, which --bucket does not use", f.Name)
		}
	})
	if err != nil {
		return err
	}
	if err := location.Check(a.bucket); err != nil {
		return usagef("--bucket is file:///directory or s3://bucket/prefix", "--bucket: %v", err)
	}
	a.dir, a.settings = a.bucket, &settings.Effective{}
	a.settings.Given.Bucket = a.bucket
	return nil
}

func (b atBucket) useView(ctx context.Context, _ viewKind, use func(*aof.View) error) (err error) {
	var v *aof.View
	bucket, err := location.OpenExisting(ctx, b.bucket)
	if err == nil {
		defer func() { err = errors.Join(err, bucket.Close()) }()
		v, err = aof.InspectBucket(ctx, bucket, nil)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return notOpened(err)
	}
	switch {
	case errors.Is(err, aof.ErrNotFound), errors.Is(err, fs.ErrNotExist):
		return &failure{
			code: exitNotFound, err: err, what: "there is no store at " + b.bucket,
			do: "use the full URL with its prefix, as in the store's cold setting. A directory may be " +
				"unmounted or renamed. If the store has not uploaded yet, run `aof upload` on it",
		}
	case err != nil:
		return err
	}
	b.noteRecovery(v.Recovery())
	return errors.Join(use(v), v.Close())
}

// followBucket looks until all is printed, each time after the bucket of --bucket has changed.
func followBucket(ctx context.Context, a *app, look func(*aof.View) (complete bool, err error)) error {
	return a.at.useView(ctx, ofRecords, func(v *aof.View) error {
		for told := false; ; {
			end := v.End()
			complete, err := look(v)
			if errors.Is(err, aof.ErrStale) {
				if !told {
					a.note("the bucket does not have the records up to the cursor yet; waiting for them")
				}
				told, err = true, nil
			}
			if err != nil || complete {
				return err
			}
			if err := bucketChanged(ctx, v, end, a.note); err != nil {
				return err
			}
		}
	})
}

// bucketChanged waits until the bucket has changed since the view ended at end. It also waits for a bucket that is
// away.
func bucketChanged(ctx context.Context, v *aof.View, end aof.Position, note func(string, ...any)) error {
	for away := false; ; {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(bucketPause):
		}
		changed, err := v.Refresh(ctx)
		switch {
		case errors.Is(err, aof.ErrUnavailable) && !errors.Is(err, object.ErrDenied):
			if !away {
				note("waiting for the bucket: %s", plain(err))
			}
			away = true
		case err != nil, changed, v.End() != end: // a reader may have moved the view on
			return err
		}
	}
}

// knownToBucket takes out of the rows of aof info all that is about the store's disk or settings.
func knownToBucket(rows []string) []string {
	for i, row := range rows {
		if strings.HasPrefix(row, "cold\t") {
			rows[i] = strings.Replace(row, "bucket only", "bucket", 1)
		}
	}
	return slices.DeleteFunc(rows, func(row string) bool {
		label, _, _ := strings.Cut(row, "\t")
		return slices.Contains([]string{"hot", "warm", "next", "lag", "to seal", "to pack", "to upload"}, label) ||
			label == "limits" && strings.HasSuffix(row, "(settings)")
	})
}
