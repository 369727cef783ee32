package aofhttp

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/aof2/aof/internal/memory"
)

// Command is an aof command line that runs in the process that has the store open, instead of where it was typed. Its
// inputs are the files that it names and stdin, in order.
type Command struct {
	Args []string // without the name of the program
	Dir  string   // of the store, as it was typed, or the URL of the server
	Zone string   // the client's time zone, such as Europe/Berlin or +01:00; empty means UTC
	// Current makes a machine of a pair confirm that it is current before it runs the command: see
	// aof.Store.ConfirmCurrent. If it cannot, the command is refused with a Problem that has Retry set.
	Current bool

	// Caller sent the command; nil means the store's owner. The code that runs the command must enforce its permissions.
	Caller *Caller
	// Ending is closed when the server begins to shut down. Commands that would run indefinitely stop then.
	Ending <-chan struct{}

	// Input returns the next input, or io.EOF after the last. Read each input to its end before requesting the next.
	Input func() (io.Reader, error)
	Out   io.Writer
	Err   io.Writer
	// News receives periodic progress reports. It may be nil on the sending side.
	News func(text string)
	// Kept receives the number of bytes of the first input that are fully processed, and the command's resume state. If
	// handed is true, a shutdown ended the command; it can be resent with the remaining input and with rest as Rest.
	Kept func(bytes int64, rest string, handed bool)
	// Rest is the resume state that Kept received when a server shutdown ended the previous attempt.
	Rest string

	// Hold reserves memory for buffered input, or releases it if bytes is negative. If memory is short, a command that
	// holds none waits; any other gets an error and must end. Hold is nil if the server does not limit memory.
	Hold func(bytes int64) error
	// Follow reserves a live reader slot, or fails if none is free; leave releases it. It is nil if there is no limit.
	Follow func() (leave func(), err error)

	sender Caller // for the log, the owner too
	from   string
}

// Frames carry a command over one request: its inputs and signals there, its output and exit code back. Each is its kind, the length of
// what follows in 4 bytes, big-endian, and that.
//
// The command begins with the frame go, which is sent when the answer has begun. So it is known then that both directions work, and that
// nothing has happened where that frame was not sent.
const (
	frameCommand = 'c' // JSON of commandAsk; the first one
	frameGo      = 'g' // the second one
	frameInput   = 'i' // bytes of the present input
	frameEnd     = 'e' // the present input is at its end; what follows is of the next one
	frameLast    = 'l' // there is no further input
	frameStop    = 's' // somebody has interrupted the command
	frameOut     = 'o' // bytes for stdout
	frameErr     = 'd' // and for stderr
	frameNews    = 'n' // text that says how far the command has come
	frameKept    = 'k' // how many bytes of the first input are done with, 8 bytes, and then how far the command has come
	frameHanded  = 'h' // the same, when the command may be sent again
	frameExit    = 'x' // the exit code, in one byte; the last one

	frameHead = 5
	frameMost = 64 << 10
	askMost   = 16 * frameMost // of the frames that are not cut to frameMost
)

type commandAsk struct {
	Args  []string `json:"args"`
	Dir   string   `json:"dir"`
	Zone  string   `json:"zone,omitempty"`
	Holds bool     `json:"holds,omitempty"` // the input until that is kept
	Rest  string   `json:"rest,omitempty"`
}

// frames writes frames. Each of its writers writes one kind.
type frames struct {
	mu sync.Mutex
	w  io.Writer
}

func (f *frames) send(kind byte, data []byte) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	head := make([]byte, frameHead, frameHead+len(data))
	head[0] = kind
	binary.BigEndian.PutUint32(head[1:], uint32(len(data)))
	if _, err := f.w.Write(append(head, data...)); err != nil {
		return err
	}
	f.flush()
	return nil
}

func (f *frames) flush() {
	if w, ok := f.w.(http.Flusher); ok {
		w.Flush()
	}
}

// keep is Command.Kept where the command runs.
func (f *frames) keep(bytes int64, rest string, handed bool) {
	kind := byte(frameKept)
	if handed {
		kind = frameHanded
	}
	_ = f.send(kind, append(binary.BigEndian.AppendUint64(nil, uint64(bytes)), rest...)) // whoever asked may have gone
}

