package aofcmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/aof2/aof"
	senders "github.com/aof2/aof/internal/sent"
	"github.com/aof2/aof/internal/wire"
)

const infoSendingHelp = `

For store-and-forward (aof send), "sends to" shows each destination and its progress. "gap" marks
records that the server will never receive, "diverged" a stream with a different history there,
and "stopped" a stream that it rejects. With --json, sends is absent if nothing is sent, parted
lists the diverged streams, and more counts the entries beyond the first 20:
  {"sends":[{"server":"https://centre","names":["sales"],"since":"TIME","reached":"TIME",
   "failure":"why","stopped":"why","stopped_since":"TIME","unsent_records":3,"kept_records":5,
   "gaps":[{"stream":"s","first":1,"last":9}],
   "parted":[{"stream":"s","after":20,"into":"s@1a2b3c4d"}],"more":1}]}

"sender" is a store that sends to this one. With --json, sequence numbers are the sender's,
stream is "" after its deletion, and seen equals last:
  {"senders":[{"store":"HEX","name":"till-7","caller":"token","records":2,"bytes":90,
   "newest":"TIME","last":"TIME","seen":"TIME","behind":false,"gap_count":1,"parted_count":1,
   "gaps":[{"stream":"s","first":1,"last":9,"time":"TIME"}],
   "parted":[{"stream":"s@1a2b3c4d","after":20,"time":"TIME"}]}],"senders_problem":"why"}`

// sendsOf describes the servers that a stream is sent to, or with "" those of the store.
func sendsOf(v *aof.View, stream string) ([]wire.Sends, error) {
	servers, err := v.Sending().Servers()
	return wire.OfSends(servers, stream), err
}

// sendsRows are the lines of info about the servers that a store sends to.
func sendsRows(c *clock, all []wire.Sends) (rows []string) {
	for _, to := range all {
		far := "everything is sent"
		switch {
		case to.Unsent > 0:
			far = isAre(to.Unsent, "record") + " not sent yet"
		case to.Kept > 0:
			far += ", and its bucket still lacks " + plural(to.Kept, "record")
		}
		answered := "it has never responded"
		if !to.Reached.IsZero() {
			answered = "it last responded at " + c.wholeTime(to.Reached)
		}
		rows = append(rows, fmt.Sprintf("sends to\t%s: %s; %s", quoteName(to.Server), far, answered))
		if to.Names != nil {
			rows = append(rows, "  streams\t"+quoteNames(to.Names))
		}
		if to.Failure != "" {
			rows = append(rows, "  failure\t"+strings.Join(strings.Fields(to.Failure), " "))
		}
		if to.Stopped != "" {
			why := strings.Join(strings.Fields(to.Stopped), " ")
			rows = append(rows, "  stopped\tsince "+c.wholeTime(to.StoppedSince)+": "+why)
		}
		for _, gap := range to.Gaps {
			rows = append(rows, "  gap\t"+gapText(gap))
		}
		for _, p := range to.Parted {
			rows = append(rows, "  diverged\t"+partingText(p))
		}
		if to.More > 0 {
			rows = append(rows,
				fmt.Sprintf("  more\t%d gaps and divergences: `aof info STREAM` shows those of one stream", to.More))
		}
	}
	return rows
}

func gapText(g wire.SendsGap) string {
	return fmt.Sprintf("the server lacks %s of %s, which this store can no longer provide",
		seqRange(g.First, g.Last), quoteName(g.Stream))
}

func partingText(p wire.SendsParting) string {
	return fmt.Sprintf("the server has a different history of %s, so the records after seq %d go into %s there",
		quoteName(p.Stream), p.After, quoteName(p.Into))
}

// sendersReport is what a store knows of the stores that send to it.
type sendersReport struct {
	Senders []senders.Sender `json:"senders,omitempty"`
	Problem string           `json:"senders_problem,omitempty"` // why they are not known
}

// sendersOf reads the notes of the senders. They may be only in the bucket, which info does not ask.
func sendersOf(ctx context.Context, v *aof.View) sendersReport {
	all, err := senders.Senders(ctx, v)
	if err != nil {
		return sendersReport{Problem: plain(err)}
	}
	return sendersReport{Senders: all}
}

func (r *sendersReport) rows(c *clock) (rows []string) {
	if r.Problem != "" {
		return []string{"senders\tnot known: " + r.Problem}
	}
	stream := func(name string) string {
		if name == "" {
			return "a deleted stream"
		}
		return quoteName(name)
	}
	for _, s := range r.Senders {
		row := fmt.Sprintf("sender\t%s: %s, %s; the last arrived at %s", quoteName(cmp.Or(s.Name, s.Caller, s.Store)),
			plural(s.Records, "record"), sizeText(int64(s.Bytes)), c.wholeTime(s.Last))
		if s.Behind {
			row += ", with more to send"
		}
		rows = append(rows, row)
		for _, g := range s.Gaps {
			rows = append(rows, fmt.Sprintf("  gap\t%s lacks %s, which this sender can no longer provide",
				stream(g.Stream), seqRange(g.First, g.Last)))
		}
		for _, p := range s.Parted {
			rows = append(rows,
				fmt.Sprintf("  diverged\tits second history after seq %d goes into %s", p.After, stream(p.Stream)))
		}
	}
	return rows
}
