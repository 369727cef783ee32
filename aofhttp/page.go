package aofhttp

import (
	"net/http"
	"path"
	"strings"

	"github.com/aof2/aof/internal/page"
)

// startPage answers with the page for people.
func (c *call) startPage() error {
	if c.r.URL.EscapedPath() == "" { // its relative links would lead elsewhere
		whole, _, _ := strings.Cut(c.r.RequestURI, "?")
		c.w.Header().Set("Location", "./"+path.Base(whole)+"/")
		c.head(http.StatusPermanentRedirect, "")
		return nil
	}
	return c.pagePart(page.Start)
}

// pageFile answers with what the page needs.
func (c *call) pageFile() error { return c.pagePart(c.name) }

func (c *call) pagePart(name string) error {
	f, ok := page.Named(name)
	if !ok {
		return problem("no-route", "the web UI has no file %.40q", name)
	}
	h := c.w.Header()
	h.Set("Cache-Control", "no-cache") // which means: ask whether it is still the same
	zips := accepts(c.r.Header.Get("Accept-Encoding"), "gzip")
	if zips { // other bytes have another tag
		f.ETag = strings.TrimSuffix(f.ETag, `"`) + `-gzip"`
	}
	h.Set("ETag", f.ETag)
	h.Set("Vary", "Accept-Encoding")
	h.Set("Content-Security-Policy", page.Policy)
	h.Set("Referrer-Policy", "no-referrer")
	if strings.Contains(c.r.Header.Get("If-None-Match"), f.ETag) {
		c.head(http.StatusNotModified, "")
		return nil
	}
	if zips {
		h.Set("Content-Encoding", "gzip")
		return c.send(http.StatusOK, f.Type, f.Zipped)
	}
	return c.send(http.StatusOK, f.Type, f.Data)
}
