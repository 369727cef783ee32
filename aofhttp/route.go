package aofhttp

import (
	"encoding/base64"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// route is one thing that can be asked for.
type route struct {
	method  string
	pattern string // {stream} and {seq} stand for any segment
	right   Right
	each    bool     // of each stream it is asked whether there is that right
	open    bool     // anybody may ask
	audited bool     // the log says who asked, as it does of each request that makes a stream
	talks   bool     // the request goes on while it is answered
	leads   bool     // only a leader serves it, although it changes nothing
	params  []string // of the query
	serve   func(*call) error

	parts []string
}

// routes are all there are. A test compares them with docs/reference/http.md.
var routes = prepared([]route{
	{method: http.MethodGet, pattern: "/", open: true, serve: (*call).startPage},
	{method: http.MethodGet, pattern: "/page/{file}", open: true, serve: (*call).pageFile},
	{method: http.MethodGet, pattern: "/livez", open: true, serve: (*call).alive},
	{method: http.MethodGet, pattern: "/readyz", open: true, params: []string{"for"}, serve: (*call).ready},
	{method: http.MethodGet, pattern: "/problems/{kind}", open: true, serve: (*call).explain},
	{method: http.MethodGet, pattern: "/metrics", right: Metrics, serve: (*call).metrics},
	{method: http.MethodPost, pattern: "/v1/command", right: List, each: true, talks: true, serve: (*call).command},
	{
		method: http.MethodPost, pattern: "/v1/commits", right: Append, each: true,
		params: []string{"ack", "wait", wire.RequestParam}, serve: serveCommit,
	},
	{
		method: http.MethodPost, pattern: "/v1/receipts", right: Append, each: true,
		params: []string{"ack", "wait"}, serve: serveReceipt,
	},
	{method: http.MethodGet, pattern: "/v1/streams/{stream}/end", right: Read, leads: true, serve: serveEnd},
	{method: http.MethodGet, pattern: "/v1/consumers", right: Consume, each: true, serve: listConsumers},
	{method: http.MethodPut, pattern: "/v1/consumers/{consumer}", right: Consume, audited: true, serve: setConsumer},
	{method: http.MethodDelete, pattern: "/v1/consumers/{consumer}", right: Consume, audited: true, serve: deleteConsumer},
	{
		method: http.MethodPost, pattern: "/v1/consumers/{consumer}/reset", right: Consume, audited: true,
		serve: resetConsumer,
	},
	{
		method: http.MethodPost, pattern: "/v1/consumers/{consumer}/fetch", right: Consume,
		params: []string{"session", "timeout", "wait", "options"}, serve: serveFetch,
	},
	{
		method: http.MethodPost, pattern: "/v1/consumers/{consumer}/keep-alive", right: Consume,
		params: []string{"session"}, serve: keepAlive,
	},
	{
		method: http.MethodPost, pattern: "/v1/consumers/{consumer}/leave", right: Consume,
		params: []string{"session"}, serve: leave,
	},
	{method: http.MethodGet, pattern: "/v1/streams", right: List, each: true, params: []string{"prefix", "after", "limit", "sort", "contains", "skip"}, serve: (*call).list},
	{method: http.MethodGet, pattern: "/v1/records", right: Read, each: true, params: readAllParams, serve: (*call).readAll},
	{method: http.MethodGet, pattern: "/v1/lines", right: Read, each: true, params: linesParams, serve: serveLines},
	{
		method: http.MethodGet, pattern: "/v1/lines/counts", right: Read, each: true,
		params: countsParams, serve: serveCounts,
	},
	{method: http.MethodPut, pattern: "/v1/streams/{stream}", right: Create, params: []string{"new"}, serve: (*call).create},
	{method: http.MethodGet, pattern: "/v1/streams/{stream}", right: Read, serve: (*call).describe},
	{method: http.MethodDelete, pattern: "/v1/streams/{stream}", right: Delete, params: []string{"id"}, audited: true, serve: (*call).delete},
	{method: http.MethodPost, pattern: "/v1/streams/{stream}/records", right: Append, params: appendParams, serve: (*call).append},
	{method: http.MethodGet, pattern: "/v1/streams/{stream}/records", right: Read, params: readParams, serve: (*call).read},
	{method: http.MethodGet, pattern: "/v1/streams/{stream}/records/{seq}", right: Read, serve: (*call).record},
	{
		method: http.MethodGet, pattern: "/v1/streams/{stream}/records/{seq}/bucket", right: Append,
		params: []string{"from", "wait", "life", wire.IfHas}, serve: waitInBucket,
	},
	{method: http.MethodPost, pattern: "/v1/streams/{stream}/trim", right: Trim, audited: true, serve: (*call).trim},
	{method: http.MethodGet, pattern: "/v1/streams/{stream}/retention", right: Read, serve: (*call).showRetention},
	{method: http.MethodPut, pattern: "/v1/streams/{stream}/retention", right: Trim, audited: true, serve: (*call).setRetention},
	{method: http.MethodDelete, pattern: "/v1/streams/{stream}/retention", right: Trim, audited: true, serve: (*call).setRetention},
	{method: http.MethodGet, pattern: "/v1/streams/{stream}/places", right: Read, params: []string{"cells", "from", "to"}, serve: (*call).places},
	{method: http.MethodPost, pattern: "/v1/streams/{stream}/hydrate", right: Admin, audited: true, serve: (*call).hydrate},
	{method: http.MethodPost, pattern: "/v1/streams/{stream}/evict", right: Admin, audited: true, serve: (*call).evict},
	{method: http.MethodPost, pattern: "/v1/sent/cursors", right: Append, each: true, serve: answerSender},
	{method: http.MethodPost, pattern: "/v1/sent/records", right: Append, each: true, serve: takeLoad},
	{method: http.MethodGet, pattern: "/v1/senders", right: Watch, serve: listSenders},
	{method: http.MethodGet, pattern: "/v1/openapi.json", open: true, serve: (*call).openAPI},
	{method: http.MethodGet, pattern: "/v1/caller", open: true, params: []string{"stream"}, serve: (*call).describeCaller},
	{method: http.MethodGet, pattern: "/v1/store", right: Watch, serve: (*call).describeStore},
	{method: http.MethodGet, pattern: "/v1/files", right: Watch, params: []string{"after", "limit"}, serve: (*call).files},
	{method: http.MethodGet, pattern: "/v1/packs", right: Watch, params: []string{"after", "limit"}, serve: (*call).packs},
	{method: http.MethodGet, pattern: "/v1/events", right: Watch, params: []string{"after", "wait"}, serve: (*call).listen},
	{method: http.MethodGet, pattern: "/v1/events/streams", right: List, each: true, params: []string{"prefix", "after", "wait"}, serve: (*call).listenToStreams},
	{method: http.MethodGet, pattern: "/v1/history", right: Watch, params: []string{"after"}, serve: (*call).history},
	{method: http.MethodPost, pattern: "/v1/store/seal", right: Admin, audited: true, serve: (*call).seal},
	{method: http.MethodPost, pattern: "/v1/store/upload", right: Admin, audited: true, serve: (*call).upload},
	{method: http.MethodPost, pattern: "/v1/store/verify", right: Admin, audited: true, serve: (*call).verify},
	{method: http.MethodPost, pattern: "/v1/store/reclaim", right: Admin, audited: true, serve: (*call).reclaim},
	{method: http.MethodPost, pattern: "/v1/store/retention", right: Admin, audited: true, serve: (*call).expire},
})

// Route describes one endpoint of a Handler.
type Route struct {
	Method string
	Path   string   // a name in braces, such as {stream}, stands for any segment
	Right  Right    // the required permission; 0 means none
	Params []string // of the query
}

// Routes lists all routes of a Handler.
func Routes() []Route {
	all := make([]Route, len(routes))
	for i, r := range routes {
		all[i] = Route{r.method, r.pattern, r.right, slices.Clone(r.params)}
	}
	return all
}

func prepared(rs []route) []route {
	for i := range rs {
		rs[i].parts = strings.Split(rs[i].pattern[1:], "/")
	}
	return rs
}

// find sets the route of the request, and what its path names. The path is taken as it was sent: a name that is decoded first could
// lead to another stream.
func (c *call) find() error {
	path := c.r.URL.EscapedPath()
	parts := strings.Split(strings.TrimPrefix(path, "/"), "/")
	var methods []string
	for i := range routes {
		rt := &routes[i]
		if !rt.fits(parts) {
			continue
		}
		if rt.method == c.r.Method || rt.method == http.MethodGet && c.r.Method == http.MethodHead {
			c.route = rt
			return c.names(parts)
		}
		methods = append(methods, rt.method)
	}
	if len(methods) > 0 {
		if slices.Contains(methods, http.MethodGet) {
			methods = append(methods, http.MethodHead)
		}
		c.w.Header().Set("Allow", strings.Join(methods, ", "))
		return problem("method", "%s does not support %s; use %s", path, c.r.Method, strings.Join(methods, ", "))
	}
	return problem("no-route", "there is nothing at %.200q; records are at /v1/streams/NAME/records", path)
}

func (rt *route) fits(parts []string) bool {
	if len(parts) != len(rt.parts) {
		return false
	}
	for i, p := range rt.parts {
		if !strings.HasPrefix(p, "{") && p != parts[i] {
			return false
		}
	}
	return true
}

// names reads what stands in the path for the route's variables.
func (c *call) names(parts []string) (err error) {
	for i, p := range c.route.parts {
		switch p {
		case "{stream}", "{consumer}":
			c.name, err = parseName(parts[i])
		case "{kind}", "{file}":
			c.name = parts[i]
		case "{seq}":
			var n uint64
			if n, err = strconv.ParseUint(parts[i], 10, 64); err != nil || n == 0 {
				return problem("invalid", "%.40q is not a valid sequence number: they start at 1", parts[i])
			}
			c.seq = aof.Seq(n)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// PathName encodes a stream name for use in a URL path. Most names are percent-encoded. A name that a proxy, browser or
// router might alter becomes "~" followed by its unpadded base64url. That applies to ".", "..", names that begin with
// "~", and names that contain a slash, backslash, percent sign or control character.
func PathName(name string) string { return wire.PathName(name) }

// parseName reads what PathName returned, or what people type.
func parseName(part string) (name string, err error) {
	if coded, is := strings.CutPrefix(part, "~"); is {
		b, err := base64.RawURLEncoding.Strict().DecodeString(coded)
		if err != nil {
			return "", problem("invalid", "invalid stream name %.300q: ~ must be followed by unpadded base64url", part)
		}
		name = string(b)
	} else {
		if name, err = url.PathUnescape(part); err != nil {
			return "", problem("invalid", "invalid stream name %.300q: %v", part, err)
		}
		if name != "" && !wire.Travels(name) {
			return "", problem("invalid", "proxies may alter the name %.300q; write it as %s in the path", name, PathName(name))
		}
	}
	if why := wire.CheckName(name); why != "" {
		return "", problem("invalid", "%s", why)
	}
	return name, nil
}
