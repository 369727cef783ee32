package main

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
)

// debianFiles is what a Debian package has besides the manual and the units.
type debianFiles struct {
	program         string
	copyright, bill []byte
}

// scripts are where Debian's shells look for completions.
var scripts = map[string]string{
	"completions/aof.bash": "/usr/share/bash-completion/completions/aof",
	"completions/_aof":     "/usr/share/zsh/vendor-completions/_aof",
	"completions/aof.fish": "/usr/share/fish/vendor_completions.d/aof.fish",
}

// writeDebian writes the package for one architecture. The scripts in directory debian say what it does to a system.
func writeDebian(src *source, g *guide, t target, own debianFiles, dir, packed string) error {
	units := filepath.Join(src.dir, "ops/systemd")
	ours := filepath.Join(src.dir, "ops/dist/debian")
	all := []file{
		{name: "/usr/bin/aof", from: own.program, mode: 0o755},
		{name: "/usr/lib/systemd/system/aof.service", from: filepath.Join(units, "aof.service")},
		{name: "/usr/lib/systemd/system/aof.socket", from: filepath.Join(units, "aof.socket")},
		{name: "/usr/lib/systemd/system/aof.service.d/package.conf", from: filepath.Join(ours, "package.conf")},
		{name: "/etc/needrestart/conf.d/aof.conf", from: filepath.Join(ours, "needrestart.conf")},
		{name: "/usr/share/aof/aof-send.service", from: filepath.Join(units, "aof-send.service")},
		{name: "/usr/share/aof/alerts.yml", from: filepath.Join(src.dir, "ops/prometheus/alerts.yml")},
		{name: "/usr/share/aof/dashboard.json", from: filepath.Join(src.dir, "ops/grafana/aof.json")},
		{name: "/usr/share/doc/aof/copyright", data: own.copyright},
		{name: "/usr/share/doc/aof/aof.cdx.json", data: own.bill},
	}
	for _, page := range g.pages {
		text, err := compressed(&page)
		if err != nil {
			return err
		}
		all = append(all, file{name: "/usr/share/man/man1/" + path.Base(page.name) + ".gz", data: text})
	}
	for _, script := range g.scripts {
		if place := scripts[script.name]; place != "" {
			all = append(all, file{name: place, data: script.data})
		}
	}
	contents, err := laidOut(all, filepath.Join(dir, "debian"), src.time)
	if err != nil {
		return err
	}
	info := debianInfo(g.version, t, src.time)
	info.Contents = contents
	info.Scripts = nfpm.Scripts{
		PostInstall: filepath.Join(ours, "postinst"), PreRemove: filepath.Join(ours, "prerm"), PostRemove: filepath.Join(ours, "postrm"),
	}
	var b bytes.Buffer
	if err := deb.Default.Package(info, &b); err != nil {
		return fmt.Errorf("make the Debian package: %w", err)
	}
	return os.WriteFile(filepath.Join(packed, deb.Default.ConventionalFileName(info)), b.Bytes(), 0o644)
}

func debianInfo(version string, t target, modified time.Time) *nfpm.Info {
	number, word, _ := strings.Cut(strings.TrimPrefix(version, "v"), "-")
	return &nfpm.Info{
		Name: "aof", Arch: t.arch, Platform: "linux", Version: number,
		Prerelease: strings.ReplaceAll(word, "-", "."), // Debian takes what is behind a hyphen for its own revision
		Section:    "database", Priority: "optional",
		Maintainer:  "The project aof <https://" + module + ">",
		Homepage:    "https://" + module,
		License:     "Apache-2.0",
		Description: "append-only log with many streams\nAppends are durable, older records are compressed, and a bucket can hold them too.\nThe package has the command, and a service that does not start by itself.",
		MTime:       modified, DisableGlobbing: true,
		Overridables: nfpm.Overridables{Umask: 0o022, Depends: []string{"adduser"}},
	}
}

// laidOut writes files that exist only in memory into dir, because the packager reads them from there.
func laidOut(all []file, dir string, modified time.Time) (files.Contents, error) {
	var contents files.Contents
	for _, f := range all {
		from := f.from
		if from == "" {
			from = filepath.Join(dir, filepath.FromSlash(f.name))
			if err := os.MkdirAll(filepath.Dir(from), 0o755); err != nil {
				return nil, err
			}
			if err := os.WriteFile(from, f.data, 0o644); err != nil {
				return nil, err
			}
		}
		kind := files.TypeFile
		if strings.HasPrefix(f.name, "/etc/") {
			kind = files.TypeConfig // an update keeps what somebody changed there
		}
		contents = append(contents, &files.Content{
			Source: from, Destination: f.name, Type: kind, FileInfo: &files.ContentFileInfo{Mode: f.permissions(), MTime: modified},
		})
	}
	return contents, nil
}

func compressed(f *file) ([]byte, error) {
	data, err := f.content()
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	w, err := gzip.NewWriterLevel(&b, gzip.BestCompression)
	if err != nil {
		return nil, err
	}
	if _, err := w.Write(data); err != nil {
		return nil, err
	}
	err = w.Close()
	return b.Bytes(), err
}
