package aof_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object/objecttest"
)

// This store retains records for 30 days and keeps the last week on its local disk. It uploads once a minute, and
// Upload empties the backlog immediately. Forget then erases one customer from both the disk and the bucket.
func ExampleStore_Upload() {
	ctx := context.Background()
	dir, remove := exampleDir()
	defer remove()

	bucket := objecttest.NewMemory() // in production, use location.Open with an s3:// URL
	store, err := aof.Open(ctx, dir, &aof.Options{
		Cold:        bucket,
		UploadEvery: time.Minute,
		LocalAge:    7 * 24 * time.Hour,
		Retention:   aof.Retention{MaxAge: 30 * 24 * time.Hour},
	})
	if err != nil {
		log.Fatal(err)
	}

	for _, name := range []string{"customer/17", "customer/18"} { // one stream per person, to allow erasure
		customer, err := store.OpenStream(ctx, name, nil)
		if err != nil {
			log.Fatal(err)
		}
		if _, err := customer.Append(ctx, []byte("ordered a book")); err != nil {
			log.Fatal(err)
		}
	}
	if err := store.Upload(ctx); err != nil { // for example, before decommissioning the machine
		log.Fatal(err)
	}
	fmt.Println("only on this disk:", store.Stats().OnlyHere.Records)

	if err := store.Forget(ctx, "customer/17", aof.ForgetOptions{}); err != nil {
		log.Fatal(err) // a *RemainsError lists the remaining copies; call Forget again to continue
	}
	fmt.Println("customers:", store.StreamNames("customer/"))

	if err := store.Close(); err != nil {
		log.Fatal(err)
	}
	// Output:
	// only on this disk: 0
	// customers: [customer/18]
}

// Mend repairs damage from a backup. Here, one byte changes on disk in the only copy of a record.
func ExampleStore_Mend() {
	ctx := context.Background()
	dir, remove := exampleDir()
	defer remove()
	must := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	store, err := aof.Open(ctx, dir+"/store", &aof.Options{HotOnly: true})
	must(err)
	defer store.Close()
	orders, err := store.OpenStream(ctx, "orders", nil)
	must(err)
	_, err = orders.Append(ctx, []byte("a lamp"), []byte("a chair"), []byte("a table"))
	must(err)
	must(store.Seal(ctx))
	_, err = store.Backup(ctx, dir+"/backup", nil)
	must(err)

	file := filepath.Join(dir, "store", store.Files()[0].Path)
	content, err := os.ReadFile(file)
	must(err)
	must(os.WriteFile(file, bytes.Replace(content, []byte("chair"), []byte("choir"), 1), 0o600))
	found, err := store.Verify(ctx, aof.VerifyOptions{})
	must(err)
	fmt.Println("damaged: record", found.Damage[0].First, "of", found.Damage[0].Stream)

	backup, err := aof.Inspect(ctx, dir+"/backup", nil)
	must(err)
	defer backup.Close()
	mended, err := store.Mend(ctx, backup, aof.VerifyOptions{})
	must(err)
	fmt.Println("files repaired:", len(mended.Mended))
	for rec, err := range orders.Read(ctx, aof.ReaderOptions{ToNewest: true}) {
		must(err)
		fmt.Println(string(rec.Data))
	}
	// Output:
	// damaged: record 2 of orders
	// files repaired: 1
	// a lamp
	// a chair
	// a table
}

// A payment is confirmed only when it is in the bucket, where it survives the loss of the disk or the machine.
func ExampleStream_WaitInBucket() {
	ctx := context.Background()
	dir, remove := exampleDir()
	defer remove()
	store, err := aof.Open(ctx, dir, &aof.Options{Cold: objecttest.NewMemory()})
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()
	payments, err := store.OpenStream(ctx, "payments", nil)
	if err != nil {
		log.Fatal(err)
	}

	soon, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	seq, err := payments.AppendBatch(soon, &aof.Batch{Records: []aof.Entry{{Data: []byte("12.50")}}, Ack: aof.AckBucket})
	if errors.Is(err, aof.ErrUnsettled) { // the record was accepted: keep waiting, and do not append it again
		err = payments.WaitInBucket(ctx, seq)
	}
	if err != nil {
		log.Fatal(err)
	}
	for rec, err := range payments.Read(ctx, aof.ReaderOptions{InBucket: true, ToNewest: true}) {
		fmt.Println(rec.Seq, string(rec.Data), err)
	}
	// Output: 1 12.50 <nil>
}

