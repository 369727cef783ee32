// Package docs holds the pages of the manual that programs show as well.
package docs

import "embed"

// Pages holds the runbook and the reference of events, which the web UI displays.
//
//go:embed runbook.md reference/events.md
var Pages embed.FS
