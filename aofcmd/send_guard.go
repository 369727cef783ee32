package aofcmd

import (
	"fmt"
	"iter"
	"strings"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
)

// This file keeps the verbs that change streams from doubling or losing sent records by mistake.

const cursorsAre = "the server notes in " + aof.SendersStream + " how far it has the records of its senders"

// forceFlag adds the flag with which spareCursors is passed.
func forceFlag(cmd *cobra.Command, force *bool) {
	cmd.Flags().BoolVar(force, "force", false, "do it to "+aof.SendersStream+" too, although senders then repeat records")
}

// spareCursors refuses to remove records of aof.SendersStream without --force. A script that trims each stream of aof
// ls meets that one too, so --yes is not enough.
func spareCursors(name string, force bool) error {
	if name != aof.SendersStream || force {
		return nil
	}
	return usagef("leave it out: the server trims it by itself. If it is damaged, or no store sends any more, "+
		"`aof trim` and `aof rm` take --force", "%s. Without these notes, they send their records a second time", cursorsAre)
}

// spareCursorsByID is spareCursors for a stream that is given by its number.
func spareCursorsByID(streams iter.Seq2[string, aof.StreamInfo], id uint32) error {
	for name, info := range streams {
		if info.ID == id {
			return spareCursors(name, false)
		}
	}
	return nil
}

// checkAppendedName is checkName for a stream that gets records.
func checkAppendedName(name string) error {
	if name == aof.SendersStream {
		return usagef("name another stream", "%s, and nobody else writes to it", cursorsAre)
	}
	return checkName(name)
}

// unsentText has a line for each server that lacks some of the records of a stream from first to last.
func unsentText(g *aof.Sending, name string, first, last aof.Seq) string {
	servers, _ := g.Servers() // aof info says why they are not known
	var text strings.Builder
	for _, to := range servers {
		for _, s := range to.Streams {
			if from := max(first, s.Sent+1); s.Stream == name && from <= last {
				fmt.Fprintf(&text, "%s not sent to %s yet, and would never be: %s\n",
					isAre(uint64(last-from+1), "record"), quoteName(to.Server), seqRange(from, last))
			}
		}
	}
	return text.String()
}
