package aofcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/aof2/aof"
)

// listMissing verifies the store, and lists the records that no copy has. It changes nothing, and returns how many of
// them are looked for. A backup that is named has to be one of this store.
//
// A program that has the store open makes the list, because giving up covers all damage that this program has met.
func (a *app) listMissing(ctx context.Context, o aof.VerifyOptions, backups []string) (open uint64, err error) {
	if asked, err := a.askProgram(ctx); asked {
		return 0, err
	} else if a.open != nil {
		a.noteUnused()
		if err := a.open.Writable(); errors.Is(err, aof.ErrReadOnly) {
			return 0, err // failed writes may have caused this, and the files do not show those
		}
	}
	err = a.at.useView(ctx, ofRecords, func(v *aof.View) error {
		if why := v.Recovery().ReadOnly; why != nil {
			return why // more may be missing than anybody knows
		}
		for _, backup := range backups {
			if err := withBackup(ctx, a.dir, backup, v.End(), func(*aof.View) error { return nil }); err != nil {
				return err
			}
		}
		l, err := findLosses(ctx, a, v, o)
		if err != nil {
			return err
		}
		if open, err = a.reportMended(&aof.MendReport{Damaged: slices.Compact(l.unsure)}, l.missing); err != nil {
			return err
		}
		if open == 0 && l.damaged > 0 && l.unknown == nil {
			a.note("%s nevertheless: run `aof verify --tier all` for advice", isDamaged(l.damaged))
		}
		return l.unknown
	})
	return open, err
}

// losses is what a search for missing records has found.
type losses struct {
	missing  []aof.MissingRecords // the records that no copy has
	inObject bool                 // some of them stood in an object that the catalog still counts as their copy
	damaged  int                  // ranges that did not verify, with or without another copy
	unsure   []string             // damaged files whose copy in the bucket could not be read
	unknown  error                // why more records may be missing; nil if the list is complete
}

// findLosses verifies the store, and looks for another copy of all damaged records.
func findLosses(ctx context.Context, a *app, v *aof.View, o aof.VerifyOptions) (*losses, error) {
	gone, away := v.MissingObjects(ctx)
	if away != nil && !errors.Is(away, aof.ErrUnavailable) {
		return nil, away
	} else if away != nil && a.settings.Given.Bucket != "" {
		a.note("the bucket cannot be checked for missing objects: %v", away)
	}
	found, err := v.Verify(ctx, o)
	if err != nil {
		return nil, err
	}
	l, uploaded := &losses{missing: v.Missing(), damaged: len(found.Damage)}, uploadedPacks(v.Packs(), v.Files())
	add := func(lost []aof.MissingRecords) {
		for _, m := range beyond(lost, l.missing) {
			l.missing, l.inObject = append(l.missing, m), l.inObject || uploaded[m.File] != nil
		}
	}
	isGone := map[string]bool{}
	for _, object := range gone {
		isGone[object.Key] = true
		if p := uploaded[object.Key]; p != nil && !p.Local {
			add(retained(v, wholeObject(p)))
		}
	}
	for _, m := range beyond(retained(v, append(found.Damage, metObjects(a.open, uploaded)...)), l.missing) {
		if p := uploaded[m.File]; p != nil && m.File == p.Path && isGone[p.Key] {
			add([]aof.MissingRecords{m}) // beside a program, a reader would take the view for out of date
			continue
		} else if p != nil && away != nil {
			l.unsure, l.unknown = append(l.unsure, m.File), needsBucket(m.File, away)
			continue
		}
		lost, err := unreadable(ctx, v, m)
		if errors.Is(err, aof.ErrUnavailable) {
			l.unsure, l.unknown, away = append(l.unsure, m.File), needsBucket(m.File, err), err
		} else if err != nil {
			return nil, err
		}
		add(lost)
	}
	return l, nil
}

// uploadedPacks returns the packs that have an object and no hot file. Each is listed by its path and by its key.
func uploadedPacks(packs []aof.PackInfo, files []aof.FileInfo) map[string]*aof.PackInfo {
	hot, uploaded := map[uint64]bool{}, map[string]*aof.PackInfo{}
	for _, f := range files {
		hot[f.ID] = true
	}
	for i := range packs {
		if p := &packs[i]; p.Key != "" && !hot[p.File] {
			uploaded[p.Path], uploaded[p.Key] = p, p
		}
	}
	return uploaded
}

// metObjects returns all records of the objects in which an open store has met damage, and nothing for a nil store.
// The store knows only of the records that somebody has tried to read.
func metObjects(s *aof.Store, uploaded map[string]*aof.PackInfo) (suspect []aof.Damage) {
	if s == nil {
		return nil
	}
	seen := map[string]bool{}
	for _, d := range s.Damaged() {
		if p := uploaded[d.File]; p != nil && !p.Local && !seen[p.Key] {
			suspect, seen[p.Key] = append(suspect, wholeObject(p)...), true
		}
	}
	return suspect
}

// wholeObject describes damage to every record in the object of a pack.
func wholeObject(p *aof.PackInfo) (all []aof.Damage) {
	for _, r := range p.Runs {
		all = append(all, aof.Damage{File: p.Key, Stream: r.Stream, First: r.First, Last: r.Last})
	}
	return all
}

// retained returns the damaged records that are neither trimmed nor deleted.
func retained(v *aof.View, damage []aof.Damage) (records []aof.MissingRecords) {
	for _, d := range damage {
		if info, err := v.Stream(d.Stream); err == nil && d.First != 0 && info.Bounds.First <= d.Last {
			records = append(records, aof.MissingRecords{
				Stream: d.Stream, ID: info.ID, First: max(d.First, info.Bounds.First), Last: d.Last, File: d.File,
			})
		}
	}
	return records
}

// unreadable returns those of some records that cannot be read from any copy.
func unreadable(ctx context.Context, v *aof.View, m aof.MissingRecords) (lost []aof.MissingRecords, err error) {
	r, err := v.Reader(m.Stream, aof.ReaderOptions{From: m.First, To: m.Last})
	if err != nil {
		return nil, err
	}
	for err == nil {
		_, err = r.Next(ctx)
		if c, is := errors.AsType[*aof.CorruptError](err); is && c.First != 0 {
			m.First, m.Last = c.First, c.Last
			lost, err = append(lost, m), nil
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return lost, errors.Join(err, r.Close())
}

// needsBucket is the failure that a file is damaged, and the bucket cannot be read for its records.
func needsBucket(file string, why error) error {
	return &failure{
		code: exitDamage,
		what: fmt.Sprintf("%s is damaged, and it is not known whether the bucket has its records: %s", file, plain(why)),
		do: "run the same command when the bucket is reachable. If none is configured, set `cold`. " +
			"Restart a running program after that. " +
			"`aof repair BACKUP` replaces a pack on the disk without the bucket. " +
			"`aof repair --give-up --yes` without --at-most marks the records missing from other files as lost",
	}
}

// beyond returns those of some records that are not among others.
func beyond(records, others []aof.MissingRecords) []aof.MissingRecords {
	for _, o := range others {
		var rest []aof.MissingRecords
		for _, m := range records {
			if m.ID != o.ID {
				rest = append(rest, m)
				continue
			}
			before, behind := m, m
			if before.Last = min(m.Last, o.First-1); before.First <= before.Last {
				rest = append(rest, before)
			}
			if behind.First = max(m.First, o.Last+1); behind.First <= behind.Last {
				rest = append(rest, behind)
			}
		}
		records = rest
	}
	return records
}
