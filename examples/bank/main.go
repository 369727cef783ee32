// Command bank is a payments service with a stream for each account. It uses the server at $AOF_SERVER if that is set,
// and otherwise the store in the directory "data".
//
//	go run . deposit wages-1 ann 100
//	go run . pay rent-1 ann bob 30    # repeat it: the money moves once
//	go run . balance ann
//	go run . mail                     # runs until it is interrupted
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
)

// Transfer moves money between two accounts, which it names by their streams.
type Transfer struct {
	ID, From, To string
	Amount       int
}

// JSON returns the data of the transfer's records.
func (t Transfer) JSON() []byte {
	data, _ := json.Marshal(t) // strings and numbers never fail
	return data
}

// send stands in for a mail server.
var send = func(_ context.Context, message []byte) error {
	_, err := fmt.Printf("mail: %s\n", message)
	return err
}

func main() {
	var store interface {
		aof.Log
		Close() error
	}
	var err error
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	if server := os.Getenv("AOF_SERVER"); server != "" {
		store, err = aofclient.New(server, &aofclient.Options{Token: os.Getenv("AOF_TOKEN")})
	} else {
		store, err = aof.Open(ctx, "data", nil)
	}
	if err == nil {
		err = errors.Join(run(ctx, store, os.Args[1:]...), store.Close())
	}
	if stop(); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, store aof.Log, args ...string) error {
	amount := 0
	if len(args) > 0 {
		amount, _ = strconv.Atoi(args[len(args)-1]) // 0 is refused below
	}
	switch {
	case len(args) == 4 && args[0] == "deposit" && amount > 0:
		t := Transfer{ID: args[1], To: "account-" + args[2], Amount: amount}
		o := aof.UpdateOptions{IdempotencyKey: t.ID, Request: t.JSON()}
		_, err := aof.Update(ctx, store, o, func(tx *aof.Tx) error {
			tx.Append(t.To, aof.Entry{Type: "received", Data: t.JSON()})
			return nil
		})
		return err
	case len(args) == 5 && args[0] == "pay" && amount > 0:
		return pay(ctx, store, Transfer{ID: args[1], From: "account-" + args[2], To: "account-" + args[3], Amount: amount})
	case len(args) == 2 && args[0] == "balance":
		funds, err := balance(store.ReadStream(ctx, "account-"+args[1], aof.ReaderOptions{From: 1, ToNewest: true}))
		if err == nil {
			fmt.Println(funds)
		}
		return err
	case len(args) == 1 && args[0] == "mail":
		return mail(ctx, store)
	}
	return errors.New("usage: deposit ID NAME AMOUNT, pay ID FROM TO AMOUNT, balance NAME, or mail; AMOUNT is above 0")
}