func (f *frames) writer(kind byte) io.Writer { return frameWriter{f, kind} }

type frameWriter struct {
	*frames
	kind byte
}

func (w frameWriter) Write(b []byte) (n int, err error) {
	for len(b) > 0 {
		part := b[:min(len(b), frameMost)]
		if err := w.send(w.kind, part); err != nil {
			return n, err
		}
		n, b = n+len(part), b[len(part):]
	}
	return n, nil
}

// readFrame reads one frame of at most so many bytes. Its data is good until the next one is read.
func readFrame(r io.Reader, buffer *[]byte, most uint32) (kind byte, data []byte, err error) {
	var head [frameHead]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, nil, err
	}
	length := binary.BigEndian.Uint32(head[1:])
	if length > most {
		return 0, nil, fmt.Errorf("a frame of %d bytes", length)
	}
	if int(length) > cap(*buffer) {
		*buffer = make([]byte, length)
	}
	data = (*buffer)[:length]
	_, err = io.ReadFull(r, data)
	return head[0], data, err
}

// command runs a command line. What the caller may do is for Options.Command to find out.
func (c *call) command() error {
	if c.h.o.Command == nil {
		return problem("no-route", "the program that has the store open does not accept commands")
	}
	if err := errors.Join(c.sendsAtOnce(), c.bothWays()); err != nil {
		return err
	}
	cmd := &Command{Ending: c.h.ending.Done(), sender: c.caller, from: c.from()}
	var rights *granted
	if !c.isOwner() {
		rights = &granted{may: c.caller.May, rights: map[asked]bool{}}
		cmd.Follow = func() (func(), error) { rights.live.Store(true); return c.live() }
		caller := c.caller
		caller.May = rights.ask
		cmd.Caller = &caller
	}
	in := bufio.NewReader(c.r.Body)
	c.readBy(time.Now().Add(quiet))
	ask, err := c.askCommand(in)
	if err != nil {
		return err
	}
	cmd.Args, cmd.Dir, cmd.Zone, cmd.Rest = ask.Args, ask.Dir, ask.Zone, ask.Rest
	f := &frames{w: flushing{c.w, http.NewResponseController(c.w)}}
	if ask.Holds {
		cmd.Kept = f.keep
	}
	c.endless = true
	c.writeBy(time.Time{}) // whoever reads what it prints may take any time
	c.head(http.StatusOK, "application/octet-stream")
	f.flush()
	if kind, _, err := readFrame(in, new([]byte), 0); err != nil || kind != frameGo {
		return nil // whoever asked has gone
	}
	c.readBy(time.Time{}) // what it reads may take any time
	c.run(cmd, in, f, rights)
	return nil
}

// askCommand reads the first frame. A long one counts, with the words that are made of it.
func (c *call) askCommand(in *bufio.Reader) (ask commandAsk, err error) {
	const short, words = 4 << 10, 16
	if head, err := in.Peek(frameHead); err == nil {
		if length := int64(binary.BigEndian.Uint32(head[1:])); length > short && length <= askMost {
			if err := c.Bodies.Hold(words * length); err != nil {
				return ask, err
			}
		}
	}
	kind, data, err := readFrame(in, new([]byte), askMost)
	if err != nil || kind != frameCommand || json.Unmarshal(data, &ask) != nil {
		return ask, problem("invalid", "the request does not begin with a command")
	}
	return ask, nil
}

// viewBytes is what a verb counts as that looks at the store by itself, as all may but append and cat.
const viewBytes = 8 << 20

// runCounted runs the command of a caller, and counts its memory.
func (c *call) runCounted(ctx context.Context, cmd *Command) (code int) {
	defer c.Release() // before whoever asked knows of the end, and asks for more
	c.pacer.pace(cmd)
	cmd.Hold = func(bytes int64) error { return c.Bodies.Await(ctx, bytes) }
	if len(cmd.Args) == 0 || cmd.Args[0] != "append" && cmd.Args[0] != "cat" {
		if err := c.Answers.Await(ctx, min(viewBytes, c.h.memory.Whole/8)); err != nil {
			fmt.Fprintf(cmd.Err, "aof: the command ended while still queued, and nothing was changed: %v\n", context.Cause(ctx))
			return exitUnavailable
		}
	}
	return c.h.o.Command(memory.WithAccount(ctx, &c.Answers), cmd)
}

