package checkup_test

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/checkup"
	"github.com/aof2/aof/internal/wire"
	"github.com/aof2/aof/object"
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

// since are samples from so many minutes before noon on, one a minute.
func since(minutes int, set func(i int, s *wire.Sample)) (all []wire.Sample) {
	for i := range minutes {
		s := wire.Sample{ID: noon.Add(time.Duration(i-minutes) * time.Minute).UnixMicro(), Syncs: 10}
		set(i, &s)
		all = append(all, s)
	}
	return all
}

func nothing(int, *wire.Sample) {}

// renamed are the sections whose headings have changed. Health checks keep their released names, which scripts may
// compare, so they never use these headings.
var renamed = []string{
	"The upload backlog is growing", "The lease has expired", "No follower is ready", "A failover has happened",
	"A failover rolled back records", "A copy of the store was used",
}

// hasSection reports whether the web UI finds the section that a health check names.
func hasSection(runbook []byte, name string) bool {
	anchor := `<a id="` + strings.ReplaceAll(strings.ToLower(name), " ", "-") + `"></a>`
	lines := strings.Split(string(runbook), "\n")
	return !slices.Contains(renamed, name) && (slices.Contains(lines, "## "+name) || slices.Contains(lines, anchor))
}

// Each state leads to one finding and no other, and that to a section of the runbook that there is.
func TestFindings(t *testing.T) {
	runbook, err := os.ReadFile("../../docs/runbook.md")
	if err != nil {
		t.Fatal(err)
	}
	full := func(f aof.FullError) error { f.Err = errors.New("too much"); return &f }
	for name, row := range map[string]struct {
		state  checkup.State
		kind   string
		urgent bool
		says   string // in what, why or do
	}{
		"well":                               {checkup.State{History: since(50, nothing)}, "", false, ""},
		"read-only":                          {checkup.State{Writable: fmt.Errorf("%w: write journal/1: bad block", aof.ErrReadOnly)}, "read-only", true, "bad block"},
		"read-only by damage":                {checkup.State{Writable: fmt.Errorf("%w: frames do not verify", aof.ErrReadOnly), Hidden: true, Harm: make([]aof.KnownDamage, 1), Stats: &aof.Stats{Bucket: true, OnlyHere: aof.OnlyHere{Oldest: 2 * time.Hour}}}, "read-only", true, "`aof backup DIR --all`"},
		"full disk":                          {checkup.State{Writable: full(aof.FullError{Pinned: []string{"small"}}), Frees: []checkup.Freed{{"orders", 3 << 20}, {"small", 3000}}}, "full", true, `Trim the streams that free the most space: "orders" (3.0 MiB), or free disk space`},
		"full by the journal":                {checkup.State{Writable: full(aof.FullError{}), Stats: &aof.Stats{HotBytes: 57 << 20}, Frees: []checkup.Freed{{"orders", 200 << 10}}}, "full", true, "Trimming frees almost nothing: the journal needs its 57.0 MiB"},
		"full by small streams":              {checkup.State{Writable: full(aof.FullError{}), Stats: &aof.Stats{HotBytes: 43 << 20, WarmBytes: 67 << 20}, Frees: []checkup.Freed{{"orders", 2 << 20}}}, "full", true, "trimming old records from all streams frees up to 67.0 MiB of packs"},
		"full, and packs would do":           {checkup.State{Writable: &aof.FullError{Err: &budget.Error{Need: 3 << 20}}, Stats: &aof.Stats{HotBytes: 99 << 20, WarmBytes: 2 << 20}, Frees: []checkup.Freed{{"orders", 1 << 20}}}, "full", true, "up to 2.0 MiB of packs"},
		"full, and packs are small":          {checkup.State{Writable: &aof.FullError{Err: &budget.Error{Need: 30 << 20}}, Stats: &aof.Stats{HotBytes: 9 << 20, WarmBytes: 2 << 20}, Frees: []checkup.Freed{{"orders", 1 << 10}}}, "full", true, "Trimming frees almost nothing"},
		"full budget of the journal":         {checkup.State{Writable: full(aof.FullError{Budget: 43 << 20}), Stats: &aof.Stats{HotBytes: 43 << 20, WarmBytes: 67 << 20}, Frees: []checkup.Freed{{"orders", 2 << 20}}}, "full", true, "Trimming frees almost nothing"},
		"full but for the open file":         {checkup.State{Next: full(aof.FullError{Budget: 6 << 20})}, "fills-up", false, "when the open journal file is full"},
		"full budget":                        {checkup.State{Writable: full(aof.FullError{Budget: 6 << 20})}, "full", true, "budget of 6.0 MiB"},
		"full for large appends":             {checkup.State{Writable: full(aof.FullError{Fits: 200 << 10})}, "full", true, "Appends of more than 200.0 KiB fail: the disk is full."},
		"full, and what still fits":          {checkup.State{Next: full(aof.FullError{Fits: 200 << 10})}, "fills-up", false, "The open file has 200.0 KiB left"},
		"no bucket":                          {checkup.State{Writable: full(aof.FullError{UploadErr: errors.New("it is away")}), Stats: &aof.Stats{Bucket: true, UploadErr: errors.New("it is away")}}, "full", true, "it is away"},
		"damage":                             {checkup.State{Harm: []aof.KnownDamage{{Damage: aof.Damage{File: "warm/1", Problem: "torn"}, Met: noon.Add(-time.Hour)}}}, "damage", true, "warm/1: torn, detected 1h0m ago"},
		"damage to records":                  {checkup.State{Harm: []aof.KnownDamage{{Damage: aof.Damage{File: "warm/1", Problem: "torn", Stream: "orders", First: 7, Last: 9}, Met: noon}, {Damage: aof.Damage{File: "journal/1"}, Spared: true, Met: noon}}}, "damage", true, `Data on the disk is damaged: records 7 to 9 of "orders" cannot be read.`},
		"damage to a copy":                   {checkup.State{Harm: []aof.KnownDamage{{Damage: aof.Damage{File: "warm/1", Problem: "torn"}, Spared: true}}}, "damage", false, "No record is lost"},
		"a write failed":                     {checkup.State{Harm: []aof.KnownDamage{{Damage: aof.Damage{Problem: "EIO"}, Write: true}}}, "damage", true, "A write to the disk failed"},
		"damage in the bucket":               {checkup.State{Harm: []aof.KnownDamage{{Damage: aof.Damage{File: "packs/1-1.pack.zst", Problem: "gone"}}}}, "damage", true, "An object in the bucket is missing or damaged."},
		"more damage":                        {checkup.State{Harm: make([]aof.KnownDamage, 3)}, "damage", true, "and 2 more"},
		"certificate over":                   {checkup.State{Certificate: &x509.Certificate{NotAfter: noon.Add(-time.Hour)}}, "certificate", true, "It is valid from 0001-01-01 00:00 UTC to 2026-01-02 11:00 UTC."},
		"certificate to come":                {checkup.State{Certificate: &x509.Certificate{NotBefore: noon.Add(time.Hour), NotAfter: noon.Add(9000 * time.Hour)}}, "certificate", true, "not valid yet"},
		"certificate soon over":              {checkup.State{Certificate: &x509.Certificate{NotAfter: noon.Add(6 * 24 * time.Hour)}}, "certificate", false, "expires soon"},
		"certificate":                        {checkup.State{Certificate: &x509.Certificate{NotAfter: noon.Add(8 * 24 * time.Hour)}}, "", false, ""},
		"certificate not trusted":            {checkup.State{Certificate: &x509.Certificate{NotAfter: noon.Add(8 * 24 * time.Hour)}, Distrust: errors.New("10.0.0.7 reports: bad certificate")}, "certificate", true, "10.0.0.7 reports: bad certificate"},
		"a client refused":                   {checkup.State{Refused: checkup.Refused{Tokens: 1, From: "10.0.0.7:4", Why: "it is unknown", Last: noon}}, "refused", true, "it is unknown. The last request came from 10.0.0.7:4, less than a minute ago."},
		"a client refused, others not":       {checkup.State{Refused: checkup.Refused{Tokens: 1, Last: noon}, History: since(9, func(_ int, s *wire.Sample) { s.Appends = 1 })}, "refused", false, "A client is repeatedly refused"},
		"bucket away":                        {checkup.State{Stats: &aof.Stats{Bucket: true, UploadErr: fmt.Errorf("%w: no route", aof.ErrUnavailable)}}, "not-uploading", false, "no route"},
		"bucket refuses":                     {checkup.State{Stats: &aof.Stats{Bucket: true, UploadErr: fmt.Errorf("%w: %w", aof.ErrUnavailable, &object.Error{Op: "put", Kind: object.ErrDenied, Code: "AccessDenied"})}}, "not-uploading", false, "The credentials may not write here"},
		"bucket read-only":                   {checkup.State{Stats: &aof.Stats{Bucket: true, UploadErr: fmt.Errorf("%w: %w", aof.ErrUnavailable, &object.Error{Op: "put", Kind: object.ErrDenied, Err: syscall.EROFS})}}, "not-uploading", false, "in ReadWritePaths. Uploads resume automatically."},
		"bucket moved":                       {checkup.State{Stats: &aof.Stats{Bucket: true, BucketSeen: noon.Add(-time.Hour), UploadErr: errors.New("aof: the bucket is not available: upload pack 5: packs/1-5.pack.zst: cold: the bucket cannot be used for now: it has not responded since 2026-12-21T18:38:52Z: object put packs/1-5.pack.zst: unavailable for now: probe the bucket: probe/claim: /b was removed or moved away")}}, "not-uploading", false, "/b was removed or moved away. It last responded 1h0m agoCheck whether it was unmounted"},
		"fenced":                             {checkup.State{Stats: &aof.Stats{Bucket: true, UploadErr: aof.ErrFenced}}, "fenced", true, "--adopt"},
		"old and alone":                      {checkup.State{Stats: &aof.Stats{Bucket: true, OnlyHere: aof.OnlyHere{Records: 3, Oldest: 2 * time.Hour}}}, "only-here", false, "3 records"},
		"held":                               {checkup.State{Stats: &aof.Stats{RetentionHeld: &aof.RetentionHeld{Records: 9, MaxAge: 30 * time.Minute, Until: noon.Add(25 * time.Minute)}}}, "held", false, "9 records are older than their limit of 30m. They will be removed without confirmation at 2026-01-02 12:25 UTC, in 25m."},
		"held, and how to keep it":           {checkup.State{Stats: &aof.Stats{RetentionHeld: &aof.RetentionHeld{Records: 9, MaxAge: 48 * time.Hour, Until: noon}}}, "held", false, "To keep them, change the limit first: run `aof retention set`"},
		"held, and nothing goes by itself":   {checkup.State{Manual: true, Stats: &aof.Stats{RetentionHeld: &aof.RetentionHeld{Records: 9, MaxAge: 48 * time.Hour, Until: noon}}}, "held", false, "They are kept until you confirm, or until the program applies retention after 2026-01-02 12:00 UTC."},
		"slow for 10 minutes":                {checkup.State{History: since(9, func(_ int, s *wire.Sample) { s.SyncP99 = 0.3 })}, "slow", false, "250 ms"},
		"slow once":                          {checkup.State{History: since(9, func(i int, s *wire.Sample) { s.SyncP99 = float64(i / 8) })}, "", false, ""},
		"soon full":                          {checkup.State{Stats: &aof.Stats{HotNeeded: 60, HotBudget: 100}, History: since(60, func(i int, s *wire.Sample) { s.HotNeeded = int64(i) })}, "fills-up", false, "in 40m"},
		"files come and go":                  {checkup.State{Stats: &aof.Stats{HotNeeded: 51, HotBudget: 256}, History: since(11, func(i int, s *wire.Sample) { s.HotNeeded = 17 + 2*int64(i) })}, "", false, ""},
		"full next week":                     {checkup.State{Stats: &aof.Stats{HotNeeded: 60, HotBudget: 20000}, History: since(60, func(i int, s *wire.Sample) { s.HotNeeded = int64(i) })}, "", false, ""},
		"disk full, and not the open file":   {checkup.State{Disk: 1 << 30}, "fills-up", false, "when the open journal file is full"},
		"disk with room":                     {checkup.State{Disk: 1 << 30, Free: 1 << 29}, "", false, ""},
		"disk soon full":                     {checkup.State{Stats: &aof.Stats{HotNeeded: 60, HotBytes: 70}, Free: 50, History: since(60, func(i int, s *wire.Sample) { s.HotNeeded = int64(i) })}, "fills-up", false, "in 1h0m"},
		"disk soon too full":                 {checkup.State{Stats: &aof.Stats{HotNeeded: 60, HotBytes: 70, HotSpare: 30}, Free: 50, History: since(60, func(i int, s *wire.Sample) { s.HotNeeded = int64(i) })}, "fills-up", false, "Appends will run out of space in 30m"},
		"a disk that the store fills":        {checkup.State{Disk: 1000 << 20, Free: 150 << 20, Stats: &aof.Stats{WarmBytes: 847 << 20}, Surge: checkup.Surge{Stream: "docker", Bytes: 2 << 20}}, "disk", false, `85 % full: this store uses 847.0 MiB and other files use 3.0 MiB.150.0 MiB are free. "docker" is the busiest stream, at 2.0 MiB per minuteTrim streams`},
		"a disk with copies":                 {checkup.State{Disk: 1000 << 20, Free: 150 << 20, Stats: &aof.Stats{Bucket: true, WarmBytes: 847 << 20}}, "disk", false, "`warm_budget` or `local_age`"},
		"a disk with room":                   {checkup.State{Disk: 1000 << 20, Free: 151 << 20}, "", false, ""},
		"a budget on a disk of others":       {checkup.State{Disk: 1000 << 20, Free: 500 << 20, Stats: &aof.Stats{HotNeeded: 60, HotBudget: 100}, History: since(60, func(i int, s *wire.Sample) { s.HotNeeded = int64(i) })}, "fills-up", false, "increase the store's budget"},
		"a job of each hour":                 {checkup.State{Surge: checkup.Surge{Stream: "job", Bytes: 2 << 20, Times: 59}}, "", false, ""},
		"a disk that does not say":           {checkup.State{DiskErr: syscall.EIO}, "unchecked", false, "free disk space cannot be determined"},
		"a slow bucket, seen lately":         {checkup.State{Awaited: true, Stats: &aof.Stats{Bucket: true, BucketSeen: noon.Add(-time.Minute)}}, "", false, ""},
		"a bucket that is away is told once": {checkup.State{Stats: &aof.Stats{Bucket: true, UploadErr: aof.ErrUnavailable, ReadErr: aof.ErrUnavailable}}, "not-uploading", false, "the bucket is unavailable"},
		"silent streams":                     {checkup.State{Silent: []checkup.Silence{{"a", time.Hour}, {"b", 12 * time.Minute}, {"c", 11 * time.Minute}, {"d", 10 * time.Minute}}}, "silent", false, `4 streams that had records every minute are now silent: "a", "b", "c", and 1 more.`},
		"faster than in the last hour": {checkup.State{Stats: &aof.Stats{HotNeeded: 60, HotBudget: 1000}, History: since(60, func(i int, s *wire.Sample) {
			s.HotNeeded, s.Bytes = int64(i), 1
			if i >= 58 {
				s.Bytes = 1000
			}
		})}, "", false, ""},
		"soon too full by the last minutes": {checkup.State{Stats: &aof.Stats{HotNeeded: 600, HotBudget: 1000}, History: since(60, func(i int, s *wire.Sample) {
			s.HotNeeded, s.Bytes = 540+int64(i), 1
			if i >= 58 {
				s.Bytes = 1000
			}
		})}, "fills-up", false, "at the rate of the last two minutes"},
		"soon too full for a budget": {checkup.State{Stats: &aof.Stats{HotNeeded: 60, HotBudget: 100, HotSpare: 30}, History: since(60, func(i int, s *wire.Sample) { s.HotNeeded = int64(i) })}, "fills-up", false, "in 10m"},
	} {
		t.Run(name, func(t *testing.T) {
			s := row.state
			if s.Now = noon; s.Stats == nil {
				s.Stats = &aof.Stats{}
			}
			found := s.Findings()
			if row.kind == "" {
				if len(found) > 0 {
					t.Errorf("found %+v", found)
				}
				return
			}
			if len(found) != 1 || found[0].Kind != row.kind || found[0].Urgent != row.urgent || !strings.Contains(found[0].What+found[0].Why+found[0].Do, row.says) {
				t.Fatalf("found %+v", found)
			}
			if !slices.Contains(checkup.Kinds, row.kind) {
				t.Errorf("%s is not among the kinds", row.kind)
			}
			if !hasSection(runbook, found[0].Runbook) {
				t.Errorf("the runbook has no section %q", found[0].Runbook)
			}
		})
	}
}

