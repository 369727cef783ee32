package aofcmd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aof2/aof/internal/wire"
)

// situation is trouble that a test makes, and then ends as the runbook says.
type situation struct {
	name string
	play func(*onCall)
}

// situations has those of each section of the runbook. "Runbook" is what stands before the first section.
var situations = map[string][]situation{
	"Runbook":                    {{"a crash", aCrash}},
	"The program does not start": {{"locked", aPreviousProcess}, {"permission denied", filesOfAnotherUser}, {"not a lock", anotherLock}},
	"Appends fail: read-only": {
		{"moved away", aMovedDirectory}, {"an older copy", anOlderJournal}, {"hidden records", hiddenRecords}, {"a failed sync", aFailedSync},
	},
	"Appends fail: full":            {{"a budget", aUsedBudget}, {"no inodes", noInodes}},
	"Verify reports damage":         {{"with a backup", damageWithABackup}, {"without", damageWithoutABackup}, {"a deleted object", aDeletedObject}},
	"Old records are not removed":   {{"the limit is right", aRightLimit}, {"the limit is mistyped", aMistypedLimit}},
	"The upload backlog is growing": {{"none wait", fewAppends}, {"the bucket is not there", anUnmountedBucket}},
	"A stream is silent":            {{"a shipper has stopped", aStoppedShipper}},
	"A consumer is stalled":         {{"abandoned", anAbandonedConsumer}, {"trimmed", aTrimmedConsumer}},
	"Idempotency keys run out":      {{"the limit is raised", tooManyKeys}},
	"Records are not sent": {
		{"the server is back", aServerThatWasAway},
		{"a mistyped URL", aMistypedServer},
		{"a silent sender", aSilentSender},
	},
	"Syncs are slow":             {{"another program", aBusyDisk}},
	"The program is not scraped": {{"an expired certificate", anExpiredCertificate}},
	"Clients are refused":        {{"lost tokens", lostTokens}, {"an expired token", anExpiredToken}},
	"The disk is lost":           {{"with a bucket", aLostDisk}, {"in a pair", aLostDiskInAPair}},
	"Undo a deletion or a trim": {
		{"with a backup", deletedWithABackup},
		{"the stream is there again", deletedAndSentAgain},
		{"without a backup", deletedWithoutABackup},
		{"appended", aWrongAppend},
	},
	"Erase personal data (GDPR)":               {{"in store, bucket and backup", peopleToForget}, {"in a store that was moved", forgettingAfterAMove}},
	"A copy of the store was used":             {{"the original goes on", aStartedCopy}},
	"The bucket is lost or has a new owner":    {{"beside the program", aNewBucketBeside}, {"with the program stopped", aNewBucketAlone}},
	"Recover records after a mistaken restore": {{"the restored one is kept", twoStores}},
	"The lease has expired":                    {{"it is back", aLapsedLease}, {"it stays away", goingOnAlone}},
	"No follower is ready":                     {{"no follower, then a stuck one", noFollower}},
	"A failover has happened":                  {{"aof promote", aTakeover}},
	"A failover rolled back records":           {{"they are appended again", keptRecords}},
	"Requests end in an error":                 {{"corrupt", corruptRequests}},
	"Kafka requests fail":                      {{"damage", aFetchOfDamagedRecords}},
}

// Each section of the runbook has a situation, and each of its commands is typed in one. The commands are taken from the page.
func TestTheRunbookEndsEachSituation(t *testing.T) {
	t.Parallel()
	book := readRunbook(t)
	for heading := range situations {
		if book[heading] == nil {
			t.Errorf("the runbook has no section %q", heading)
		}
	}
	for heading, part := range book {
		if len(situations[heading]) == 0 {
			t.Errorf("the section %q has no situation", heading)
		}
		for _, s := range situations[heading] {
			t.Run(heading+"/"+s.name, func(t *testing.T) {
				t.Parallel()
				s.play(newOnCall(t, book, part))
				part.played.Add(1)
			})
		}
	}
	t.Cleanup(func() { // runs after the parallel subtests
		for heading, part := range book {
			partly := int(part.played.Load()) < len(situations[heading])
			for _, command := range part.commands {
				if _, typed := part.typed.Load(command); !typed && !partly {
					t.Errorf("no situation types this of the section %q: %s", heading, command)
				}
			}
		}
	})
}

// runbookPart is a section of the runbook.
type runbookPart struct {
	text     string       // its sentences and the comments in its blocks, on one line
	commands []string     // the lines of its blocks, and the commands in its sentences
	typed    sync.Map     // the commands that a situation has typed
	played   atomic.Int32 // situations that were played to their end: some need root, and -run leaves out others
}

