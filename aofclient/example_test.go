package aofclient_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http/httptest"
	"os"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/object/objecttest"
)

// server stands in for `aof serve`: it serves a temporary store, and returns its address.
func server() (address string, end func()) { return serverWith(nil) }

// serverWith is like server, and opens the store with the given options.
func serverWith(o *aof.Options) (address string, end func()) {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		log.Fatal(err)
	}
	store, err := aof.Open(context.Background(), dir, o)
	if err != nil {
		log.Fatal(err)
	}
	h, err := aofhttp.New(store, aofhttp.Options{Allow: aofhttp.Everybody})
	if err != nil {
		log.Fatal(err)
	}
	s := httptest.NewServer(h)
	return s.URL, func() {
		h.Drain()
		s.Close()
		if err := errors.Join(store.Close(), os.RemoveAll(dir)); err != nil {
			log.Fatal(err)
		}
	}
}

// This example connects to a server, appends two records, and reads them back.
func ExampleClient() {
	address, end := server()
	defer end()
	ctx := context.Background()

	client, err := aofclient.New(address, &aofclient.Options{Token: os.Getenv("AOF_TOKEN")})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	orders, err := client.OpenStream(ctx, "orders", nil)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := orders.Append(ctx, []byte("first"), []byte("second")); err != nil { // durable when it returns
		log.Fatal(err)
	}
	for rec, err := range orders.Read(ctx, aof.ReaderOptions{ToNewest: true}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(rec.Seq, string(rec.Data))
	}
	// Output:
	// 1 first
	// 2 second
}

// A consumer saves its cursor together with its results, and resumes from that cursor after a restart.
func ExampleReader() {
	address, end := server()
	defer end()
	ctx := context.Background()
	client, err := aofclient.New(address, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	orders, err := client.OpenStream(ctx, "orders", nil)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := orders.Append(ctx, []byte("first"), []byte("second"), []byte("third")); err != nil {
		log.Fatal(err)
	}

	var saved string
	for range 3 { // three runs of the program
		from := aof.ReaderOptions{From: 1}
		if saved != "" {
			if from.FromCursor, err = aof.ParseCursor(saved); err != nil {
				log.Fatal(err)
			}
			from.From = 0
		}
		reader, err := orders.Reader(ctx, from)
		if err != nil {
			log.Fatal(err)
		}
		rec, err := reader.Next(ctx)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(rec.Seq, string(rec.Data))
		saved = reader.Cursor().String()
		reader.Close()
	}
	// Output:
	// 1 first
	// 2 second
	// 3 third
}

// A consumer reads the orders of all customers, each of which has a stream. It saves its position together with its
// results, and resumes from that position.
func ExampleClient_Read() {
	ctx := context.Background()
	address, end := server()
	defer end()
	client, err := aofclient.New(address, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	order := func(customer, what string) {
		stream, err := client.OpenStream(ctx, "orders/"+customer, nil)
		if err == nil {
			_, err = stream.Append(ctx, []byte(what))
		}
		if err != nil {
			log.Fatal(err)
		}
	}
	order("anna", "a book")
	order("ben", "a pen")

	var saved aof.Position // as text in a file, or in a database
	for range 2 {          // two runs of the program
		for rec, err := range client.Read(ctx, aof.StoreReaderOptions{Prefix: "orders/", After: saved}) {
			if err != nil {
				log.Fatal(err)
			}
			fmt.Printf("%s: %s\n", rec.Stream, rec.Data)
			if saved = rec.Position(); rec.Stream != "orders/anna" {
				break
			}
		}
		order("carla", "a lamp")
	}
	// Output:
	// orders/anna: a book
	// orders/ben: a pen
	// orders/carla: a lamp
}

// With AckBucket, a successful append is stored exactly once and survives a failover.
func ExampleStream_AppendBatch() {
	addresses, end := serverWith(&aof.Options{Cold: objecttest.NewMemory()}) // for a pair: "URL,URL"
	defer end()
	ctx := context.Background()

	client, err := aofclient.New(addresses, &aofclient.Options{Token: os.Getenv("AOF_TOKEN")})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	payments, err := client.OpenStream(ctx, "payments", nil)
	if err != nil {
		log.Fatal(err)
	}

	appendCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	seq, err := payments.AppendBatch(appendCtx, &aof.Batch{
		Records: []aof.Entry{{Data: []byte(`{"id":"p-17","cents":1250}`)}},
		Ack:     aof.AckBucket,
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("in the bucket:", seq)
	// Output: in the bucket: 1
}

// A till records sales in a local store and forwards them to a server, where a consumer reads the sales of all tills.
func ExampleClient_Send() {
	must := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	address, end := server()
	defer end()
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "example")
	must(err)
	defer func() { _ = os.RemoveAll(dir) }()
	store, err := aof.Open(ctx, dir, nil)
	must(err)
	defer store.Close()
	sales, err := store.OpenStream(ctx, "sales", nil)
	must(err)
	_, err = sales.Append(ctx, []byte("a lamp"))
	must(err)

	client, err := aofclient.New(address, nil)
	must(err)
	defer client.Close()
	_, err = client.Send(ctx, store, &aofclient.SendOptions{
		Prefix:   "till-7/",
		Name:     "till-7",
		ToNewest: true, // omit this to keep sending until ctx ends
	})
	must(err)

	for rec, err := range client.Read(ctx, aof.StoreReaderOptions{Prefix: "till-", ToNewest: true}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s: %s\n", rec.Stream, rec.Data)
	}
	// Output: till-7/sales: a lamp
}