// exitUnavailable is the exit code of the command aof that says so.
const exitUnavailable = 4

// run runs a command that has all it needs.
func (c *call) run(cmd *Command, in io.Reader, f *frames, rights *granted) {
	ctx, interrupt := context.WithCancelCause(c.ctx())
	ins := newInputs()
	var wait sync.WaitGroup
	wait.Go(func() { ins.take(in, interrupt) })
	if rights != nil {
		wait.Go(func() { c.watch(ctx, rights, interrupt) })
	}
	defer func() {
		interrupt(nil)
		ins.close()
		c.readBy(time.Now().Add(unreadWait)) // the client leaves once it knows the exit code, and could miss that if the connection was closed before
		wait.Wait()
		_, _ = io.Copy(io.Discard, in)
	}()
	cmd.Input, cmd.Out, cmd.Err = ins.next, f.writer(frameOut), f.writer(frameErr)
	cmd.News = func(text string) { _ = f.send(frameNews, []byte(text)) }
	run := c.runCounted
	if c.isOwner() {
		run = c.h.o.Command
	}
	code := run(ctx, cmd)
	_ = f.send(frameExit, []byte{byte(code)}) // whoever asked may have gone
}

// flushing lets frames flush the answer behind each of them.
type flushing struct {
	io.Writer
	rc *http.ResponseController
}

// Flush implements http.Flusher.
func (f flushing) Flush() { _ = f.rc.Flush() }

// ErrInterrupted is the cause of a Command's context when the user interrupts the command.
var ErrInterrupted = errors.New("interrupted")

// errLeft is the cause where nobody waits for the command any more.
var errLeft = errors.New("the client that sent the command has disconnected")

// inputs are those of a command, as its frames bring them.
type inputs struct {
	readers chan *io.PipeReader // closed behind the last one
	broken  error               // why there is none behind it, if that was not the last; set before readers is closed
	ended   chan struct{}
	current *io.PipeReader
}

func newInputs() *inputs {
	return &inputs{readers: make(chan *io.PipeReader), ended: make(chan struct{})}
}

// next is Command.Input.
func (ins *inputs) next() (io.Reader, error) {
	r, ok := <-ins.readers
	if !ok {
		return nil, cmp.Or(ins.broken, io.EOF)
	}
	ins.current = r
	return r, nil
}

// close ends the reading when the command has ended.
func (ins *inputs) close() {
	close(ins.ended)
	if ins.current != nil {
		_ = ins.current.Close()
	}
}

// take reads frames until there are no more. It holds nothing while it waits for one.
func (ins *inputs) take(in io.Reader, interrupt func(error)) {
	complete := false
	defer func() {
		if !complete {
			close(ins.readers)
		}
	}()
	var to *io.PipeWriter
	for {
		kind, data, err := readFrame(in, new([]byte), frameMost)
		switch {
		case err != nil:
			if to != nil {
				_ = to.CloseWithError(io.ErrUnexpectedEOF)
			}
			if !complete {
				ins.broken = io.ErrUnexpectedEOF // or a file that never came would count as empty
			}
			interrupt(errLeft)
			return
		case kind == frameStop:
			interrupt(ErrInterrupted)
		case complete:
			return // nothing else comes behind the last input
		case kind == frameLast:
			complete = true
			close(ins.readers)
		case kind == frameInput || kind == frameEnd:
			if to == nil {
				r, w := io.Pipe()
				select {
				case ins.readers <- r:
				case <-ins.ended:
					return
				}
				to = w
			}
			if kind == frameEnd {
				_ = to.Close()
				to = nil
			} else if _, err := to.Write(data); err != nil {
				return // the command has ended
			}
		}
	}
}
