// Package page holds the page that people open to see a store: HTML, styles and modules, which the browser runs as they are.
//
// The page talks to the routes of package aofhttp and to nobody else. All its links are relative, so that it works below any path. What it
// shows of a store is text, never markup.
package page

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"path"
	"sync"

	"github.com/aof2/aof/docs"
)

//go:embed files
var files embed.FS

// Start is the file that the others belong to.
const Start = "index.html"

// Policy is the Content-Security-Policy of the page: nothing from elsewhere, nothing inline, and no frames.
const Policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// File is a part of the page as it is sent.
type File struct {
	Type   string // the media type
	ETag   string // changes with the content
	Data   []byte
	Zipped []byte // the same with gzip
}

// types are the media types, by the ends of names.
var types = map[string]string{
	".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8",
	".svg": "image/svg+xml", ".md": "text/markdown; charset=utf-8",
}

// Named returns a file of the page, and false if there is none of that name.
func Named(name string) (File, bool) {
	f, ok := all()[name]
	return f, ok
}

// Names lists the files.
func Names() (names []string) {
	for name := range all() {
		names = append(names, name)
	}
	return names
}

// all compresses the files when somebody opens the page for the first time.
var all = sync.OnceValue(func() map[string]File {
	found := map[string]File{}
	for _, from := range []fs.FS{files, docs.Pages} {
		err := fs.WalkDir(from, ".", func(name string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			// A file's URL has no folder, so that it stays the same when the manual is rearranged.
			data, err := fs.ReadFile(from, name)
			found[entry.Name()] = packed(name, data)
			return err
		})
		if err != nil {
			panic(err) // the files are embedded in the program
		}
	}
	return found
})

func packed(name string, data []byte) File {
	sum := sha256.Sum256(data)
	var zipped bytes.Buffer
	w, _ := gzip.NewWriterLevel(&zipped, gzip.BestCompression)
	_, _ = w.Write(data) // a buffer takes everything
	_ = w.Close()
	return File{Type: types[path.Ext(name)], ETag: `"` + hex.EncodeToString(sum[:8]) + `"`, Data: data, Zipped: zipped.Bytes()}
}
