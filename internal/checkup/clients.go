package checkup

import (
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/aof2/aof/internal/wire"
)

// Refused are the clients whose tokens were refused again and again in the last hour.
type Refused struct {
	Tokens int
	From   string    // the address of the last one
	Why    string    // it was refused
	Last   time.Time // when that was
	Token  string    // the name of its token, if that lacks a right
	Stream string    // that it may not write to; "" if the token itself is refused
}

// renewal is how long before its end a certificate should be another one.
const renewal = 7 * 24 * time.Hour

// Certificate says what is wrong with the one that clients see, "" for nothing. barred is whether it keeps them out already.
func Certificate(leaf *x509.Certificate, now time.Time) (what string, barred bool) {
	switch {
	case now.After(leaf.NotAfter):
		return "the certificate has expired, so clients reject it", true
	case now.Before(leaf.NotBefore):
		return "the certificate is not valid yet, so clients reject it", true
	case now.Add(min(renewal, leaf.NotAfter.Sub(leaf.NotBefore)/5)).After(leaf.NotAfter): // some live for a few days only
		return "the certificate expires soon, and clients will then reject it", false
	}
	return "", false
}

func (s *State) certified() *wire.Finding {
	if s.Certificate == nil {
		return nil
	}
	what, barred := Certificate(s.Certificate, s.Now)
	switch {
	case what == "" && s.Distrust == nil:
		return nil
	case !barred && s.Distrust != nil:
		return &wire.Finding{
			Kind: "certificate", Urgent: !s.appended(), Runbook: "Clients are refused",
			What: "Clients reject the certificate and cannot connect.", Why: s.Distrust.Error(),
			Do: "It must match the host name that clients use, and they must trust it. For a private CA, set `SSL_CERT_FILE`.",
		}
	}
	return &wire.Finding{
		Kind: "certificate", Urgent: barred, What: sentence(what),
		Why: fmt.Sprintf("It is valid from %s to %s.", s.Certificate.NotBefore.UTC().Format(minute), s.Certificate.NotAfter.UTC().Format(minute)),
		Do:  "Replace the certificate files. The server reloads them within seconds.", Runbook: "Clients are refused",
	}
}

// appended reports whether anybody has appended lately. If not, most likely no client gets in.
func (s *State) appended() bool {
	return slices.ContainsFunc(s.History, func(h wire.Sample) bool { return h.Appends > 0 && s.Now.Sub(at(&h)) <= recent })
}

func (s *State) refused() *wire.Finding {
	r := &s.Refused
	if r.Tokens == 0 {
		return nil
	}
	what := "A client is repeatedly refused, so its records are not stored."
	why := r.Why
	do := "Its token is probably mistyped, revoked or expired. Check with `aof token list`, " +
		"or create a new one with `aof token create`. After a restore, copy your saved `tokens.toml` back."
	if r.Stream != "" {
		what = fmt.Sprintf("The token %q may not write to %q, so its client's records are not stored.", r.Token, r.Stream)
		why = fmt.Sprintf("The token %q is refused: %s", r.Token, r.Why)
		do = "Correct the client's token or stream, or add the permission with `aof token change NAME --allow GRANT`. " +
			"Repeat the token's existing grants in that command; `aof token list` shows them."
	}
	if r.Tokens > 1 {
		what = fmt.Sprintf("Clients with %d tokens are repeatedly refused, so their records are not stored.", r.Tokens)
	}
	return &wire.Finding{
		Kind: "refused", What: what, Why: fmt.Sprintf("%s. The last request came from %s, %s ago.", why, r.From, lasting(s.Now.Sub(r.Last))),
		Urgent: !s.appended(), Runbook: "Clients are refused",
		Do: do + " This warning clears when these tokens are accepted, or an hour after their last refusal.",
	}
}

// Kafka is a failure of a Kafka request. Clients retry such requests without telling anybody.
type Kafka struct {
	Request string
	Err     error
	At      time.Time
}

func (s *State) kafkaFails() *wire.Finding {
	if s.Kafka == nil || s.Now.Sub(s.Kafka.At) > latelyIs {
		return nil
	}
	return &wire.Finding{
		Kind: "kafka", Runbook: "Kafka requests fail", Why: Reason(s.Kafka.Err),
		What: fmt.Sprintf("A Kafka %s request has failed. Its client may be retrying silently.", s.Kafka.Request),
		Do:   "Remove the cause; the clients then continue by themselves. This warning clears after two minutes.",
	}
}
