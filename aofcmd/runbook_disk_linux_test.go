package aofcmd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
)

// The situations of the runbook that are about the store's directory and its disk.

func aCrash(o *onCall) {
	o.uses("bucket/orders")
	o.begin()
	o.appends("orders", "1\n")
	o.service.kill()
	o.ends(exitUnavailable, "aof top")
	o.begin()
	for _, command := range []string{"aof top", "aof info", "aof verify", "df"} {
		o.types(command)
	}
	o.over("1\n")
	o.stop()
	o.writing(nil, func(*aof.Stream) { o.quoted(o.refused(), "locked") })
}

// cannotStart wants the program to end at once, and returns why it did.
func (o *onCall) cannotStart() string {
	o.t.Helper()
	r := o.apart("", "serve", "--listen", "none", "--lock-wait", "1ms")
	if r.code == exitDone {
		o.t.Fatalf("%+v", r)
	}
	return r.stderr
}

func aPreviousProcess(o *onCall) {
	o.appends("orders", "1\n")
	previous := o.hold()
	said := o.cannotStart()
	o.quoted(said, "locked")
	o.wantText(said, fmt.Sprint("pid ", previous.cmd.Process.Pid))
	previous.signal(syscall.SIGTERM)
	o.begin()
	o.over("1\n")
}

func filesOfAnotherUser(o *onCall) {
	o.appends("orders", "1\n")
	o.serves() // the directory is the service's, and what is in it is root's
	o.quoted(o.as(service, "", "serve", "--listen", "none").stderr, "permission denied", "belongs to")
	o.puts("USER", service)
	o.types("sudo chown")
	cmd := o.command("serve", "--json", "--listen", "none")
	cmd.Dir, cmd.SysProcAttr = "/", &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: service, Gid: service}}
	o.serveBy(cmd)
	o.over("1\n")
}

func anotherLock(o *onCall) {
	o.appends("orders", "1\n")
	lock := filepath.Join(o.dir, "LOCK")
	o.must(os.WriteFile(lock, []byte("of another program"), 0o600))
	o.quoted(o.cannotStart(), "not a lock")
	o.must(os.Rename(lock, o.at("LOCK")))
	o.begin()
	o.over("1\n")
}

func aMovedDirectory(o *onCall) {
	o.begin()
	o.appends("orders", "1\n")
	o.must(os.Rename(o.dir, o.at("moved")))
	want := "1\n"
	for { // until the program has noticed it
		status, said, err := o.service.ask("POST", ordersRoute, "2")
		if o.must(err); status != 201 {
			o.quoted(said, "moved away")
			break
		}
		want += "2\n"
	}
	o.must(os.Rename(o.at("moved"), o.dir))
	o.finds("read-only")
	o.stop()
	o.begin()
	if o.ok2("cat", "orders") != want {
		want += "2\n" // which was written, and not acknowledged
	}
	o.over(want)
}

// The newer journal is lost, so the pack is moved out, and its records are appended again.
func anOlderJournal(o *onCall) {
	o.appends("orders", "1\n")
	older := copyDir(o.t, o.dir)
	o.appends("orders", "2\n3\n")
	store, err := aof.Open(o.t.Context(), o.dir, nil)
	o.must(err)
	o.must(store.Seal(o.t.Context()))
	o.until(func() error {
		if store.Stats().Packs == 0 {
			return errors.New("no pack is cut")
		}
		return nil
	})
	o.must(store.Close())
	for _, part := range []string{"journal", "snapshot"} {
		o.must(os.RemoveAll(filepath.Join(o.dir, part)))
		o.must(os.CopyFS(filepath.Join(o.dir, part), os.DirFS(filepath.Join(older, part))))
	}
	o.begin()
	said := o.refused()
	o.quoted(said, "from an older copy than the packs")
	o.must(os.Rename(filepath.Join(o.dir, regexp.MustCompile(`warm/\S+`).FindString(said)), o.at("pack")))
	o.stop()
	o.begin()
	o.has("orders", "1\n")
	o.appends("orders", o.types("aof cat --file", "pack --stream 1 --from 2"))
	o.over("1\n2\n3\n")
}

func hiddenRecords(o *onCall) {
	for _, text := range []string{"1\n", "2\n", "3\n"} {
		o.appends("orders", text)
	}
	open := o.takeApart(aof.FileOpen)
	o.flip(open.path, open.ofKind(1)[1].off+16)
	o.begin()
	o.quoted(o.refused(), "their stream is not known")
	o.must(os.Mkdir(o.at("mnt"), 0o700))
	o.ends(exitDamage, "aof backup")
	o.types("aof cat STREAM")
	o.stop()
	o.dir = o.at("new")
	o.embed(nil)
	o.over("1\n3\n")
}

// onDisk is the stream orders of a program whose disk is in memory, where a test says what its syncs do.
func (o *onCall) onDisk(disk *aoftest.Disk) (*aof.Store, *aof.Stream) {
	o.t.Helper()
	store := disk.Open(nil)
	orders, err := store.OpenStream(o.t.Context(), "orders", nil)
	o.must(err)
	return store, orders
}

