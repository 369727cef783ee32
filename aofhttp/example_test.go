package aofhttp_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofcmd"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aofhttp/tokenfile"
)

// serveStore serves the store in a directory until ctx ends. What is begun last ends first, and the store is closed when nothing uses it any more.
func serveStore(ctx context.Context, dir, address string) (err error) {
	store, err := aof.Open(ctx, dir, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()

	// The tokens that `aof token create` writes. Changes take effect within seconds.
	tokens, err := tokenfile.Open(filepath.Join(dir, tokenfile.Name), nil)
	if err != nil {
		return err
	}
	h, err := aofhttp.New(store, aofhttp.Options{
		Allow:   tokens.Allow,
		Command: aofcmd.Command(store, dir), // optional: serves commands such as `aof trim`
	})
	if err != nil {
		return err
	}
	local, err := aofhttp.ServeLocal(dir, h) // a Unix socket for the directory's owner
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, local.Close()) }()

	mux := http.NewServeMux()
	mux.Handle("/aof/", http.StripPrefix("/aof", h)) // aof --server https://HOST/aof
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	server.RegisterOnShutdown(h.Drain)            // otherwise Shutdown waits for live readers
	listener, err := aofhttp.Listen(ctx, address) // reserves file descriptors for the store
	if err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(listener) }() // use ServeTLS for other machines
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	end, done := context.WithTimeout(context.WithoutCancel(ctx), 15*time.Second) // ctx has ended
	defer done()
	return server.Shutdown(end)
}

func Example() {
	dir, err := os.MkdirTemp("", "aof-example-")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	ctx, stop := context.WithCancel(context.Background()) // signal.NotifyContext in a program
	ended := make(chan error)
	go func() { ended <- serveStore(ctx, dir, "127.0.0.1:0") }()

	client, err := aofclient.New("unix:"+dir, nil)
	if err != nil {
		log.Fatal(err)
	}
	soon, done := context.WithTimeout(ctx, time.Minute) // with a deadline, calls wait until the store is served
	defer done()
	orders, err := client.OpenStream(soon, "orders", nil)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(orders.Append(soon, []byte("first")))
	stop()
	fmt.Println(errors.Join(client.Close(), <-ended))
	// Output:
	// 1 <nil>
	// <nil>
}
