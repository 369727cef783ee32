package aofcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

const catFileLong = `With --file, cat reads one file without a store: a pack (*.pack.zst, from the disk or a bucket),
a journal file (journal/*.aof), or a pack decompressed with zstd -d. Records are printed in file
order. These files identify streams only by ID (see aof ls --json). Range flags apply to each
stream separately. Damaged ranges are listed on stderr and skipped, and the exit code is 1.`

// streamNumber is the value of --stream.
type streamNumber struct{ number }

// Set parses a value from the command line.
func (n *streamNumber) Set(s string) error {
	if err := n.number.Set(s); err != nil || n.value != uint64(uint32(n.value)) {
		return errors.New("must be a stream ID, as shown by `aof ls --json`")
	}
	return nil
}

// checkFile refuses what means nothing with --file, and --stream without it.
func (o *catOptions) checkFile() error {
	if o.file == "" {
		if o.stream.set {
			return usagef("omit --stream and name the stream, or add --file", "--stream works only with --file")
		}
		return nil
	}
	store := given([]string{"--follow", "--read-only", "--local", "--cursor", "--after", "--event-time"}, o.follow, o.readOnly, o.local, o.cursor, o.after.set, o.eventTime)
	if len(store) > 0 {
		return usagef("omit one of them: --file reads a file without its store", "--file and %s cannot be used together",
			store[0])
	}
	return nil
}

// catFile prints the records of one file.
func (a *app) catFile(ctx context.Context, o catOptions) error {
	if info, err := os.Stat(o.file); err == nil && !info.Mode().IsRegular() {
		return usagef(wantsFile, "%s is not a regular file", o.file)
	}
	v, err := aof.InspectFile(ctx, o.file)
	if err != nil {
		return fileFailure(o.file, err)
	}
	p := &filePrinter{
		printer: printer{w: bufio.NewWriterSize(a.out, 64<<10), json: o.format.value == "json", prefixed: o.prefixed},
		o:       o, from: map[uint32]aof.Seq{}, begun: map[uint32]bool{}, ended: map[uint32]bool{},
	}
	p.types = typeChoice{set: aof.Types(o.types...), list: o.types}
	p.hits, p.limit = newHits(&o), o.limit.value
	ids, err := p.choose(v.Runs())
	if err != nil {
		return errors.Join(err, v.Close())
	}
	noteFile(a.note, v, o)
	damage, err := v.Walk(ctx, ids, p.record)
	if flushErr := p.w.Flush(); flushErr != nil {
		err = outputError(flushErr)
	}
	if err = errors.Join(leaveOut(err, errEnough), v.Close()); err != nil {
		return p.explain(err)
	}
	p.noteNone(a.note, nil)
	return fileVerdict(a.note, &p.printer, o.file, p.asked(damage))
}

const wantsFile = "--file requires a pack (*.pack.zst), a journal file (journal/*.aof), " +
	"or a pack decompressed with zstd -d"

// fileFailure gives advice where a file could not be opened.
func fileFailure(path string, err error) error {
	switch {
	case errors.Is(err, aof.ErrInvalid):
		return &failure{code: exitUsage, what: strings.TrimPrefix(plain(err), "invalid: "), do: wantsFile, err: err}
	case errors.Is(err, aof.ErrCorrupt):
		return &failure{
			code: exitDamage, what: plain(err), err: err,
			do: "for a pack, `zstd -dc " + quoteName(path) + " > segments` extracts the data before the damage, " +
				"and `aof cat --file segments` reads it. Recover the rest from a copy",
		}
	}
	return err
}

// noteFile says what cannot be seen in the records.
func noteFile(note noter, v *aof.FileView, o catOptions) {
	if runs := v.Runs(); len(runs) > 1 && !o.stream.set {
		order := "stream by stream"
		if v.Kind() == aof.FileKindHot {
			order = "in journal order"
		}
		note("%s holds %d streams, whose records are printed %s. --stream N prints one: %s", o.file, len(runs), order, runsText(runs))
	}
	if !v.Sealed() {
		note("%s is not sealed, so its last records may never have been acknowledged", o.file)
	}
}

