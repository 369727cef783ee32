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

// Right is what a caller may do. Each is for a stream, but for Metrics, Watch and Admin, which are for the store.
type Right uint8

// The rights.
const (
	List    Right = iota + 1 // see that there is a stream
	Read                     // its records
	Append                   // records to it
	Create                   // it
	Trim                     // records from it, and set its limits
	Delete                   // it
	Metrics                  // read them
	Admin                    // change how the store keeps its records, and all that Watch gives
	Watch                    // see how the store is, and what it does
)

var rightNames = [...]string{List: "list", Read: "read", Append: "append", Create: "create", Trim: "trim", Delete: "delete", Metrics: "metrics", Admin: "admin", Watch: "watch"}

// ofStore reports whether the right is for the store and not for a stream.
func (r Right) ofStore() bool { return r == Metrics || r == Admin || r == Watch }

// String is the right in one word, as a Grant has it.
func (r Right) String() string {
	if int(r) < len(rightNames) && r != 0 {
		return rightNames[r]
	}
	return fmt.Sprintf("right %d", uint8(r))
}

// Caller is who sent a request.
type Caller struct {
	Name string // for logs; callers of one name share the limits on requests and memory
	// May reports whether the caller has a right. The stream is "" for the rights on the store.
	May func(right Right, stream string) bool
	// Hint, if set, is added to the answer when a right is missing.
	Hint func(right Right, stream string) string
}

// Everybody is an Options.Allow for handlers that something else protects: whoever reaches them may do everything.
func Everybody(*http.Request) (Caller, error) {
	return Caller{Name: "everybody", May: func(Right, string) bool { return true }}, nil
}

// Grant is a right for streams: those of one name, or with a "*" at its end those whose names begin so. "read:orders",
// "append:logs.*" and "list:*" are grants in text. "metrics", "watch" and "admin" name no stream, and "all" is every right for every stream.
type Grant struct {
	Right  Right // 0 is every right
	Stream string
	Prefix bool // Stream is only the beginning of the names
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
		return Grant{}, fmt.Errorf("%q is no grant: the rights are %s, and all", text, strings.Join(rightNames[1:], ", "))
	case right.ofStore():
		if named {
			return Grant{}, fmt.Errorf("%q is no grant: %s is for the whole store, and names no stream", text, word)
		}
		return Grant{Right: right}, nil
	case !named || stream == "":
		return Grant{}, fmt.Errorf("%q is no grant: it does not say for which streams. %s:orders is for one, %s:logs.* for those whose names begin so, %s:* for all", text, word, word, word)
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

// Covers reports whether the grant gives a right for a stream.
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

// Token is what lets a caller in. The secret itself is not kept: it is random, so that its hash does not give it away.
type Token struct {
	Name    string
	Hash    [sha256.Size]byte // of the secret
	Expires time.Time         // the zero Time is never
	Allow   []Grant
}

// Tokens are those that a handler accepts, in the header "Authorization: Bearer SECRET". They do not change once they are used.
type Tokens struct{ byHash map[[sha256.Size]byte]*Token }

// NewTokens returns the set of some tokens.
func NewTokens(tokens []Token) *Tokens {
	t := &Tokens{byHash: make(map[[sha256.Size]byte]*Token, len(tokens))}
	for i := range tokens {
		t.byHash[tokens[i].Hash] = &tokens[i]
	}
	return t
}

// Allow is an Options.Allow. The secret is looked up by its hash, so that the time which that takes says nothing about other secrets.
func (t *Tokens) Allow(r *http.Request) (Caller, error) {
	header := r.Header.Get("Authorization")
	if header == "" {
		return Caller{}, errors.New("the request has no token: send the header Authorization: Bearer SECRET")
	}
	scheme, secret, _ := strings.Cut(header, " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return Caller{}, errors.New("the header Authorization has to be: Bearer SECRET")
	}
	secret = strings.TrimSpace(secret)
	token := t.byHash[sha256.Sum256([]byte(secret))]
	switch {
	case secret == "":
		return Caller{}, errors.New("the token is empty: the header Authorization has nothing behind Bearer")
	case token == nil:
		return Caller{}, errors.New("the server does not know this token")
	case !token.Expires.IsZero() && !time.Now().Before(token.Expires):
		return Caller{}, fmt.Errorf("the token %q has expired at %s", token.Name, token.Expires.UTC().Format(time.RFC3339))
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
	return slices.ContainsFunc(t.Allow, func(g Grant) bool { return !g.Right.ofStore() && g.Covers(g.Right, stream) })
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
		return problem("forbidden", "this needs the right %q", right)
	}
	return problem("forbidden", "this needs the right %q for stream %q", right, stream)
}
