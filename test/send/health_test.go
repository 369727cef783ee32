package send_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
)

const day = 24 * time.Hour

// problem returns the text of the node's health check of a kind, or "".
func (n *node) problem(kind string) string {
	r, err := http.NewRequestWithContext(n.t.Context(), http.MethodGet, address+"/v1/store", nil)
	check(n.t, err)
	res, err := n.RoundTrip(r)
	check(n.t, err)
	defer res.Body.Close()
	var now struct{ Findings []struct{ Kind, What string } }
	check(n.t, json.NewDecoder(res.Body).Decode(&now))
	for _, f := range now.Findings {
		if f.Kind == kind {
			return f.What
		}
	}
	return ""
}

func (n *node) sendAs(name string, to *node) {
	_, err := n.trySend(to, aofclient.SendOptions{Name: name})
	check(n.t, err)
}

func TestAServerReportsAGapForADay(t *testing.T) {
	t.Parallel()
	between(t, func(t *testing.T, till, centre *node) {
		till.add("a\x1b", "1").sendAs("till-7", centre)
		equal(t, "without a gap", centre.problem("sender-gap"), "")
		check(t, till.add("a\x1b", "2 3").stream("a\x1b").TrimBefore(t.Context(), 4))
		till.sendAs("till-7", centre)
		want := `Records from sender "till-7" are missing from stream "a\x1b": its seq 2 to 3.`
		equal(t, "with a gap", centre.problem("sender-gap"), want)
		equal(t, "after a restart", centre.restart().problem("sender-gap"), want)
		pass(day + time.Minute)
		equal(t, "a day later", centre.problem("sender-gap"), "")

		check(t, till.add("a\x1b", "4").stream("a\x1b").TrimBefore(t.Context(), 5))
		till.sendAs("till-7", centre)
		equal(t, "when it grows", centre.problem("sender-gap"), strings.Replace(want, "to 3", "to 4", 1))
	})
}

func TestAServerReportsASilentSender(t *testing.T) {
	t.Parallel()
	between(t, func(t *testing.T, till, centre *node) {
		idle := newNode(t, nil).add("b", "1")
		till.add("a", "1").sendAs("till-7", centre)
		for range 3 {
			equal(t, "a daily sender", strings.Contains(centre.problem("sender-silent"), "idle"), false)
			idle.sendAs("idle", centre)
			pass(day)
		}
		want := `Sender "till-7" has been silent for 3 days.`
		equal(t, "silent", centre.problem("sender-silent"), want)
		equal(t, "after a restart", centre.restart().problem("sender-silent"), want)
		till.sendAs("till-7", centre)
		equal(t, "when it is back", centre.problem("sender-silent"), "")
		pass(2 * day)
		want = `Sender "idle" has been silent for 3 days. This affects 2 senders in all.`
		equal(t, "both", centre.problem("sender-silent"), want)
		pass(30 * day)
		equal(t, "retired", centre.problem("sender-silent"), "")
	})
}

func TestASenderThatHasChangedIsNotSilent(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(till, centre *node){
		"its name": func(till, centre *node) { till.add("a", "2").sendAs("renamed", centre) },
		"its disk": func(till, centre *node) { newNode(till.t, nil).add("a", "2").sendAs("till-7", centre) },
		"its token": func(till, centre *node) {
			centre.grant("all")
			till.add("b", "1").sendAs("till-7", centre)
		},
	} {
		t.Run(name, func(t *testing.T) {
			between(t, func(t *testing.T, till, centre *node) {
				till.add("a", "1").sendAs("till-7", centre)
				pass(2 * day)
				change(till, centre)
				equal(t, "silent", centre.problem("sender-silent"), "")
			})
		})
	}
}

func TestAServerReportsThatItCannotCheckItsSenders(t *testing.T) {
	t.Parallel()
	between(t, func(t *testing.T, till, centre *node) {
		till.add("a", "1").send(centre)
		till.add("a", "2").send(centre)
		centre.harm(`{"key"`)
		centre.serve(aofhttp.Options{})
		equal(t, "unchecked", centre.problem("unchecked"), "The senders could not be checked.")
	})
}

func TestAServerReportsASenderThatLacksARight(t *testing.T) {
	t.Parallel()
	between(t, func(t *testing.T, till, centre *node) {
		centre.setLine(func(r *http.Request, pass func() *http.Response) (*http.Response, error) {
			r.Header.Set("Authorization", "Bearer secret")
			return pass(), nil
		})
		centre.grant("watch", "append:a", "create:a")
		till.add("a", "1").add("b", "1").keepSending(centre, aofclient.SendOptions{})
		pass(20 * time.Minute)
		equal(t, "refused", strings.Contains(centre.problem("refused"), `"till" may not write to "b"`), true)
		centre.grant("all")
		pass(6 * time.Minute)
		equal(t, "with the right", centre.problem("refused"), "")
	})
}
