package object

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Probe says what works with a store.
type Probe struct {
	Write    bool // objects can be put
	Read     bool // and read, in whole and in part, with the same content
	IfAbsent bool // a put with IfAbsent is refused if the object exists, also if several are sent at once
	IfMatch  bool // a put with IfMatch is refused if the version is another one, also if several are sent at once
	Checksum bool // the store refuses bytes that do not match their checksum, and reports the checksum later
	Delete   bool // deleted objects are gone

	// MarksCount says that the key of a deleted object is taken: a put with IfAbsent is refused, although there is nothing to
	// read. So do some servers in a bucket that keeps versions. A log gets along with that, so OK does not ask for it.
	MarksCount bool

	// Stale says that a get or a head has shown the old object after a put had replaced it. That fails the step "fresh".
	Stale bool

	// These findings fail no step, so OK ignores them. Limitations describes their consequences.
	ListFails       bool // a listing was refused
	ListLags        bool // a listing lacked an object that could already be read
	HidesAbsent     bool // reading an absent object is ErrDenied instead of ErrNotFound
	CachesAbsent    bool // an object was still ErrNotFound after it had been created
	MatchesAbsent   bool // a put with IfMatch succeeds although there is no object
	NeedsConditions bool // with MarksCount: a put without a condition is refused
	RefusesEmpty    bool // a put of an empty object is refused

	// Step is the first of "write", "read", "if absent", "if match", "fresh", "checksum", "delete" that failed, or "".
	Step   string
	Err    error  // the error there; nil if the store reported success but did something else
	Advice string // what to do about it
}

// OK reports whether every step has passed. A store that is not OK may still be Usable.
func (p Probe) OK() bool { return p.Step == "" }

// String says what works, or what does not, with the advice.
func (p Probe) String() string {
	if p.OK() {
		return strings.Join(append([]string{works}, p.Limitations()...), "; ")
	}
	s := fmt.Sprintf("%s does not work: %s", p.Step, p.Advice)
	if p.Err != nil {
		s += fmt.Sprintf(" (%v)", p.Err)
	}
	return s
}

const (
	works      = "writes, reads, put-if-absent, put-if-match, checksums, and deletes work"
	marksCount = "the bucket keeps versions, and its server cannot create an object where one was deleted, so " +
		"before another log uses the same prefix, delete all versions and delete markers below it"
)

// ProbeStore tests a store with a small object below prefix, which it deletes again. It returns an error only if the
// test says nothing about the store: an error of the context, or ErrUnavailable. Then try again later.
//
// Without IfAbsent and IfMatch, two processes cannot share a bucket safely. Without Checksum, read back what was put
// before you remove the other copy. Without Delete, everything stays.
func ProbeStore(ctx context.Context, s Store, prefix string) (Probe, error) {
	key := strings.TrimSuffix(prefix, "/") + "/" + strings.ToLower(rand.Text())
	found, err := ProbeKey(ctx, s, key)
	if err != nil {
		_ = s.Delete(ctx, key) // as far as that goes; nobody will meet this key again
	}
	return found, err
}

// ProbeKey is ProbeStore with an object of this key. If it exists, an earlier probe was interrupted or may not delete:
// this one takes the object over, and deletes it. After an error the object may exist, now or later.
//
// If the key is taken because an object was deleted there (MarksCount), the probe goes on with a key that begins with this one
// and that nobody had before.
func ProbeKey(ctx context.Context, s Store, key string) (Probe, error) {
	p := prober{ctx: ctx, store: s, key: key}
	found, err := p.all()
	if err != nil && p.key != key {
		_ = s.Delete(ctx, p.key) // as far as that goes; the next probe does not meet this key
	}
	return found, err
}

// all takes one step after the other.
func (p *prober) all() (Probe, error) {
	for _, step := range []struct {
		name string
		does *bool
		try  func() (wrong string, err error) // wrong is what to say where err has no advice
	}{
		{"write", &p.found.Write, p.write},
		{"read", &p.found.Read, p.read},
		{"list", new(bool), p.list},
		{"if absent", &p.found.IfAbsent, p.ifAbsent},
		{"if match", &p.found.IfMatch, p.ifMatch},
		{"fresh", new(bool), p.fresh},
		{"checksum", &p.found.Checksum, p.checksum},
		{"delete", &p.found.Delete, p.delete},
		{"absent", new(bool), p.absent},
		{"recreate", new(bool), p.recreate},
	} {
		wrong, err := step.try()
		if err != nil && !Refused(err) {
			return p.found, err
		}
		*step.does = wrong == "" && err == nil
		if *step.does || p.found.Step != "" {
			continue
		}
		p.found.Step, p.found.Err, p.found.Advice = step.name, err, cmp.Or(Advice(err), wrong)
		if step.name == "write" {
			p.readOnly()
			return p.found, nil
		}
	}
	return p.found, nil
}

