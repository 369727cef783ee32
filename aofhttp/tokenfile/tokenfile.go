// Package tokenfile authenticates requests with the tokens that `aof token create` writes to a file.
//
//	tokens, err := tokenfile.Open(filepath.Join(dir, tokenfile.Name), nil)
//	h, err := aofhttp.New(store, aofhttp.Options{Allow: tokens.Allow})
//
// It hides the file's format, which holds only hashes of the secrets, and picks up changes within seconds.
package tokenfile

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pelletier/go-toml/v2"

	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/reload"
)

// Files in the directory of a store.
const (
	Name      = "tokens.toml" // the tokens
	FirstName = "first.token" // the secret of the first one
)

// Options configure a File. The zero value is valid.
type Options struct {
	// RemoteAdmin enables the trim, delete and admin permissions of tokens. Without it, those operations are available
	// only on the socket of aofhttp.ServeLocal.
	RemoteAdmin bool
	// Logger, if set, receives audit lines and read errors. After a read error, the previous tokens remain in effect.
	Logger *slog.Logger
}

// File holds the current tokens of a token file. It is safe for concurrent use, and need not be closed.
type File struct {
	o      Options
	tokens *reload.Value[*aofhttp.Tokens]

	mu     sync.Mutex
	last   []Token // that were read
	digest string  // of these
}

// Open reads a token file. While the file does not exist, every request is refused.
func Open(path string, o *Options) (*File, error) {
	f := &File{}
	if o != nil {
		f.o = *o
	}
	say := func(err error) {
		if f.o.Logger != nil {
			f.o.Logger.Error("the tokens cannot be read; the previous tokens remain in effect", "error", err)
		}
	}
	var err error
	if f.last, err = Read(path); err != nil { // they are no news
		return nil, err
	}
	if f.tokens, err = reload.New(func() (*aofhttp.Tokens, error) { return f.read(path) }, say, path); err != nil {
		return nil, err
	}
	return f, nil
}

// audit says in the log which tokens were changed. Who did that is not known: somebody who may write the file.
func (f *File) audit(tokens []Token) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.o.Logger == nil {
		return
	}
	find := func(all []Token, t *Token) *Token {
		if i := slices.IndexFunc(all, func(o Token) bool { return o.SHA256 == t.SHA256 }); i >= 0 {
			return &all[i]
		}
		return nil
	}
	for i := range tokens {
		t := &tokens[i]
		if was := find(f.last, t); was == nil {
			f.o.Logger.Info("audit: a token was created", "token", t.Name, "allow", t.says())
		} else if was.Name != t.Name || was.says() != t.says() {
			f.o.Logger.Info("audit: a token was changed", "token", t.Name, "allow", t.says(), "was", was.Name, "was_allowed", was.says())
		}
	}
	for i := range f.last {
		if was := &f.last[i]; find(tokens, was) == nil {
			f.o.Logger.Info("audit: a token was revoked", "token", was.Name, "was_allowed", was.says())
		}
	}
	f.last = tokens
}

// says is what a token is good for, in a line.
func (t *Token) says() string {
	text := strings.Join(t.Allow, " ")
	if !t.Expires.IsZero() {
		text += " until " + t.Expires.UTC().Format(time.RFC3339)
	}
	return text
}

// Reload rereads the file now. Otherwise, a new token is detected on first use, and other changes within seconds.
func (f *File) Reload() { f.tokens.Reload() }

// Digest is an aof.Options.AccessDigest. It changes with the secrets, rights and expiry times of the tokens, but not
// with their names or their order. It has only 16 bits, and they depend on all secrets together, so it cannot confirm
// a guess. In return, one in 65,536 differences goes unnoticed.
func (f *File) Digest() string {
	f.tokens.Get() // which notices a change
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.digest
}

func digestOf(tokens []aofhttp.Token) string {
	var lines []string
	for _, t := range tokens {
		for _, g := range t.Allow {
			lines = append(lines, fmt.Sprintf("%x %d %d %t %q", t.Hash, t.Expires.Unix(), g.Right, g.Prefix, g.Stream))
		}
	}
	slices.Sort(lines)
	sum := sha256.Sum256([]byte(strings.Join(slices.Compact(lines), "\n")))
	return hex.EncodeToString(sum[:2])
}

