package aofcmd

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/aof2/aof/internal/wire"
)

// The situations of the runbook that are about a pair. The machine of the person on call is "here", the other "there".

// joins starts this machine with the command of the section.
func (o *onCall) joins(command string, flags ...string) {
	o.t.Helper()
	o.puts("15s", shortLease)
	words := append([]string{"exec", o.take(o.part, command), "--json --listen 127.0.0.1:0 --name here"}, flags...)
	o.service = o.serveBy(o.shell(strings.Join(words, " ")))
}

// there starts the other machine.
func (o *onCall) there(flags ...string) *served {
	return o.other("there").machine("there", o.bucket, flags...)
}

// findsAmong waits for a finding. A pair has some that last for minutes, such as that of a takeover.
func (o *onCall) findsAmong(kind string, wanted bool) {
	o.t.Helper()
	o.until(func() error {
		if got := o.findings(); slices.Contains(got, kind) != wanted {
			return fmt.Errorf("the program finds %q; wanted %s: %v", got, kind, wanted)
		}
		return nil
	})
}

func (o *onCall) withoutBucket() (back func()) {
	o.must(os.Rename(o.at("bucket"), o.at("elsewhere")))
	return func() { o.must(os.Rename(o.at("elsewhere"), o.at("bucket"))) }
}

// lapses has this machine lead until its lease runs out.
func (o *onCall) lapses() (back func()) {
	o.uses("bucket/orders")
	o.service = o.machine("here", o.bucket)
	o.service.becomes(wire.RoleLeads)
	o.appends("orders", "1\n", "--ack", "bucket")
	o.ok2("upload")
	back = o.withoutBucket()
	o.findsAmong("lapsed", true)
	o.fails(exitUnavailable, []string{"lease", "expired"}, "trim", "orders", "--before", "2")
	o.fails(exitUnavailable, []string{"lease", "expired"}, "append", "orders", "--lock-wait", "0")
	return back
}

func aLapsedLease(o *onCall) {
	o.lapses()()
	o.types("aof probe")
	o.findsAmong("lapsed", false)
	o.appends("orders", "2\n")
	o.types("aof upload")
	o.restores("1\n2\n")
}

func goingOnAlone(o *onCall) {
	back := o.lapses()
	o.service.kill()
	o.joins("aof serve --lease none")
	o.appends("orders", "2\n")
	back()
	o.types("aof upload")
	o.stop()
	o.appends("orders", "3\n") // it is an ordinary store again
	o.has("orders", "1\n2\n3\n")
}

func noFollower(o *onCall) {
	o.uses("bucket/orders")
	leader := o.there("--lease", "1h")
	leader.becomes(wire.RoleLeads)
	o.wantText(leader.c.ok2("top"), "failover is not possible", "appends stop if the bucket is unreachable")
	o.quoted(o.ends(exitUnavailable, "aof top").stderr, "no program is serving")
	o.joins("aof serve")
	o.service.becomes(wire.RoleFollows)
	o.finds()
	o.wantText(o.types("aof top"), "there leads", "and can take over")
	back := o.withoutBucket()
	o.findsAmong("follower-stuck", true)
	o.quoted(o.types("aof top"), "could not take over")
	back()
	o.types("aof probe")
	o.findsAmong("follower-stuck", false)
}

func aTakeover(o *onCall) {
	o.uses("bucket/orders")
	leader := o.there("--lease", "6s")
	leader.becomes(wire.RoleLeads)
	leader.c.okPipe("1\n", "append", "orders", "--ack", "bucket")
	o.joins("aof serve")
	o.service.becomes(wire.RoleFollows)
	o.quoted(o.ends(exitUnavailable, "aof promote").stderr, "is still running")
	leader.kill()
	o.until(func() error { // the last renewal is a sign of life for a while
		if r := o.finish(o.shell("aof promote")); r.code != exitDone {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	o.findsAmong("takeover", true)
	o.appends("orders", "2\n")
	o.has("orders", "1\n2\n")
}

func keptRecords(o *onCall) {
	o.uses("bucket/orders")
	o.service = o.machine("here", o.bucket, "--upload-every", "1h")
	o.service.becomes(wire.RoleLeads)
	o.appends("orders", "1\n", "--ack", "bucket")
	other := o.there()
	o.appends("orders", "2\n")
	o.service.kill()
	other.becomes(wire.RoleLeads)
	o.service = o.machine("here", o.bucket)
	o.findsAmong("kept", true)
	o.puts("URL", other.URL)
	o.wantText(o.types("aof kept"), "orders")
	o.wantText(o.types("aof kept print"), "2")
	o.types("aof kept append")
	o.types("rm -r")
	o.findsAmong("kept", false)
	if got := other.c.ok("cat", "orders"); got != "1\n2\n" {
		o.t.Errorf("the leader has %q", got)
	}
}
