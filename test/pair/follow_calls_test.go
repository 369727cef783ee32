package pair_test

import (
	"context"
	"errors"
	"io"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/test/kit"
)

// waitForTurn lists the methods that change a store. On a follower they wait, and those without a context are refused.
// Each other method has to answer at once.
var waitForTurn = []string{
	"Store.AdoptBucket", "Store.BeginStream", "Store.CreateStream", "Store.DeleteStream", "Store.Evict", "Store.Forget",
	"Store.ForgetAll", "Store.GiveUp", "Store.Mend", "Store.Reclaim", "Store.RunRetention", "Store.Seal", "Store.Upload",
	"Store.Writable", "Store.Commit", "Store.TryCommit", "Store.Receipt", "Store.StreamEnd", "Store.SetConsumer",
	"Store.ResetConsumer", "Store.DeleteConsumer", "Store.Fetch", "Store.KeepAlive", "Store.Leave",
	"Stream.Append", "Stream.AppendBatch", "Stream.Delete", "Stream.Evict", "Stream.Hydrate", "Stream.SetRetention",
	"Stream.TrimBefore", "Stream.TryAppend", "Stream.TryAppendBatch", "Stream.TryHydrate",
}

// argument returns a valid argument of a type, for a store with records in the stream "s".
func argument(ctx context.Context, t *testing.T, of reflect.Type) reflect.Value {
	for _, v := range []any{
		ctx, "s", aof.Seq(1), kit.Batch(aof.AckBucket, []byte("x")), io.Discard,
		[][]byte{[]byte("x")},
		&aof.Commit{Append: []aof.Part{{Stream: "s", Records: []aof.Entry{{}}}}, IdempotencyKey: "k", Request: []byte{}},
		aof.Session{Consumer: "s", ID: "id"},
		aof.ReaderOptions{ToNewest: true},
		aof.StoreReaderOptions{ToNewest: true},
		func(aof.Event) {},
		func(string, uint32) bool { return false },
	} {
		if reflect.TypeOf(v).AssignableTo(of) {
			return reflect.ValueOf(v)
		}
	}
	return reflect.Zero(of)
}

// call calls a method, goes through the loop that it may return, and returns its results and the first error.
func call(t *testing.T, receiver any, method string) (results []any, err error) {
	ctx, cancel := context.WithTimeout(kit.Ctx, time.Minute)
	defer cancel()
	m := reflect.ValueOf(receiver).MethodByName(method)
	var in []reflect.Value
	for i := range m.Type().NumIn() {
		in = append(in, argument(ctx, t, m.Type().In(i)))
	}
	invoke := m.Call
	if m.Type().IsVariadic() {
		invoke = m.CallSlice
	}
	for _, v := range invoke(in) {
		switch {
		case v.Kind() == reflect.Func && v.Type().CanSeq2():
			for a, b := range v.Seq2() {
				results = append(results, a.Interface(), b.Interface())
			}
		case v.Kind() == reflect.Func && v.Type().CanSeq():
			for a := range v.Seq() {
				results = append(results, a.Interface())
			}
		default:
			results = append(results, v.Interface())
		}
	}
	for _, r := range results {
		if e, is := r.(error); is {
			return results, e
		}
	}
	return results, nil
}

// eachMethod calls do with the exported methods of Store and Stream, apart from Close.
func eachMethod(do func(name, method string, of func(*aof.Store, *aof.Stream) any)) {
	for _, of := range []func(*aof.Store, *aof.Stream) any{
		func(s *aof.Store, _ *aof.Stream) any { return s }, func(_ *aof.Store, st *aof.Stream) any { return st },
	} {
		typ := reflect.TypeOf(of(nil, nil))
		for i := range typ.NumMethod() {
			if m := typ.Method(i).Name; m != "Close" {
				do(typ.Elem().Name()+"."+m, m, of)
			}
		}
	}
}

