package aofprom

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

func TestEachConsumerHasItsLagAndWhetherItIsStalled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const odd = `"odd" {name}\`
		s := aoftest.Memory(t, nil)
		expect := func(consumer string, lag, stalled float64) {
			t.Helper()
			families, _ := gather(t, New(s, nil))
			gotLag := value(t, families, "aof_consumer_lag_seconds", consumer)
			if got := value(t, families, "aof_consumer_stalled", consumer); gotLag != lag || got != stalled {
				t.Errorf("%s has lag %v and stalled %v, want %v and %v", consumer, gotLag, got, lag, stalled)
			}
		}
		appendTo(t, s, "a")
		kit.Expect(t, "set", s.SetConsumer(ctx, odd, aof.ConsumerOptions{}), nil)
		kit.Expect(t, "set", s.SetConsumer(ctx, "idle", aof.ConsumerOptions{Names: []string{"b"}}), nil)
		kit.PassTime(time.Minute)
		expect(odd, 60, 0)
		kit.PassTime(4 * time.Minute)
		expect(odd, 300, 1)
		expect("idle", 0, 0)
		kit.Expect(t, "reset", s.ResetConsumer(ctx, odd, aof.Start{End: true}), nil)
		expect(odd, 0, 0)

		kit.Expect(t, "delete", s.DeleteConsumer(ctx, odd), nil)
		if families, _ := gather(t, New(s, nil)); len(families["aof_consumer_stalled"].GetMetric()) != 1 {
			t.Errorf("after a deletion, the series are %v", families["aof_consumer_stalled"])
		}
		kit.Expect(t, "close", s.Close(), nil)
		if families, _ := gather(t, New(s, nil)); families["aof_consumer_stalled"] != nil {
			t.Error("a closed store reports consumers")
		}
	})
}

func TestKeysAreCountedUntilTheyExpire(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := aoftest.Memory(t, &aof.Options{MaxKeys: 10, KeyAge: time.Minute})
		_, err := kit.Create(t, s, "a").AppendBatch(ctx, &aof.Batch{Records: []aof.Entry{{}}, IdempotencyKey: "k"})
		kit.Expect(t, "append", err, nil)
		for _, want := range []float64{1, 0} {
			families, _ := gather(t, New(s, nil))
			keys, limit := value(t, families, "aof_idempotency_keys", ""), value(t, families, "aof_idempotency_keys_limit", "")
			if keys != want || limit != 10 {
				t.Errorf("%v of %v keys are in use, want %v of 10", keys, limit, want)
			}
			kit.PassTime(time.Minute)
		}
	})
}
