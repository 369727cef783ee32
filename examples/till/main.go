// Command till sells while it is offline, and sends its sales to the shop's centre whenever that answers. Each line
// that a till reads is a sale: an item and its price. The stores are directories in "data".
//
//	echo tea 3 | go run . till 7    # the centre is not there yet
//	go run . centre &
//	go run . till 7                 # type more sales; the centre prints all of them
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
)

const address = "127.0.0.1:4637"

func main() {
	log.SetFlags(0)
	var err error
	switch args := os.Args[1:]; {
	case len(args) == 2 && args[0] == "till":
		err = runTill(context.Background(), args[1])
	case len(args) == 1 && args[0] == "centre":
		err = runCentre()
	default:
		err = errors.New("usage: till NAME, or centre")
	}
	if err != nil {
		log.Fatal(err)
	}
}

func runTill(ctx context.Context, name string) (err error) {
	store, err := aof.Open(ctx, filepath.Join("data", "till-"+name), &aof.Options{Retention: aWeek})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	t, err := openTill(ctx, store, name, "http://"+address, &aofclient.Options{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, t.close()) }()
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		var s sale
		if _, err := fmt.Sscan(lines.Text(), &s.Item, &s.Price); err != nil {
			log.Print("a sale is an item and its price, such as: tea 3")
		} else if err := t.sell(ctx, s); err != nil {
			return err
		}
	}
	return lines.Err()
}

// runCentre lets everybody on this machine in. A real centre is aof serve, with a token for each till.
func runCentre() (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	store, err := aof.Open(ctx, filepath.Join("data", "centre"), nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	handler, err := aofhttp.New(store, aofhttp.Options{Allow: aofhttp.Everybody})
	if err != nil {
		return err
	}
	server := &http.Server{Addr: address, Handler: handler, ReadHeaderTimeout: time.Minute}
	served := make(chan error, 1)
	go func() { served <- server.ListenAndServe(); stop() }()
	err = count(ctx, store, aof.StoreReaderOptions{}, func(till string, s sale, at time.Time, books *books) {
		fmt.Printf("%s: till %s sold %s, and has taken %d; %d are sold in all\n",
			at.Format(time.DateTime), till, s.Item, books.takings[till], books.sold[s.Item])
	})
	if ctx.Err() != nil {
		err = nil
	}
	err = errors.Join(err, server.Close())
	if ended := <-served; !errors.Is(ended, http.ErrServerClosed) {
		return ended
	}
	return err
}
