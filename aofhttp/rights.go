package aofhttp

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Right is a permission. Metrics, Watch and Admin apply to the whole store, Consume to a consumer, and the others to a
// stream.
type Right uint8

// The permissions.
const (
	List    Right = iota + 1 // see that a stream exists
	Read                     // read its records
	Append                   // append records to it
	Create                   // create it
	Trim                     // trim it, and set its retention limits
	Delete                   // delete it
	Metrics                  // read the metrics
	Admin                    // run maintenance operations; includes Watch
	Watch                    // see the store's status and events
	Consume                  // create, run, reset and delete the consumer of that name
)

var rightNames = [...]string{
	List: "list", Read: "read", Append: "append", Create: "create", Trim: "trim", Delete: "delete",
	Metrics: "metrics", Admin: "admin", Watch: "watch", Consume: "consume",
}

// ofStore reports whether the right is for the store and not for a stream.
func (r Right) ofStore() bool { return r == Metrics || r == Admin || r == Watch }

// String returns the name of the permission, as used in a Grant.
func (r Right) String() string {
	if int(r) < len(rightNames) && r != 0 {
		return rightNames[r]
	}
	return fmt.Sprintf("right %d", uint8(r))
}

// Caller is the authenticated sender of a request.
type Caller struct {
	Name string // for logs; callers of one name share the limits on requests and memory
	// May reports whether the caller has a permission. The stream is "" for store-wide permissions.
	May func(right Right, stream string) bool
	// Hint, if set, returns text to add to the response when a permission is missing.
	Hint func(right Right, stream string) string
}

// Everybody is an Options.Allow that grants every permission. Use it only if access is restricted by other means.
func Everybody(*http.Request) (Caller, error) {
	return Caller{Name: "everybody", May: func(Right, string) bool { return true }}, nil
}

// Grant gives a permission for one stream, or for a prefix that ends in "*". Examples are "read:orders",
// "append:logs.*" and "list:*". "metrics", "watch" and "admin" take no stream, and "all" grants everything.
type Grant struct {
	Right  Right // 0 means every permission
	Stream string
	Prefix bool // Stream is a prefix
}

// ParseGrant reads a grant from its text.
func ParseGrant(text string) (Grant, error) {
	word, stream, named := strings.Cut(text, ":")
	if word == "all" && !named {
		return Grant{Prefix: true}, nil
	}
	right := Right(max(0, slices.Index(rightNames[:], word)))
	switch {
	case word == "" || right == 0:
		return Grant{}, fmt.Errorf("invalid grant %q: the permissions are %s, and all", text,
			strings.Join(rightNames[1:], ", "))
	case right.ofStore():
		if named {
			return Grant{}, fmt.Errorf("invalid grant %q: %s applies to the whole store and takes no stream name", text, word)
		}
		return Grant{Right: right}, nil
	case !named || stream == "":
		return Grant{}, fmt.Errorf("invalid grant %q: it names no streams. Use %s:orders for one stream, "+
			"%s:logs.* for a prefix, or %s:* for all", text, word, word, word)
	}
	stream, prefix := strings.CutSuffix(stream, "*")
	return Grant{Right: right, Stream: stream, Prefix: prefix}, nil
}

// String is the text that ParseGrant reads.
func (g Grant) String() string {
	switch {
	case g.Right == 0:
		return "all"
	case g.Right.ofStore():
		return g.Right.String()
	case g.Prefix:
		return g.Right.String() + ":" + g.Stream + "*"
	}
	return g.Right.String() + ":" + g.Stream
}

// Covers reports whether the grant gives a permission for a stream.
func (g Grant) Covers(right Right, stream string) bool {
	switch {
	case g.Right == 0:
		return true
	case g.Right == Admin && right == Watch:
		return true
	case g.Right != right:
		return false
	case g.Prefix:
		return strings.HasPrefix(stream, g.Stream)
	}
	return g.Stream == stream
}

// Token authenticates a caller. Only a hash of its random secret is kept.
type Token struct {
	Name    string
	Hash    [sha256.Size]byte // of the secret
	Expires time.Time         // the zero Time means never
	Allow   []Grant
}

// Tokens is an immutable set of tokens, which clients present in the header "Authorization: Bearer SECRET".
type Tokens struct{ byHash map[[sha256.Size]byte]*Token }

// NewTokens returns a set of the given tokens.
func NewTokens(tokens []Token) *Tokens {
	t := &Tokens{byHash: make(map[[sha256.Size]byte]*Token, len(tokens))}
	for i := range tokens {
		t.byHash[tokens[i].Hash] = &tokens[i]
	}
	return t
}

// Allow is an Options.Allow. It looks the secret up by hash, so its timing reveals nothing about other secrets.
func (t *Tokens) Allow(r *http.Request) (Caller, error) {
	header := r.Header.Get("Authorization")
	if header == "" {
		return Caller{}, errors.New("the request has no token: send the header Authorization: Bearer SECRET")
	}
	scheme, secret, _ := strings.Cut(header, " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return Caller{}, errors.New("the Authorization header must have the form Bearer SECRET")
	}
	secret = strings.TrimSpace(secret)
	token := t.byHash[sha256.Sum256([]byte(secret))]
	switch {
	case secret == "":
		return Caller{}, errors.New("the token is empty: the Authorization header has nothing after Bearer")
	case token == nil:
		return Caller{}, errors.New("the server does not know this token")
	case !token.Expires.IsZero() && !time.Now().Before(token.Expires):
		return Caller{}, fmt.Errorf("the token %q has expired (at %s)", token.Name, token.Expires.UTC().Format(time.RFC3339))
	}
	return Caller{Name: token.Name, May: token.may}, nil
}

func (t *Token) may(right Right, stream string) bool {
	for i := range t.Allow {
		if t.Allow[i].Covers(right, stream) {
			return true
		}
	}
	return right == List && stream != "" && t.names(stream)
}

// names reports whether the token has any right for a stream: then it also sees that there is one.
func (t *Token) names(stream string) bool {
	return slices.ContainsFunc(t.Allow, func(g Grant) bool {
		return !g.Right.ofStore() && g.Right != Consume && g.Covers(g.Right, stream)
	})
}

// unknownCaller is the answer where Options.Allow lets nobody in.
func unknownCaller(err error) error {
	var p *Problem
	if errors.As(err, &p) {
		return p
	}
	return problem("token", "%v", err)
}

func forbidden(right Right, stream string) *Problem {
	if stream == "" {
		return problem("forbidden", "this requires the permission %q", right)
	}
	if right == Consume {
		return problem("forbidden", "this requires the permission %q for consumer %q", right, stream)
	}
	return problem("forbidden", "this requires the permission %q for stream %q", right, stream)
}
