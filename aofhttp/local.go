package aofhttp

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/aof2/aof/internal/conns"
)

// ownerKey marks requests that came through that socket.
type ownerKey struct{}

// owner is who can open the socket.
var owner = Caller{Name: "owner", May: func(Right, string) bool { return true }}

// Local is a handler that is being served on its store's local socket.
type Local struct {
	path   string
	dir    os.FileInfo
	made   os.FileInfo
	server *http.Server
	conns  conns.Tracker
	drain  func()
	ended  chan struct{}
}

// ServeLocal serves the handler on a socket in the store's directory. Only the directory's owner can connect, and needs
// no token. If Options.Command is set, the aof command can use the store while the program has it open.
//
// Call it while the store is open, because it replaces any socket left by an earlier run. A second call for the same
// directory fails until the first socket is closed. The handler's other connections are not affected.
func ServeLocal(dir string, h *Handler) (_ *Local, err error) {
	h.dir.Store(&dir)
	place, err := os.Stat(dir)
	if err != nil {
		return nil, fmt.Errorf("aofhttp: stat the store's directory: %w", err)
	}
	if !locals.take(place) {
		return nil, fmt.Errorf("aofhttp: this program already serves the socket of %s. Instead of calling both "+
			"aofhttp.ServeLocal and aofcmd.ServeLocal, set Options.Command to the result of aofcmd.Command", dir)
	}
	defer func() {
		if err != nil {
			locals.leave(place)
		}
	}()
	listener, path, err := conns.ListenSocket(dir)
	if err != nil {
		return nil, fmt.Errorf("aofhttp: create the store's socket: %w", err)
	}
	made, err := os.Lstat(path)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("aofhttp: stat the store's socket: %w", err), listener.Close())
	}
	limited := conns.Limit(listener, conns.PerListener())
	eased := func(w http.ResponseWriter, r *http.Request) {
		limited.Ease(w, r)
		h.ServeHTTP(w, r)
	}
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	l := &Local{path: path, dir: place, made: made, drain: h.Drain, ended: make(chan struct{}), server: &http.Server{
		Protocols: protocols, Handler: http.HandlerFunc(eased), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 130 * time.Second, MaxHeaderBytes: 64 << 10,
		ConnContext: func(ctx context.Context, _ net.Conn) context.Context { return context.WithValue(ctx, ownerKey{}, true) },
	}}
	if h.o.Logger.Enabled(context.Background(), slog.LevelError) { // or package http writes to stderr, and waits for that
		l.server.ErrorLog = slog.NewLogLogger(h.o.Logger.Handler(), slog.LevelError)
	}
	l.server.ConnState = l.conns.Note
	go func() {
		defer close(l.ended)
		_ = l.server.Serve(limited) // until Shutdown
	}()
	return l, nil
}

// places are the directories whose sockets this program serves.
type places struct {
	mu   sync.Mutex
	dirs []os.FileInfo
}

var locals places

// take reports whether nobody had the directory.
func (p *places) take(dir os.FileInfo) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if slices.ContainsFunc(p.dirs, func(other os.FileInfo) bool { return os.SameFile(dir, other) }) {
		return false
	}
	p.dirs = append(p.dirs, dir)
	return true
}

func (p *places) leave(dir os.FileInfo) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dirs = slices.DeleteFunc(p.dirs, func(other os.FileInfo) bool { return other == dir })
}

// closeWait is how long Close waits for requests. A verb of the command may go on for ten seconds, and then says how far it came.
const closeWait = 15 * time.Second

// Close calls Shutdown, allowing 15 seconds for requests in progress. Call it before closing the store.
func (l *Local) Close() error {
	ctx, done := context.WithTimeout(context.Background(), closeWait)
	defer done()
	return l.Shutdown(ctx)
}

// Shutdown removes the socket, drains the handler, and waits for requests in progress until ctx ends; it then aborts
// them. If the program's context has already ended, use Close instead.
func (l *Local) Shutdown(ctx context.Context) error {
	defer locals.leave(l.dir)
	if now, err := os.Lstat(l.path); err == nil && os.SameFile(l.made, now) { // and not that of somebody who came after
		if err := os.Remove(l.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("aofhttp: remove the socket of the store: %w", err)
		}
	}
	l.drain()
	l.conns.Part(ctx)
	err := l.server.Shutdown(ctx)
	if err != nil {
		err = errors.Join(err, l.server.Close())
	}
	<-l.ended
	return err
}
