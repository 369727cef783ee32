package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/aof2/aof"
)

// ofAccounts begins the name of each account's stream.
const ofAccounts = "account/"

// An event is one record of an account.
type event struct {
	Transfer string `json:"transfer,omitempty"` // its id; the first event has none
	Amount   int    `json:"amount"`             // negative if the money has left
}

// entry is the record of an event.
func entry(kind, transfer string, amount int) []aof.Entry {
	data, _ := json.Marshal(event{transfer, amount}) // a text and a number never fail
	return []aof.Entry{{Type: kind, Data: data}}
}

// account is the state that the events of one account add up to.
type account struct {
	At      aof.Cursor // right after the last event included
	Balance int
	Sent    map[string]bool // ids of the transfers from this account
}

// replay adds the durable events that are not included yet.
func (a *account) replay(ctx context.Context, st *aof.Stream) error {
	for rec, err := range st.Read(ctx, aof.ReaderOptions{FromCursor: a.At, ToNewest: true}) {
		if err != nil {
			return err
		}
		var e event
		if err := json.Unmarshal(rec.Data, &e); err != nil {
			return fmt.Errorf("event %d of %s: %w", rec.Seq, st.Name(), err)
		}
		if a.At, a.Balance = rec.Cursor(), a.Balance+e.Amount; rec.Type == "sent" {
			a.Sent[e.Transfer] = true
		}
	}
	return nil
}

// bank keeps the events of each account in a stream of its own.
type bank struct{ store *aof.Store }

var (
	errNotEnough = errors.New("not enough money")
	errAmount    = errors.New("the amount has to be above 0")
)

// open makes an account together with its first event. It refuses a name that is taken.
func (b bank) open(ctx context.Context, name string, amount int) error {
	if amount <= 0 {
		return errAmount
	}
	_, err := b.store.Commit(ctx, &aof.Commit{
		If:     []aof.Condition{{Stream: ofAccounts + name, Absent: true}},
		Append: []aof.Part{{Stream: ofAccounts + name, Records: entry("opened", "", amount)}},
	})
	if errors.Is(err, aof.ErrMismatch) {
		return fmt.Errorf("%s has an account already", name)
	}
	return err
}

// transfer moves money once, however often it is called with the same id. When it returns nil, both accounts have the
// transfer, and it is durable. If an error leaves that open, call it again with the same id.
func (b bank) transfer(ctx context.Context, id, from, to string, amount int) error {
	if amount <= 0 {
		return errAmount
	}
	st, err := b.store.Stream(ctx, ofAccounts+from)
	if err != nil {
		return err
	}
	for a := (account{At: st.Begin(), Sent: map[string]bool{}}); ; {
		if err := a.replay(ctx, st); err != nil {
			return err
		}
		if a.Sent[id] {
			return nil // by an earlier call, whose answer was lost
		}
		if a.Balance < amount {
			return errNotEnough
		}
		_, err := b.store.Commit(ctx, &aof.Commit{
			If: []aof.Condition{{Stream: ofAccounts + from, After: a.At}}, // the decision holds for these events only
			Append: []aof.Part{
				{Stream: ofAccounts + from, Records: entry("sent", id, -amount)},
				{Stream: ofAccounts + to, Records: entry("received", id, amount), MustExist: true},
			},
		})
		var refused *aof.ConditionError
		if !errors.As(err, &refused) || errors.Is(err, aof.ErrDiverged) {
			return err
		}
		// Another caller was faster. Only durable events can be read, so wait for its event, and decide again.
		if err := st.WaitDurable(ctx, refused.Failed[0].Next-1); err != nil {
			return err
		}
	}
}

// balances adds up all accounts as they were at one moment. No transfer is seen in part.
func (b bank) balances(ctx context.Context) (map[string]int, error) {
	all := map[string]int{}
	for rec, err := range b.store.Read(ctx, aof.StoreReaderOptions{Prefix: ofAccounts, ToNewest: true}) {
		if err != nil {
			return nil, err
		}
		var e event
		if err := json.Unmarshal(rec.Data, &e); err != nil {
			return nil, fmt.Errorf("event %d of %s: %w", rec.Seq, rec.Stream, err)
		}
		all[rec.Stream[len(ofAccounts):]] += e.Amount
	}
	return all, nil
}
