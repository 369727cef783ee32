package aof_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/aof2/aof"
)

// totals holds the results of a consumer and its position. Saving both atomically, as in one database transaction,
// ensures that each order is counted exactly once.
type totals struct {
	After  aof.Position
	Orders map[string]int // by stream; each customer has one
}

// count counts orders until ctx ends or save fails. It includes streams that are created while it runs.
func (t *totals) count(ctx context.Context, store *aof.Store, save func(*totals) error) error {
	for rec, err := range store.Read(ctx, aof.StoreReaderOptions{Prefix: "orders/", After: t.After}) {
		if err != nil {
			return err
		}
		t.Orders[rec.Stream]++
		t.After = rec.Position()
		if err := save(t); err != nil {
			return err
		}
	}
	return nil
}

// A live reader counts the orders in all streams whose names share a prefix.
func ExampleStore_Read() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "aof-example-")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	store, err := aof.Open(ctx, filepath.Join(dir, "store"), nil)
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()
	appended := func(name, text string) {
		st, err := store.OpenStream(ctx, name, nil)
		if err == nil {
			_, err = st.Append(ctx, []byte(text))
		}
		if err != nil {
			log.Fatal(err)
		}
	}
	appended("orders/anna", "a book")
	appended("orders/ben", "a pen")
	appended("mails/ben", "not an order")
	appended("orders/anna", "a lamp")

	ctx, stop := context.WithCancel(ctx)
	t := totals{Orders: map[string]int{}}
	err = t.count(ctx, store, func(t *totals) error {
		fmt.Println(t.Orders)
		if len(t.Orders) == 2 && t.Orders["orders/anna"] == 2 {
			appended("orders/carla", "a chair") // a new stream
		}
		if len(t.Orders) == 3 {
			stop()
		}
		return nil
	})
	fmt.Println(err)
	// Output:
	// map[orders/anna:1]
	// map[orders/anna:1 orders/ben:1]
	// map[orders/anna:2 orders/ben:1]
	// map[orders/anna:2 orders/ben:1 orders/carla:1]
	// context canceled
}