// Any machine can read the log from its bucket while the store is running.
func ExampleInspectBucket() {
	ctx := context.Background()
	dir, remove := exampleDir()
	defer remove()
	must := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	bucket := objecttest.NewMemory()
	store, err := aof.Open(ctx, dir, &aof.Options{Cold: bucket})
	must(err)
	defer store.Close()
	first := &aof.Batch{Records: []aof.Entry{{Data: []byte("a lamp")}}, Ack: aof.AckBucket}
	_, err = store.BeginStream(ctx, "orders", nil, first)
	must(err)

	view, err := aof.InspectBucket(ctx, bucket, nil)
	must(err)
	defer view.Close()
	reader, err := view.Reader("orders", aof.ReaderOptions{})
	must(err)
	defer reader.Close()
	for rec, err := range reader.All(ctx) {
		must(err)
		fmt.Println(rec.Seq, string(rec.Data))
	}
	// Output: 1 a lamp
}

// This store retains 30 days of every stream, except that "audit" retains everything and "sensor" retains two records.
// PlanRetention reports what would be trimmed, and RunRetention trims it.
func ExampleStore_PlanRetention() {
	ctx := context.Background()
	dir, remove := exampleDir()
	defer remove()
	must := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	s, err := aof.Open(ctx, dir, &aof.Options{
		HotFileSize:     1 << 20,
		Retention:       aof.Retention{MaxAge: 30 * 24 * time.Hour},
		RetentionManual: true, // by default, the store trims in the background
	})
	must(err)
	_, err = s.CreateStream(ctx, "audit", &aof.StreamOptions{Retention: &aof.Retention{}})
	must(err)
	sensor, err := s.CreateStream(ctx, "sensor", nil)
	must(err)
	must(sensor.SetRetention(ctx, &aof.Retention{MaxRecords: 2}))
	for i := range 3 {
		_, err := sensor.Append(ctx, fmt.Appendf(nil, "%d degrees", 20+i))
		must(err)
		must(s.Seal(ctx)) // records are trimmed only from sealed files
	}

	plan, err := s.PlanRetention(ctx)
	must(err)
	for _, x := range plan.Expiries {
		fmt.Printf("%s: %d record before %d, by %s\n", x.Stream, x.Records, x.First, x.Reason)
	}
	_, err = s.RunRetention(ctx, aof.RetentionRun{})
	must(err)
	fmt.Println("the first is now", sensor.Bounds().First)
	must(s.Close())
	// Output:
	// sensor: 1 record before 2, by records
	// the first is now 2
}

// Call Reclaim if the program exits right after trimming. Otherwise the disk space is not freed until the next append.
func ExampleStore_Reclaim() {
	ctx := context.Background()
	dir, remove := exampleDir()
	defer remove()
	must := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	s, err := aof.Open(ctx, dir, &aof.Options{HotFileSize: 1 << 20})
	must(err)
	orders, err := s.CreateStream(ctx, "orders", nil)
	must(err)
	for range 5 {
		_, err := orders.Append(ctx, make([]byte, 500<<10))
		must(err)
	}
	must(s.Seal(ctx))

	must(orders.TrimBefore(ctx, 6))
	must(s.Reclaim(ctx))
	stats := s.Stats()
	fmt.Println("less than 4 MiB:", stats.HotBytes+stats.WarmBytes < 4<<20)
	must(s.Close())
	// Output:
	// less than 4 MiB: true
}
