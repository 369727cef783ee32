package rules

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// row says what one package may import besides the standard library: packages of this module by their directory
// ("." is the root), and packages of other modules by their path. An entry allows the packages below it too when it
// ends in a slash.
type row struct {
	code  []string // in every file
	tests []string // in test files, besides the former
}

// importTable is the shape of the program. Imports point down only, and a package without a row is refused: whoever
// adds one decides here what it may know.
var importTable = map[string]row{
	"cmd/aof":        {code: []string{"aofcmd"}},
	"cmd/demo":       {code: []string{"internal/demo"}},
	"internal/demo":  {code: []string{".", "internal/human", "object"}},
	"internal/drill": {code: []string{".", "aofclient", "internal/human", "object"}},
	"internal/human": {},

	"internal/logline": {},

	"examples/resume": {code: []string{"."}},

	// The parts of the command.
	"internal/follow": {code: []string{
		".", "internal/fsys", "internal/human", "internal/logfile", "internal/records", "golang.org/x/sys/",
	}},
	"internal/settings": {
		code: []string{
			".", "internal/human", "internal/records", "object/location",
			"github.com/pelletier/go-toml/v2", "github.com/spf13/pflag",
		},
		tests: []string{"aofhttp", "aofhttp/tokenfile", "internal/serve"},
	},
	"internal/browse":  {code: []string{".", "internal/logline"}, tests: []string{"aoftest"}},
	"internal/records": {code: []string{"internal/human", "internal/logfile", "internal/wire"}},
	"aofcmd": {
		code:  []string{".", "aofclient", "aofhttp", "aofhttp/tokenfile", "aofkafka", "internal/logfile", "internal/logline", "internal/memory", "internal/notes", "internal/conns", "internal/checkup", "internal/fsys", "internal/demo", "internal/drill", "internal/follow", "internal/sent", "internal/records", "internal/settings", "internal/serve", "internal/wire", "internal/human", "internal/tier/cold", "object", "object/location", "github.com/pelletier/go-toml/v2", "github.com/spf13/cobra", "github.com/spf13/pflag", "golang.org/x/sys/", "golang.org/x/term"},
		tests: []string{"internal/kept", "aoftest", "object/objecttest", "test/kit", "internal/catalog", "internal/tier/cold", "github.com/klauspost/compress/zstd"},
	},
	"internal/checkup":  {code: []string{".", "internal/budget", "internal/wire", "internal/human", "object"}},
	"internal/page":     {code: []string{"docs"}},
	"docs":              {tests: []string{".", "aoftest", "aofhttp"}},
	"docs/format":       {tests: []string{".", "aoftest", "github.com/klauspost/compress/zstd"}},
	"aofhttp":           {code: []string{".", "internal/access", "internal/state", "internal/browse", "internal/sent", "internal/memory", "internal/conns", "internal/checkup", "internal/fsys", "internal/logfile", "internal/logline", "internal/page", "internal/wire", "internal/human", "internal/metric", "internal/mark", "github.com/klauspost/compress/zstd"}, tests: []string{"test/kit", "aoftest", "internal/catalog", "object/objecttest", "aofclient", "aofcmd", "aofhttp/tokenfile", "test/kit/pipes"}},
	"aofhttp/tokenfile": {code: []string{"aofhttp", "internal/fsys", "internal/reload", "github.com/pelletier/go-toml/v2"}},
	"internal/reload":   {},
	"aofkafka": {
		code: []string{
			".", "aofhttp", "internal/access", "internal/kafka/", "internal/memory", "internal/metric", kafkaWire, kafkaCodes,
			kafkaTypes,
		},
		tests: []string{"aoftest", "object", "object/objecttest", "test/kit"},
	},
	"internal/kafka/batch": {code: []string{
		".", "internal/memory", kafkaWire, kafkaCodes, kafkaTypes, "github.com/klauspost/compress/",
		"github.com/pierrec/lz4/v4",
	}},
	"internal/kafka/group": {code: []string{kafkaCodes}},
	"internal/kafka/table": {},
	"internal/access":      {code: []string{".", "internal/ctxerr", "internal/mark"}},
	"internal/conns":       {code: []string{"internal/fsys"}, tests: []string{"test/kit/pipes"}},
	"aofclient":            {code: []string{".", "internal/sent", "internal/conns", "internal/wire", "internal/ctxerr"}, tests: []string{"aofhttp", "aoftest", "object", "object/objecttest", "test/kit", "test/kit/pipes"}},
	"test/kit/pipes":       {},
	"internal/serve":       {code: []string{".", "internal/memory", "internal/checkup", "internal/conns", "internal/reload", "internal/wire", "aofhttp", "aofhttp/tokenfile", "aofkafka", "aofprom", "github.com/prometheus/client_golang/", "github.com/coreos/go-systemd/v22/"}, tests: []string{"aoftest", "object/objecttest"}},
	"aofprom":              {code: []string{".", "aofhttp", "aofkafka", "internal/wire", "github.com/prometheus/client_golang/"}, tests: []string{"aoftest", "internal/metric", "test/kit", "object/objecttest", "github.com/prometheus/client_model/go"}},
	"internal/logfile":     {code: []string{"github.com/klauspost/compress/zstd"}},
	"internal/sent": {
		code:  []string{".", "internal/fsys", "internal/statelog"},
		tests: []string{"aoftest", "object/objecttest"},
	},
	"internal/state":    {},
	"internal/statelog": {code: []string{"internal/ctxerr"}},

	"internal/wire": {code: []string{".", "internal/human", "internal/state"}},
	"aoftest":       {code: []string{".", "internal/fsys", "internal/fsys/memfs", "internal/segment", "object"}, tests: []string{"object/objecttest"}},
	"": {
		code: []string{
			"internal/tail",
			"internal/lease", "internal/memory", "internal/backup", "internal/shipped", "internal/coordinator", "internal/mover", "internal/sched", "internal/pace", "internal/notes", "internal/locator", "internal/retention", "internal/snapshot", "internal/ledger", "internal/journal", "internal/read", "internal/catalog", "internal/segment", "internal/mark", "internal/metric", "internal/budget", "internal/fsys", "internal/packs", "internal/inspect", "internal/tier/warm", "internal/tier/cold", "object", "internal/ctxerr",
			"internal/kept", "internal/unsent", "internal/state", "internal/statelog", "internal/kafka/table",
			"github.com/cespare/xxhash/v2",
		},
		tests: []string{".", "aoftest", "object/objecttest", "test/kit"},
	},
	"internal/kept": {code: []string{
		"internal/backup", "internal/catalog", "internal/fsys", "internal/journal", "internal/notes", "internal/snapshot",
		"internal/tier/warm",
	}},
	"internal/backup": {
		code: []string{
			"internal/unsent",
			"internal/coordinator", "internal/locator", "internal/retention", "internal/snapshot", "internal/ledger", "internal/journal", "internal/read", "internal/catalog", "internal/segment", "internal/fsys", "internal/packs", "internal/tier/warm", "internal/tier/cold", "internal/ctxerr",
		},
		tests: []string{"test/kit/livestore", "object/objecttest"},
	},
	"internal/coordinator": {
		code: []string{
			"internal/sched",
			"internal/admit", "internal/mover", "internal/merge", "internal/pace", "internal/locator", "internal/retention", "internal/snapshot", "internal/ledger", "internal/journal", "internal/read", "internal/catalog", "internal/segment", "internal/mark", "internal/metric", "internal/budget", "internal/fsys", "internal/notes", "internal/packs", "internal/tier/warm", "internal/tier/cold", "object", "internal/ctxerr",
		},
		tests: []string{"test/kit/barestore", "object/objecttest"},
	},
	"internal/tail": {
		code: []string{
			"internal/ledger", "internal/journal", "internal/catalog", "internal/segment", "internal/tier/cold", "object",
			"internal/mark", "internal/ctxerr", "github.com/klauspost/compress/zstd",
			"internal/fsys", "internal/packs", "internal/tier/warm",
		},
	},
	"internal/shipped": {
		code: []string{
			"internal/tail", "internal/read", "internal/segment",
			"internal/ledger", "internal/journal", "internal/catalog", "internal/packs", "internal/tier/cold", "object",
			"internal/ctxerr",
		},
	},
	"internal/ledger": {
		code:  []string{"internal/journal", "internal/catalog", "internal/mark", "internal/read"},
		tests: []string{"test/kit/barestore"},
	},
	"internal/lease": {
		code:  []string{"internal/tier/cold", "internal/mark", "object"},
		tests: []string{"object/objecttest"},
	},
	"internal/mover": {
		code: []string{
			"internal/tail", "internal/sched",
			"internal/shipped", "internal/lease",
			"internal/pace", "internal/locator", "internal/retention", "internal/ledger", "internal/journal", "internal/catalog", "internal/mark", "internal/metric", "internal/budget", "internal/fsys", "internal/notes", "internal/packs", "internal/tier/warm", "internal/tier/cold", "object", "internal/ctxerr",
		},
		tests: []string{"test/kit/livestore", "object/objecttest"},
	},
	"internal/sched": {
		code: []string{"internal/ledger", "internal/catalog", "internal/segment", "internal/mark", "internal/fsys"},
	},
	"internal/pace": {code: []string{"internal/journal"}},
	"internal/merge": {
		code: []string{
			"internal/packs", "internal/locator", "internal/journal", "internal/read", "internal/catalog",
			"internal/segment", "internal/tier/warm", "internal/tier/cold",
		},
		tests: []string{"test/kit/barestore"},
	},
	"internal/locator": {
		code: []string{
			"internal/ledger", "internal/journal", "internal/read", "internal/catalog", "internal/segment",
			"internal/packs", "internal/tier/warm", "internal/tier/cold", "internal/ctxerr",
		},
		tests: []string{"test/kit/barestore", "object", "object/objecttest"},
	},
	"internal/retention": {
		code: []string{
			"internal/ledger", "internal/journal", "internal/catalog", "internal/segment", "internal/fsys",
			"internal/notes", "internal/tier/warm", "internal/unsent",
		},
		tests: []string{"test/kit/livestore", "object/objecttest"},
	},
	"examples/bank": {
		code:  []string{".", "aofclient"},
		tests: []string{"aoftest", "aofhttp", "object", "object/objecttest", "test/kit/pipes"},
	},
	"examples/till": {code: []string{".", "aofclient", "aofhttp"}, tests: []string{"aoftest"}},
	"internal/unsent": {
		code: []string{"internal/ledger", "internal/journal", "internal/catalog", "internal/fsys", "internal/notes"},
	},
	"internal/snapshot": {
		code: []string{
			"internal/ledger", "internal/journal", "internal/read", "internal/catalog", "internal/segment",
			"internal/fsys",
		},
		tests: []string{"test/kit/barestore"},
	},
	"internal/tier/warm": {
		code:  []string{"internal/packs", "internal/seekable", "internal/segment", "internal/fsys", "internal/ctxerr"},
		tests: []string{"github.com/klauspost/compress/zstd"}, // the bare loops it is measured against
	},
	"internal/tier/cold": {
		code:  []string{"internal/packs", "internal/seekable", "internal/segment", "internal/metric", "object", "internal/ctxerr"},
		tests: []string{"object/objecttest", "internal/seekable/seekabletest"},
	},
	"internal/packs":   {code: []string{"internal/seekable", "internal/segment", "internal/ctxerr"}, tests: []string{"internal/seekable/seekabletest"}},
	"internal/inspect": {code: []string{"internal/packs", "internal/seekable", "internal/segment", "internal/ctxerr"}},
	"internal/admit":   {code: []string{"internal/mark"}},
	"internal/journal": {code: []string{"internal/admit", "internal/read", "internal/segment", "internal/mark", "internal/metric", "internal/budget", "internal/fsys", "internal/ctxerr"}},
	"internal/read":    {code: []string{"internal/memory", "internal/segment", "internal/mark", "internal/fsys", "internal/ctxerr"}},
	"internal/notes":   {code: []string{"internal/fsys"}},
	"internal/budget":  {code: []string{"internal/fsys", "internal/human"}},
	"internal/catalog": {},
	"internal/segment": {code: []string{"github.com/minio/crc64nvme", "github.com/zeebo/xxh3"}},
	"internal/seekable": {
		code: []string{
			"github.com/SaveTheRbtz/zstd-seekable-format-go/pkg", "github.com/klauspost/compress/zstd", "github.com/cespare/xxhash/v2",
		},
	},
	"internal/seekable/seekabletest": {code: []string{"internal/seekable"}}, // for tests alone
	// Where whole objects lie: at the bottom, and public, because programs bring their own.
	// object/s3 and object/location, which links it, are leaves: the command imports them, and the root does not.
	"object":                  {code: []string{"internal/fsys", "github.com/minio/crc64nvme"}, tests: []string{"object/objecttest"}},
	"object/objecttest":       {code: []string{"object"}},
	"object/s3":               {code: []string{"object", "object/internal/setting", "github.com/aws/aws-sdk-go-v2/", "github.com/aws/smithy-go/"}},
	"object/location":         {code: []string{"object", "object/s3", "object/internal/setting"}, tests: []string{"."}}, // its example is a store with a bucket
	"object/internal/setting": {},

	"internal/memory": {},
	"internal/ctxerr": {},
	"test/kit/barestore": { // for tests alone
		code: []string{
			"internal/ledger", "internal/journal", "internal/catalog", "internal/segment", "internal/packs",
			"internal/tier/warm", "internal/fsys/memfs",
		},
	},
	"test/kit/golden":        {}, // for tests alone
	"test/kit/testsize":      {}, // for tests alone
	"internal/mark":          {},
	"internal/metric":        {},
	"internal/fsys":          {code: []string{"golang.org/x/sys/"}},
	"internal/fsys/memfs":    {code: []string{"internal/fsys"}},
	"internal/fsys/fsystest": {code: []string{"internal/fsys"}}, // the conformance suite of file systems

	// Tests of the whole: they stand above everything and nothing imports them.
	"test/kit":    {code: []string{".", "aoftest", "internal/fsys", "internal/fsys/memfs", "object", "object/objecttest"}},
	"test/append": ofPromise,
	"test/commit": ofPromise,
	"test/open":   ofPromise,
	"test/read":   ofPromise,
	"test/tiers":  ofPromise,
	"test/bucket": ofPromise,
	"test/pair":   ofPromise,
	"test/consume": {
		tests: []string{".", "aofclient", "aofhttp", "aoftest", "object/objecttest", "test/kit"},
	},
	"test/send": {
		tests: []string{".", "aofclient", "aofhttp", "aoftest", "internal/fsys", "internal/sent", "object/objecttest", "test/kit"},
	},
	"test/backup":    ofPromise,
	"test/retention": ofPromise,
	"test/room":      ofPromise,
	"test/damage":    ofPromise,
	"test/kit/livestore": {
		code: []string{
			"internal/budget", "internal/catalog", "internal/coordinator", "internal/fsys/memfs", "internal/journal",
			"internal/ledger", "internal/locator", "internal/mover", "internal/notes", "internal/packs", "internal/retention",
			"internal/snapshot", "internal/tier/cold", "internal/tier/warm", "object", "test/kit/barestore",
		},
	},
	"test/sim": {
		code: []string{
			".", "aoftest", "internal/coordinator", "internal/ledger", "internal/journal", "internal/catalog", "internal/segment", "internal/mark", "internal/fsys", "internal/fsys/memfs", "internal/notes", "internal/snapshot", "internal/tier/cold", "object", "object/objecttest",
		},
		tests: []string{"internal/state", "test/kit"},
	},
	"test/kernel":   {code: []string{".", "internal/segment", "internal/fsys", "object", "golang.org/x/sys/"}},
	"test/released": {code: []string{".", "aoftest", "object/objecttest", "github.com/klauspost/compress/zstd", "golang.org/x/sys/"}}, // what writes fixtures uses the public API only: see there
	"test/proxy":    {tests: []string{"internal/drill"}},
	"test/rules":    {},
}

