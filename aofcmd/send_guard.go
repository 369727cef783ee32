package aofcmd

import (
	"fmt"
	"iter"
	"strings"

	"github.com/spf13/cobra"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// This file keeps the verbs that change streams from doubling or losing sent records by mistake.

// forceFlag adds the flag that overrides spareReserved.
func forceFlag(cmd *cobra.Command, force *bool) {
	cmd.Flags().BoolVar(force, "force", false,
		"allow this for "+aof.SendersStream+", even though senders will then repeat records")
}

// spareReserved refuses to remove records of a reserved stream without --force. A script that trims each stream of aof
// ls meets those too, so --yes is not enough.
func spareReserved(name string, force bool) error {
	if !aof.IsReservedStream(name) || force {
		return nil
	}
	return usagef("omit it: the server trims it automatically. If it is damaged, or there are no more senders, "+
		"use `aof trim` or `aof rm` with --force", "%s", wire.WhyReserved(name))
}

// spareReservedByID is spareReserved for a stream that is given by its number.
func spareReservedByID(streams iter.Seq2[string, aof.StreamInfo], id uint32) error {
	for name, info := range streams {
		if info.ID == id {
			return spareReserved(name, false)
		}
	}
	return nil
}

// checkAppendedName is checkName for a stream that gets records.
func checkAppendedName(name string) error {
	if aof.IsReservedStream(name) {
		return usagef("nothing was appended: use another stream", "%s", wire.WhyReserved(name))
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
				fmt.Fprintf(&text, "%s not sent to %s yet, and would never be sent: %s\n",
					isAre(uint64(last-from+1), "record"), quoteName(to.Server), seqRange(from, last))
			}
		}
	}
	return text.String()
}
