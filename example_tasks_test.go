package aof_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object/objecttest"
)

// This example opens a store with options that suit a long-running service, and appends a record.
func ExampleOpen() {
	dir, remove := exampleDir()
	defer remove()
	ctx := context.Background()

	store, err := aof.Open(ctx, dir, &aof.Options{
		LockWait:  time.Minute,
		Logger:    slog.Default(),
		Retention: aof.Retention{MaxAge: 30 * 24 * time.Hour},
	})
	if err != nil {
		log.Fatal(err)
	}
	orders, err := store.OpenStream(ctx, "orders", nil)
	if err != nil {
		log.Fatal(err)
	}
	seq, err := orders.Append(ctx, []byte("a lamp"))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("durable:", seq)
	if err := store.Close(); err != nil {
		log.Fatal(err)
	}
	// Output: durable: 1
}

// A consumer saves the cursor of each record that it has processed, and resumes from it after a restart.
func ExampleRecord_Cursor() {
	must := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	dir, remove := exampleDir()
	defer remove()
	ctx := context.Background()

	var saved string // in a real program, save this in the same transaction as the results
	for run, item := range []string{"a lamp", "a chair"} {
		store, err := aof.Open(ctx, dir, nil)
		must(err)
		orders, err := store.OpenStream(ctx, "orders", nil)
		must(err)
		_, err = orders.Append(ctx, []byte(item))
		must(err)

		cursor := orders.Begin()
		if saved != "" {
			cursor, err = aof.ParseCursor(saved)
			must(err)
		}
		for rec, err := range orders.Read(ctx, aof.ReaderOptions{FromCursor: cursor, ToNewest: true}) {
			must(err)
			fmt.Printf("run %d read record %d: %s\n", run+1, rec.Seq, rec.Data)
			saved = rec.Cursor().String()
		}
		must(store.Close())
	}
	// Output:
	// run 1 read record 1: a lamp
	// run 2 read record 2: a chair
}

// Records can carry a type and headers, and a reader can select records by type.
func ExampleTypes() {
	_, orders, done := exampleStore()
	defer done()
	ctx := context.Background()

	_, err := orders.AppendBatch(ctx, &aof.Batch{Records: []aof.Entry{
		{Type: "order.placed", Data: []byte(`{"order":7}`)},
		{Type: "order.paid", Data: []byte(`{"order":7}`), Headers: []aof.Header{{Name: "by", Value: "card"}}},
	}})
	if err != nil {
		log.Fatal(err)
	}
	for rec, err := range orders.Read(ctx, aof.ReaderOptions{Types: aof.Types("order.paid"), ToNewest: true}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(rec.Seq, rec.Type, rec.Header("by"))
	}
	// Output: 2 order.paid card
}

// Two stores with a lease on the same bucket form a failover pair. When the leader closes, the follower becomes the
// leader, and its streams remain usable.
func ExampleOpenOrFollow() {
	must := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	parent, remove := exampleDir()
	defer remove()
	ctx := context.Background()
	bucket := objecttest.NewMemory() // in production, use location.Open with an s3:// URL
	start := func(name string) (*aof.Store, *aof.Stream) {
		dir := filepath.Join(parent, name)
		store, err := aof.OpenOrFollow(ctx, dir, &aof.Options{Cold: bucket, Lease: 15 * time.Second, Name: name})
		must(err)
		orders, err := store.OpenStream(ctx, "orders", nil)
		must(err)
		return store, orders
	}

	one, orders := start("one")
	_, err := orders.AppendBatch(ctx, &aof.Batch{Records: []aof.Entry{{Data: []byte("a lamp")}}, Ack: aof.AckBucket})
	must(err)
	two, orders := start("two")
	fmt.Println("two is the leader:", two.Turn().Leads)

	must(one.Close())
	_, err = orders.Append(ctx, []byte("a chair")) // waits until two is the leader
	must(err)
	fmt.Println("two is the leader:", two.Turn().Leads)
	for rec, err := range orders.Read(ctx, aof.ReaderOptions{ToNewest: true}) {
		must(err)
		fmt.Println(rec.Seq, string(rec.Data))
	}
	must(two.Close())
	// Output:
	// two is the leader: false
	// two is the leader: true
	// 1 a lamp
	// 2 a chair
}

// Restore rebuilds a store in an empty directory from its bucket alone.
func ExampleRestore() {
	must := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	parent, remove := exampleDir()
	defer remove()
	ctx := context.Background()
	bucket := objecttest.NewMemory() // in production, use location.Open with an s3:// URL

	store, err := aof.Open(ctx, filepath.Join(parent, "old"), &aof.Options{Cold: bucket})
	must(err)
	orders, err := store.OpenStream(ctx, "orders", nil)
	must(err)
	_, err = orders.AppendBatch(ctx, &aof.Batch{Records: []aof.Entry{{Data: []byte("a lamp")}}, Ack: aof.AckBucket})
	must(err)
	must(store.Close())

	dir := filepath.Join(parent, "new")
	_, err = aof.Restore(ctx, dir, bucket, &aof.RestoreOptions{RespectLease: true})
	must(err)
	store, err = aof.Open(ctx, dir, &aof.Options{Cold: bucket, MustExist: true})
	must(err)
	orders, err = store.Stream(ctx, "orders")
	must(err)
	for rec, err := range orders.Read(ctx, aof.ReaderOptions{ToNewest: true}) {
		must(err)
		fmt.Println(rec.Seq, string(rec.Data))
	}
	must(store.Close())
	// Output: 1 a lamp
}

// Backup copies a store while it is in use. The copy is itself a store, so it can be opened directly.
func ExampleStore_Backup() {
	must := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	store, orders, done := exampleStore()
	defer done()
	dir, remove := exampleDir()
	defer remove()
	ctx := context.Background()

	_, err := orders.Append(ctx, []byte("before the backup"))
	must(err)
	report, err := store.Backup(ctx, dir, nil) // if the store has a bucket, set BackupOptions.All
	must(err)
	fmt.Println("damaged ranges:", len(report.Damage))
	_, err = orders.Append(ctx, []byte("after the backup"))
	must(err)

	backup, err := aof.Open(ctx, dir, &aof.Options{MustExist: true})
	must(err)
	copied, err := backup.Stream(ctx, "orders")
	must(err)
	for rec, err := range copied.Read(ctx, aof.ReaderOptions{ToNewest: true}) {
		must(err)
		fmt.Println(rec.Seq, string(rec.Data))
	}
	must(backup.Close())
	// Output:
	// damaged ranges: 0
	// 1 before the backup
}

// Forget erases a stream, for example after a GDPR request. It returns when no file of the store and no object in its
// bucket holds the records. Backups are not affected.
func ExampleStore_Forget() {
	store, _, done := exampleStore()
	defer done()
	ctx := context.Background()

	for _, name := range []string{"customer/17", "customer/18"} { // one stream per person
		customer, err := store.OpenStream(ctx, name, nil)
		if err != nil {
			log.Fatal(err)
		}
		if _, err := customer.Append(ctx, []byte("changed the delivery address")); err != nil {
			log.Fatal(err)
		}
	}
	if err := store.Forget(ctx, "customer/17", aof.ForgetOptions{}); err != nil {
		log.Fatal(err) // a *RemainsError lists the remaining copies; call Forget again to continue
	}
	fmt.Println(store.StreamNames("customer/"))
	// Output: [customer/18]
}