var (
	codeBlock = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	codeSpan  = regexp.MustCompile("`([^`]+)`")
	// A command in a sentence begins with a program that is known or with a variable, or has a flag or a variable behind its first word.
	commandSpan = regexp.MustCompile(`^(aof|sudo|systemctl|[A-Z_]+=\S+) |^\w\S* (.* )?(--?[a-z]|\$)`)
)

func readRunbook(t *testing.T) map[string]*runbookPart {
	t.Helper()
	var page string
	for _, part := range []struct{ file, from, before string }{
		{"runbook.md", "# ", ""}, {"storage/recovery.md", "\n## ", ""}, {"storage/deleting.md", "\n## Erase", "\n### "},
	} {
		whole, err := os.ReadFile(filepath.Join("..", "docs", part.file))
		_, text, found := strings.Cut(string(whole), part.from)
		if err != nil || !found {
			t.Fatalf("%s has no %q: %v", part.file, part.from, err)
		}
		if part.before != "" {
			text, _, _ = strings.Cut(text, part.before)
		}
		page += part.from + text
	}
	book := map[string]*runbookPart{}
	for section := range strings.SplitSeq(strings.TrimPrefix(page, "# "), "\n## ") {
		heading, text, _ := strings.Cut(section, "\n")
		part := &runbookPart{text: strings.Join(strings.Fields(codeBlock.ReplaceAllString(text, "")), " ")}
		for _, line := range shown(text) {
			command, comment, _ := strings.Cut(line, " # ")
			part.text += " " + comment
			part.commands = append(part.commands, strings.TrimSpace(command))
		}
		for _, span := range codeSpan.FindAllStringSubmatch(part.text, -1) {
			if commandSpan.MatchString(span[1]) && !slices.Contains(part.commands, span[1]) {
				part.commands = append(part.commands, span[1])
			}
		}
		book[heading] = part
	}
	return book
}

// standIns take the place of programs that a test cannot run. A server whose socket is left listening does not stay stopped.
const standIns = `
sudo() { "$@"; }
iostat() { :; }
systemctl() {
	case "$*" in
	"stop aof.socket aof") kill "$MAINPID" ;;
	"reload aof") kill -HUP "$MAINPID" ;;
	*) return 1 ;;
	esac
}
`

// onCall is somebody with the runbook and a shell. All paths and buckets of the page lie below a directory of the test.
type onCall struct {
	*cli
	book    map[string]*runbookPart
	part    *runbookPart // that is being followed
	root    string
	bucket  string   // its directory; "" if the store has none
	names   []string // words of the page, each with what is typed in its place
	service *served
}

func newOnCall(t *testing.T, book map[string]*runbookPart, part *runbookPart) *onCall {
	t.Helper()
	o := &onCall{cli: newCLI(t), book: book, part: part, names: []string{"STREAM", "orders", "NAME", "web", "GRANT", "all"}}
	o.root = filepath.Dir(o.dir)
	o.dir = o.at("var/lib/aof")
	o.must(os.MkdirAll(o.dir, 0o700))
	return o
}

func (o *onCall) at(path string) string { return filepath.Join(o.root, path) }

// other is the command on another store.
func (o *onCall) other(path string) *cli { return &cli{t: o.t, dir: o.at(path)} }

// uses gives the store a bucket, by the name that it has on the page behind s3://.
func (o *onCall) uses(bucket string) {
	o.bucket = o.at(bucket)
	o.must(os.MkdirAll(o.bucket, 0o700))
	setenv(o.t, "AOF_COLD", fileURL(o.bucket))
}

// puts says what is typed in place of words of the page, such as SEQ.
func (o *onCall) puts(word string, value any) { o.names = append(o.names, word, fmt.Sprint(value)) }

// follows goes on in the section that a link of this one leads to.
func (o *onCall) follows(heading string) {
	o.t.Helper()
	if link := "(#" + strings.NewReplacer(" ", "-", ":", "").Replace(strings.ToLower(heading)) + ")"; !strings.Contains(o.part.text, link) {
		o.t.Fatalf("the section has no link %s", link)
	}
	o.part = o.book[heading]
}

// take returns the command of a section that is this text, or else the only one that begins with it. The command counts as typed.
func (o *onCall) take(part *runbookPart, begins string) string {
	o.t.Helper()
	found := slices.DeleteFunc(slices.Clone(part.commands), func(c string) bool { return !strings.HasPrefix(c, begins) })
	if slices.Contains(found, begins) {
		found = []string{begins}
	}
	if len(found) != 1 {
		o.t.Fatalf("these commands of the section begin with %q: %q", begins, found)
	}
	part.typed.Store(found[0], true)
	return found[0]
}

var wholePath = regexp.MustCompile(`([ =])/`)

