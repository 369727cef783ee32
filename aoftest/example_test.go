package aoftest_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
)

// t stands for the *testing.T of a test, which an example does not have.
var t = &exampleTB{}

type exampleTB struct {
	testing.TB
	cleanups []func()
}

func (e *exampleTB) Helper()                      {}
func (e *exampleTB) Cleanup(f func())             { e.cleanups = append(e.cleanups, f) }
func (e *exampleTB) Errorf(f string, args ...any) { fmt.Printf(f+"\n", args...) }
func (e *exampleTB) Fatalf(f string, args ...any) { panic(fmt.Sprintf(f, args...)) }

// end runs the cleanup functions, as the testing package does after a test.
func (e *exampleTB) end() {
	for i := len(e.cleanups) - 1; i >= 0; i-- {
		e.cleanups[i]()
	}
	e.cleanups = nil
}

// Memory returns an in-memory store that is verified, closed and checked for leaks when the test ends.
func ExampleMemory() {
	defer t.end() // not needed in a real test
	ctx := context.Background()

	store := aoftest.Memory(t, nil)
	orders, err := store.CreateStream(ctx, "orders", nil)
	if err != nil {
		t.Fatalf("create: %v", err)
	}
	seq, err := orders.Append(ctx, []byte("first"))
	fmt.Println(seq, err)
	// Output: 1 <nil>
}

// Crash shows what a program finds after a power loss at the worst moment.
func ExampleDisk_Crash() {
	defer t.end()
	ctx := context.Background()

	disk := aoftest.NewDisk(t)
	orders, err := disk.Open(nil).CreateStream(ctx, "orders", nil)
	if err != nil {
		t.Fatalf("create: %v", err)
	}
	if _, err := orders.Append(ctx, []byte("acknowledged")); err != nil {
		t.Fatalf("append: %v", err)
	}

	recovered, err := disk.Crash(1).Open(nil).Stream(ctx, "orders")
	if err != nil {
		t.Fatalf("stream: %v", err)
	}
	fmt.Println(recovered.Bounds().Durable)
	// Output: 1
}

// Restore simulates a lost disk: only the contents of the bucket remain.
func ExampleDisk_Restore() {
	defer t.end()
	ctx := context.Background()

	bucket := objecttest.NewMemory()
	store := aoftest.Memory(t, &aof.Options{Cold: bucket})
	orders, err := store.CreateStream(ctx, "orders", nil)
	if err != nil {
		t.Fatalf("create: %v", err)
	}
	if _, err := orders.Append(ctx, []byte("one"), []byte("two")); err != nil {
		t.Fatalf("append: %v", err)
	}
	if err := store.Upload(ctx); err != nil {
		t.Fatalf("upload: %v", err)
	}

	disk := aoftest.NewDisk(t)
	restored := disk.Restore(bucket, nil)
	fmt.Println(restored.Streams[0].Name, restored.Streams[0].Last)
	orders, err = disk.Open(&aof.Options{Cold: bucket}).Stream(ctx, "orders")
	if err != nil {
		t.Fatalf("stream: %v", err)
	}
	for rec, err := range orders.Read(ctx, aof.ReaderOptions{ToNewest: true}) {
		fmt.Println(string(rec.Data), err)
	}
	// Output:
	// orders 2
	// one <nil>
	// two <nil>
}

// HoldSyncs tests how a program behaves during a slow fsync.
func ExampleDisk_HoldSyncs() {
	defer t.end()
	ctx := context.Background()

	disk := aoftest.NewDisk(t)
	orders, err := disk.Open(nil).CreateStream(ctx, "orders", nil)
	if err != nil {
		t.Fatalf("create: %v", err)
	}
	hold := disk.HoldSyncs()
	seq, err := orders.TryAppend([]byte("on its way"))
	if err != nil {
		t.Fatalf("append: %v", err)
	}
	<-hold.Reached()
	fmt.Printf("%+v\n", orders.Bounds())
	hold.Release()
	fmt.Println(orders.WaitDurable(ctx, seq), orders.Bounds().Durable)
	// Output:
	// {First:1 Durable:0 Next:2}
	// <nil> 1
}

// SetFree tests how a program behaves when the disk fills up, and when space is freed again.
func ExampleDisk_SetFree() {
	defer t.end()
	ctx := context.Background()

	disk := aoftest.NewDisk(t)
	orders, err := disk.Open(aoftest.Small()).CreateStream(ctx, "orders", nil)
	if err != nil {
		t.Fatalf("create: %v", err)
	}
	disk.SetFree(0)
	for err == nil {
		_, err = orders.Append(ctx, make([]byte, 4000))
	}
	fmt.Println(err != nil)
	disk.SetFree(-1)
	_, err = orders.AppendBatch(ctx, &aof.Batch{Records: []aof.Entry{{Data: []byte("x")}}})
	fmt.Println(err)
	// Output:
	// true
	// <nil>
}