type prober struct {
	ctx     context.Context
	store   Store
	key     string
	body    []byte   // what is to be read
	version string   // of what was put last
	made    int      // how many of those that put it at once were told that they did
	sums    bool     // the store tells of its checksum
	old     struct { // the answers for the first object
		body    []byte
		version string // from a head
		read    string // the version from a get
	}
	found Probe
}

// text is a content that no other object has, so that no two versions are the same.
func text() []byte { return []byte("a probe: " + rand.Text()) }

// put puts the object, and notes its new version.
func (p *prober) put(body Body, opts PutOptions) error {
	return p.spaced(func() error {
		info, err := p.store.Put(p.ctx, p.key, body, opts)
		if err == nil {
			p.version = info.Version
		}
		return err
	})
}

// spaced does something to the object, again after a while where the store takes it only now and then.
func (p *prober) spaced(do func() error) error {
	for try := 1; ; try++ {
		err := do()
		if !errors.Is(err, ErrTooOften) || try == spacedTries {
			return err
		}
		if err := p.pause(err); err != nil {
			return err
		}
	}
}

const (
	spacedTries = 3
	spacedPause = time.Second // if the store does not say how long it wants to wait
)

// pause waits as long as the store asks to behind an ErrTooOften.
func (p *prober) pause(err error) error {
	t := time.NewTimer(max(spacedPause, min(RetryAfter(err), 10*spacedPause)))
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-p.ctx.Done():
		return p.ctx.Err()
	}
}

// write has several make the object at once. Where not just one of them did, the object may have been left by an earlier
// probe, or an answer was lost, or nobody may write: then it is put alone.
func (p *prober) write() (string, error) {
	if p.made = p.race(PutOptions{IfAbsent: true}); p.made == 1 {
		return "", nil
	}
	p.body = text()
	err := p.put(Bytes(p.body), PutOptions{IfAbsent: true})
	if !errors.Is(err, ErrExists) {
		return "", err
	}
	left, err := p.store.Head(p.ctx, p.key)
	if errors.Is(err, ErrNotFound) && !p.found.MarksCount {
		p.found.MarksCount = true
		p.key += "-" + strings.ToLower(rand.Text())
		return p.write()
	}
	if err != nil {
		return "", err
	}
	return "", p.put(Bytes(p.body), PutOptions{IfMatch: left.Version})
}

func (p *prober) remove() error {
	return p.spaced(func() error { return p.store.Delete(p.ctx, p.key) })
}

// readOnly finds out whether what cannot be written can at least be read.
func (p *prober) readOnly() {
	_, err := p.store.Head(p.ctx, p.key)
	p.found.Read = err == nil || errors.Is(err, ErrNotFound)
}

func (p *prober) read() (string, error) {
	got, info, err := ReadAll(p.ctx, p.store, p.key, int64(len(p.body)))
	if err != nil {
		return "", err
	}
	part := make([]byte, 5)
	if err := ReadAt(p.ctx, p.store, p.key, part, 2); err != nil {
		return "", err
	}
	if !bytes.Equal(got, p.body) || !bytes.Equal(part, p.body[2:7]) {
		return "the object that was read differs from the one that was written: " +
			"something between this machine and the store changes or caches responses", nil
	}
	p.sums, p.old.body, p.old.read = info.HasChecksum, got, info.Version
	info, err = p.store.Head(p.ctx, p.key) // a cache keeps this answer too
	p.old.version = info.Version
	return "", err
}

// fresh looks whether the answers for a replaced object are still the old ones.
func (p *prober) fresh() (string, error) {
	if !p.found.Read || !p.found.IfMatch {
		return "", nil
	}
	info, err := p.store.Head(p.ctx, p.key)
	if err != nil {
		return "", err
	}
	got := make([]byte, len(text())) // each content begins with a text
	err = ReadAt(p.ctx, p.store, p.key, got, 0)
	if p.found.Stale = info.Version == p.old.version || bytes.HasPrefix(p.old.body, got); !p.found.Stale {
		return "", err
	}
	return "the old object was shown after it had been replaced: switch off the cache of the proxy, " +
		"or use a server with consistent reads; aof uploads nothing to this one, because it would miss a failover", nil
}

