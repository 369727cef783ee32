package object_test

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
)

var ctx = context.Background()

func TestProbe(t *testing.T) {
	all := object.Probe{Write: true, Read: true, IfAbsent: true, IfMatch: true, Checksum: true, Delete: true}
	marked := all
	marked.MarksCount = true
	without := func(step, advice string, change func(p *object.Probe)) object.Probe {
		p := all
		change(&p)
		p.Step, p.Advice = step, advice
		return p
	}
	lies := func(op objecttest.Op) objecttest.Script {
		return func(r objecttest.Request) objecttest.Fault {
			if r.Op == op {
				return objecttest.Fault{Kind: objecttest.Lie}
			}
			return objecttest.Fault{}
		}
	}
	flips := func(r objecttest.Request) objecttest.Fault { return objecttest.Fault{Kind: objecttest.Flip, At: 3} }
	cases := []struct {
		name   string
		server objecttest.Server
		script objecttest.Script
		want   object.Probe // Advice is what it has to contain
	}{
		{"a good store", objecttest.Server{}, nil, all},
		{"no bucket", objecttest.Server{NoBucket: true}, nil, object.Probe{Step: "write", Advice: "create it"}},
		{"read-only", objecttest.Server{ReadOnly: true}, nil, object.Probe{Read: true, Step: "write", Advice: "s3:PutObject"}},
		{"no deletes", objecttest.Server{NoDelete: true}, nil, without("delete", "s3:DeleteObject", func(p *object.Probe) { p.Delete = false })},
		{
			"conditions are ignored",
			objecttest.Server{IgnoresConditions: true},
			nil,
			without("if absent", "honours If-None-Match", func(p *object.Probe) { p.IfAbsent, p.IfMatch = false, false }),
		},
		{
			"versions are ignored",
			objecttest.Server{IgnoresIfMatch: true},
			nil,
			without("if match", "honours If-Match", func(p *object.Probe) { p.IfMatch = false }),
		},
		{
			"conditions are met before the body has come",
			objecttest.Server{ChecksEarly: true},
			nil,
			without("if absent", "4 of 4 concurrent PUTs succeeded",
				func(p *object.Probe) { p.IfAbsent, p.IfMatch = false, false }),
		},
		{
			"checksums are believed",
			objecttest.Server{BelievesChecksums: true},
			nil,
			without("checksum", "read back", func(p *object.Probe) { p.Checksum = false }),
		},
		{
			"checksums are ignored",
			objecttest.Server{IgnoresChecksums: true},
			nil,
			without("checksum", "read back", func(p *object.Probe) { p.Checksum = false }),
		},
		{
			"checksums are not kept",
			objecttest.Server{ForgetsChecksums: true},
			nil,
			without("checksum", "read back", func(p *object.Probe) { p.Checksum = false }),
		},
		{
			"everything is ignored: the first is named",
			objecttest.Server{IgnoresChecksums: true, IgnoresConditions: true},
			nil,
			without("if absent", "uploads nothing", func(p *object.Probe) { p.Checksum, p.IfAbsent, p.IfMatch = false, false, false }),
		},
		{
			"deletes are answered and not done",
			objecttest.Server{},
			lies(objecttest.Delete),
			without("delete", "still there", func(p *object.Probe) { p.Delete = false }),
		},
		{
			"what was put is not there",
			objecttest.Server{},
			lies(objecttest.Get),
			without("read", "stale responses", func(p *object.Probe) { p.Read, p.Checksum = false, false }),
		},
		{"a deleted object keeps its key", objecttest.Server{MarksCount: true}, nil, marked},
		{"bytes change", objecttest.Server{}, flips, without("read", "in transit", func(p *object.Probe) { p.Read, p.Checksum = false, false })},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			m := objecttest.NewMemory()
			m.Behave(c.server)
			m.SetScript(c.script)
			got, err := object.ProbeStore(ctx, m, "probe")
			if err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(got.Advice, c.want.Advice) || got.OK() != (c.want.Step == "") {
				t.Errorf("%v: advice %q, want something about %q", got, got.Advice, c.want.Advice)
			}
			if !got.OK() && !strings.Contains(got.String(), got.Advice) {
				t.Errorf("%q does not give the advice", got)
			}
			got.Advice, got.Err = c.want.Advice, nil
			if got != c.want {
				t.Errorf("%+v, want %+v", got, c.want)
			}
			if left := m.Keys(); len(left) != 0 && c.want.Delete {
				t.Errorf("left behind: %q", left)
			}
		})
	}
}

