package aofcmd

import (
	"errors"
	"fmt"
	"time"

	"github.com/aof2/aof"
)

// The situations of the runbook that are about consumers and idempotency keys.

func anAbandonedConsumer(o *onCall) {
	o.aged(time.Hour, "1\n")
	s, err := aof.Open(o.t.Context(), o.dir, &aof.Options{Now: func() time.Time { return time.Now().Add(-time.Hour) }})
	o.must(err)
	o.must(errors.Join(s.SetConsumer(o.t.Context(), "web", aof.ConsumerOptions{}), s.Close()))
	o.begin()
	o.finds("consumer-stalled")
	o.quoted(o.types("aof consumer ls"), "not running")
	o.service.gives(200, "POST", "/v1/consumers/web/fetch?session=stuck&timeout=1h", "")
	o.quoted(o.types("aof consumer ls"), "active")
	o.types("aof consumer rm")
	o.over("1\n")
}

func aTrimmedConsumer(o *onCall) {
	o.appends("orders", "1\n2\n")
	o.begin()
	o.service.gives(204, "PUT", "/v1/consumers/web", `{"names":["orders"]}`)
	o.ok2("trim", "orders", "--before", "2")
	o.finds("consumer-stalled")
	o.quoted(o.types("aof consumer ls"), "stopped: trimmed")
	o.types("aof consumer reset")
	o.has("orders", "2\n", "--consumer", "web")
	o.over("2\n")
}

func tooManyKeys(o *onCall) {
	keyed := func(status, key int) string {
		o.t.Helper()
		o.service.header.Set("Idempotency-Key", fmt.Sprint(key))
		return o.service.gives(status, "POST", ordersRoute+"?create=true", fmt.Sprint(key))
	}
	o.begin("--max-keys", "2")
	keyed(201, 1)
	keyed(201, 2)
	o.finds("keys")
	o.quoted(keyed(429, 3), "too-many")
	o.appends("orders", "without a key\n")
	o.stop()
	o.begin("--max-keys", "10")
	keyed(201, 3)
	keyed(200, 1)
	o.over("1\n2\nwithout a key\n3\n")
}
