package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
)

func main() {
	from := flag.String("from", "../..", "the clone to build")
	out := flag.String("out", "../../dist", "the directory for the packages; those of an earlier build are replaced")
	only := flag.String("only", "", "platforms to build, such as linux/amd64,darwin/arm64; the default is all")
	flag.Parse()
	log.SetFlags(log.Ltime)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	made, err := run(ctx, *from, *out, *only)
	if err != nil {
		stop()
		fmt.Fprintln(os.Stderr, "dist:", err)
		os.Exit(1)
	}
	for _, name := range made {
		fmt.Println(filepath.Join(*out, name))
	}
}

// run makes the packages of the commit that is checked out in from, and returns their names. Nothing in out changes until all are made.
func run(ctx context.Context, from, out, only string) ([]string, error) {
	targets, err := chosen(only)
	if err != nil {
		return nil, err
	}
	src, err := openSource(ctx, from)
	if err != nil {
		return nil, err
	}
	work, err := os.MkdirTemp("", "aof-dist-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(work)
	log.Print("compiling for this machine, to write the manual. The first time that takes minutes")
	guide, err := writeGuide(ctx, src, filepath.Join(work, "guide"))
	if err != nil {
		return nil, err
	}
	packed := filepath.Join(work, "packed")
	if err := os.Mkdir(packed, 0o755); err != nil {
		return nil, err
	}
	for i, t := range targets {
		log.Printf("compiling and packing for %s, %d of %d", t, i+1, len(targets))
		if err := makePackages(ctx, src, guide, t, filepath.Join(work, t.os+"-"+t.arch), packed); err != nil {
			return nil, fmt.Errorf("%s/%s: %w", t.os, t.arch, err)
		}
	}
	if err := writeSums(packed); err != nil {
		return nil, err
	}
	return publish(packed, out)
}

// makePackages builds the program for one platform, and writes the archive into packed, for Linux also the Debian package.
func makePackages(ctx context.Context, src *source, guide *guide, t target, dir, packed string) error {
	program := filepath.Join(dir, t.program())
	if err := src.build(ctx, t, program); err != nil {
		return err
	}
	modules, err := src.linked(ctx, t)
	if err != nil {
		return err
	}
	bill, err := billOfMaterials(src, guide.version, program, modules)
	if err != nil {
		return err
	}
	own, err := os.ReadFile(filepath.Join(src.dir, "LICENSE"))
	if err != nil {
		return err
	}
	theirs := licenceTexts(modules)
	files := []file{
		{name: t.program(), from: program, mode: 0o755},
		{name: "LICENSE", data: own},
		{name: "licenses.txt", data: theirs},
		{name: "aof.cdx.json", data: bill},
	}
	files = append(files, guide.files()...)
	if t.os == "linux" {
		files = append(files,
			file{name: "Containerfile", from: filepath.Join(src.dir, "ops/container/Containerfile")},
			file{name: "systemd/aof.service", from: filepath.Join(src.dir, "ops/systemd/aof.service")},
			file{name: "systemd/aof-send.service", from: filepath.Join(src.dir, "ops/systemd/aof-send.service")},
			file{name: "systemd/aof.socket", from: filepath.Join(src.dir, "ops/systemd/aof.socket")})
	}
	name := "aof_" + strings.TrimPrefix(guide.version, "v") + "_" + t.os + "_" + t.arch
	if err := writeArchive(filepath.Join(packed, name), t, src.time, files); err != nil {
		return err
	}
	if t.os != "linux" {
		return nil
	}
	return writeDebian(src, guide, t, debianFiles{program: program, copyright: append(own, theirs...), bill: bill}, dir, packed)
}

// publish moves the packages to out, in place of those of an earlier build.
func publish(packed, out string) ([]string, error) {
	if err := os.MkdirAll(out, 0o755); err != nil {
		return nil, err
	}
	old, err := filepath.Glob(filepath.Join(out, "aof_*"))
	if err != nil {
		return nil, err
	}
	for _, name := range append(old, filepath.Join(out, sumsFile)) {
		if err := os.Remove(name); err != nil && !os.IsNotExist(err) {
			return nil, err
		}
	}
	entries, err := os.ReadDir(packed)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if err := copyFile(filepath.Join(packed, e.Name()), filepath.Join(out, e.Name())); err != nil {
			return nil, err
		}
		names = append(names, e.Name())
	}
	return names, nil
}
