package send_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/test/kit"
)

// verbOptions are those of the verb send, which sends one view after another with one client.
var verbOptions = aofclient.Options{FirstWait: 10 * time.Second, MostWait: 10 * time.Second}

// look sends a view of the node's disk.
func (n *node) look(c *aofclient.Client) (aofclient.SendProgress, error) {
	synctest.Wait()
	ctx, cancel := context.WithTimeout(n.t.Context(), 2*time.Hour)
	defer cancel()
	return c.Send(ctx, n.disk.Inspect(nil), nil)
}

func TestALargeRecordPassesASlowLink(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		centre.setLine(func(r *http.Request, pass func() *http.Response) (*http.Response, error) {
			select {
			case <-time.After(time.Duration(r.ContentLength) * time.Second / 300): // 2,400 bit/s
				return pass(), nil
			case <-r.Context().Done():
				return nil, r.Context().Err()
			}
		})
		kit.Append(t, till.stream("photos"), []byte(padded("p1", 100<<10)))
		c := centre.client(verbOptions)
		_, err := till.add("sales", "s1").look(c)
		check(t, err)
		before := centre.loads.Load()
		kit.Append(t, till.stream("photos"), []byte(padded("p2", 100<<10)))
		_, err = till.look(c)
		check(t, err)
		equal(t, "requests for the second one", centre.loads.Load()-before, 1)
		centre.has("*", "p1 s1 p2")
	})
}

func TestRequestsStaySmallOnALinkThatBreaks(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		centre.setLine(func(r *http.Request, pass func() *http.Response) (*http.Response, error) {
			if r.ContentLength > 40<<10 {
				<-time.After(20 * time.Second)
				return nil, errCut
			}
			return pass(), nil
		})
		want, c := till.fill("a", 1, 200), centre.client(verbOptions)
		for i := range 200 { // the question about these is too large as well
			till.stream(padded(fmt.Sprint(i), 200) + ".")
		}
		for range 20 {
			if _, err := till.look(c); err == nil {
				break
			}
		}
		centre.has("a", want)
	})
}

// thinLink is a listener whose connections take all bytes at once, as a socket does, and pass on 1,000 a second.
type thinLink struct {
	net.Listener
	ctx      context.Context
	cut      context.CancelFunc
	accepted chan net.Conn
	pumps    sync.WaitGroup
}

func (l *thinLink) Close() error { l.cut(); return nil }

func (l *thinLink) Accept() (net.Conn, error) {
	select {
	case c := <-l.accepted:
		return c, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (l *thinLink) dial(context.Context, string, string) (net.Conn, error) {
	client, near := net.Pipe()
	far, server := net.Pipe()
	queue := make(chan []byte, 1000)
	l.pumps.Go(func() {
		defer close(queue)
		for {
			b := make([]byte, 1000)
			n, err := near.Read(b)
			if err != nil {
				return
			}
			queue <- b[:n]
		}
	})
	l.pumps.Go(func() {
		for b := range queue {
			<-time.After(time.Duration(len(b)) * time.Millisecond)
			_, _ = far.Write(b)
		}
		_ = far.Close()
	})
	l.pumps.Go(func() { _, _ = io.Copy(near, far); _ = near.Close() })
	l.accepted <- server
	return client, nil
}

// A server of HTTP/2 shows nothing of a frame before all of it is there, and Go makes frames of up to 512 KiB.
func TestAServerOfHTTP2SeesASlowRequestMove(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		link, h2 := &thinLink{accepted: make(chan net.Conn)}, new(http.Protocols)
		link.ctx, link.cut = context.WithCancel(t.Context())
		h2.SetUnencryptedHTTP2(true)
		server := &http.Server{Handler: centre.handler.Load(), Protocols: h2}
		link.pumps.Go(func() { _ = server.Serve(link) })
		defer func() { _ = server.Close(); link.pumps.Wait() }()
		pings := &http.HTTP2Config{SendPingTimeout: 15 * time.Second, PingTimeout: 15 * time.Second}
		o := verbOptions
		o.HTTP = &http.Client{Transport: &http.Transport{DialContext: link.dial, Protocols: h2, HTTP2: pings}}
		c, err := aofclient.New(address, &o)
		check(t, err)
		defer c.Close()
		kit.Append(t, till.stream("photos"), []byte(padded("p", 50<<10)))
		_, err = till.look(c)
		check(t, err)
		centre.has("*", "p")
	})
}

