package aofcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/conns"
	"github.com/aof2/aof/internal/wire"
)

func (a *app) topCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Monitor the health, throughput and disk usage of a running store",
		Long: `Show a running store's health checks, throughput, latency, disk usage, upload backlog and busiest
streams, as in the web UI. On a terminal, the screen refreshes every two seconds until Ctrl-C.
Otherwise it is printed once. For an exit code that reflects the store's health, use aof status.

The store must be served by aof serve, or by a program that calls aofcmd.ServeLocal or
aofhttp.ServeLocal. The charts show the last hour, one bar per minute. A dot means that there is
no data, because the store was closed or the program has no aofhttp.History.

With --json, it prints the response of GET /v1/store once (see docs/reference/http.md).`,
		Example: "  aof top\n  aof top --server https://logs.example:4637\n  aof top --json | jq .findings",
		Args:    arguments(0, 0, "no arguments"),
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.top(cmd.Context()) },
	}
	return a.jsonFlag(cmd)
}

const (
	topEvery  = 2 * time.Second
	topWait   = 10 * time.Second
	topWidth  = 80
	topShows  = 5 // streams
	topAnswer = 8 << 20
)

// onlooker asks a server how its store is.
type onlooker struct {
	client *http.Client
	base   string
	secret string
	where  string
}

func (a *app) newOnlooker() *onlooker {
	o := &onlooker{client: conns.TokenClient(nil), base: "http://store", where: a.dir}
	o.client.Timeout = topWait
	if a.server != nil {
		o.base, o.secret, o.where = strings.TrimSuffix(a.server.String(), "/"), a.secret, a.server.String()
		return o
	}
	o.client.Transport = &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return conns.DialSocket(ctx, a.dir) }}
	return o
}

// ask reads the JSON of an answer into v.
func (o *onlooker) ask(ctx context.Context, path string, v any) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, o.base+path, nil)
	if err != nil {
		return err
	}
	if o.secret != "" {
		r.Header.Set("Authorization", "Bearer "+o.secret)
	}
	res, err := o.client.Do(r)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	dec := json.NewDecoder(http.MaxBytesReader(nil, res.Body, topAnswer))
	if res.StatusCode == http.StatusOK || res.StatusCode == http.StatusAccepted {
		return dec.Decode(v)
	}
	p := &aofhttp.Problem{}
	if err := dec.Decode(p); err != nil || p.Detail == "" {
		if to := res.Header.Get("Location"); to != "" {
			return fmt.Errorf("the response is %s, redirecting to %.200s: if that is the server, use it with --server",
				res.Status, to)
		}
		return fmt.Errorf("the response is %s", res.Status)
	}
	return p
}

// look finds out what has changed since the look before.
func (o *onlooker) look(ctx context.Context, s *sight) error {
	var now wire.Now
	if err := o.ask(ctx, "/v1/store", &now); err != nil {
		return err
	}
	s.before, s.now = s.now, now
	if now.Started != s.before.Started { // it was started again, or its clock was set
		s.hour, s.after = nil, 0
	}
	if now.Sample > s.after || s.after == 0 {
		var got wire.History
		err := o.ask(ctx, fmt.Sprintf("/v1/history?after=%d", s.after), &got)
		var none *aofhttp.Problem
		if err != nil && (!errors.As(err, &none) || none.Kind != "no-route") {
			return err
		}
		s.add(&got)
	}
	s.streams = streamsSight{}
	return o.ask(ctx, fmt.Sprintf("/v1/streams?sort=rate&limit=%d", topShows), &s.streams)
}

// firstLook finds the server and reads its state once. The caller closes the idle connections of o.
func firstLook(ctx context.Context, a *app) (o *onlooker, s *sight, err error) {
	if err := findLeader(ctx, a); err != nil {
		return nil, nil, err
	}
	o = a.newOnlooker()
	s = &sight{where: o.where}
	if err := o.look(ctx, s); err != nil {
		o.client.CloseIdleConnections()
		return nil, nil, a.explainTop(ctx, err)
	}
	return o, s, nil
}

func (a *app) top(ctx context.Context) error {
	o, s, err := firstLook(ctx, a)
	if err != nil {
		return err
	}
	defer o.client.CloseIdleConnections()
	file, isFile := a.out.(*os.File)
	if a.json || !isFile || !term.IsTerminal(int(file.Fd())) {
		return a.report(&s.now, s.draw)
	}
	if _, err := io.WriteString(a.out, "\x1b[2J"); err != nil {
		return outputError(err)
	}
	s.width = topWidth
	tick := time.NewTicker(topEvery)
	defer tick.Stop()
	for {
		if width, _, err := term.GetSize(int(file.Fd())); err == nil && width > 0 {
			s.width = width
		}
		if err := s.show(a.out); err != nil {
			return outputError(err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if a.pair.servers != "" && findLeader(ctx, a) == nil {
			o.base, s.where = strings.TrimSuffix(a.server.String(), "/"), a.server.String()
		}
		s.silent = ""
		if err := o.look(ctx, s); err != nil && ctx.Err() == nil {
			s.silent = plain(err)
		}
	}
}

// errNotServed means that no program answers on the socket in the store's directory.
var errNotServed = errors.New("the store is not served")

// explainTop says why there is nothing to watch.
func (a *app) explainTop(ctx context.Context, err error) error {
	var refused *aofhttp.Problem
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.As(err, &refused) && refused.Kind == "forbidden":
		return &failure{
			code: exitUnavailable, err: err, what: refused.Detail,
			do: "`aof token create NAME --allow watch` creates a token with the required permission",
		}
	case a.server != nil || refused != nil:
		return a.explainServer(err)
	case os.IsTimeout(err):
		const do = "check whether it is stopped, or waiting for its disk"
		return &failure{code: exitUnavailable, err: err, what: a.at.who() + " does not respond", do: do}
	case errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED):
		return &failure{
			code: exitUnavailable, err: errNotServed, what: "no program is serving the store in " + a.dir,
			do: "health checks need `aof serve`, or a Go program that calls aofcmd.ServeLocal. " +
				"Without one, check the files with `aof verify`",
		}
	}
	return err
}