func (p *prober) ifAbsent() (string, error) {
	err := p.put(Bytes(text()), PutOptions{IfAbsent: true})
	switch {
	case errors.Is(err, ErrExists) && p.made > 1:
		return twoWon(p.made, "that the object did not exist"), nil
	case errors.Is(err, ErrExists):
		return "", nil
	}
	return "the store replaced an object that it was told not to replace: use a server that honours If-None-Match; " +
		"aof uploads nothing to this one, because two stores could delete each other's objects", err
}

func (p *prober) ifMatch() (string, error) {
	current, former := p.version, p.version
	if p.found.IfAbsent {
		// A failover replaces the version that a get has reported, which a proxy may have rewritten.
		former = cmp.Or(p.old.read, current)
	}
	replaced := p.race(PutOptions{IfMatch: former})
	if replaced != 1 { // then it is not known what is there
		err := p.put(Bytes(text()), PutOptions{IfMatch: former})
		if errors.Is(err, ErrChanged) {
			err = p.changedBefore(current)
		}
		if err != nil {
			return "the store refused to replace an object although the request named its current version: use a server that " +
				"honours If-Match; aof uploads nothing to this one, because it could not replace what it has written", err
		}
	}
	err := p.put(Bytes(text()), PutOptions{IfMatch: former})
	switch {
	case errors.Is(err, ErrChanged) && replaced > 1:
		return twoWon(replaced, "which version they replaced"), nil
	case errors.Is(err, ErrChanged):
		return "", nil
	}
	return "the store replaced a version that it was not told to replace: use a server that honours If-Match; " +
		"aof uploads nothing to this one, because two stores could delete each other's objects", err
}

// changedBefore tells a put that was done, and sent again because its answer was lost, from one that is refused although
// its condition is met: that is ErrChanged.
func (p *prober) changedBefore(former string) error {
	info, err := p.store.Head(p.ctx, p.key)
	if err == nil && (info.Version == former || info.Version == p.old.version) {
		return &Error{Op: "put", Key: p.key, Kind: ErrChanged, Err: errors.New("it is the version that the store reports")}
	}
	p.version = info.Version
	return err
}

func (p *prober) checksum() (string, error) {
	if !p.sums {
		return "the store does not keep checksums: every object is read back before the local copy is removed", nil
	}
	body := Bytes(text())
	body.Checksum ^= 1
	err := p.put(body, PutOptions{IfMatch: p.version})
	if errors.Is(err, ErrChecksum) {
		return "", nil
	}
	if errors.Is(err, ErrChanged) {
		err = nil // taken, and sent again because the answer was lost
	}
	return "the store accepted an object with a wrong checksum: every object is read back before the local copy is removed", err
}

func (p *prober) delete() (string, error) {
	if err := p.remove(); err != nil {
		return "", err
	}
	_, err := p.store.Head(p.ctx, p.key)
	if errors.Is(err, ErrNotFound) {
		return "", nil
	}
	return "the store reported an object as deleted, but it is still there: a lock on the bucket, or a server that cannot be trusted", err
}