// ofPromise is the row of each folder that tests a promise through the public API.
var ofPromise = row{tests: []string{
	".", "aoftest", "object", "object/objecttest", "test/kit", "github.com/klauspost/compress/zstd",
	"internal/budget", "internal/journal", "internal/mark", "internal/tier/cold", // for names of files, and for seams
}}

// everyTest is what the test files of any package may import: the leak check, golden files, the size of the run, and the
// file systems with their conformance suite, which are the seam all faults are injected at.
var everyTest = []string{"go.uber.org/goleak", "test/kit/golden", "test/kit/testsize", "internal/fsys", "internal/fsys/memfs", "internal/fsys/fsystest"}

func TestImportsPointDownOnly(t *testing.T) {
	for _, s := range repository(t).sources {
		r, ok := importTable[s.dir()]
		if !ok {
			t.Errorf("%s: package %q has no row in the import table; decide there what it may import", s.path, s.dir())
			continue
		}
		allowed := slices.Clone(r.code)
		if s.test {
			allowed = append(append(append(allowed, r.tests...), everyTest...), s.dir())
		}
		for _, spec := range s.ast.Imports {
			name, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				t.Fatal(err)
			}
			if name = local(name); !standard(name) && !allows(allowed, name) {
				t.Errorf("%s imports %s, which the import table does not allow for package %q", s.path, name, s.dir())
			}
		}
	}
}

