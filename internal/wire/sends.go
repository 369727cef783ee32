package wire

import (
	"slices"
	"strings"
	"time"

	"github.com/aof2/aof"
)

// Sends is how far one server has the records of a store that sends to it.
type Sends struct {
	Server  string    `json:"server"`
	Names   []string  `json:"names,omitempty"` // of the streams that are sent; absent for all
	Since   time.Time `json:"since,omitzero"`
	Reached time.Time `json:"reached,omitzero"`  // when the server last answered; absent if it never has
	Failure string    `json:"failure,omitempty"` // of the last attempt
	Unsent  uint64    `json:"unsent_records"`
	Kept    uint64    `json:"kept_records"` // these, and those that the server's bucket does not have yet

	Stopped      string    `json:"stopped,omitempty"` // why the server does not take some streams, although it answers
	StoppedSince time.Time `json:"stopped_since,omitzero"`

	Gaps   []SendsGap     `json:"gaps,omitempty"`
	Parted []SendsParting `json:"parted,omitempty"`
	More   int            `json:"more,omitempty"` // gaps and partings that were left out
}

// SendsGap is a range of records that the server lacks, and that the sender does not have any more.
type SendsGap struct {
	Stream string  `json:"stream"`
	First  aof.Seq `json:"first"`
	Last   aof.Seq `json:"last"`
}

// SendsParting says that the records of a stream after a seq go into another stream at the server.
type SendsParting struct {
	Stream string  `json:"stream"`
	After  aof.Seq `json:"after"`
	Into   string  `json:"into"`
}

// mostOfSends is how many gaps, and how many partings, are listed for one server.
const mostOfSends = 20

// OfSends describes the servers of a store. If stream is not "", it describes only that stream, and only its servers.
func OfSends(servers []aof.SendState, stream string) (all []Sends) {
	for _, s := range servers {
		w := Sends{Server: s.Server, Names: s.Names, Since: s.Since.UTC(), Reached: s.Reached.UTC()}
		w.Failure = strings.TrimPrefix(s.Failure, "aof: ")
		if stream == "" { // the text may name another stream
			w.Stopped, w.StoppedSince = s.Stopped, s.StoppedSince.UTC()
		} else {
			at := slices.IndexFunc(s.Streams, func(one aof.SendStreamState) bool { return one.Stream == stream })
			if at < 0 {
				continue
			}
			s.Streams, w.Names, w.Failure = s.Streams[at:at+1], nil, "" // both may name other streams
		}
		for _, one := range s.Streams {
			w.Unsent, w.Kept = w.Unsent+one.Unsent, w.Kept+one.Kept
			for _, gap := range one.Gaps {
				w.Gaps = append(w.Gaps, SendsGap{one.Stream, gap.First, gap.Last})
			}
			if one.Into != "" {
				w.Parted = append(w.Parted, SendsParting{one.Stream, one.Parted, one.Into})
			}
		}
		gaps, parted := min(len(w.Gaps), mostOfSends), min(len(w.Parted), mostOfSends)
		w.Gaps, w.Parted, w.More = w.Gaps[:gaps], w.Parted[:parted], len(w.Gaps)-gaps+len(w.Parted)-parted
		all = append(all, w)
	}
	return all
}
