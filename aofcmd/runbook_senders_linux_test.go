package aofcmd

import (
	"net/http/httptest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
)

// aSilentSender is a situation of the runbook: a sender was last heard two days ago.
func aSilentSender(o *onCall) {
	o.aged(72*time.Hour, "1\n")
	store, err := aof.Open(o.t.Context(), o.dir, &aof.Options{
		Now: func() time.Time { return time.Now().Add(-48 * time.Hour) },
	})
	o.must(err)
	handler, err := aofhttp.New(store, aofhttp.Options{Allow: aofhttp.Everybody})
	o.must(err)
	before, till := httptest.NewServer(handler), &shop{cli: newCLI(o.t)}
	till.sell("sales", "a\n")
	till.ok("send", before.URL, "--name", "till-7", "--once")
	before.Close()
	o.must(store.Close())

	o.begin()
	o.finds("sender-silent")
	o.wantText(o.types("aof info"), "till-7")
	till.centre, till.token = o.service, o.at("var/lib/aof/first.token")
	till.sell("sales", "b\n")
	till.ok(till.sending("--once")...)
	o.over("1\n")
}
