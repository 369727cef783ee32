package rules

import (
	"slices"
	"strings"
	"testing"
)

// releasedAnchors are the runbook anchors in ops/prometheus/alerts.yml of commit 490e621b.
var releasedAnchors = []string{
	"a-stream-is-silent",
	"a-takeover-took-back-records",
	"another-machine-has-taken-over",
	"appends-fail-full",
	"appends-fail-read-only",
	"clients-are-refused",
	"nobody-can-take-over",
	"old-records-are-not-removed",
	"only-here-grows",
	"requests-end-in-an-error",
	"runbook",
	"syncs-are-slow",
	"the-lease-has-run-out",
	"the-program-is-not-scraped",
	"verify-reports-damage",
}

// Deployed alert rules keep their links, so a renamed section needs an explicit anchor with its earlier name.
func TestTheRunbookKeepsTheAnchorsOfReleasedAlerts(t *testing.T) {
	page := repository(t).read(t, "docs/runbook.md")
	headings := anchors(page)
	for _, anchor := range releasedAnchors {
		if !slices.Contains(headings, anchor) && !strings.Contains(page, "\n<a id=\""+anchor+"\"></a>\n") {
			t.Errorf("docs/runbook.md has no anchor %s, and released alerts link to it", anchor)
		}
	}
}
