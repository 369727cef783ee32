package aofhttp

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"time"

	"github.com/aof2/aof/internal/conns"
	"github.com/aof2/aof/internal/wire"
)

// RunLocal runs a command in the process that has the store open, and returns the exit code. After any error but a
// *LostError, the command did not start. If ctx ends, the command is interrupted and reports its progress.
func RunLocal(ctx context.Context, cmd *Command) (code int, err error) {
	transport := &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return conns.DialSocket(ctx, cmd.Dir) },
		Protocols:   new(http.Protocols),
	}
	transport.Protocols.SetUnencryptedHTTP2(true) // whose requests and answers go on side by side
	return cmd.send(ctx, transport, "http://store", "")
}

// RunAt is like RunLocal for the server at a URL, such as https://logs.example:4637. It authenticates with the secret
// of a token, or as a guest if secret is empty.
func RunAt(ctx context.Context, server *url.URL, secret string, cmd *Command) (code int, err error) {
	transport := &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{Timeout: startWait, KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: pingWait, Interval: pingWait / 3}}).DialContext,
		TLSHandshakeTimeout: startWait,
		TLSClientConfig:     &tls.Config{MinVersion: tls.VersionTLS12},
		Protocols:           new(http.Protocols),
		HTTP2:               &http.HTTP2Config{SendPingTimeout: pingWait, PingTimeout: pingWait}, // or a machine that has gone would be waited for
	}
	transport.Protocols.SetHTTP1(true) // which carries both directions at once too, where nothing in between keeps it from that
	transport.Protocols.SetHTTP2(true)
	code, err = cmd.send(ctx, transport, strings.TrimSuffix(server.String(), "/"), secret)
	var lost *LostError
	if errors.As(err, &lost) {
		lost.away = true
	}
	return code, err
}

// startWait is how long a connection may take, and then the beginning of the answer. Tests have less time.
var startWait = 10 * time.Second

// pingWait is how long a server may show no sign of life.
const pingWait = 15 * time.Second

// send sends a command to /v1/command below a URL.
func (cmd *Command) send(ctx context.Context, transport *http.Transport, base, secret string) (code int, err error) {
	defer transport.CloseIdleConnections()
	asking, giveUp := context.WithCancelCause(context.WithoutCancel(ctx))
	defer giveUp(nil)
	body, to := io.Pipe()
	defer func() { _ = to.Close() }()
	defer context.AfterFunc(asking, func() { _ = to.CloseWithError(context.Cause(asking)) })() // package http waits for who reads it
	dial := transport.DialContext
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &mortal{c, to}, nil
	}
	r, err := http.NewRequestWithContext(asking, http.MethodPost, base+"/v1/command", body)
	if err != nil {
		return 0, err
	}
	if secret != "" {
		r.Header.Set("Authorization", "Bearer "+secret)
	}
	if cmd.Current {
		r.Header.Set(wire.CurrentHeader, "true")
	}
	ask, err := json.Marshal(commandAsk{cmd.Args, cmd.Dir, cmd.Zone, cmd.Kept != nil, cmd.Rest})
	if err != nil {
		return 0, err
	}
	f := &frames{w: to}
	go func() { _ = f.send(frameCommand, ask) }() // it ends with the request
	res, err := cmd.begin(ctx, giveUp, to, transport, r)
	if err != nil {
		return 0, err
	}
	defer res.Body.Close()
	go func() { // it ends with the request, or with what it reads: stdin cannot be interrupted
		err := f.send(frameGo, nil)
		if err == nil {
			err = f.inputs(cmd)
		}
		if err != nil {
			_ = to.CloseWithError(err)
		}
	}()
	defer context.AfterFunc(ctx, func() { _ = f.send(frameStop, nil) })()
	return cmd.follow(res.Body)
}

// mortal is a connection that ends what is written to the pipe when the other end has gone. Over HTTP/1.1, package http would go on waiting for
// more of the request.
type mortal struct {
	net.Conn
	to *io.PipeWriter
}

