package location_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object/location"
)

// withStore opens a store with a bucket, calls use, and closes both. The URL is file:///some/directory for a trial, or
// s3://bucket/prefix?region=eu-central-1 with credentials from the environment.
func withStore(ctx context.Context, dir, url string, use func(*aof.Store) error) (err error) {
	bucket, err := location.Open(ctx, url)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, bucket.Close()) }()
	store, err := aof.Open(ctx, dir, &aof.Options{Cold: bucket})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }() // runs before the bucket is closed
	return use(store)
}

// restore recreates the store in an empty directory from its bucket alone.
func restore(ctx context.Context, dir, url string) (err error) {
	bucket, err := location.Open(ctx, url)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, bucket.Close()) }()
	restored, err := aof.Restore(ctx, dir, bucket, nil)
	if err != nil {
		return err
	}
	for _, st := range restored.Streams {
		fmt.Printf("%s was restored up to record %d\n", st.Name, st.Last)
	}
	return nil
}

// appendOrders returns when both records are in the bucket. Without Upload, the store would upload them in the
// background about a second later.
func appendOrders(store *aof.Store) error {
	ctx := context.Background()
	orders, err := store.CreateStream(ctx, "orders", nil)
	if err != nil {
		return err
	}
	if _, err := orders.Append(ctx, []byte("first"), []byte("second")); err != nil {
		return err
	}
	return store.Upload(ctx)
}

func printOrders(store *aof.Store) error {
	ctx := context.Background()
	orders, err := store.Stream(ctx, "orders")
	if err != nil {
		return err
	}
	r, err := orders.Reader(aof.ReaderOptions{ToNewest: true})
	if err != nil {
		return err
	}
	defer r.Close()
	for rec, err := range r.All(ctx) {
		if err != nil {
			return err
		}
		fmt.Printf("%d %s\n", rec.Seq, rec.Data)
	}
	return nil
}

// This example uploads records to a bucket, loses the local directory, and restores the store from the bucket.
func Example() {
	parent, err := os.MkdirTemp("", "aof-example-")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(parent) }()
	ctx, dir := context.Background(), filepath.Join(parent, "store")
	url := "file:///" + strings.TrimPrefix(filepath.ToSlash(filepath.Join(parent, "bucket")), "/")

	if err := withStore(ctx, dir, url, appendOrders); err != nil {
		log.Fatal(err)
	}
	if err := os.RemoveAll(dir); err != nil { // the disk is lost
		log.Fatal(err)
	}
	if err := restore(ctx, dir, url); err != nil {
		log.Fatal(err)
	}
	if err := withStore(ctx, dir, url, printOrders); err != nil {
		log.Fatal(err)
	}
	// Output:
	// orders was restored up to record 2
	// 1 first
	// 2 second
}