// advice is what to do about an error, by its code.
var advice = map[string]string{
	CodeNoCredentials: "there are no credentials for the bucket: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, name a profile of " +
		"~/.aws/credentials with profile= in the URL, or give the instance a role",
	"NoSuchBucket":                       "there is no such bucket: create it, or correct its name or the endpoint",
	"InvalidAccessKeyId":                 "the server does not know this access key: check the credentials, and that they are for this server",
	"XAdminUserNotFound":                 "the server does not know this access key: check the credentials, and that they are for this server",
	"SignatureDoesNotMatch":              "the secret key does not match this access key, or a proxy changes requests",
	"ExpiredToken":                       "the credentials have expired: " + renew,
	"InvalidToken":                       "the session token is not valid: " + renew,
	"RequestTimeTooSkewed":               "the clocks of this machine and of the server differ by more than the server allows: correct this one",
	"AuthorizationHeaderMalformed":       "the bucket is in another region: set region= in the URL to the one the message names",
	"PermanentRedirect":                  "the bucket is in another region: set region= in the URL to the bucket's",
	"TemporaryRedirect":                  "the bucket is in another region, or was made a short while ago: check region= in the URL",
	"IllegalLocationConstraintException": "the bucket is in another region: set region= in the URL to the bucket's",
	CodeNoHost: "the name of the bucket was put in front of the endpoint's host, and there is no such host: add path-style=true to the URL, as for MinIO, " +
		"or correct the endpoint",
	CodeMarked: "the bucket keeps versions, and this server creates nothing where an object was deleted: delete all versions and delete markers " +
		"below the prefix, or choose another prefix",
	"NotImplemented":     unfit,
	"InvalidArgument":    unfit,
	"InvalidRequest":     unfit,
	"InvalidObjectState": archived,
	CodeNotTrusted: "this machine does not trust the certificate of the server: correct the host in the endpoint, or name the authority " +
		"that signed the certificate in AWS_CA_BUNDLE, which is read when the program starts",

	CodeTooLarge:     tooLarge,
	"EntityTooLarge": tooLarge,

	CodeNoRoom:                       noRoom,
	"QuotaExceeded":                  noRoom,
	"XMinioStorageFull":              noRoom,
	"XMinioAdminBucketQuotaExceeded": noRoom,
}

const (
	renew = "renew them. Those in the shared files are reloaded automatically, " +
		"and those in the environment need a restart"
	noRoom   = "the bucket is full: raise its quota, or free space on the disk behind it"
	tooLarge = "the server, or a proxy in front of it, accepts only small objects: " +
		"raise its limit on the size of requests, which is client_max_body_size in nginx"
	unfit    = "the server does not offer a feature that aof needs: use another service, or a newer version of this server"
	archived = "the object is in an archive: restore it from there, and exempt the prefix of the store from the rule that archives objects"
)

// rights are the codes, in lower case, of servers that refuse something because it is not permitted, and what stands where a
// server says no code.
var rights = []string{"", "unknownerror", "notfound", "accessdenied", "forbidden", "unauthorized", "allaccessdisabled"}

// Advice says what to do about an error, or returns "" if it has no advice.
func Advice(err error) string {
	var e *Error
	if !errors.As(err, &e) {
		return ""
	}
	if said, ok := advice[e.Code]; ok {
		return said
	}
	var disk interface{ Advice() string } // of a directory: it knows no credentials
	switch {
	case errors.Is(err, syscall.EROFS):
		return "this program may only read the directory: check whether its disk is mounted read-only. A systemd service " +
			"also needs its unit to name the directory in ReadWritePaths"
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return noRoom
	case errors.As(err, &disk) && disk.Advice() != "":
		return disk.Advice()
	case errors.Is(err, fs.ErrPermission):
		return "the user of this program may not write to the directory: check its owner and its mode"
	case errors.Is(err, ErrArchived):
		return archived
	case strings.HasPrefix(e.Code, "KMS."):
		return "the key that encrypts the objects cannot be used: check its state, and that the credentials may use it (kms:GenerateDataKey, kms:Decrypt)"
	case errors.Is(err, ErrDenied) && !slices.Contains(rights, strings.ToLower(e.Code)):
		return fmt.Sprintf("the server refuses this with the code %s: look it up in the documentation of the server", e.Code)
	case errors.Is(err, ErrDenied) && e.Op == "delete":
		return "the credentials may not delete: allow it (s3:DeleteObject), or objects that are no longer needed stay for ever"
	case errors.Is(err, ErrDenied) && e.Op == "put":
		return "the credentials may not write here: allow it (s3:PutObject), or correct bucket and prefix; " +
			"a bucket that is encrypted with a KMS key also needs kms:GenerateDataKey and kms:Decrypt"
	case errors.Is(err, ErrDenied):
		return "the credentials may not read here: allow it (s3:GetObject, s3:ListBucket), or correct bucket and prefix; " +
			"a bucket that is encrypted with a KMS key also needs kms:Decrypt"
	case errors.Is(err, ErrChecksum):
		return "bytes change in transit: check what is between this machine and the store"
	case errors.Is(err, ErrInvalidKey):
		return "the store does not accept this key: choose another prefix"
	case errors.Is(err, ErrNotFound):
		return "an uploaded object is missing: the server, or something in front of it, returns stale responses"
	}
	return ""
}