func TestEachCallOnAFollowerAnswersOrWaitsForTheTurn(t *testing.T) {
	inWorld(t, func(w *world) {
		t := w.T
		_, b := w.followed()
		st := kit.Stream(t, b.store, "s")
		eachMethod(func(name, method string, of func(*aof.Store, *aof.Stream) any) {
			_, err := call(t, of(b.store, st), method)
			var block *aof.WouldBlockError
			waits := errors.Is(err, context.DeadlineExceeded) || errors.As(err, &block) && block.Kind == aof.BlockLease
			switch {
			case waits != slices.Contains(waitForTurn, name):
				t.Errorf("%s: got %v; see waitForTurn, and instance.go", name, err)
			case name == "Store.Backup", name == "Store.BackupArchive":
				kit.ExpectSays(t, name, err, aof.ErrInvalid, "on the leader")
			case name == "Store.Take":
				kit.Expect(t, name, err, aof.ErrFenced)
			case !waits:
				kit.Expect(t, name, err, nil)
			}
		})
		kit.Expect(t, "close", b.store.Close(), nil)
		eachMethod(func(name, method string, of func(*aof.Store, *aof.Stream) any) {
			if _, err := call(t, of(b.store, st), method); slices.Contains(waitForTurn, name) {
				kit.Expect(t, name+" after Close", err, aof.ErrClosed)
			}
		})
	})
}

// After a promotion, both the end of the wait and the end of the context are ready, and a select chooses at random.
func TestAClosedLeaderSaysSoWhateverTheContext(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, b := w.followed()
		a.end()
		b.takesOver(2 * looks)
		st := kit.Stream(w.T, b.store, "s")
		kit.Expect(w, "close", b.store.Close(), nil)
		ctx, cancel := context.WithCancel(kit.Ctx)
		cancel()
		for range 32 {
			kit.Expect(w, "trim", st.TrimBefore(ctx, 1), aof.ErrClosed)
		}
	})
}

// A handle from before the turn has to answer as one from after it.
func TestEachCallOnAFollowerGoesToTheLifeThatLeads(t *testing.T) {
	inWorld(t, func(w *world) {
		t := w.T
		a, b := w.followed()
		old := kit.Stream(t, b.store, "s")
		a.end()
		b.takesOver(2 * looks)
		st := kit.Stream(t, b.store, "s")
		kit.Fill(t, st, 3, 100)
		kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, 1), nil)
		kit.Expect(t, "limit", st.SetRetention(kit.Ctx, &aof.Retention{MaxRecords: 1000}), nil)
		kit.Expect(t, "upload", b.store.Upload(kit.Ctx), nil)
		kit.PassTime(3 * time.Minute) // Forget waits for the late puts of the former leader
		last := []string{"Store.DeleteStream", "Store.Forget", "Stream.Delete"}
		eachMethod(func(name, method string, of func(*aof.Store, *aof.Stream) any) {
			if slices.Contains(last, name) || name == "Store.Backup" { // that is BackupArchive into a directory
				return
			}
			kit.Expect(t, "consumer", b.store.SetConsumer(kit.Ctx, "s", aof.ConsumerOptions{}), nil)
			if name == "Store.KeepAlive" {
				_, _ = call(t, b.store, "Fetch") // which begins the session
			}
			got, err := call(t, of(b.store, old), method)
			if errors.Is(err, aof.ErrExists) || errors.Is(err, aof.ErrWouldBlock) && name == "Stream.TryHydrate" {
				err = nil
			}
			kit.Expect(t, name, err, nil)
			synctest.Wait()
			if name[:6] == "Stream" && name != "Stream.Reader" && !slices.Contains(waitForTurn, name) {
				if want, _ := call(t, st, method); !reflect.DeepEqual(got, want) {
					t.Errorf("%s: got %v, want %v", name, got, want)
				}
			}
		})
		kit.Expect(t, "delete", old.Delete(kit.Ctx), nil)
		kit.Expect(t, "delete again", b.store.DeleteStream(kit.Ctx, "s"), aof.ErrNotFound)
		kit.Expect(t, "forget", b.store.Forget(kit.Ctx, "t", aof.ForgetOptions{}), nil)
		_, err := old.Append(kit.Ctx, []byte("x"))
		kit.Expect(t, "append to the deleted stream", err, aof.ErrNotFound)
	})
}
