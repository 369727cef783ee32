package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// peersRow has the cells in which a new store with default options stands beside other logs.
const peersRow = "PEERS"

// besidePeers returns the comparison with other logs in Markdown, or "" if no cell of peersRow has run.
// It has a column for each log, and a line for each measure of each kind of work.
func (r report) besidePeers() string {
	type line struct{ work, measure string }
	var lines []line
	var logs []string
	figures := map[line]map[string]string{}
	for _, one := range r.Results {
		if one.Row != peersRow || one.Error != "" {
			continue
		}
		l := line{one.Name + ", " + byteSize(one.Bytes), one.Measure}
		log := strings.TrimSuffix(one.Reference, " (gc)")
		if figures[l] == nil {
			lines, figures[l] = append(lines, l), map[string]string{}
		}
		if !slices.Contains(logs, log) {
			logs = append(logs, log)
		}
		// A disk changes its speed from minute to minute, so each log has our figure of the same pairs beside it.
		figures[l][log] = one.Unit.write(one.Ours) + " / " + one.Unit.write(one.Other)
	}
	if len(lines) == 0 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\n| work | measure | %s |\n|%s\n", strings.Join(logs, " | "), strings.Repeat("---|", 2+len(logs)))
	for i, l := range lines {
		row := []string{l.work, l.measure}
		if i > 0 && lines[i-1].work == l.work {
			row[0] = ""
		}
		for _, log := range logs {
			row = append(row, cmp.Or(figures[l][log], "–"))
		}
		fmt.Fprintf(&b, "| %s |\n", strings.Join(row, " | "))
	}
	return b.String()
}
