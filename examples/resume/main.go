// Resume appends two orders, and then processes all orders that earlier runs have not processed.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/aof2/aof"
)

// state holds the results and the cursor, which must be saved together.
type state struct {
	Cursor aof.Cursor
	Orders int
}

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) (err error) {
	store, err := aof.Open(ctx, "data", nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	orders, err := store.OpenStream(ctx, "orders", nil)
	if err != nil {
		return err
	}
	if _, err := orders.Append(ctx, []byte("a lamp"), []byte("a chair")); err != nil {
		return err
	}
	return consume(ctx, orders)
}

func consume(ctx context.Context, orders *aof.Stream) error {
	s := state{Cursor: orders.Begin()} // used on the first run
	data, err := os.ReadFile("state.json")
	if err == nil {
		err = json.Unmarshal(data, &s)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	for rec, err := range orders.Read(ctx, aof.ReaderOptions{FromCursor: s.Cursor, ToNewest: true}) {
		if err != nil {
			return err
		}
		s.Orders++
		s.Cursor = rec.Cursor()
		if err := save(s); err != nil {
			return err
		}
		fmt.Printf("record %d: %s (total %d)\n", rec.Seq, rec.Data, s.Orders)
	}
	return nil
}

// save replaces state.json atomically.
func save(s state) error {
	f, err := os.Create("state.tmp")
	if err != nil {
		return err
	}
	if err := errors.Join(json.NewEncoder(f).Encode(s), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename("state.tmp", "state.json")
}
