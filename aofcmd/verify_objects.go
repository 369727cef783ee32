package aofcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/aof2/aof"
)

type objectsReport struct {
	viewReport
	OK      bool            `json:"ok"`
	Objects int             `json:"objects"` // that there should be
	Bytes   int64           `json:"bytes"`
	Missing []missingObject `json:"missing"`
}

// verifyObjects looks whether the bucket has every object, and reads no pack.
func (a *app) verifyObjects(ctx context.Context) error {
	report, err := a.listObjects(ctx)
	if first := report.Missing; err == nil && report.Snapshot && len(first) > 0 { // the program may have deleted them meanwhile
		report, err = a.listObjects(ctx)
		report.Missing = slices.DeleteFunc(report.Missing, func(o missingObject) bool { return !slices.Contains(first, o) })
	}
	if err != nil {
		return err
	}
	var found []aof.KnownDamage
	for _, o := range report.Missing {
		found = append(found, aof.KnownDamage{Damage: aof.Damage{File: o.Key, Length: o.Want, Problem: "the object is " +
			"missing, or differs from what was uploaded"}})
	}
	a.tellFound(ctx, found, report.Snapshot) // or the program would count them as copies, and remove its own
	report.OK = len(report.Missing) == 0
	unwritten := a.report(report, report.text)
	if report.OK {
		return unwritten
	}
	do := "run `aof upload` to replace the objects that are also on this disk. Then " + copyRest
	if way := wayOut(report.Missing[len(report.Missing)-1].Key); way != "" && len(report.Missing) == 1 {
		do = way
	} else if way != "" {
		do = way + ". For the packs, " + do
	}
	return errors.Join(&failure{code: exitDamage, what: missing(len(report.Missing)), do: do}, unwritten)
}

func (a *app) listObjects(ctx context.Context) (report objectsReport, err error) {
	err = a.at.useView(ctx, ofRecords, func(v *aof.View) error {
		if a.settings.Given.Bucket == "" {
			return noBucket("no bucket can be listed")
		}
		all := inBucket(v.Packs())
		report = objectsReport{viewReport: reportView(a.dir, v), Objects: all.packs, Bytes: all.bytes, Missing: []missingObject{}}
		objects, err := v.MissingObjects(ctx)
		for _, o := range objects {
			report.Missing = append(report.Missing, missingObject(o))
		}
		return err
	})
	return report, err
}

func (r objectsReport) text(w io.Writer) {
	for _, o := range r.Missing {
		switch {
		case isTail(o.Key):
			fmt.Fprintf(w, "missing, truncated or archived: %s; a restore would stop there\n", o.Key)
		case o.Has == o.Want:
			fmt.Fprintf(w, "damaged: %s\n", o.Key)
		case o.Want == 0:
			fmt.Fprintf(w, "missing: %s\n", o.Key)
		case o.Has < 0:
			fmt.Fprintf(w, "missing: %s, %s\n", o.Key, sizeText(o.Want))
		default:
			fmt.Fprintf(w, "missing: %s has %s, not %s\n", o.Key, plural(o.Has, "byte"), plural(o.Want, "byte"))
		}
	}
	fmt.Fprintf(w, "the bucket should have %s, %s: ", plural(r.Objects, "object"), sizeText(r.Bytes))
	if r.OK {
		fmt.Fprintln(w, "all are present; `aof verify --tier all` reads them")
	} else {
		fmt.Fprintln(w, missing(len(r.Missing)))
	}
}

func missing(n int) string { return plural(n, "object is missing", "objects are missing") }

// wayOut is what to do about an object that a restore begins with, "" for any other.
func wayOut(key string) string {
	switch {
	case strings.HasPrefix(key, "snapshots/"):
		return "nothing can be restored from the bucket until `aof upload` has written its snapshot again"
	case isTail(key):
		return "a restore would lack the newest records until `aof upload` has uploaded them as packs"
	case key == "owner":
		return "nothing can be restored without the manifest (the object `owner`): delete it if it exists, " +
			"and run `aof upload --adopt` to recreate it"
	}
	return ""
}

// copyRest is what to do about objects that are missing and lie nowhere else.
const copyRest = "copy the rest from the store's previous bucket, or from a copy of it"
