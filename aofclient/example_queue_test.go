package aofclient_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
)

const (
	mostTries = 3
	claimTime = time.Minute // longer than it takes to prepare a job
	stepTime  = time.Minute // shorter than the stop timeout of the supervisor
)

// event is a record of the stream: an order, or a change in its status.
type event struct {
	Kind string        // order, claim, failed, printing, done
	Job  string        // an ID chosen by the producer
	By   string        `json:",omitempty"` // the worker
	Rest time.Duration `json:",omitempty"` // how long other workers must leave the job alone
}

// job is the state of a job, derived from its records.
type job struct {
	event // the latest event
	tries int
	until time.Time // when Rest expires, by the server's clock
}

// isOpen reports whether the job can be claimed, at once or later.
func (j *job) isOpen() bool {
	return j.Kind == "order" || (j.Kind == "claim" || j.Kind == "failed") && j.tries < mostTries
}

// worker prints jobs. Any number of workers can share a stream.
type worker struct {
	stream  *aofclient.Stream
	reader  *aofclient.Reader
	id      string  // unique, so that no two workers append identical records, as SoleWriter requires
	next    aof.Seq // the next record to read
	end     aof.Seq // records before this one exist, and must be read before the next decision
	jobs    map[string]*job
	line    []*job // the same jobs, in order of arrival
	prepare func(ctx context.Context, job string) error
	print   func(ctx context.Context, job string) error // cannot be undone
}

// work prints jobs until ctx ends. It finishes the job that it is printing at that time.
func work(ctx context.Context, stream *aofclient.Stream, prepare, printOut func(context.Context, string) error) error {
	reader, err := stream.Reader(ctx, aof.ReaderOptions{})
	if err != nil {
		return err
	}
	defer reader.Close()
	w := &worker{stream: stream, reader: reader, id: rand.Text(), next: 1, jobs: map[string]*job{}, prepare: prepare, print: printOut}
	for ctx.Err() == nil {
		claim, err := w.step(ctx, w.claim)
		switch {
		case err != nil:
			return err
		case claim == nil:
			err = w.wait(ctx)
		default:
			err = w.do(ctx, claim.Job)
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// step appends and returns the event that choose derives from the records so far. If another worker appends first, step
// calls choose again. A nil event means that there is nothing to do. A step outlives ctx, so that a shutdown signal
// does not leave the outcome of its append unknown.
func (w *worker) step(ctx context.Context, choose func() *event) (*event, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stepTime)
	defer cancel()
	for {
		for w.next < w.end {
			if err := w.read(ctx); err != nil { // waits until the record is durable
				return nil, err
			}
		}
		e := choose()
		if e == nil {
			return nil, nil
		}
		data, err := json.Marshal(e)
		if err != nil {
			return nil, err
		}
		seq, err := w.stream.AppendBatch(ctx, &aof.Batch{Records: []aof.Entry{{Data: data}}, ExpectNext: w.next})
		var other *aof.MismatchError
		switch {
		case err == nil:
			w.end = seq + 1
			return e, nil
		case errors.As(err, &other) && other.Next > w.next:
			w.end = other.Next
		default:
			return nil, err
		}
	}
}

// claim chooses the oldest available job.
func (w *worker) claim() *event {
	for _, j := range w.line {
		if j.isOpen() && !time.Now().Before(j.until) {
			return &event{Kind: "claim", Job: j.Job, By: w.id, Rest: claimTime}
		}
	}
	return nil
}

// do carries out a job that this worker has claimed.
func (w *worker) do(ctx context.Context, id string) error {
	// after appends an event, provided that the latest event of the job has this kind and is from this worker.
	after := func(last string, e event) (*event, error) {
		e.Job, e.By = id, w.id
		return w.step(ctx, func() *event {
			if j := w.jobs[id]; j.Kind != last || j.By != w.id {
				return nil
			}
			return &e
		})
	}
	if err := w.prepare(ctx, id); err != nil {
		_, err = after("claim", event{Kind: "failed", Rest: 10 * time.Second})
		return err
	}
	if e, err := after("claim", event{Kind: "printing"}); e == nil {
		return err // nil if the claim has expired and another worker has the job
	}
	if err := w.print(context.WithoutCancel(ctx), id); err != nil {
		// The printer may be broken, so this worker takes no further jobs.
		return fmt.Errorf("job %s may be printed or not: %w", id, err)
	}
	_, err := after("printing", event{Kind: "done"})
	return err
}

// wait returns when a new record arrives or a claim expires.
func (w *worker) wait(ctx context.Context) error {
	until := time.Now().Add(time.Hour)
	for _, j := range w.line {
		if j.isOpen() && j.until.Before(until) {
			until = j.until
		}
	}
	short, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	err := w.read(short)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return nil
	}
	return err
}

// read applies the next record to the state of its job.
func (w *worker) read(ctx context.Context) error {
	rec, err := w.reader.Next(ctx)
	if err != nil {
		return err
	}
	w.next = rec.Seq + 1
	var e event
	if json.Unmarshal(rec.Data, &e) != nil {
		return nil // not an event of this queue
	}
	j := w.jobs[e.Job]
	switch {
	case j == nil && e.Kind == "order":
		j = &job{}
		w.jobs[e.Job], w.line = j, append(w.line, j)
	case j == nil, e.Kind == "order": // the order was trimmed, or is a duplicate
		return nil
	case e.Kind == "claim":
		j.tries++
	}
	j.event, j.until = e, rec.Time.Add(e.Rest)
	return nil
}

// Workers share the jobs in one stream. Each job is printed once, or is left for an operator if its outcome is unknown.
// With a failover pair, add Ack: aof.AckBucket to the append in step; otherwise a failover can roll back the record
// that prevents a second print.
func Example_queue() {
	address, end := server()
	defer end()
	ctx, stop := context.WithCancel(context.Background()) // stands in for signal.NotifyContext
	client, err := aofclient.New(address, &aofclient.Options{SoleWriter: true})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	photos, err := client.OpenStream(ctx, "photos", nil)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := photos.Append(ctx, []byte(`{"Kind":"order","Job":"cat"}`), []byte(`{"Kind":"order","Job":"dog"}`)); err != nil {
		log.Fatal(err)
	}
	prepare := func(context.Context, string) error { return nil }
	err = work(ctx, photos, prepare, func(_ context.Context, job string) error {
		if job == "dog" {
			stop() // a signal arrives during printing
		}
		return nil
	})
	fmt.Println(err)
	for rec, err := range photos.Read(context.Background(), aof.ReaderOptions{ToNewest: true}) {
		var e event
		if err = errors.Join(err, json.Unmarshal(rec.Data, &e)); err != nil {
			log.Fatal(err)
		}
		fmt.Println(rec.Seq, e.Kind, e.Job)
	}
	// Output:
	// context canceled
	// 1 order cat
	// 2 order dog
	// 3 claim cat
	// 4 printing cat
	// 5 done cat
	// 6 claim dog
	// 7 printing dog
	// 8 done dog
}
