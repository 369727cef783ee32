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
		return "the certificate has expired, and clients refuse it", true
	case now.Before(leaf.NotBefore):
		return "the certificate is not valid yet, and clients refuse it", true
	case now.Add(min(renewal, leaf.NotAfter.Sub(leaf.NotBefore)/5)).After(leaf.NotAfter): // some live for a few days only
		return "the certificate expires soon, and clients will refuse it", false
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
			Kind: "certificate", Urgent: !s.appended(), What: "Clients refuse the certificate, and send nothing.", Why: s.Distrust.Error(),
			Do:      "It has to be for the name that they connect to, and they have to trust it: `SSL_CERT_FILE` names one of your own there.",
			Runbook: "Clients are refused",
		}
	}
	return &wire.Finding{
		Kind: "certificate", Urgent: barred, What: sentence(what),
		Why: fmt.Sprintf("It is valid from %s to %s.", s.Certificate.NotBefore.UTC().Format(minute), s.Certificate.NotAfter.UTC().Format(minute)),
		Do:  "Put a new one in the place of its files. The server reads it by itself within seconds.", Runbook: "Clients are refused",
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
	what := "A client is refused again and again, and what it sends does not arrive."
	why := r.Why
	do := "Most likely its token is mistyped, revoked or expired: `aof token list` shows those that there are, and `aof token create` makes a new one. " +
		"After a restore, put `tokens.toml` back from where you keep it."
	if r.Stream != "" {
		what = fmt.Sprintf("A client with the token %q may not write to %q, and what it sends does not arrive.", r.Token, r.Stream)
		why = fmt.Sprintf("The token %q is refused: %s", r.Token, r.Why)
		do = "If the client has the wrong token or stream, put that right. Otherwise give the token the right, with `aof token change NAME --allow GRANT`. " +
			"Name the grants that it is to keep too: `aof token list` shows them."
	}
	if r.Tokens > 1 {
		what = fmt.Sprintf("Clients with %d tokens are refused again and again, and what they send does not arrive.", r.Tokens)
	}
	return &wire.Finding{
		Kind: "refused", What: what, Why: fmt.Sprintf("%s. The last request came from %s, %s ago.", why, r.From, lasting(s.Now.Sub(r.Last))),
		Urgent: !s.appended(), Runbook: "Clients are refused",
		Do: do + " This message ends when these tokens get in, or an hour after their last refusal.",
	}
}