func TestTheNextViewCostsNothingForStreamsWithoutNews(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		for i := range 100 {
			till.add(fmt.Sprint("s/", i), "x")
		}
		c := centre.client(verbOptions)
		for i, word := range []string{"y", "", "z"} {
			before := centre.bytes.Load()
			_, err := till.add("s/7", word).look(c)
			check(t, err)
			if n := centre.bytes.Load() - before; i > 0 && n > 1000 {
				t.Errorf("look %d took %d bytes of requests", i, n)
			}
			equal(t, "behind", centre.senders()[0].Behind, false)
		}
		_, err := till.look(centre.client(verbOptions))
		check(t, err)
		equal(t, "behind after a first look without news", centre.senders()[0].Behind, false)
		centre.has("s/7", "x y z")
	})
}

func TestTheNextViewNoticesWhatHasChangedSinceTheLast(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		c := centre.client(verbOptions)
		look := func(from *node) aofclient.SendProgress {
			t.Helper()
			p, err := from.look(c)
			check(t, err)
			return p
		}
		look(till.add("a", "1").add("b", "1"))
		oldTill, oldCentre := till.clone(), centre.image()
		look(till.add("a", "2"))
		centre.on(oldCentre)
		equal(t, "records for a server that was put back", look(till).Records, 1)
		till.add("a", "3").send(centre)
		equal(t, "records after another sender", look(till.add("a", "4")).Records, 1)
		centre.has("a", "1 2 3 4")

		_, err := c.Send(t.Context(), till.disk.Inspect(nil), &aofclient.SendOptions{Prefix: "new/"})
		check(t, err)
		centre.has("new/a", "1 2 3 4")

		look(till)
		equal(t, "partings of a sender that was put back", len(look(oldTill.add("a", "x")).Parted), 1)
		centre.has("a@*", "x")

		centre.grant("append:a", "create:a")
		p, _ := oldTill.add("b", "2").add("a", "y").look(c)
		equal(t, "stopped by a right that was taken", stops(p), "b1")
		centre.has("a@*", "x y")
	})
}

func TestARecordThatAProxyRefusesIsNotSentWithEachView(t *testing.T) {
	between(t, func(t *testing.T, till, centre *node) {
		refused := 0
		centre.setLine(func(r *http.Request, pass func() *http.Response) (*http.Response, error) {
			if r.ContentLength > 10<<10 {
				refused++
				return answer(http.StatusRequestEntityTooLarge, "text/html", "nginx"), nil
			}
			return pass(), nil
		})
		kit.Append(t, till.stream("photos"), []byte(padded("p", 20<<10)))
		kit.Append(t, till.stream("scans"), []byte(padded("q", 20<<10)))
		c := centre.client(verbOptions)
		for _, word := range []string{"1", "2", "3"} {
			refused = 0
			p, err := till.add("sales", word).look(c)
			kit.Expect(t, "send", err, aof.ErrTooLarge)
			equal(t, "stopped", stops(p), "photos1 scans1")
		}
		equal(t, "refused requests of the last view", refused, 0)

		check(t, till.add("scans", "r").stream("scans").TrimBefore(t.Context(), 2))
		p, _ := till.look(c)
		equal(t, "stopped after a trim", stops(p), "photos1")

		centre.setLine(nil)
		pass(5 * time.Minute)
		_, err := till.look(c)
		check(t, err)
		centre.has("*", "1 2 3 r p")
	})
}

func TestAViewDoesNotWaitForEverForTheServersBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		till, centre := newNode(t, nil), newNode(t, o)
		c := centre.client(verbOptions)
		_, err := till.add("a", "1").look(c)
		check(t, err)
		bucket.SetScript(kit.Away)
		defer bucket.SetScript(nil)
		for _, word := range []string{"2", "3", ""} {
			_, err = till.add("a", word).look(c)
			kit.ExpectSays(t, "send", err, aof.ErrUnavailable, "has not uploaded them")
		}
		centre.has("a", "1 2 3")
		equal(t, "the newer records are kept", till.noted().Kept >= 2, true)

		bucket.SetScript(nil)
		pass(10 * time.Minute)
		_, err = till.look(c)
		check(t, err)
		equal(t, "safe at last", till.noted().Safe, 3)
	})
}
