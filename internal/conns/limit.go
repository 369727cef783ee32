// Package conns has what servers and clients of a store need for their connections: the limit of a listener, an orderly
// shutdown, the socket in the store's directory, and clients that carry a token.
//
// The limit keeps clients from using up the files that the server's process may have open. The store needs some of
// them, and so do appends beside many followers.
package conns

import (
	"math"
	"net"
	"net/http"
	"runtime/debug"
	"sync"

	"github.com/aof2/aof/internal/fsys"
)

// storeFiles are kept for the store and all else that a program opens, or half of what it may open if that is less.
const storeFiles = 512

// PerListener is how many a listener may have, where a server has two: an address and the socket in the directory of the store.
func PerListener() int { return connections(fsys.MaxOpen()) }

func connections(files int) int {
	if files == 0 {
		return math.MaxInt32
	}
	return max(2, (files-min(files/2, storeFiles))/2)
}

// Others is how many connections a server has at most beside those of followers.
const Others = 5_000

// Followers is how many of them may last, so that there are others for those who append.
func Followers() int { return followers(PerListener()) }

func followers(connections int) int { return max(1, connections/4*3) }

// Listener accepts no more connections than may be open. The others wait in the system's queue.
type Listener struct {
	net.Listener
	taken chan struct{}
	end   func() error
	done  chan struct{}
	roomy int // connections of HTTP/2 may stay open without need
}

// memoryEach is how much of the memory limit there is for each connection that stays. An idle one of HTTP/2 holds a sixteenth of that, which nothing counts.
const memoryEach = 1 << 20

// Limit returns a listener for so many connections, and for fewer where the process may open few files.
func Limit(l net.Listener, most int) *Listener {
	done := make(chan struct{})
	return &Listener{l, make(chan struct{}, min(most, PerListener())), sync.OnceValue(func() error { close(done); return l.Close() }), done, int(min(debug.SetMemoryLimit(-1)/memoryEach, math.MaxInt32))}
}

// Ease ends a connection with the answer that is about to begin, where few others can come: or they would wait for those that are kept without need.
// One of HTTP/2 ends when its other requests have, if there are more connections than the memory limit of the process has room for.
func (l *Listener) Ease(w http.ResponseWriter, r *http.Request) {
	if open := len(l.taken); r.ProtoMajor == 1 && open > cap(l.taken)/8*7 || r.ProtoMajor == 2 && open > l.roomy {
		w.Header().Set("Connection", "close")
	}
}

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case l.taken <- struct{}{}:
	case <-l.done:
		return nil, net.ErrClosed
	}
	c, err := l.Listener.Accept()
	if err != nil {
		<-l.taken
		return nil, err
	}
	return &conn{Conn: c, leave: sync.OnceFunc(func() { <-l.taken })}, nil
}

// Close implements net.Listener. It ends an Accept that waits. It may be called again, as http.Server.Shutdown does.
func (l *Listener) Close() error { return l.end() }

// conn gives its place back when it is closed.
type conn struct {
	net.Conn
	leave func()
}

func (c *conn) Close() error {
	defer c.leave()
	return c.Conn.Close()
}

// Share returns a listener for a further address, whose connections count against the limit of l. It gets half of
// them at most, so that its clients cannot keep out those of l.
func (l *Listener) Share(other net.Listener) *Listener {
	shared := Limit(other, 0)
	shared.taken = l.taken
	return Limit(shared, max(1, cap(l.taken)/2))
}
