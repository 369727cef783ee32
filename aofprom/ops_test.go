package aofprom

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// opsFiles are the dashboard and the alerts.
func opsFiles(t *testing.T) map[string]string {
	t.Helper()
	files := map[string]string{}
	for _, pattern := range []string{"../ops/grafana/*.json", "../ops/prometheus/*.yml"} {
		names, err := filepath.Glob(pattern)
		if err != nil || len(names) == 0 {
			t.Fatalf("%s: %d files, %v", pattern, len(names), err)
		}
		for _, name := range names {
			b, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			files[name] = string(b)
		}
	}
	return files
}

// The dashboard and the alerts ask for metrics that there are.
func TestOpsAskForMetricsThatExist(t *testing.T) {
	golden, err := os.ReadFile("testdata/names.txt")
	if err != nil {
		t.Fatal(err)
	}
	there := map[string]bool{}
	for line := range strings.Lines(string(golden)) {
		name, kind, _ := strings.Cut(strings.TrimSpace(line), " ")
		if there[name] = true; strings.HasPrefix(kind, "histogram") {
			there[name+"_bucket"] = true
		}
	}
	for file, text := range opsFiles(t) {
		names := regexp.MustCompile(`\baof_\w+`).FindAllString(text, -1)
		if len(names) < 5 {
			t.Errorf("%s has %d names of metrics", file, len(names))
		}
		for _, name := range names {
			if !there[name] {
				t.Errorf("%s asks for %s, which does not exist", file, name)
			}
		}
	}
}

// Whoever is woken finds what to do: each alert names a heading of the runbook.
func TestEachAlertIsInTheRunbook(t *testing.T) {
	page, err := os.ReadFile("../docs/runbook.md")
	if err != nil {
		t.Fatal(err)
	}
	headings := map[string]bool{}
	for _, m := range regexp.MustCompile(`(?m)^##? (.*)$`).FindAllStringSubmatch(string(page), -1) {
		slug := regexp.MustCompile(`[^a-z0-9 -]`).ReplaceAllString(strings.ToLower(m[1]), "")
		headings[strings.ReplaceAll(slug, " ", "-")] = true
	}
	alerts := opsFiles(t)["../ops/prometheus/alerts.yml"]
	links := regexp.MustCompile(`(?m)^ +runbook: docs/runbook\.md#(.*)$`).FindAllStringSubmatch(alerts, -1)
	if n := strings.Count(alerts, "- alert: "); n == 0 || n != len(links) {
		t.Errorf("%d alerts have %d links", n, len(links))
	}
	for _, link := range links {
		if !headings[link[1]] {
			t.Errorf("the runbook has no heading for %s", link[1])
		}
	}
}
