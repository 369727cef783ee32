package aofcmd

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/aof2/aof"
)

// yesFlag is how whoever sits at a terminal says beforehand that the records may go.
func yesFlag(cmd *cobra.Command, yes *bool) {
	cmd.Flags().BoolVarP(yes, "yes", "y", false, "do not ask for confirmation on a terminal")
}

// isAsked reports whether somebody sits at a terminal and can answer.
func (a *app) isAsked() bool {
	for _, end := range []any{a.in, a.err} {
		if f, isFile := end.(*os.File); !isFile || !term.IsTerminal(int(f.Fd())) {
			return false
		}
	}
	return true
}

// deleteRecords runs plan for --dry-run. Otherwise it asks for confirmation, and runs do on the store.
func deleteRecords(ctx context.Context, a *app, yes bool, plan func(*aof.View) error, do func(*aof.Store) error) error {
	if !a.writes {
		return a.withView(ctx, plan)
	}
	if err := a.agree(ctx, yes, plan); err != nil {
		return err
	}
	return a.withStore(ctx, false, do)
}

// agree shows somebody at a terminal what the verb would delete, which is what its --dry-run says, and asks whether it may. Scripts are not asked.
func (a *app) agree(ctx context.Context, yes bool, dryRun func(*aof.View) error) error {
	if yes || !a.isAsked() {
		return nil
	}
	plan, err := rehearse(a, false, func() error { return a.withView(ctx, dryRun) })
	if err != nil {
		return err
	}
	fmt.Fprintf(a.err, "%s", plan)
	return askToGoOn(ctx, a)
}

// rehearse returns what dryRun prints. If another program runs the whole verb for it, the verb gets --dry-run there.
func rehearse(a *app, asJSON bool, dryRun func() error) ([]byte, error) {
	var plan bytes.Buffer
	out, json, args, writes := a.out, a.json, a.args, a.writes
	a.out, a.json, a.writes = &plan, asJSON, false
	a.args = slices.Insert(slices.Clone(args), endOfFlags(args), "--dry-run", fmt.Sprintf("--json=%t", asJSON))
	err := dryRun()
	a.out, a.json, a.args, a.writes = out, json, args, writes
	if ran, is := errors.AsType[*ranElsewhere](err); is && ran.code == exitDone {
		err = nil
	}
	return plan.Bytes(), err
}

// askToGoOn asks at the terminal, and fails unless the answer is yes.
func askToGoOn(ctx context.Context, a *app) error {
	fmt.Fprint(a.err, "This cannot be undone. Continue? [y/N] ")
	answers := make(chan string, 1)
	go func() { // it goes with the program if nobody answers
		line, _ := bufio.NewReader(a.in).ReadString('\n')
		answers <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case <-ctx.Done():
		fmt.Fprintln(a.err)
		return context.Cause(ctx)
	case answer := <-answers:
		if answer == "y" || answer == "yes" {
			return nil
		}
	}
	return &failure{
		code: exitDamage, what: "nothing was deleted, because the answer was not y",
		do: "answer y, or use --yes to skip the question",
	}
}

// cameText says when some records were accepted, as far as that can be read here.
func (c *clock) cameText(ctx context.Context, v *aof.View, name string, first, last aof.Seq) string {
	if last < first {
		return ""
	}
	var ends []string
	for _, seq := range []aof.Seq{first, last} {
		if at, err := timeOf(ctx, v, name, seq, true); err == nil {
			ends = append(ends, c.wholeTime(at))
		} else {
			ends = append(ends, "an unknown time")
		}
	}
	return fmt.Sprintf("they were accepted from %s to %s\n", ends[0], ends[1])
}
