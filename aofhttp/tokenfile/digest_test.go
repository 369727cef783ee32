package tokenfile

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestTheDigestChangesWithWhoMayDoWhat(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), Name)
	f, err := Open(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	digest := func(text string) string {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		f.Reload()
		return f.Digest()
	}
	token := func(name string, secret int, allow string) string {
		return fmt.Sprintf("[[token]]\nname = %q\nsha256 = \"%064x\"\nallow = [%q]\n", name, secret, allow)
	}
	one, two := token("one", 1, "watch"), token("two", 2, "watch")
	base := digest(one + two)
	if len(base) != 4 || digest(two+token("renamed", 1, "watch")) != base {
		t.Errorf("the digest %q is long, or depends on names or order", base)
	}
	for _, other := range []string{
		"", one, one + token("two", 3, "watch"), one + token("two", 2, "admin"),
		one + two + "expires = 2100-01-01T00:00:00Z\n",
	} {
		if got := digest(other); got == base || got == "" {
			t.Errorf("the digest of %q is %q", other, got)
		}
	}
}
