package docs_test

import (
	"flag"
	"fmt"
	"html"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

var draw = flag.Bool("draw", false, "draw images/benchmarks.svg from the table in benchmarks.md")

// resultRow matches the workload, the other program and the ratio in a row of the table.
var resultRow = regexp.MustCompile(`(?m)^\| ([^|]+) \| [^|]+ \| ([^|]+) \| [^|]+ \| ([\d.]+) \|$`)

// chartOf draws a bar for the ratio of each row.
func chartOf(t *testing.T, page string) string {
	t.Helper()
	const width, top, step, left, perUnit = 860, 44, 24, 470, 60
	rows := resultRow.FindAllStringSubmatch(page, -1)
	if len(rows) == 0 {
		t.Fatal("benchmarks.md has no table of results")
	}
	var b strings.Builder
	height := top + step*len(rows) + 8
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="13">
<rect width="100%%" height="100%%" fill="#fff"/>
<text x="%d" y="24" text-anchor="middle" font-weight="bold">Speed of aof divided by that of the other</text>
`, width, height, left+perUnit)
	for i, row := range rows {
		ratio, err := strconv.ParseFloat(row[3], 64)
		length, y, colour := int(ratio*perUnit), top+step*i, "#2b6cb0"
		if err != nil || left+length > width-40 {
			t.Fatalf("the ratio of %q is no number, or does not fit into the chart", row[0])
		}
		if ratio < 1 {
			colour = "#c05621"
		}
		label := html.EscapeString(strings.ReplaceAll(row[1]+", against "+row[2], "`", ""))
		fmt.Fprintf(&b, `<text x="%d" y="%d" text-anchor="end">%s</text>`, left-8, y+13, label)
		fmt.Fprintf(&b, `<rect x="%d" y="%d" width="%d" height="17" fill="%s"/>`, left, y, length, colour)
		fmt.Fprintf(&b, `<text x="%d" y="%d">%s</text>`+"\n", left+max(length, perUnit)+6, y+13, row[3])
	}
	fmt.Fprintf(&b, `<path d="M%d %dV%d" stroke="#000" stroke-dasharray="3"/>`+"\n</svg>\n", left+perUnit, top-8, height-6)
	return b.String()
}

func TestTheChartShowsTheTableOfBenchmarks(t *testing.T) {
	const path = "images/benchmarks.svg"
	page, err := os.ReadFile("benchmarks.md")
	if err != nil {
		t.Fatal(err)
	}
	want := chartOf(t, string(page))
	if *draw {
		if err := os.WriteFile(path, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s does not show the table; run `make bench-chart` (%v)", path, err)
	}
}