// shell is a command of the page, behind the variables that the page has exported at its top.
func (o *onCall) shell(command string) *exec.Cmd {
	o.t.Helper()
	top := o.book["Runbook"]
	script := o.take(top, "export AOF_DIR") + "\n"
	if o.bucket != "" {
		script += o.take(top, "export AOF_COLD") + "\n"
	}
	script = wholePath.ReplaceAllString(script+command, "${1}$$ROOT/")
	script = strings.NewReplacer(append(o.names, "s3://", "file://$ROOT/")...).Replace(script)
	cmd := exec.CommandContext(o.t.Context(), "sh", "-c", standIns+script)
	cmd.Dir, cmd.Env = o.root, append(o.command().Env, "ROOT="+o.root, "AOF_TOKEN="+o.token, "PATH="+filepath.Dir(program)+":"+os.Getenv("PATH"))
	if o.service != nil {
		cmd.Env = append(cmd.Env, fmt.Sprint("MAINPID=", o.service.cmd.Process.Pid))
	}
	return cmd
}

// ends types the command that begins so, and wants an exit code. more is what the page leaves to the reader, such as the stream behind `aof rm`.
func (o *onCall) ends(code int, begins string, more ...string) result {
	o.t.Helper()
	command := strings.Join(append([]string{o.take(o.part, begins)}, more...), " ")
	r := o.finish(o.shell(command))
	if r.code != code {
		o.t.Fatalf("%s: exit code %d, want %d\n%s%s", command, r.code, code, r.stdout, r.stderr)
	}
	return r
}

// types is ends for a command that succeeds, and returns what it printed.
func (o *onCall) types(begins string, more ...string) string {
	o.t.Helper()
	return o.ends(exitDone, begins, more...).stdout
}

// begin starts the program as `aof serve`. Where a situation calls embed instead, it is one that calls ServeLocal.
func (o *onCall) begin(flags ...string) {
	o.t.Helper()
	o.part.typed.Store("aof serve", true)
	o.service = o.serve(append(flags, "--cold", cmp.Or(getenv(o.t, "AOF_COLD"), "none"))...)
}

// stop is what the page means by "stop the program".
func (o *onCall) stop() {
	o.t.Helper()
	if r := o.finish(o.shell(o.take(o.book["Runbook"], "systemctl stop"))); r.code != exitDone {
		o.t.Fatalf("the program is not stopped: %+v", r)
	}
	_ = o.service.cmd.Wait() // a store that is in trouble may not close well
}

// quoted wants words in what the product said by which the section tells the situation.
func (o *onCall) quoted(said string, words ...string) {
	o.t.Helper()
	for _, w := range words {
		if !strings.Contains(o.part.text, "`"+w+"`") {
			o.t.Errorf("the section does not quote %q", w)
		}
	}
	o.wantText(said, words...)
}

// appends wants lines to be accepted.
func (o *onCall) appends(stream, text string, flags ...string) {
	o.t.Helper()
	if r := o.pipe(text, append([]string{"append", stream}, flags...)...); r.code != exitDone {
		o.t.Fatalf("append to %s: %+v", stream, r)
	}
}

// refused wants an append to fail, and returns why it did.
func (o *onCall) refused() string {
	o.t.Helper()
	r := o.pipe("refused\n", "append", "orders")
	if r.code == exitDone {
		o.t.Fatal("an append is accepted")
	}
	return r.stderr
}

// has wants the records of a stream.
func (o *onCall) has(stream, want string, flags ...string) {
	o.t.Helper()
	if r := o.run(append([]string{"cat", stream}, flags...)...); r.stdout != want || r.code != exitDone {
		o.t.Fatalf("%s has %d bytes, %.60q, want %d, %.60q; exit code %d: %s", stream, len(r.stdout), r.stdout, len(want), want, r.code, r.stderr)
	}
}

// findings are the kinds of what the program finds wrong. Those about the disk of the machine that runs the test are left out.
func (o *onCall) findings() (kinds []string) {
	o.t.Helper()
	for _, f := range decode[wire.Now](o.t, o.ok2("top", "--json")).Findings {
		if f.Kind != "disk" {
			kinds = append(kinds, f.Kind)
		}
	}
	return kinds
}

// finds waits until the program finds these kinds of trouble, and no others.
func (o *onCall) finds(kinds ...string) {
	o.t.Helper()
	o.until(func() error {
		if got := o.findings(); !slices.Equal(got, kinds) {
			return fmt.Errorf("the program finds %q, want %q", got, kinds)
		}
		return nil
	})
}

// until asks again and again for what the program does by itself.
func (o *onCall) until(done func() error) {
	o.t.Helper()
	ctx, cancel := context.WithTimeout(o.t.Context(), time.Minute)
	defer cancel()
	for err := done(); err != nil; err = done() {
		if ctx.Err() != nil {
			o.t.Fatal(err)
		}
	}
}

// over wants the situation to be over: the stream orders has these records and takes another one, and the program finds nothing wrong.
func (o *onCall) over(want string) {
	o.t.Helper()
	o.appends("orders", "over\n")
	o.has("orders", want+"over\n")
	o.finds()
}
