package main

import (
	"context"
	"encoding/json"
	"errors"
	"iter"

	"github.com/aof2/aof"
)

// ErrFunds refuses a transfer that would overdraw its account.
var ErrFunds = errors.New("the account has insufficient funds")

// pay makes a transfer once, however often it is called with the same ID.
func pay(ctx context.Context, log aof.Log, t Transfer) error {
	o := aof.UpdateOptions{IdempotencyKey: t.ID, Request: t.JSON()}
	_, err := aof.Update(ctx, log, o, func(tx *aof.Tx) error {
		funds, err := balance(tx.Read(t.From)) // reading adds the condition
		if err != nil {
			return err
		}
		if funds < t.Amount {
			return ErrFunds
		}
		tx.Append(t.From, aof.Entry{Type: "sent", Data: t.JSON()})
		tx.Append(t.To, aof.Entry{Type: "received", Data: t.JSON()})
		return nil
	})
	return err
}

// mail sends a message for each record of each account, until ctx ends.
func mail(ctx context.Context, log aof.Log) error {
	o := aof.ConsumerOptions{Names: []string{"account-*"}, MaxAttempts: 5, DeadLetter: "dead"}
	return aof.Consume(ctx, log, "mailer", o, func(ctx context.Context, d *aof.Delivery) error {
		d.Append("mailed", aof.Entry{Data: d.Data}) // committed together with the position
		return send(ctx, d.Data)
	})
}

// balance adds up the records of an account.
func balance(records iter.Seq2[aof.Record, error]) (sum int, _ error) {
	for rec, err := range records {
		var t Transfer
		if err == nil {
			err = json.Unmarshal(rec.Data, &t)
		}
		if err != nil {
			return 0, err
		}
		if rec.Type == "sent" {
			t.Amount = -t.Amount
		}
		sum += t.Amount
	}
	return sum, nil
}
