package aofcmd

import (
	"reflect"
	"strings"
	"testing"

	"github.com/aof2/aof"
)

func TestVerifyNamesTheCommitOfADamagedRecord(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	s, err := aof.Open(t.Context(), c.dir, &aof.Options{HotOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, transfer := range []string{"first", "second", "third"} {
		part := func(stream, text string) aof.Part {
			return aof.Part{Stream: stream, Records: []aof.Entry{{Data: []byte(transfer + text)}}}
		}
		parts := []aof.Part{part("from", " debit"), part("to", " credit"), part("from", " fee")}
		if _, err := s.Commit(t.Context(), &aof.Commit{Append: parts}); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	path, at := c.find("second credit")
	c.write(path, at, []byte("S"))

	const says = "lacks 1 of its 3 records; remaining: stream from, seq 3 to 4\n"
	if r := c.run("verify"); r.code != exitDamage || !strings.Contains(r.stdout, says) {
		t.Errorf("exit code %d:\n%s%s", r.code, r.stdout, r.stderr)
	}
	got := decode[verifyReport](t, c.run("verify", "--json").stdout).Commits
	if len(got) != 1 || got[0].Place != 4 || !reflect.DeepEqual(got[0].Left, []commitPart{{"from", 3, 4}}) {
		t.Errorf("the commits are %+v", got)
	}
}