// Allow is an aofhttp.Options.Allow.
func (f *File) Allow(r *http.Request) (aofhttp.Caller, error) {
	caller, err := f.tokens.Get().Allow(r)
	if err != nil && r.Header.Get("Authorization") != "" { // the token may be new
		caller, err = f.tokens.Fresh().Allow(r)
	}
	if err != nil || f.o.RemoteAdmin {
		return caller, err
	}
	may := caller.May
	caller.May = func(right aofhttp.Right, stream string) bool { return !removes(right) && may(right, stream) }
	caller.Hint = func(right aofhttp.Right, stream string) string {
		if removes(right) && may(right, stream) { // else it is the token that lacks it
			return ", which applies only on the store's local socket, or if the server was started with --remote-admin"
		}
		return ""
	}
	return caller, nil
}

// removes reports whether a right counts only with Options.RemoteAdmin. Requests from the machine of the store are no exception: behind a proxy,
// all of them come from there.
func removes(right aofhttp.Right) bool {
	return right == aofhttp.Trim || right == aofhttp.Delete || right == aofhttp.Admin
}

// read reads a file of tokens for a handler.
func (f *File) read(path string) (*aofhttp.Tokens, error) {
	tokens, err := Read(path)
	if err != nil {
		return nil, err
	}
	parsed := make([]aofhttp.Token, len(tokens))
	for i := range tokens {
		if parsed[i], err = tokens[i].parse(); err != nil {
			return nil, err
		}
	}
	f.audit(tokens)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.digest = digestOf(parsed)
	return aofhttp.NewTokens(parsed), nil
}

// mostTokensBytes is the size of the largest file of tokens: room for ten thousand.
const mostTokensBytes = 4 << 20

// Token is an entry of a token file. It does not contain the secret.
type Token struct {
	Name    string    `toml:"name" json:"name"`
	SHA256  string    `toml:"sha256" json:"-"`
	Expires time.Time `toml:"expires,omitempty" json:"expires,omitzero"`
	Allow   []string  `toml:"allow" json:"allow"`
}

// file is the whole file.
type file struct {
	Token []Token `toml:"token"`
}

// Read returns the tokens in a file, or none if the file does not exist.
func Read(path string) ([]Token, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil && info.Size() > mostTokensBytes {
		return nil, fmt.Errorf("%s has %d bytes, which is too large for a token file", path, info.Size())
	}
	if err != nil {
		return nil, fmt.Errorf("read the tokens: %w", err)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the tokens: %w", err)
	}
	return parseFile(path, b)
}

