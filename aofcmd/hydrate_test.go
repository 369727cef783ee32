package aofcmd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/aof2/aof/internal/wire"
)

// cold and warm counts the packs that lie in the bucket only, and on the disk.
func (c *cli) tiers() (cold, warm int) {
	c.t.Helper()
	for _, p := range decode[segmentsReport](c.t, c.ok("segments", "--json")).Packs {
		if p.Tier == tierCold {
			cold++
		} else {
			warm++
		}
	}
	return cold, warm
}

// roomyFlags are coldFlags with room for all packs.
var roomyFlags = []string{"--hot-file-size", "16KiB", "--hot-budget", "1MiB", "--warm-budget", "8MiB"}

// What is in the bucket comes back to the disk and is read there without it, and goes
// again; what does not fit is refused with what to do.
func TestRecordsComeBackToTheDiskAndGo(t *testing.T) {
	t.Parallel()
	c, bucket := frozen(t)
	roomy := roomyFlags
	far, _ := c.tiers()
	c.fails(exitIO, []string{"WarmBudget", "hydrate a smaller range with --from and --to, raise warm_budget"}, append([]string{"hydrate", "orders"}, coldFlags...)...)

	some := decode[wire.Hydrated](t, c.ok(append([]string{"hydrate", "orders", "--to", "1", "--json"}, roomy...)...))
	if some.Stream != "orders" || some.Packs != 1 || some.Bytes == 0 {
		t.Errorf("%+v", some)
	}
	c.wantText(c.ok(append([]string{"hydrate", "orders"}, roomy...)...), "orders: hydrated ", " packs, ", " in ")
	if cold, warm := c.tiers(); cold != 0 || warm < far {
		t.Errorf("%d packs are cold, %d warm, %d were cold", cold, warm, far)
	}
	c.wantText(c.ok(append([]string{"hydrate", "orders"}, roomy...)...), "orders: nothing to hydrate: all of it is on the disk\n")
	for _, name := range []string{"orders", "trickle"} {
		if got, want := c.ok("cat", name, "--local"), c.records(name); got != want {
			t.Errorf("%d bytes of %s on the disk, want %d", len(got), name, len(want))
		}
	}

	gone := decode[wire.Evicted](t, c.ok(append([]string{"evict", "orders", "--json"}, roomy...)...))
	if cold, warm := c.tiers(); gone.Packs != cold || warm != 0 || gone.Bytes == 0 || len(gone.Kept) != 0 {
		t.Errorf("%+v; %d are cold, %d warm", gone, cold, warm)
	}
	c.wantText(c.ok(append([]string{"evict", "orders"}, roomy...)...), "orders: nothing to evict")
	if said := c.ok(append([]string{"evict", "orders", "--to", "1"}, roomy...)...); said != "orders: nothing to evict\n" {
		t.Errorf("of the first record, which lies in no hot file: %s", said)
	}
	if got, want := c.ok("cat", "orders"), c.records("orders"); got != want {
		t.Errorf("%d bytes, want %d", len(got), len(want))
	}

	away := filepath.Join(filepath.Dir(bucket), "away")
	if err := os.Rename(bucket, away); err != nil {
		t.Fatal(err)
	}
	c.fails(exitUnavailable, []string{"check that the bucket is the right one, and mounted"}, append([]string{"hydrate", "orders", "--to", "1"}, roomy...)...)
}

// A pack that is damaged on the disk, which verify tells of, is whole again behind hydrate.
func TestHydrateRepairsADamagedPack(t *testing.T) {
	t.Parallel()
	c, _ := frozen(t)
	c.ok(append([]string{"hydrate", "orders"}, roomyFlags...)...)
	path := filepath.Join(c.dir, decode[segmentsReport](t, c.ok("segments", "--json")).Packs[0].Path)
	c.flipMiddle(path)
	c.fails(exitDamage, []string{"`aof hydrate orders` downloads them again\n"}, "verify")
	c.wantText(c.ok(append([]string{"hydrate", "orders"}, roomyFlags...)...), "orders: hydrated 1 pack, ")
	c.ok("verify")
}

// What stands in the way is said before anything is done.
func TestWhatKeepsFromHydratingIsNamed(t *testing.T) {
	t.Parallel()
	c, _ := frozen(t)
	for _, verb := range []string{"hydrate", "evict"} {
		c.fails(exitUsage, []string{"because no bucket is configured", "--cold URL"}, verb, "orders", "--cold", "none")
		c.fails(exitUsage, []string{"because hot_only prevents moving packs", "turn off hot_only"}, verb, "orders",
			"--hot-only")
		c.fails(exitNotFound, []string{"there is no stream nothing", "aof ls"}, verb, "nothing")
		c.fails(exitUsage, []string{"--to 1 is before --from 2"}, verb, "orders", "--from", "2", "--to", "1")
		c.fails(exitUsage, []string{"requires STREAM"}, verb)
	}
	c.fails(exitNotFound, []string{"there is no store"}, "hydrate", "orders", "--dir", filepath.Join(t.TempDir(), "none"))
	aside := copyDir(t, c.dir)
	other := &cli{t: t, dir: aside} // goes on with the bucket
	other.okPipe("a record\n", append([]string{"append", "orders"}, coldFlags...)...)
	c.wantText(other.run(append([]string{"upload"}, coldFlags...)...).stderr, "last used in another directory", "`aof upload --adopt`")
	c.fails(exitUnavailable, []string{"the bucket is not this store's", "which store should own the bucket"},
		append([]string{"evict", "orders"}, coldFlags...)...)
	hydrate := append([]string{"hydrate", "orders", "--to", "1"}, roomyFlags...)
	c.wantText(c.ok2(hydrate...), "orders: hydrated 1 pack, ") // that can be read all the same
}

func TestHydrateUndoesAChangedByteAsVerifyAdvises(t *testing.T) {
	t.Parallel()
	c, bucket := frozen(t)
	path := filepath.Join(bucket, decode[segmentsReport](t, c.ok("segments", "--json")).Packs[0].Key)
	c.flipMiddle(path)
	c.fails(exitDamage, []string{"`aof hydrate STREAM` recovers all its records"}, "verify", "--tier", "all")
	c.ok2(append([]string{"hydrate", "orders"}, roomyFlags...)...)
	c.ok("verify", "--tier", "all")
}

// flipMiddle changes one bit in the middle of a file.
func (c *cli) flipMiddle(path string) {
	b, err := os.ReadFile(path)
	c.must(err)
	b[len(b)/2] ^= 1
	c.must(os.WriteFile(path, b, 0o600))
}