// The table cannot contradict the one sentence it refines: nothing in internal/ knows the root package, except the
// parts of the command and of package aofhttp.
func TestTheTableKeepsTheRootOnTop(t *testing.T) {
	shared := []string{
		"internal/wire", "internal/serve", "internal/checkup", "internal/demo", "internal/settings", "internal/follow",
		"internal/drill", "internal/sent", "internal/browse", "internal/access", "internal/kafka/batch",
	}
	for dir, r := range importTable {
		if !strings.HasPrefix(dir, "internal/") || slices.Contains(shared, dir) {
			continue
		}
		if slices.Contains(append(slices.Clone(r.code), r.tests...), ".") {
			t.Errorf("the import table lets %s import the root package", dir)
		}
	}
}

// A cycle through the table would make "down" mean nothing.
func TestTheTableHasNoCycle(t *testing.T) {
	const entered, left = 1, 2
	state := map[string]int{}
	var visit func(dir string, way []string)
	visit = func(dir string, way []string) {
		if state[dir] == left {
			return
		}
		if state[dir] == entered {
			t.Errorf("the import table has a cycle: %s", strings.Join(append(way, dir), " -> "))
			return
		}
		state[dir] = entered
		for _, to := range importTable[dir].code {
			if to == "." {
				to = ""
			}
			if _, ok := importTable[to]; ok {
				visit(to, append(way, dir))
			}
		}
		state[dir] = left
	}
	for _, dir := range slices.Sorted(maps.Keys(importTable)) {
		visit(dir, nil)
	}
}

