package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
)

// aWeek is how long a till keeps its sales. It keeps those that the centre does not have for as long as it takes.
var aWeek = aof.Retention{MaxAge: 7 * 24 * time.Hour}

type sale struct {
	Item  string `json:"item"`
	Price int    `json:"price"`
}

// till sells into a store of its own. It never waits for the centre.
type till struct {
	store *aof.Store
	close func() error // ends the sending; the next start goes on with it
}

func openTill(ctx context.Context, store *aof.Store, name, centre string, o *aofclient.Options) (*till, error) {
	client, err := aofclient.New(centre, o)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		// Send waits for a centre that is away. It returns early only for a mistake, such as a wrong token.
		_, err := client.Send(ctx, store, &aofclient.SendOptions{Name: name, Prefix: name + "/"})
		if ctx.Err() == nil {
			log.Print("nothing is sent any more: ", err)
		}
	}()
	return &till{store: store, close: func() error { stop(); <-ended; return client.Close() }}, nil
}

// sell books the money and the goods in one commit. So the centre never sees one without the other either.
func (t *till) sell(ctx context.Context, s sale) error {
	data, err := json.Marshal(s)
	if err != nil {
		return err
	}
	_, err = t.store.Commit(ctx, &aof.Commit{Append: []aof.Part{
		{Stream: "stock", Records: []aof.Entry{{Type: "taken", Data: []byte(s.Item)}}},
		{Stream: "sales", Records: []aof.Entry{{Type: "sold", Data: data}}},
	}})
	return err
}

// books are what the centre makes of the streams of all tills.
type books struct {
	takings map[string]int // by till
	sold    map[string]int // by item
}

// count reads the centre's store, and calls each for every sale. It looks for no duplicates, because there are none.
func count(ctx context.Context, centre *aof.Store, o aof.StoreReaderOptions,
	each func(till string, s sale, at time.Time, b *books),
) error {
	b := &books{takings: map[string]int{}, sold: map[string]int{}}
	for rec, err := range centre.Read(ctx, o) {
		if err != nil {
			return err
		}
		switch till, _, _ := strings.Cut(rec.Stream, "/"); rec.Type {
		case "taken":
			b.sold[string(rec.Data)]++
		case "sold":
			var s sale
			if err := json.Unmarshal(rec.Data, &s); err != nil {
				return errors.Join(errors.New("a sale of till "+till+" cannot be read"), err)
			}
			b.takings[till] += s.Price
			each(till, s, rec.EventTime, b) // the time of the sale; rec.Time is when it got here
		}
	}
	return nil
}