// A store that is out of reach has not been seen to do anything wrong. One answer of several that are wanted at once may be
// lost.
func TestAProbeThatGetsNoAnswer(t *testing.T) {
	unanswered := 0
	for n := 1; ; n++ {
		m := objecttest.NewMemory()
		m.SetScript(objecttest.Nth(n, objecttest.Fault{Kind: objecttest.Lose}))
		got, err := object.ProbeStore(ctx, m, "probe")
		if err == nil {
			if !got.OK() {
				t.Errorf("%v behind %d requests", got, n)
			}
			if m.Requests().Total() < n {
				break
			}
			continue
		}
		unanswered++
		if !errors.Is(err, object.ErrUnavailable) || got.Step != "" {
			t.Errorf("request %d without an answer: %+v, %v", n, got, err)
		}
		if left := m.Keys(); len(left) != 0 {
			t.Errorf("request %d without an answer leaves %q", n, left)
		}
	}
	if unanswered < 5 {
		t.Errorf("only %d requests were needed", unanswered)
	}
}

// A store that takes an object only now and then is asked as often as that.
func TestAProbeOfAStoreThatTakesOnePutInASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := objecttest.NewMemory()
		m.Behave(objecttest.Server{PutPause: time.Second})
		if p, err := object.ProbeStore(t.Context(), m, "probe"); err != nil || !p.OK() || len(m.Keys()) > 0 {
			t.Errorf("%v, %v, and %q is there", p, err, m.Keys())
		}
	})
}

// What a probe has left, or one that is broken off after each of its requests, does not mislead the next with the same key,
// which deletes it. So it is with a request that was done and is sent again.
func TestAProbeTakesOverWhatOneHasLeft(t *testing.T) {
	all := objecttest.NewMemory()
	if p, err := object.ProbeKey(ctx, all, "probe/key"); err != nil || !p.OK() {
		t.Fatalf("%v, %v", p, err)
	}
	total := all.Requests().Total()
	for n := 1; n <= total; n++ {
		m := objecttest.NewMemory()
		m.SetScript(objecttest.Nth(n, objecttest.Fault{Kind: objecttest.Lose}))
		if p, err := object.ProbeKey(ctx, m, "probe/key"); !errors.Is(err, object.ErrUnavailable) && !p.OK() {
			t.Errorf("request %d without an answer: %v, %v", n, p, err)
		}
		if p, err := object.ProbeKey(ctx, m, "probe/key"); err != nil || !p.OK() || len(m.Keys()) > 0 {
			t.Errorf("behind one that was broken off after request %d: %v, %v, and %q is there", n, p, err, m.Keys())
		}
		m.SetScript(objecttest.Nth(m.Requests().Total()+n, objecttest.Fault{Kind: objecttest.Lose}))
		if p, err := object.ProbeKey(ctx, again{m}, "probe/key"); err != nil || !p.OK() || len(m.Keys()) > 0 {
			t.Errorf("request %d was sent again: %v, %v, and %q is there", n, p, err, m.Keys())
		}
	}
}

// Where a deleted object keeps its key, a second probe finds out as much as the first did, and says so. One that is broken off leaves
// nothing that the next would not find.
func TestAProbeWhereADeletedObjectKeepsItsKey(t *testing.T) {
	m := objecttest.NewMemory()
	m.Behave(objecttest.Server{MarksCount: true})
	for _, known := range []bool{true, true} {
		if p, err := object.ProbeKey(ctx, m, "probe/key"); err != nil || !p.OK() || p.MarksCount != known || len(m.Keys()) > 0 {
			t.Fatalf("%+v, %v, and %q is there", p, err, m.Keys())
		}
	}
	for n, unanswered := 1, 0; ; n++ {
		before := m.Requests().Total()
		m.SetScript(objecttest.Nth(before+n, objecttest.Fault{Kind: objecttest.Lose}))
		p, err := object.ProbeKey(ctx, m, "probe/key")
		if err != nil {
			unanswered++
		} else if !p.OK() {
			t.Errorf("request %d without an answer: %v", n, p)
		}
		if len(m.Keys()) > 0 {
			t.Errorf("request %d without an answer leaves %q", n, m.Keys())
		}
		if m.Requests().Total() < before+n {
			if unanswered < 5 {
				t.Errorf("only %d requests were needed", unanswered)
			}
			return
		}
	}
}