// Whoever reads one sentence reads what cannot wait.
func TestWhatIsUrgentComesFirst(t *testing.T) {
	s := checkup.State{
		Now: noon, Stats: &aof.Stats{}, Certificate: &x509.Certificate{NotAfter: noon.Add(6 * 24 * time.Hour)},
		Harm: []aof.KnownDamage{{Damage: aof.Damage{File: "warm/1", Problem: "torn"}}},
	}
	if found := s.Findings(); len(found) != 2 || found[0].Kind != "damage" {
		t.Errorf("found %+v", found)
	}
}

// What has been watched for minutes tells nothing of days.
func TestWhenItIsFullIsToldFromAnHour(t *testing.T) {
	s := checkup.State{Stats: &aof.Stats{HotNeeded: 50, HotBudget: 100}, History: since(9, nothing), Now: noon}
	if left, grows := s.Full(); grows {
		t.Errorf("after nine minutes it is full in %s", left)
	}
	s.History = since(30, nothing)
	if left, grows := s.Full(); !grows || left != 30*time.Minute {
		t.Errorf("after half an hour with 50 of 100 more it is full in %s", left)
	}
	s.Stats.HotBudget = 1 << 60
	if left, grows := s.Full(); !grows || left < 1000*24*time.Hour {
		t.Errorf("with a budget for thousands of years it is full in %s", left)
	}
	s.History = since(30, func(_ int, h *wire.Sample) { h.HotNeeded = 50 })
	if left, grows := s.Full(); grows {
		t.Errorf("without growth it is full in %s", left)
	}
}
