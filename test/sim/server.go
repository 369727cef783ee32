package sim

import (
	"bytes"
	"strings"

	"github.com/aof2/aof/object/objecttest"
)

// Server is what the server of a bucket does not do in a life, though it takes the headers that ask for it.
type Server uint8

// The servers.
const (
	Honest      Server = iota
	NoCondition        // it puts whatever is there
	NoChecksum         // it takes whatever arrives
	NoDelete           // it forbids deletes
	servers
)

var serverNames = [servers]string{"honest", "no-condition", "no-checksum", "no-delete"}

// probeKey is the prefix of the only objects that may change where conditions mean nothing.
const probeKey = "probe/claim"

// serve makes the bucket that of the life's server.
func (l *life) serve() {
	c := l.plan.Cloud
	if c == nil || c.Server == Honest {
		return
	}
	if c.Server == NoCondition {
		l.bucket.lose() // what an earlier life has sent asks for conditions too
		l.served = l.bucket.objects.Clone()
	}
	l.bucket.objects.Behave(objecttest.Server{
		IgnoresConditions: c.Server == NoCondition, IgnoresChecksums: c.Server == NoChecksum, NoDelete: c.Server == NoDelete,
	})
	l.Report.branch("bucket: " + serverNames[c.Server])
}

// leave ends that, and reports a store that changed a bucket where conditions mean nothing: it may be another's by now,
// and nothing there would have said so.
func (l *life) leave() *Violation {
	l.bucket.objects.Behave(objecttest.Server{})
	if l.served == nil {
		return nil
	}
	is, was := l.bucket.objects, l.served
	for _, key := range append(is.Keys(), was.Keys()...) {
		now, there := is.Data(key)
		before, had := was.Data(key)
		if !strings.HasPrefix(key, probeKey) && (there != had || !bytes.Equal(now, before)) {
			return violation("careless", "%s was changed, in a bucket whose server honours no conditions", key)
		}
	}
	return nil
}