// again is a store that is asked again when it gives no answer.
type again struct{ *objecttest.Memory }

func (a again) Put(ctx context.Context, key string, body object.Body, opts object.PutOptions) (object.Info, error) {
	info, err := a.Memory.Put(ctx, key, body, opts)
	if errors.Is(err, object.ErrUnavailable) {
		return a.Memory.Put(ctx, key, body, opts)
	}
	return info, err
}

func (a again) Get(ctx context.Context, key string, r object.Range) (io.ReadCloser, object.Info, error) {
	body, info, err := a.Memory.Get(ctx, key, r)
	if errors.Is(err, object.ErrUnavailable) {
		return a.Memory.Get(ctx, key, r)
	}
	return body, info, err
}

func (a again) Head(ctx context.Context, key string) (object.Info, error) {
	info, err := a.Memory.Head(ctx, key)
	if errors.Is(err, object.ErrUnavailable) {
		return a.Memory.Head(ctx, key)
	}
	return info, err
}

func (a again) List(ctx context.Context, prefix string) iter.Seq2[object.Info, error] {
	return func(yield func(object.Info, error) bool) {
		for info, err := range a.Memory.List(ctx, prefix) {
			if errors.Is(err, object.ErrUnavailable) {
				a.Memory.List(ctx, prefix)(yield)
				return
			}
			if !yield(info, err) {
				return
			}
		}
	}
}

func (a again) Delete(ctx context.Context, key string) error {
	err := a.Memory.Delete(ctx, key)
	if errors.Is(err, object.ErrUnavailable) {
		return a.Memory.Delete(ctx, key)
	}
	return err
}

func TestAdviceByCode(t *testing.T) {
	for code, says := range map[string]string{
		"RequestTimeTooSkewed": "clocks", "SignatureDoesNotMatch": "secret key", "ExpiredToken": "expired",
		"AuthorizationHeaderMalformed": "region", "PermanentRedirect": "region", "InvalidAccessKeyId": "access key", "NoSuchBucket": "create",
		"InvalidArgument": "does not offer", "NotImplemented": "does not offer", "InvalidObjectState": "restore it", "KMS.DisabledException": "key",
		"AccessDenied": "s3:PutObject", "": "s3:PutObject", "AccountProblem": "code AccountProblem", object.CodeNotTrusted: "AWS_CA_BUNDLE",
	} {
		err := &object.Error{Op: "put", Key: "k", Kind: object.ErrDenied, Code: code}
		if got := object.Advice(err); !strings.Contains(got, says) {
			t.Errorf("%s: %q", code, got)
		}
	}
	for cause, says := range map[error]string{syscall.EROFS: "ReadWritePaths", syscall.EACCES: "its owner"} { // of a directory
		err := &object.Error{Op: "put", Key: "k", Kind: object.ErrDenied, Err: &fs.PathError{Op: "mkdir", Path: "k", Err: cause}}
		if got := object.Advice(err); !strings.Contains(got, says) || strings.Contains(got, "s3:") {
			t.Errorf("%v: %q", cause, got)
		}
	}
	if got := object.Advice(errors.New("else")); got != "" {
		t.Errorf("%q", got)
	}
}

func TestProbeOfADirectory(t *testing.T) {
	dir := t.TempDir()
	s := openDirectory(t, dir)
	if p, err := object.ProbeStore(ctx, s, "probe"); err != nil || !p.OK() {
		t.Errorf("%v, %v", p, err)
	}
	if left, err := os.ReadDir(filepath.Join(dir, "probe")); err != nil || len(left) != 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	if os.Getuid() == 0 {
		return // may write everywhere
	}
	if err := os.Chmod(dir, 0o500); err != nil {
		t.Fatal(err)
	}
	if p, err := object.ProbeStore(ctx, openDirectory(t, dir), "probe"); err != nil || p.Write || !p.Read {
		t.Errorf("a directory that is not to be written: %v, %v", p, err)
	}
}
