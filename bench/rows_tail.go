package main

import (
	"context"
	"io"
	"reflect"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
)

// Row TAIL is row FIRST with a bucket, until all is in packs: with an upload each second, and with uploads of full
// files only.
func tailed() []cell {
	spent := times("processor time a record", 0, sample.cpuEach)
	spent.least = 1 / 1.05
	return []cell{{
		name: "new store with a bucket, 64 writers", work: crowdOf(quickSize), quick: true,
		ours: inNewDirectories(openUploading(time.Second)), checks: []check{rate(0.95), spent},
		reference: "ours, without the tail", other: inNewDirectories(openUploading(aof.Forever)),
	}}
}

// uploadEvery sets the option of that name. The commits that the benchmark is compared with may not have it.
func uploadEvery(o aof.Options, d time.Duration) aof.Options {
	if field := reflect.ValueOf(&o).Elem().FieldByName("UploadEvery"); field.IsValid() {
		field.SetInt(int64(d))
	}
	return o
}

// openUploading opens a store that has taken its bucket, as a store has a moment after its first record.
func openUploading(every time.Duration) func(dir string, w work) (firstLog, error) {
	return func(dir string, w work) (firstLog, error) {
		o, err := openTiered(dir, w, waitDurable, uploadEvery(aof.Options{Cold: sink{objecttest.NewMemory()}}, every))
		if err != nil {
			return firstLog{}, err
		}
		const ackBucket = aof.AckAccepted + 1
		_, err = o.streams[0].AppendBatch(context.Background(), &aof.Batch{Records: make([]aof.Entry, 1), Ack: ackBucket})
		return firstLog{appender: o.appender, settle: o.packAll, close: o.close}, err
	}
}

// sink is a bucket in memory that reads the objects of the tail, takes 30 ms for each, and keeps none of them.
type sink struct{ object.Store }

func (s sink) Put(ctx context.Context, key string, body object.Body, opts object.PutOptions) (object.Info, error) {
	if !strings.HasPrefix(key, "tail/") {
		return s.Store.Put(ctx, key, body, opts)
	}
	_, err := io.Copy(io.Discard, io.NewSectionReader(body.Data, 0, body.Size))
	<-time.After(firstByte)
	return object.Info{Key: key, Size: body.Size}, err
}