func aFailedSync(o *onCall) {
	disk := aoftest.NewDisk(o.t)
	store, orders := o.onDisk(disk)
	disk.FailSyncs(-1)
	if _, err := orders.Append(o.t.Context(), []byte("unsettled")); err == nil || !errors.Is(store.Writable(), aof.ErrReadOnly) {
		o.t.Fatalf("an append: %v; the store: %v", err, store.Writable())
	}
	disk.FailSyncs(0)
	_ = store.Close() // it tells of the failure again
	_, orders = o.onDisk(disk)
	_, err := orders.Append(o.t.Context(), []byte("over"))
	o.must(err)
}

func aBusyDisk(o *onCall) {
	disk := aoftest.NewDisk(o.t)
	_, orders := o.onDisk(disk)
	busy, done := disk.HoldSyncs(), make(chan error, 1)
	go func() {
		_, err := orders.Append(o.t.Context(), []byte("1"))
		done <- err
	}()
	<-busy.Reached()
	o.types("iostat")
	if len(done) > 0 {
		o.t.Error("the append has not waited for the disk")
	}
	busy.Release()
	o.must(<-done)
}

// aged appends lines to orders that long ago, and seals their file.
func (o *onCall) aged(age time.Duration, text string) {
	o.t.Helper()
	o.writing(&aof.Options{HotFileSize: 64 << 10, HotOnly: true, Now: func() time.Time { return time.Now().Add(-age) }}, func(st *aof.Stream) {
		for line := range strings.Lines(text) {
			_, err := st.Append(o.t.Context(), []byte(strings.TrimSuffix(line, "\n")))
			o.must(err)
		}
	})
	o.ok2("seal", "--hot-only", "--hot-file-size", "64KiB")
}

func aUsedBudget(o *onCall) {
	line := strings.Repeat("x", 50<<10) + "\n"
	fill := func() {
		for o.pipe(line, "append", "orders").code == exitDone {
			continue
		}
		o.finds("full")
	}
	o.aged(8*24*time.Hour, strings.Repeat(line, 3))
	o.begin("--hot-only", "--hot-file-size", "64KiB", "--hot-budget", "768KiB")
	fill()
	o.quoted(o.types("aof info"), "to upload")
	o.puts("4GiB", "768KiB")
	o.quoted(o.types("AOF_HOT_BUDGET"), "space", "pins")
	o.types("aof retention run --retention-age 7d --dry-run")
	o.finds("full")
	o.types("aof retention run --retention-age 7d --confirm")
	o.appends("orders", line)
	fill()
	o.wantText(o.types("aof ls"), "orders")
	o.puts("SEQ", decode[infoReport](o.t, o.ok2("info", "orders", "--json")).Next)
	o.types("aof trim")
	o.over("")
}

func noInodes(o *onCall) {
	disk := o.other("var")
	disk.mount("none", "tmpfs", 0, "size=64m,nr_inodes=64")
	o.must(os.MkdirAll(o.at("var/junk"), 0o700))
	o.begin("--hot-only", "--hot-file-size", "64KiB")
	o.appends("orders", "1\n")
	for n := 0; os.WriteFile(o.at(fmt.Sprint("var/junk/", n)), nil, 0o600) == nil; n++ {
		continue
	}
	want, line := "1\n", strings.Repeat("x", 30<<10)+"\n"
	for o.pipe(line, "append", "orders").code == exitDone {
		want += line
	}
	o.quoted(o.pipe(line, "append", "orders").stderr, "the disk has run out of inodes")
	o.wantText(o.types("df -i"), "100%")
	o.must(os.RemoveAll(o.at("var/junk")))
	o.over(want)
}

// damaged has the program run on a store whose second record has a wrong byte. BACKUP has it.
func (o *onCall) damaged() {
	o.t.Helper()
	o.appends("orders", "1\nthe second\n3\n", "--hot-only")
	o.ok2("seal", "--hot-only")
	o.ok2("backup", o.at("BACKUP"))
	o.harm("the second")
	o.begin()
}

func damageWithABackup(o *onCall) {
	o.damaged()
	o.ends(exitDamage, "aof verify")
	o.finds("damage")
	o.types("aof repair BACKUP")
	o.types("aof verify")
	o.over("1\nthe second\n3\n")
}

func damageWithoutABackup(o *onCall) {
	o.damaged()
	o.ends(exitDamage, "aof verify")
	o.types("aof repair --give-up")
	o.types("aof verify")
	o.finds()
	o.has("orders", "3\n", "--from", "3")
}

func aRightLimit(o *onCall) {
	o.aged(40*24*time.Hour, "1\n2\n3\n")
	o.appends("orders", "4\n")
	o.begin("--retention-age", "30d")
	o.finds("held")
	o.types("date")
	o.wantText(o.types("aof retention show"), "30d")
	o.quoted(o.types("aof retention plan"), "held")
	o.has("orders", "1\n2\n3\n4\n")
	o.types("aof retention run")
	o.over("4\n")
}

func aMistypedLimit(o *onCall) {
	o.aged(time.Hour, "1\n2\n3\n")
	o.embed(nil)
	o.ok2("retention", "set", "orders", "--max-age", "30m")
	o.finds("held")
	o.wantText(o.types("aof retention show"), "30m")
	o.types("aof retention set")
	o.over("1\n2\n3\n")
}