// parseFile reads what stands in the file of that path.
func parseFile(path string, b []byte) ([]Token, error) {
	var f file
	dec := toml.NewDecoder(bytes.NewReader(bytes.TrimPrefix(b, []byte("\xef\xbb\xbf")))).DisallowUnknownFields()
	if err := dec.Decode(&f); err != nil {
		var wrong *toml.DecodeError
		if errors.As(err, &wrong) {
			line, _ := wrong.Position()
			return nil, fmt.Errorf("%s, line %d: %s", path, line, wrong.Error())
		}
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for i, t := range f.Token {
		if _, err := t.parse(); err != nil {
			return nil, fmt.Errorf("%s: token %d, %q: %w", path, i+1, t.Name, err)
		}
	}
	return f.Token, nil
}

// parse checks what the file says.
func (t *Token) parse() (aofhttp.Token, error) {
	parsed := aofhttp.Token{Name: t.Name, Expires: t.Expires}
	hash, err := hex.DecodeString(t.SHA256)
	if err != nil || len(hash) != sha256.Size {
		return parsed, errors.New("sha256 is not the SHA-256 of a secret in 64 hexadecimal digits")
	}
	copy(parsed.Hash[:], hash)
	if t.Name == "" {
		return parsed, errors.New("it has no name")
	}
	for _, text := range t.Allow {
		g, err := aofhttp.ParseGrant(text)
		if err != nil {
			return parsed, err
		}
		parsed.Allow = append(parsed.Allow, g)
	}
	return parsed, nil
}

// ErrExists reports that a token with that name already exists.
var ErrExists = errors.New("a token with this name already exists")

// ErrMissing reports that there is no token with that name.
var ErrMissing = errors.New("there is no token with this name")

// Create adds a token to a file and returns its secret, which is not stored.
func Create(path string, t Token) (secret string, err error) {
	secret = newSecret()
	hash := sha256.Sum256([]byte(secret))
	t.SHA256 = hex.EncodeToString(hash[:])
	if _, err := t.parse(); err != nil {
		return "", err
	}
	return secret, edit(path, func(tokens []Token) ([]Token, error) {
		if slices.ContainsFunc(tokens, func(o Token) bool { return o.Name == t.Name }) {
			return nil, ErrExists
		}
		return append(tokens, t), nil
	})
}

// Change modifies a token's name, permissions or expiry time. Its secret stays the same.
func Change(path, name string, change func(*Token)) error {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return ErrMissing // and nothing is made to look into
	}
	return edit(path, func(tokens []Token) ([]Token, error) {
		i := slices.IndexFunc(tokens, func(t Token) bool { return t.Name == name })
		if i < 0 {
			return nil, ErrMissing
		}
		t := tokens[i]
		change(&t)
		t.SHA256 = tokens[i].SHA256
		if _, err := t.parse(); err != nil {
			return nil, err
		}
		if t.Name != name && slices.ContainsFunc(tokens, func(o Token) bool { return o.Name == t.Name }) {
			return nil, ErrExists
		}
		tokens[i] = t
		return tokens, nil
	})
}

// Revoke removes a token from a file.
func Revoke(path, name string) error {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return ErrMissing // and nothing is made to look into
	}
	return edit(path, func(tokens []Token) ([]Token, error) {
		rest := slices.DeleteFunc(slices.Clone(tokens), func(t Token) bool { return t.Name == name })
		if len(rest) == len(tokens) {
			return nil, ErrMissing
		}
		return rest, nil
	})
}

// newSecret returns 32 random bytes, as a word that begins like no other kind of secret, so that those who look for leaked ones find it.
func newSecret() string {
	var b [32]byte
	_, _ = rand.Read(b[:]) // it never fails
	return "aof_" + base64.RawURLEncoding.EncodeToString(b[:])
}

// Keep writes content as the token file at path, for example in a backup. An existing file is left unchanged.
func Keep(path string, content []byte) error {
	return fsys.Edit(path, func(old []byte) ([]byte, error) {
		if old != nil {
			return old, nil
		}
		return content, nil
	})
}

const tokensHead = `# Who may use this store over HTTP. aof token create, change and revoke change this file; the server reads it again
# when it has changed. A secret is in no file: sha256 is its hash.

`

// edit changes the tokens in a file, which whoever else does that waits for.
func edit(path string, change func([]Token) ([]Token, error)) error {
	return fsys.Edit(path, func(old []byte) ([]byte, error) {
		tokens, err := parseFile(path, old)
		if err != nil {
			return nil, err
		}
		if tokens, err = change(tokens); err != nil {
			return nil, err
		}
		b, err := toml.Marshal(file{tokens})
		return append([]byte(tokensHead), b...), err
	})
}

// First creates the token file if it does not exist, with one token that has every permission. It writes the secret to
// a file in dir that only the owner can read, and returns that file's path, or "" if there were tokens already.
func First(dir, path string) (secret string, err error) {
	if _, err := os.Lstat(path); err == nil {
		return "", nil
	}
	word, err := Create(path, Token{Name: "first", Allow: []string{"all"}})
	if err != nil {
		return "", err
	}
	secret = filepath.Join(dir, FirstName)
	if err := fsys.WriteSecret(secret, []byte(word+"\n")); err != nil {
		return "", errors.Join(err, os.Remove(path)) // or nobody would ever know the token
	}
	return secret, nil
}
