package demo

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/bits"
	"os"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/object"
)

// storeOptions are those of the demo's store: room for a few files of the journal
// and a few packs only, so that what is older has to lie in the bucket.
func storeOptions(hotFileSize int64, bucket object.Store) *aof.Options {
	const files, besides = 8, 640 << 10
	o := &aof.Options{HotFileSize: hotFileSize, HotBudget: files*hotFileSize + min(besides, 16*hotFileSize), Cold: bucket}
	o.UploadEvery = aof.Forever // the demo shows packs going to the bucket
	if bucket != nil {
		o.WarmBudget = 5*hotFileSize/2 + 64<<10
	}
	return o
}

// Bounds of the size of the demo's hot files.
const leastFile, largestFile = 16 << 10, 2 << 20

// hotFileSize is such that the text needs many of them, and that its longest line fits
// into one.
func (t *text) hotFileSize() int64 {
	size := min(max(t.bytes/32, leastFile), largestFile)
	size = max(size, 4*int64(t.longest)+leastFile)
	return 1 << bits.Len64(uint64(size-1))
}

// showBytes tells in which tier how much lies.
func (d *run) showBytes(_ context.Context, s *aof.Store) error {
	r := &d.report
	r.Files, r.Packs = s.Files(), s.Packs()
	stats := s.Stats()
	d.say("Where the bytes are: %s of records, in a store limited to %s for journal files and %s for packs.",
		human.Size(d.text.bytes), human.Size(stats.HotBudget), human.Size(stats.WarmBudget))
	cold, warm := tier{name: "cold: in the bucket only"}, tier{name: "warm: packs on the disk"}
	hot := tier{name: "hot: journal files"}
	for _, p := range r.Packs {
		if p.Local {
			warm.add(p.Bytes, p.DataBytes, p.Runs)
		} else {
			cold.add(p.Bytes, p.DataBytes, p.Runs)
		}
	}
	for _, f := range r.Files {
		hot.add(f.Bytes, f.DataBytes, f.Runs)
	}
	d.block(func(w io.Writer) {
		human.Table(w, "TIER\t>FILES\t>SIZE\t>DATA\t>STREAMS\t>RECORDS", cold.row(), warm.row(), hot.row())
	})
	if size := cold.size + warm.size; size > 0 {
		d.detail("Packs are compressed to 1/%.1f.", float64(cold.data+warm.data)/float64(size))
	}
	d.detail("After compression and upload, the originals stay until their space is needed: %s and %s removed so far.",
		human.Plural(stats.Recycled, "file"), human.Plural(stats.Evicted, "pack"))
	return nil
}

// tier adds up its files.
type tier struct {
	name       string
	files      int
	size, data int64
	records    uint64
	streams    map[uint32]bool
}

func (t *tier) add(size, data int64, runs []aof.RunInfo) {
	t.files, t.size, t.data = t.files+1, t.size+size, t.data+data
	if t.streams == nil {
		t.streams = map[uint32]bool{}
	}
	for _, run := range runs {
		t.records += uint64(run.Last - run.First + 1)
		t.streams[run.ID] = true
	}
}

func (t *tier) row() string {
	return fmt.Sprintf("%s\t%d\t%s\t%s\t%d\t%d", t.name, t.files, human.SizeCell(t.size), human.SizeCell(t.data), len(t.streams), t.records)
}

// readBack reads each stream with one reader, across the tiers.
func (d *run) readBack(ctx context.Context, s *aof.Store) error {
	d.say("Read the same streams back from all three tiers, and compare them with their source byte for byte.")
	packs := s.Packs()
	rows := []string{"STREAM\t>RECORDS\t>FROM THE BUCKET\t>FROM PACKS\t>FROM THE JOURNAL\tBYTES"}
	for i, p := range d.text.parts {
		r := &d.report.Streams[i]
		hot := firstHot(s.Files(), p.stream)
		records, same, err := sameBytes(ctx, s, p)
		if err != nil {
			return err
		}
		below := min(records, max(uint64(hot), 1)-1) // what lies in no hot file
		if hot == 0 {
			below = records
		}
		r.FromBucket = min(below, uint64(lastEvicted(packs, p.stream)))
		r.FromPacks = below - r.FromBucket
		r.FromHot, r.Same = records-below, same
		rows = append(rows, fmt.Sprintf("%s\t%d\t%d\t%d\t%d\t%s", p.stream, records, r.FromBucket, r.FromPacks, r.FromHot, sameText(p, same)))
	}
	d.block(func(w io.Writer) { human.Table(w, rows...) })
	return nil
}

// sameText says what became of a part that was read back.
func sameText(p part, same bool) string {
	if !same {
		return "NOT THE SAME AS THE SOURCE"
	}
	return human.Size(p.bytes) + ", the same"
}

// lastEvicted is the newest record of a stream that lies in a pack which is in the
// bucket only, 0 when none does.
func lastEvicted(packs []aof.PackInfo, stream string) (last aof.Seq) {
	for _, p := range packs {
		for _, run := range p.Runs {
			if !p.Local && run.Stream == stream {
				last = max(last, run.Last)
			}
		}
	}
	return last
}

// firstHot is the oldest record of a stream that lies in a hot file, 0 when none does.
func firstHot(files []aof.FileInfo, stream string) aof.Seq {
	for _, f := range files {
		for _, run := range f.Runs {
			if run.Stream == stream {
				return run.First
			}
		}
	}
	return 0
}

// sameBytes reads a stream and says whether its records are the lines of its source and
// nothing else.
func sameBytes(ctx context.Context, s *aof.Store, p part) (records uint64, same bool, err error) {
	rest, err := os.ReadFile(p.path)
	if err != nil || len(rest) == 0 {
		return 0, err == nil, err
	}
	stream, err := s.Stream(ctx, p.stream)
	if err != nil {
		return 0, false, err
	}
	r, err := stream.Reader(aof.ReaderOptions{From: 1, ToNewest: true})
	if err != nil {
		return 0, false, err
	}
	defer func() { _ = r.Close() }()
	same = true
	for record, err := range r.All(ctx) {
		if err != nil {
			return records, false, err
		}
		records++
		n := len(record.Data)
		same = same && len(rest) > n && bytes.Equal(rest[:n], record.Data) && rest[n] == '\n'
		if same {
			rest = rest[n+1:]
		}
	}
	return records, same && len(rest) == 0, nil
}
