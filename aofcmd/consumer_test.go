package aofcmd

import (
	"context"
	"errors"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// threeOrders is a store whose stream "orders" has the records a, b and c. Only b has the type "paid".
func threeOrders(t *testing.T) *cli {
	t.Helper()
	t.Parallel()
	c := newCLI(t)
	c.okPipe("a\n", "append", "orders")
	c.succeeds("b\n", "append orders --type paid")
	c.okPipe("c\n", "append", "orders")
	return c
}

// succeeds runs a command line and returns its output. It allows notes, such as that of a format upgrade.
func (c *cli) succeeds(stdin, line string) string {
	c.t.Helper()
	r := c.pipe(stdin, strings.Fields(line)...)
	if r.code != exitDone {
		c.t.Fatalf("aof %s: exit code %d, stderr:\n%s", line, r.code, r.stderr)
	}
	return r.stdout
}

// outputs checks the words that a command line prints.
func (c *cli) outputs(line, want string) {
	c.t.Helper()
	if got := strings.Join(strings.Fields(c.succeeds("", line)), " "); got != want {
		c.t.Errorf("aof %s printed %q, want %q", line, got, want)
	}
}

func TestAKeyMakesACommandSafeToRepeat(t *testing.T) {
	t.Parallel()
	everywhere(t, threeOrders, func(t *testing.T, c *cli) {
		const commit = `{"if":[{"stream":"orders","next":6}],"append":[{"stream":"orders","records":[{"data":"f"}]}]}`
		const appendLine, commitLine = "append orders --idempotency-key 1", "commit - --idempotency-key 2"
		c.wantText(c.succeeds("d\ne\n", appendLine), "orders: 2 records appended (seq 4 to 5)")
		c.wantText(c.succeeds(commit, commitLine), "orders: 1 record appended (seq 6)")
		c.wantText(c.succeeds("d\ne\n", appendLine), "already appended", "seq 4 to 5")
		c.wantText(c.succeeds(commit, commitLine), "already appended", "seq 6")
		if got := decode[wire.Appended](t, c.succeeds("d\ne\n", appendLine+" --json")); !got.Repeated || got.First != 4 {
			t.Errorf("the repeated append reports %+v", got)
		}
		if got := decode[wire.Committed](t, c.succeeds(commit, commitLine+" --json")); !got.Repeated {
			t.Errorf("the repeated commit reports %+v", got)
		}
		c.wantFailure(c.pipe("d\n", strings.Fields(appendLine)...), exitDamage, "used before", "new key")
		c.wantFailure(c.pipe("d\ne\n", strings.Fields(appendLine+" --type paid")...), exitDamage, "used before")
		c.wantFailure(c.pipe(commit, "commit", "-", "--idempotency-key", "1"), exitDamage, "used before")
		c.outputs("cat orders", "a b c d e f")
	})
}

func TestAKeyOutlastsTheStartOfAServer(t *testing.T) {
	c := threeOrders(t)
	c.succeeds("d\n", "append orders --idempotency-key k")
	c.embed(nil)
	c.wantText(c.succeeds("d\n", "append orders --idempotency-key k"), "already appended")
}

func TestCatContinuesAtThePositionOfItsConsumer(t *testing.T) {
	t.Parallel()
	everywhere(t, threeOrders, func(_ *testing.T, c *cli) {
		c.outputs("cat orders --consumer m --limit 2", "a b")
		c.outputs("cat orders --consumer m", "c")
		c.outputs("cat orders --consumer m", "")
		c.outputs("cat orders --consumer paid --type paid", "b")
		c.outputs("cat orders --consumer late --last 0", "")
		c.okPipe("d\n", "append", "orders")
		c.outputs("cat orders --consumer paid --type paid", "")
		c.outputs("cat orders --consumer late --last 0", "d") // the start applies only to a new consumer
		c.outputs("cat ord* --consumer all --limit 1", "orders a")
		c.outputs("cat orders --consumer m", "d")
	})
}

// passingLog is a log in which every fetch passes records of other types.
type passingLog struct{ aof.Log }

func (passingLog) Fetch(context.Context, aof.Session) (aof.Fetched, error) {
	return aof.Fetched{To: aof.Position{Place: 1}}, nil
}

func TestCatOfAConsumerEndsBesideAWriterOfOtherTypes(t *testing.T) {
	t.Parallel()
	log := &printingLog{Log: passingLog{}}
	for _, want := range []error{nil, errCaughtUp} {
		if _, err := log.Fetch(t.Context(), aof.Session{}); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestConsumersAreListedResetAndRemoved(t *testing.T) {
	t.Parallel()
	everywhere(t, threeOrders, func(t *testing.T, c *cli) {
		c.outputs("consumer ls", "")
		c.outputs("cat orders --consumer m --limit 1", "a")
		got := decode[wire.Consumer](t, c.ok("consumer", "ls", "--json"))
		if got.Name != "m" || strings.Join(got.Names, " ") != "orders" || got.LagSeconds == 0 || got.Active || got.Stalled {
			t.Errorf("the consumer is %+v", got)
		}
		c.fails(exitUsage, []string{"has not stopped"}, "consumer", "reset", "m", "--continue")
		c.ok("trim", "orders", "--before", "3")
		c.fails(exitDamage, []string{"aof consumer reset m --continue"}, "cat", "orders", "--consumer", "m")
		c.wantText(c.ok("consumer", "ls"), "LAG", "stopped: trimmed")
		for _, to := range []string{"--continue", "--beginning", "--since 1h"} {
			c.succeeds("", "consumer reset m "+to)
			c.outputs("cat orders --consumer m", "c")
		}
		c.okPipe("d\n", "append", "orders")
		c.succeeds("", "consumer reset m --end")
		c.outputs("cat orders --consumer m", "")
		c.wantText(c.ok("consumer", "rm", "m"), "removed")
		c.outputs("consumer ls --json", "")
		for _, line := range []string{"rm m", "reset m --end", "reset m --continue"} {
			c.fails(exitNotFound, []string{"there is no consumer m"}, strings.Fields("consumer "+line)...)
		}
	})
}

func TestCatKeepsTheFilterAndTheHoldOfAConsumer(t *testing.T) {
	c := threeOrders(t)
	c.must(c.embed(nil).SetConsumer(t.Context(), "m", aof.ConsumerOptions{Names: []string{"orders"}, Hold: true}))
	c.okPipe("x\n", "append", "other")
	for _, line := range []string{"other", "orders other", "orders --type paid", "orders --keep-going"} {
		c.fails(exitUsage, []string{"exists with other"}, strings.Fields("cat --consumer m "+line)...)
	}
	c.outputs("cat orders --consumer m", "a b c")
	if got := decode[wire.Consumer](t, c.ok("consumer", "ls", "--json")); !got.Hold {
		t.Errorf("the consumer is %+v", got)
	}
}

func TestAConsumerIsFollowedThroughAServer(t *testing.T) {
	needSignals(t)
	c := threeOrders(t)
	c.fails(exitUsage, []string{"needs a server"}, "cat", "orders", "--consumer", "m", "--follow")
	s := c.serve()
	c.outputs("cat orders --consumer m --limit 2", "a b")
	following := s.away().start("cat", "orders", "--consumer", "m", "--follow")
	got := following.line()
	s.gives(http.StatusCreated, "POST", "/v1/streams/orders/records", "d")
	if got += following.line(); got != "cd" {
		t.Errorf("cat printed %q", got)
	}
	if r := following.signal(os.Interrupt); r.code != interrupted || r.stdout != "" {
		t.Errorf("cat ended with %+v", r)
	}
	c.outputs("cat orders --consumer m", "")
}

func TestMisuseOfKeysAndConsumersChangesNothing(t *testing.T) {
	c := threeOrders(t)
	for line, says := range map[string]string{
		"append orders --idempotency-key=":                            "1 to 255 bytes",
		"append orders --idempotency-key " + strings.Repeat("k", 256): "1 to 255 bytes",
		"append orders --idempotency-key k":                           "at least one record",
		"append orders --idempotency-key k --expect-next 4":           "--expect-next cannot be used",
		"consumer":                              "ls, reset NAME or rm NAME",
		"consumer list":                         "ls, reset NAME or rm NAME",
		"consumer ls m":                         "ls, reset NAME or rm NAME",
		"consumer rm":                           "ls, reset NAME or rm NAME",
		"consumer rm m --end":                   "only for aof consumer reset",
		"consumer reset m":                      "needs one of",
		"consumer reset m --end --beginning":    "needs one of",
		"cat orders --consumer=":                "empty",
		"cat orders --consumer m --from 2":      "--from cannot be used",
		"cat orders --consumer m --last 2":      "--last 0",
		"cat orders --consumer m --find a":      "--find cannot be used",
		"cat orders --consumer m --read-only=1": "--read-only cannot be used",
	} {
		c.fails(exitUsage, []string{says}, strings.Fields(line)...)
	}
	const commit = `{"append":[{"stream":"orders","records":[{"data":"d"}]}]}`
	c.wantFailure(c.pipe(commit, "commit", "-", "--idempotency-key="), exitUsage, "1 to 255 bytes")
	c.outputs("cat orders", "a b c")
	c.outputs("consumer ls", "")
}