// Read implements net.Conn.
func (m *mortal) Read(b []byte) (int, error) {
	n, err := m.Conn.Read(b)
	if err != nil {
		_ = m.to.CloseWithError(err)
	}
	return n, err
}

// begin sends the request and waits for its answer to begin, before the command does. If none does, it ends the request, whose body is what is
// written to the pipe: then whoever waited for that may say what is wrong.
func (cmd *Command) begin(ctx context.Context, giveUp func(error), to *io.PipeWriter, transport *http.Transport, r *http.Request) (*http.Response, error) {
	calm := context.AfterFunc(ctx, func() { giveUp(context.Cause(ctx)) })
	begun, patience := make(chan struct{}), startWait
	late := time.AfterFunc(3*patience, func() {
		_ = to.Close()
		select {
		case <-begun:
		case <-time.After(patience):
			giveUp(ErrOneWay)
		}
	})
	r = r.WithContext(httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { late.Reset(patience) }}))
	res, err := conns.TokenClient(transport).Do(r)
	close(begun)
	inTime := late.Stop()
	if !calm() || !inTime && (err != nil || res.StatusCode == http.StatusOK) { // it is given up, or is just about to be
		if err == nil {
			_ = res.Body.Close()
		}
		return nil, cmp.Or(context.Cause(ctx), ErrOneWay)
	}
	if err != nil {
		return nil, err
	}
	if res.StatusCode == http.StatusOK {
		return res, nil
	}
	defer res.Body.Close()
	var p Problem
	if err := json.NewDecoder(io.LimitReader(res.Body, smallBody)).Decode(&p); err != nil || p.Kind == "" {
		return nil, fmt.Errorf("%s responded to a command with %s %s", r.URL.Host, res.Proto, res.Status)
	}
	return nil, &p
}

// ErrOneWay reports that the response did not start while the command was being sent, usually because a proxy buffers
// requests. The command did not run.
var ErrOneWay = errors.New("the response did not start while the command was being sent")

// inputs sends what the command reads. The request stays open behind that: it can be interrupted.
func (f *frames) inputs(cmd *Command) error {
	for cmd.Input != nil {
		in, err := cmd.Input()
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			_, err = io.CopyBuffer(f.writer(frameInput), onlyReader{in}, make([]byte, frameMost))
		}
		if err == nil {
			err = f.send(frameEnd, nil)
		}
		if err != nil {
			return err
		}
	}
	return f.send(frameLast, nil)
}

type onlyReader struct{ io.Reader }

// follow prints what the command prints.
func (cmd *Command) follow(in io.Reader) (code int, err error) {
	buffer := make([]byte, 0, frameMost)
	for {
		kind, data, err := readFrame(in, &buffer, askMost)
		if err != nil {
			return 0, &LostError{Err: err}
		}
		switch kind {
		case frameOut:
			_, err = cmd.Out.Write(data)
		case frameErr:
			_, err = cmd.Err.Write(data)
		case frameNews:
			if cmd.News != nil {
				cmd.News(string(data))
			}
		case frameKept, frameHanded:
			if cmd.Kept != nil && len(data) >= 8 {
				cmd.Kept(int64(binary.BigEndian.Uint64(data)), string(data[8:]), kind == frameHanded)
			}
		case frameExit:
			if len(data) == 1 {
				return int(data[0]), nil
			}
		}
		if err != nil {
			return 0, err
		}
	}
}

// LostError reports that the connection was lost after a command started, so the command may have taken effect.
type LostError struct {
	Err  error
	away bool // on another machine
}

func (e *LostError) Error() string {
	who := "the program that has the store open"
	if e.away {
		who = "the server"
	}
	return "the connection to " + who + " was lost before the command ended: " + e.Err.Error()
}

func (e *LostError) Unwrap() error { return e.Err }