// local turns an import path of this module into the directory's name, "." for the root.
func local(name string) string {
	if name == module {
		return "."
	}
	return strings.TrimPrefix(name, module+"/")
}

// standard tells whether an import path belongs to the standard library: its first element has no dot, and it is
// none of this module's directories.
func standard(name string) bool {
	first, _, _ := strings.Cut(name, "/")
	return !strings.Contains(first, ".") && !slices.Contains([]string{"internal", "test", "cmd", "aoftest", "object"}, first)
}

func allows(allowed []string, name string) bool {
	return slices.ContainsFunc(allowed, func(a string) bool {
		return a == name || strings.HasSuffix(a, "/") && strings.HasPrefix(name+"/", a)
	})
}

// linkable are the modules that a program which embeds the root package links because of it. A new entry needs a
// line in docs/dependencies.md that says what it costs and why it is worth that.
var linkable = []string{
	module,
	"github.com/minio/crc64nvme",
	"github.com/klauspost/cpuid/v2",
	"github.com/zeebo/xxh3",
	"github.com/SaveTheRbtz/zstd-seekable-format-go/pkg",
	"github.com/klauspost/compress",
	"github.com/cespare/xxhash/v2",
	"golang.org/x/sync",
	"golang.org/x/sys",
}

// tooHeavy are packages of the standard library that the root package stays away from: they bring a server, a
// certificate store or a process with them. (On Windows golang.org/x/sys itself brings package net.)
var tooHeavy = []string{"net", "net/http", "crypto/tls", "os/exec", "expvar", "text/template", "html/template", "testing"}

