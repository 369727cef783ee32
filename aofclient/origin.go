package aofclient

import (
	"net/http"
	"net/url"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// A restore or a failover can give a seq to another record. So the client remembers which instance of the server took
// its appends, and a later wait for the bucket lets the server check that it still has that history.

// origin is the range of seqs in which one instance of the server took this client's appends to a stream.
type origin struct {
	instance    string
	first, last aof.Seq
	durable     aof.Seq          // the last of these records that was acknowledged as durable
	end         string           // the end of the store after that record, as the server sent it
	refused     map[aof.Seq]bool // seqs whose wait has reported that the record may be gone
}

// appendAnswer is the response to an append.
type appendAnswer struct {
	First aof.Seq `json:"first"`
	Last  aof.Seq `json:"last"`
	bucketAnswer
}

// takeAnswer reads the response to an append, and remembers its origin.
func (ln *lane) takeAnswer(rq *request, res *http.Response, done *appendAnswer) error {
	err := takeJSON(rq, res, done)
	if err == nil {
		rq.forgetOrigins(res.Header)
		ln.noteOrigin(rq, res.Header, done.First, done.Last)
	}
	return err
}

// placed is a range of records that one instance has taken from a request.
type placed struct {
	lane        *lane
	origin      *origin
	first, last aof.Seq
}

// forgetOrigins prepares for a response to a request that was sent again. If another instance has responded, it now
// answers for the records, and the loss of their first copies needs no report.
func (rq *request) forgetOrigins(response http.Header) {
	for _, t := range rq.placed {
		t.lane.mu.Lock()
		for seq := t.first; seq <= t.last && t.origin.instance != response.Get(wire.InstanceHeader); seq++ {
			t.origin.refused[seq] = true
		}
		t.lane.mu.Unlock()
	}
	rq.placed = nil
}

// noteOrigin remembers the response to a request that has appended records first to last.
func (ln *lane) noteOrigin(rq *request, response http.Header, first, last aof.Seq) {
	instance := response.Get(wire.InstanceHeader)
	if instance == "" { // the server has no bucket, or is older
		return
	}
	ln.mu.Lock()
	defer ln.mu.Unlock()
	if n := len(ln.origins); n == 0 || ln.origins[n-1].instance != instance {
		ln.origins = append(ln.origins, &origin{instance: instance, first: first, refused: map[aof.Seq]bool{}})
	}
	o := ln.origins[len(ln.origins)-1]
	o.first, o.last = min(o.first, first), max(o.last, last)
	rq.placed = append(rq.placed, placed{ln, o, first, last})
	if end := response.Get(wire.EndHeader); end != "" && last > o.durable {
		o.durable, o.end = last, end
	}
}

// originOf returns the parameters that tie a wait to the record which this client appended as seq, and a function to
// call if the server refuses them. If the client got that seq more than once, a wait is about the oldest such record
// whose loss has not been reported yet.
func (ln *lane) originOf(seq aof.Seq) (proof url.Values, refused func()) {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	var o *origin
	for _, one := range ln.origins {
		if one.first <= seq && seq <= one.last && (o == nil || o.refused[seq]) {
			o = one
		}
	}
	if o == nil {
		return nil, func() {}
	}
	if proof = (url.Values{wire.IfHas: {o.end}}); seq > o.durable { // any restart may have lost the record
		proof = url.Values{"life": {o.instance}}
	}
	return proof, func() {
		ln.mu.Lock()
		defer ln.mu.Unlock()
		o.refused[seq] = true
	}
}
