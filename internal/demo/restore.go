package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/object"
)

// openBucket opens the bucket of a demo's store, which is a directory beside it, and returns its URL too.
func openBucket(store string) (object.Store, string, error) {
	store, err := filepath.Abs(store)
	if err != nil {
		return nil, "", err
	}
	dir := filepath.Join(filepath.Dir(store), "bucket")
	bucket, err := object.OpenDirectory(dir)
	if err != nil {
		return nil, "", err
	}
	path := filepath.ToSlash(dir)
	if !strings.HasPrefix(path, "/") {
		path = "/" + path // C:/dir
	}
	return bucket, (&url.URL{Scheme: "file", Path: path}).String(), nil
}

// upload puts everything into the bucket.
func (d *run) upload(ctx context.Context, s *aof.Store) error {
	d.say("Upload everything to a bucket: here a directory, otherwise usually S3.")
	start := time.Now()
	if err := s.Upload(ctx); err != nil {
		return err
	}
	r := &d.report
	for _, p := range s.Packs() {
		if p.Key != "" {
			r.UploadedPacks, r.UploadedBytes = r.UploadedPacks+1, r.UploadedBytes+p.Bytes
		}
	}
	d.detail("%s", r.Bucket)
	d.detail("%s, %s: most were uploaded while records were appended, the rest in %s", human.Plural(r.UploadedPacks, "pack"), human.Size(r.UploadedBytes), human.Seconds(time.Since(start)))
	return nil
}

// restore makes another store from the bucket alone and reads all of it.
func (d *run) restore(ctx context.Context) error {
	d.say("Pretend that the disk is lost: restore a store into an empty directory, from the bucket alone.")
	start := time.Now()
	told, err := aof.Restore(ctx, d.restored, d.bucket, nil)
	if err != nil {
		return err
	}
	d.detail("restored in %s: %s in %s of %s", human.Seconds(time.Since(start)), human.Plural(len(told.Streams), "stream"), human.Plural(told.Packs, "pack"), human.Size(told.Bytes))
	s, err := aof.Open(ctx, d.restored, storeOptions(d.text.hotFileSize(), d.bucket))
	if err != nil {
		return err
	}
	last := map[string]aof.Seq{}
	for _, st := range told.Streams {
		last[st.Name] = st.Last
	}
	rows := []string{"STREAM\t>RESTORED UP TO SEQ\t>RECORDS READ\tBYTES"}
	for i, p := range d.text.parts {
		records, same, err := sameBytes(ctx, s, p)
		if err != nil {
			return errors.Join(err, s.Close())
		}
		d.report.Streams[i].Restored = same
		rows = append(rows, fmt.Sprintf("%s\t%d\t%d\t%s", p.stream, last[p.stream], records, sameText(p, same)))
	}
	d.block(func(w io.Writer) { human.Table(w, rows...) })
	return s.Close()
}

// keep says how to look at what is left there. The bucket is the restored store's.
func (d *run) keep() error {
	const settings = "aof.toml"
	err := os.WriteFile(filepath.Join(d.restored, settings), fmt.Appendf(nil, "cold = %q\n", d.report.Bucket), 0o600)
	d.say("The directory was kept. To inspect the restored store, whose %s sets the bucket, run:", settings)
	d.detail("aof ls --dir %s", d.restored)
	d.detail("aof segments --dir %s", d.restored)
	d.detail("aof cat %s --dir %s | cmp - %s", d.text.parts[0].stream, d.restored, d.text.parts[0].path)
	return err
}