// linked is the format in which go list says where a package is from.
const linked = `{{.ImportPath}} {{if .Module}}{{.Module.Path}}{{else}}standard{{end}}`

// The demo is what a newcomer runs first, on a machine that has compiled nothing yet. So it links what package aof does, and
// what starts a process.
func TestTheDemoLinksNothingHeavy(t *testing.T) {
	for _, line := range repository(t).goList(t, "-deps", "-f", linked, "./cmd/demo") {
		pkg, from, _ := strings.Cut(line, " ")
		if from == "standard" && slices.Contains(tooHeavy, pkg) && pkg != "os/exec" || from != "standard" && !slices.Contains(linkable, from) {
			t.Errorf("the demo links %s", line)
		}
	}
}

func TestTheRootPackageLinksNothingHeavy(t *testing.T) {
	for _, target := range []string{"linux", "darwin", "windows"} {
		t.Setenv("GOOS", target)
		t.Setenv("CGO_ENABLED", "0")
		for _, line := range repository(t).goList(t, "-deps", "-f", linked, ".") {
			pkg, from, _ := strings.Cut(line, " ")
			if from == "standard" {
				if slices.Contains(tooHeavy, pkg) && (pkg != "net" || target != "windows") {
					t.Errorf("%s: the root package links %s", target, pkg)
				}
				continue
			}
			if !slices.Contains(linkable, from) {
				t.Errorf("%s: the root package links %s of module %s", target, pkg, from)
			}
		}
	}
}

// The packages of franz-go that the product may link. Its client, kgo, is only for the module test/kafka.
const (
	kafkaWire  = "github.com/twmb/franz-go/pkg/kmsg"
	kafkaCodes = "github.com/twmb/franz-go/pkg/kerr"
	kafkaTypes = "github.com/twmb/franz-go/pkg/kbin"
)
