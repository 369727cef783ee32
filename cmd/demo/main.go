// Command demo is `aof demo` alone. It links no server and no client of S3, so that it is built in seconds where nothing was compiled
// before:
//
//	go run ./cmd/demo [FILE|DIRECTORY]
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"syscall"

	"github.com/aof2/aof/internal/demo"
)

// writer is the first argument of the process that the demo kills; the arguments of demo.Write follow.
const writer = "--writer"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintf(os.Stderr, "demo: %v\n", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	o := demo.Options{Size: demo.Size, Tell: os.Stdout, Writer: writeElsewhere}
	switch {
	case len(args) == 4 && args[0] == writer:
		size, err := strconv.ParseInt(args[3], 10, 64)
		if err != nil {
			return err
		}
		return demo.Write(ctx, os.Stdin, os.Stdout, args[1], args[2], size)
	case len(args) > 1 || len(args) == 1 && args[0] != "" && args[0][0] == '-':
		return errors.New("the only argument is an optional text file or directory; `aof demo` has more options")
	case len(args) == 1:
		o.Source = args[0]
	}
	report, err := demo.Run(ctx, o)
	if ctx.Err() != nil {
		return errors.New("interrupted; nothing was left behind")
	}
	if err == nil && !report.OK {
		err = errors.New(report.Problem())
	}
	return err
}

// writeElsewhere is this program as the process that is killed.
func writeElsewhere(store, text string, hotFileSize int64) *exec.Cmd {
	self, err := os.Executable()
	cmd := exec.Command(self, writer, store, text, strconv.FormatInt(hotFileSize, 10))
	cmd.Err = errors.Join(cmd.Err, err)
	return cmd
}
