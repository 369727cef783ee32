package aofhttp

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aof2/aof"
)

// Whoever changes more than records is named in the log, once before that is done and once when its result is known: docs/adr/0043 says why
// there and nowhere else. The first line is there also if the process is killed in between. A new stream takes nothing away and may be one of
// thousands, so it has only the second.

// shownSettings is how much of what was asked for stands in the log.
const shownSettings = 500

// serve does what was asked for.
func (c *call) serve() error {
	makes := c.makes()
	if !c.route.audited && !makes {
		return c.route.serve(c)
	}
	var asked []byte
	if !makes { // the body is anybody's metadata or records
		var err error
		if asked, err = c.readSettings(); err != nil {
			return err
		}
	}
	who := whoAsks(c, c.name)
	if len(asked) > 0 {
		who = append(who, slog.String("settings", cutText(string(asked))))
	}
	return c.h.audit(c.ctx(), who, !makes, func() (string, error) {
		err := c.route.serve(c)
		return c.result(err), err
	})
}

// whoAsks describes a request about a stream for the log. "" is no stream.
func whoAsks(c *call, stream string) []slog.Attr {
	who := []slog.Attr{
		slog.String("method", c.r.Method), slog.String("route", c.route.pattern), slog.String("caller", c.caller.Name), slog.String("from", c.from()),
	}
	if c.route.right == Consume {
		who = append(who, slog.String("consumer", stream))
	} else if stream != "" {
		who = append(who, slog.String("stream", stream))
	}
	if query := c.r.URL.RawQuery; query != "" {
		who = append(who, slog.String("query", cutText(query)))
	}
	return who
}

// audit does something, and says so in the log: before as well, if both is true.
func (h *Handler) audit(ctx context.Context, who []slog.Attr, both bool, do func() (result string, err error)) error {
	ctx = context.WithoutCancel(ctx)
	began := time.Now()
	if both {
		who = append(who, slog.Uint64("request", h.audits.Add(1)))
		h.o.Logger.LogAttrs(ctx, slog.LevelInfo, "audit: asked for", who...)
	}
	result := "broken off"
	defer func() {
		h.o.Logger.LogAttrs(ctx, slog.LevelInfo, "audit: ended", append(who, slog.String("result", result), slog.Duration("took", time.Since(began)))...)
	}()
	var err error
	result, err = do()
	return err
}

// result is what became of a request, in a word: done, or the kind of problem.
func (c *call) result(err error) string {
	if err == nil {
		err = c.failed
	}
	if err == nil {
		return "done"
	}
	return ProblemOf(err).Kind
}

// from is where a request comes from. What a proxy says about that stands behind it.
func (c *call) from() string {
	if c.isOwner() {
		return "socket"
	}
	if via := c.r.Header.Get("X-Forwarded-For"); via != "" {
		return c.r.RemoteAddr + ", for " + cutText(via)
	}
	return c.r.RemoteAddr
}

func cutText(s string) string { return strings.ToValidUTF8(s[:min(len(s), shownSettings)], "") }

// readSettings reads the small body of a request before that is served, which then reads it again.
func (c *call) readSettings() ([]byte, error) {
	if c.r.Body == nil {
		return nil, nil
	}
	c.readBy(time.Now().Add(quiet))
	b, err := io.ReadAll(io.LimitReader(c.r.Body, smallBody+1))
	if err != nil {
		return nil, c.cutOff(err)
	}
	c.readBy(time.Time{})
	if err := c.due(); err != nil {
		return nil, err
	}
	c.r.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(b), c.r.Body), c.r.Body}
	return bytes.TrimSpace(b), nil
}

// makes reports whether a request is about to make its stream.
func (c *call) makes() bool {
	if c.route.right != Create && (c.route.right != Append || !c.query.Has("create")) {
		return false
	}
	_, err := c.stream()
	return errors.Is(err, aof.ErrNotFound)
}

// plainVerbs only add records, or look: they are left out of the log, as these routes are.
var plainVerbs = []string{"append", "cat", "ls", "info", "segments", "verify", "journal"}

// auditedCommand runs command lines.
func (h *Handler) auditedCommand(run func(context.Context, *Command) int) func(context.Context, *Command) int {
	return func(ctx context.Context, cmd *Command) (code int) {
		who := []slog.Attr{slog.String("command", cutText(strings.Join(cmd.Args, " "))), slog.String("caller", cmd.sender.Name), slog.String("from", cmd.from)}
		if len(cmd.Args) > 0 && slices.Contains(plainVerbs, cmd.Args[0]) {
			made := ""
			if cmd.Caller != nil {
				may := cmd.Caller.May
				cmd.Caller.May = func(right Right, stream string) bool {
					is := may(right, stream)
					if is && right == Create { // which is asked for a stream that is about to be made
						made = stream
					}
					return is
				}
			}
			if code = run(ctx, cmd); made != "" {
				_ = h.audit(ctx, append(who, slog.String("stream", made)), false, func() (string, error) { return "exit code " + strconv.Itoa(code), nil })
			}
			return code
		}
		_ = h.audit(ctx, who, true, func() (string, error) {
			if code = run(ctx, cmd); code != 0 {
				return "exit code " + strconv.Itoa(code), nil
			}
			return "done", nil
		})
		return code
	}
}
