package aof_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/aof2/aof"
)

// A consumer writes one invoice for each order, even if its process crashes. An order that fails goes to the
// stream "dead".
func ExampleConsume() {
	store, orders, done := exampleStore()
	defer done()
	ctx, stop := context.WithCancel(context.Background())
	if _, err := orders.Append(ctx, []byte("a lamp"), []byte(""), []byte("a chair")); err != nil {
		log.Fatal(err)
	}

	ended := make(chan error)
	go func() {
		o := aof.ConsumerOptions{Names: []string{"orders"}, MaxAttempts: 1, DeadLetter: "dead"}
		err := aof.Consume(ctx, store, "billing", o, func(_ context.Context, d *aof.Delivery) error {
			if len(d.Data) == 0 {
				return errors.New("the order is empty")
			}
			d.Append("invoices", aof.Entry{Data: d.Data}) // committed together with the position
			return nil
		})
		ended <- err
	}()

	for rec, err := range store.Read(ctx, aof.StoreReaderOptions{Names: []string{"invoices", "dead"}}) {
		if err != nil {
			log.Fatal(err)
		}
		if rec.Stream == "dead" {
			fmt.Println("order", rec.Header("aof-seq"), "has failed:", rec.Header("aof-error"))
			continue
		}
		if fmt.Printf("invoice %d: %s\n", rec.Seq, rec.Data); rec.Seq == 2 {
			break
		}
	}
	stop()
	fmt.Println(<-ended)
	// Output:
	// invoice 1: a lamp
	// order 2 has failed: the order is empty
	// invoice 2: a chair
	// context canceled
}
