package aofcmd

import (
	"os"
	"testing"

	"github.com/aof2/aof/internal/wire"
)

// aLostDiskInAPair is the runbook's situation of a follower that has lost its disk.
func aLostDiskInAPair(o *onCall) {
	o.uses("bucket/orders")
	leader := o.there()
	leader.becomes(wire.RoleLeads)
	leader.c.okPipe("1\n", "append", "orders", "--ack", "bucket")
	o.wantText(o.types("aof restore --from $AOF_COLD --dry-run"), "would be refused", "there is the leader")
	o.quoted(o.ends(exitUnavailable, "aof restore --from $AOF_COLD --dir").stderr, "is renewing its lease")
	o.wantText(o.ok("restore", "--if-needed", "--from", fileURL(o.bucket)), "has a lease")
	o.fails(exitUsage, []string{"the same --lease"}, "serve", "--listen", "none")
	o.joins("aof serve", "--lease", shortLease)
	o.service.becomes(wire.RoleFollows)
	leader.c.okPipe("2\n", "append", "orders", "--ack", "bucket")
	leader.stop()
	o.service.becomes(wire.RoleLeads)
	o.has("orders", "1\n2\n")
}

func TestRestoreWaitsForALeaseUnlessForced(t *testing.T) {
	t.Parallel()
	for _, lease := range []string{"1s", "1h"} {
		former, c, bucket := newCLI(t), newCLI(t), t.TempDir()
		leader := former.machine("former", bucket, "--lease", lease)
		leader.becomes(wire.RoleLeads)
		former.okPipe("1\n", "append", "orders", "--ack", "bucket")
		args, note := []string{"restore", "--from", fileURL(bucket), "--force"}, "--force fences it"
		if lease == "1s" {
			leader.kill()
			args, note = args[:3], "waiting for the lease of former"
		}
		r := c.run(args...)
		c.wantText(r.stderr, note)
		if _, err := os.Stat(c.dir); r.code != exitDone || err != nil || c.ok2("cat", "orders") != "1\n" {
			t.Errorf("with a lease of %s: %+v, %v", lease, r, err)
		}
	}
}
