package aofcmd_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofcmd"
)

// work uses a store and accepts aof commands at the same time.
func work(ctx context.Context, dir string) (err error) {
	store, err := aof.Open(ctx, dir, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	commands, err := aofcmd.ServeLocal(store, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, commands.Close()) }() // runs before the store is closed

	orders, err := store.OpenStream(ctx, "orders", nil)
	if err != nil {
		return err
	}
	_, err = orders.Append(ctx, []byte("first"), []byte("second"))
	if err == nil { // an operator runs this command in a shell
		aofcmd.Run([]string{"retention", "set", "orders", "--max-age", "30d", "--dir", dir}, os.Stdin, os.Stdout, os.Stderr)
	}
	return err
}

// ServeLocal lets aof commands change a store while your program has it open.
func ExampleServeLocal() {
	dir, err := os.MkdirTemp("", "aof-example-")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if err := work(context.Background(), dir); err != nil {
		fmt.Println(err)
	}
	// Output:
	// STREAM  LIMITS   AGE  BYTES  RECORDS
	// orders  its own  30d  none   none
}
