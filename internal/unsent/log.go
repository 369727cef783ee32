package unsent

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
)

// Log is the records that notes are compared with.
type Log struct {
	Journal *journal.Journal
	Ledger  *ledger.Ledger
}

// Noted returns what a note says of a stream, without anything that is of another stream or another history.
func (l Log) Noted(n *Note, s *catalog.StreamState) Stream {
	noted, found := n.Streams[s.Ordinal]
	lane := l.Journal.Lane(s.Ordinal)
	if !found || lane == nil || noted.Identity != l.Journal.Identity(lane, s.Name, s.CreatedMs) {
		return Stream{}
	}
	for _, r := range []*Record{&noted.Sent, &noted.Safe} {
		if life := uint32(r[1] >> 32); life != 0 && !l.Ledger.Has(life, r[1]&math.MaxUint32, 0) {
			*r = Record{}
		}
	}
	noted.Into = strings.ReplaceAll(noted.Into, ownName, s.Name)
	return noted
}

// Safe returns the last seq of a stream that is safe at all servers that get the stream, and the server that is
// furthest behind.
func (l Log) Safe(servers []Server, s *catalog.StreamState) (safe uint64, server string) {
	safe = math.MaxUint64
	for i := range servers {
		if to := &servers[i]; to.Selects(s.Name) {
			if there := l.Noted(&to.Note, s).Safe[0]; there < safe {
				safe, server = there, to.Server
			}
		}
	}
	return safe, server
}

// ownName stands for the name of the stream in Stream.Into. No name has this character.
const ownName = "\x00"

// mostGaps is how many gaps of a stream are noted: the newest.
const mostGaps = 8

// Put changes what a note says of a stream, and keeps the gaps that it had. An Identity of 0 is that of the stream.
func (l Log) Put(n *Note, name string, now Stream) {
	var s catalog.StreamState
	l.Ledger.Read(func(c *catalog.Catalog) { s, _ = c.ByName(name) })
	lane := l.Journal.Lane(s.Ordinal)
	if s.Ordinal == 0 || lane == nil {
		return
	}
	identity := l.Journal.Identity(lane, s.Name, s.CreatedMs)
	if now.Identity = cmp.Or(now.Identity, identity); now.Identity != identity {
		return // the stream was deleted and made again
	}
	now.Gaps = joined(append(l.Noted(n, &s).Gaps, now.Gaps...))
	now.Into = strings.ReplaceAll(now.Into, name, ownName)
	if n.Streams == nil {
		n.Streams = map[uint32]Stream{}
	}
	n.Streams[s.Ordinal] = now
}

// joined sorts gaps, and makes one of those that touch.
func joined(gaps [][2]uint64) (all [][2]uint64) {
	slices.SortFunc(gaps, func(a, b [2]uint64) int { return cmp.Compare(a[0], b[0]) })
	for _, g := range gaps {
		if last := len(all) - 1; last >= 0 && g[0] <= all[last][1]+1 {
			all[last][1] = max(all[last][1], g[1])
		} else {
			all = append(all, g)
		}
	}
	return all[max(0, len(all)-mostGaps):]
}

// Prune takes deleted streams out of a note.
func (l Log) Prune(n *Note) {
	l.Ledger.Read(func(c *catalog.Catalog) {
		maps.DeleteFunc(n.Streams, func(ordinal uint32, _ Stream) bool {
			s, known := c.ByOrdinal(ordinal)
			return s.Deleted || !known && ordinal < c.NextOrdinal()
		})
	})
}
