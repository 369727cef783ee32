// Command bank is an event store with a stream for each account. A transfer is one commit to two of them, so no crash
// makes money or loses any. The store is the directory "data".
//
//	go run . open ann 100
//	go run . open bob 5
//	go run . transfer rent-1 ann bob 30
//	go run . list
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"slices"
	"strconv"

	"github.com/aof2/aof"
)

func main() {
	log.SetFlags(0)
	ctx := context.Background()
	store, err := aof.Open(ctx, "data", nil)
	if err != nil {
		log.Fatal(err)
	}
	if err := errors.Join(run(ctx, bank{store}, os.Args[1:]), store.Close()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, b bank, args []string) error {
	if len(args) == 1 && args[0] == "list" {
		all, err := b.balances(ctx)
		for _, name := range slices.Sorted(maps.Keys(all)) {
			fmt.Printf("%s\t%d\n", name, all[name])
		}
		return err
	}
	if len(args) > 0 {
		switch amount, err := strconv.Atoi(args[len(args)-1]); {
		case err == nil && len(args) == 3 && args[0] == "open":
			return b.open(ctx, args[1], amount)
		case err == nil && len(args) == 5 && args[0] == "transfer":
			return b.transfer(ctx, args[1], args[2], args[3], amount)
		}
	}
	return errors.New("usage: open NAME AMOUNT, transfer ID FROM TO AMOUNT, or list")
}