// runsText lists what a file has of its streams.
func runsText(runs []aof.RunInfo) string {
	const most = 8
	var words []string
	for i, r := range runs {
		if i == most {
			words = append(words, fmt.Sprintf("and %d more", len(runs)-most))
			break
		}
		words = append(words, fmt.Sprintf("stream %d has %s", r.ID, seqRange(r.First, r.Last)))
	}
	return strings.Join(words, ", ")
}

// errEnough ends a walk: nothing that is still to come is wanted.
var errEnough = errors.New("enough")

// leaveOut is err, or nil where it is that one.
func leaveOut(err, one error) error {
	if errors.Is(err, one) {
		return nil
	}
	return err
}

// filePrinter prints those records of a file that were asked for.
type filePrinter struct {
	printer
	o     catOptions
	ids   []uint32
	from  map[uint32]aof.Seq
	begun map[uint32]bool // a record of --since or later was met
	ended map[uint32]bool // no further record of the stream is wanted
}

// choose finds out which streams are wanted, and where each begins.
func (p *filePrinter) choose(runs []aof.RunInfo) ([]uint32, error) {
	for _, r := range runs {
		if p.o.stream.set && r.ID != uint32(p.o.stream.value) {
			continue
		}
		p.ids = append(p.ids, r.ID)
		p.from[r.ID] = aof.Seq(p.o.from.value)
		if p.o.last.set {
			p.from[r.ID] = r.Last + 1 - aof.Seq(min(p.o.last.value, uint64(r.Last)))
		}
	}
	if p.o.stream.set && len(p.ids) == 0 {
		do := "it holds no records of any stream"
		if len(runs) > 0 {
			do = "in this file, " + runsText(runs)
		}
		return nil, &failure{code: exitNotFound, what: fmt.Sprintf("%s holds no records of stream %d", p.o.file, p.o.stream.value), do: do, err: aof.ErrNotFound}
	}
	return p.ids, nil
}

// record prints a record that is wanted. It is errEnough when no other one can be.
func (p *filePrinter) record(id uint32, r aof.Record) error {
	begun := p.begun[id] || !r.Time.Before(p.o.since.at)
	switch {
	case p.ended[id] || r.Seq < p.from[id]:
		return nil
	case p.o.to.set && uint64(r.Seq) > p.o.to.value, begun && p.o.until.past(r.Time):
		if p.ended[id] = true; len(p.ended) == len(p.ids) {
			return errEnough
		}
		return nil
	case !begun:
		return nil
	case p.enough():
		return errEnough
	}
	if p.begun[id], p.stream = true, id; !p.types.selects(r.Type) {
		return nil
	}
	if p.hits != nil {
		e, continues := p.hits.admit("", id, &r)
		return p.hits.take(&p.printer, e, &r, continues)
	}
	return p.count(&r)
}

// asked leaves out damage of records that were not asked for.
func (p *filePrinter) asked(damage []aof.FileDamage) (of []aof.FileDamage) {
	for _, d := range damage {
		if d.ID != 0 && (d.Last < p.from[d.ID] || p.o.to.set && uint64(d.First) > p.o.to.value) {
			continue
		}
		of = append(of, d)
	}
	return of
}

// fileVerdict tells what is damaged, and is a failure if anything is.
func fileVerdict(note noter, p *printer, path string, damage []aof.FileDamage) error {
	if len(damage) == 0 {
		return nil
	}
	for _, d := range damage {
		r := wire.Damage{File: path, Offset: d.Offset, Length: d.Length, First: d.First, Last: d.Last, Problem: d.Problem}
		if d.ID != 0 {
			r.Stream = fmt.Sprint(d.ID)
		}
		note("damage: %s", damageText(r))
	}
	return &failure{
		code: exitDamage, err: aof.ErrCorrupt,
		what: fmt.Sprintf("%s in %s. %s printed, which is everything else that was requested", isDamaged(len(damage)), path,
			plural(p.records, "record")),
		do: "recover the rest from a copy: a pack may also be in the bucket or on the disk",
	}
}
