package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/demo"
	"github.com/aof2/aof/internal/drill"
	"github.com/aof2/aof/internal/human"
)

const demoLong = `Demonstrate crash recovery, tiering and restore on real text, in less than a minute:

 1. A child process appends to several streams, and is killed while it is writing.
 2. The store is reopened and compared with the acknowledged records. The rest is appended.
 3. The streams are read back from journal files, packs and a bucket (a local directory).
 4. A new store is restored from the bucket alone, and compared with the source.

The text comes from the given file or directory, or from the local Go distribution. The demo
works in a temporary directory (inside --dir, if given), which it removes unless you use --keep.
The exit code is 1 if an acknowledged record is missing.

With --json, the narration goes to stderr. files and packs are as in aof segments, and verified
is as in aof verify:
  {"ok":true,"dir":"d","kept":false,"source":"/usr/local/go/src","text_files":1,
   "text_lines":9,"text_bytes":99,"followed":5,"recovery_ms":9.5,"torn_bytes":0,
   "streams":[{"stream":"text-1","lines":9,"acknowledged":5,"came_back":6,
   "missing":0,"different":0,"end":9,"from_bucket":3,"from_packs":1,
   "from_hot_files":5,"same":true,"restored":true}],"bucket":"file:///d/bucket",
   "uploaded_packs":40,"uploaded_bytes":9000,"seconds":2.5,"verified":{...},"packs":[...],"files":[...]}

With --pair, it runs a failover pair on loopback, and stops the leader alternately with kill -9
and SIGTERM while clients append. Every acknowledged record must end up in the log exactly once,
or among the rolled-back records (kept) of the killed server:
  {"ok":true,"dir":"d","kept":false,"takeovers":[{"fault":"kill -9","from":"logs-1",
   "to":"logs-2","seconds":2.3,"kept_records":2}],"streams":[{"stream":"clicks",
   "ack":"durable","acknowledged":9,"in_log":7,"kept":2,"missing":0,"twice":0,"failed":1}],
   "violations":[],"seconds":20.5}`

const demoExample = `  aof demo
  aof demo ~/notes --keep
  aof demo /var/log --size 8 --json
  aof demo --pair`

func (a *app) demoCommand() *cobra.Command {
	o := demo.Options{Writer: demoWriter}
	size := number{value: demo.Size >> 20, least: 1, set: true}
	pair, takeovers := false, number{least: 1}
	cmd := &cobra.Command{
		Use:     "demo [FILE|DIRECTORY]",
		Short:   "Demonstrate crash recovery, restore and failover",
		Long:    demoLong,
		Example: demoExample,
		Args:    arguments(0, 1, "[FILE|DIRECTORY]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				o.Source = args[0]
			}
			if cmd.Flags().Changed("dir") {
				o.Parent = a.dir
			}
			switch {
			case pair && (len(args) > 0 || cmd.Flags().Changed("size")):
				return usagef("run `aof demo --pair` without it", "--pair accepts neither a text nor --size")
			case pair:
				return demoPair(cmd.Context(), a, &drill.Demo{Parent: o.Parent, Keep: o.Keep, Takeovers: int(takeovers.value)})
			case takeovers.set:
				return usagef("add --pair", "--takeovers works only with --pair")
			}
			o.Size = int64(size.value) << 20
			return a.demo(cmd.Context(), o)
		},
	}
	cmd.Flags().BoolVar(&o.Keep, "keep", false, "keep the directory for inspection")
	cmd.Flags().Var(&size, "size", "read at most this many MiB of text")
	cmd.Flags().BoolVar(&pair, "pair", false, "demonstrate failover by repeatedly killing the leader of a pair")
	cmd.Flags().Var(&takeovers, "takeovers", "with --pair: the number of failovers (default 6)")
	return a.jsonFlag(cmd)
}

// demoFailed is the advice after a demo that has found a broken promise.
const demoFailed = "please report this with the output above. Run again with --keep to keep the directory"

func demoPair(ctx context.Context, a *app, d *drill.Demo) (err error) {
	if d.Tell = a.out; a.json {
		d.Tell = a.err
	}
	if d.Program, err = os.Executable(); err != nil {
		return err
	}
	r, err := d.Run(ctx)
	if err != nil {
		return cmp.Or(ctx.Err(), err) // after Ctrl-C, the step that it ended is no news
	}
	if a.json {
		if err := a.report(r, nil); err != nil {
			return err
		}
	}
	if !r.OK {
		return &failure{code: exitDamage, what: "the demo failed: " + r.Violations[0], do: demoFailed}
	}
	return nil
}

// demoReport is the whole story in numbers.
type demoReport struct {
	demo.Report
	Verified verifyReport `json:"verified"`
	Packs    []packReport `json:"packs"`
	Files    []fileReport `json:"files"`
}

func (a *app) demo(ctx context.Context, o demo.Options) error {
	if o.Tell = a.out; a.json {
		o.Tell = a.err
	}
	r, err := demo.Run(ctx, o)
	var none *demo.NoTextError
	if errors.As(err, &none) {
		f := &failure{code: exitUsage, what: none.Error(), do: "specify a file or a directory with text: aof demo DIRECTORY"}
		if none.Source == "" {
			f.code = exitNotFound
		}
		return f
	}
	if err != nil {
		return err
	}
	if a.json {
		report := demoReport{Report: *r, Verified: reportVerify(r.Verified, aof.Recovery{}, nil), Packs: reportPacks(r.Packs, r.Files, ""), Files: reportFiles(r.Files, "")}
		if err := a.report(report, nil); err != nil {
			return err
		}
	}
	if !r.OK {
		return &failure{code: exitDamage, what: r.Problem(), do: demoFailed}
	}
	return nil
}

// demoWriter is the process that a demo kills: this program, with the hidden verb below.
func demoWriter(store, text string, hotFileSize int64) *exec.Cmd {
	self, err := os.Executable()
	cmd := exec.Command(self, "demo-writer", text, fmt.Sprint(hotFileSize), "--dir", store)
	cmd.Err = errors.Join(cmd.Err, err)
	return cmd
}

func (a *app) demoWriterCommand() *cobra.Command {
	return &cobra.Command{
		Use:  "demo-writer TEXT SIZE", // the directory of the text, the size of hot files
		Args: arguments(2, 2, "TEXT SIZE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			size, err := human.ParseSize(args[1])
			if err != nil {
				return err
			}
			return demo.Write(cmd.Context(), a.in, a.out, a.dir, args[0], size)
		},
	}
}
