package checkup_test

import (
	"crypto/x509"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/checkup"
	"github.com/aof2/aof/internal/wire"
	"github.com/aof2/aof/object"
)

const (
	mib  = 1 << 20
	disk = 672 * mib
)

// answered is the error of a store whose bucket has answered a request with that code.
func answered(op, code string, kind, cause error) error {
	return fmt.Errorf("%w: %w", aof.ErrUnavailable, &object.Error{Op: op, Key: "packs/1-5.pack.zst", Kind: kind, Code: code, Err: cause})
}

// flood is an hour of ten lines a second, and of 3,000 in its last two minutes.
func flood(free int64) checkup.State {
	return checkup.State{
		Disk: disk, Free: free, Stats: &aof.Stats{HotBytes: disk - free, HotNeeded: 197 * mib}, Surge: checkup.Surge{Stream: "docker", Bytes: 30 * mib, Times: 300},
		History: since(60, func(i int, s *wire.Sample) {
			if s.HotNeeded, s.Bytes = 47*mib, mib/10; i >= 58 {
				s.Bytes = 30 * mib
			}
		}),
	}
}

// beside is a store of 47 MiB on a disk that other files have filled. With grown, it has a forecast.
func beside(percent, grown int64) checkup.State {
	return checkup.State{
		Disk: disk, Free: disk * (100 - percent) / 100, Stats: &aof.Stats{HotBytes: 47 * mib, HotNeeded: 47 * mib},
		History: since(60, func(_ int, s *wire.Sample) { s.HotNeeded = 47*mib - grown }),
	}
}

func withBucket(s aof.Stats) checkup.State {
	s.Bucket = true
	return checkup.State{Stats: &s}
}

// situations are what happens to a log server, with the sentence that somebody reads who looks for ten seconds, and what that person is told to do.
var situations = []struct {
	name     string
	state    checkup.State
	what, do string
}{
	{
		"a damaged record was met",
		checkup.State{Harm: []aof.KnownDamage{{Damage: aof.Damage{File: "warm/1", Problem: "torn", Stream: "web1", First: 7, Last: 7}, Met: noon}}},
		`Data on the disk is damaged: record 7 of "web1" cannot be read.`, "All other records can be read",
	},
	{
		"the bucket refuses every put", withBucket(aof.Stats{BucketSeen: noon, UploadErr: answered("put", "AccessDenied", object.ErrDenied, nil)}),
		"Uploads have stopped: the bucket rejects writes.", "The credentials may not write here",
	},
	{
		"the bucket is full", withBucket(aof.Stats{UploadErr: answered("put", "QuotaExceeded", object.ErrUnavailable, nil)}),
		"Uploads have stopped: the bucket rejects writes.", "The bucket is full: raise its quota, or free space on the disk behind it. Uploads resume automatically.",
	},
	{
		"the disk of the bucket is full", withBucket(aof.Stats{UploadErr: answered("put", "", object.ErrUnavailable, syscall.ENOSPC)}),
		"Uploads have stopped: the bucket rejects writes.", "The bucket is full",
	},
	{
		"a proxy takes 1 MB", withBucket(aof.Stats{UploadErr: answered("put", object.CodeTooLarge, object.ErrDenied, nil)}),
		"Uploads have stopped: the bucket rejects writes.", "client_max_body_size in nginx. Uploads resume automatically.",
	},
	{
		"the credentials have expired", withBucket(aof.Stats{UploadErr: answered("get", "ExpiredToken", object.ErrDenied, nil)}),
		"Uploads have stopped: the bucket is unavailable.", "Those in the shared files are reloaded automatically, and those in the environment need a restart",
	},
	{
		"the bucket cannot be read", withBucket(aof.Stats{ReadErr: answered("get", "AccessDenied", object.ErrDenied, nil)}),
		"Reads from the bucket fail: records that are only in the bucket are unavailable.",
		"The credentials may not read here",
	},
	{
		"the bucket cannot be listed", withBucket(aof.Stats{ListErr: answered("list", "AccessDenied", object.ErrDenied, nil)}),
		"Listing the bucket fails: missing objects cannot be detected.", "s3:ListBucket",
	},
	{
		"the bucket deletes nothing", withBucket(aof.Stats{EraseErr: answered("delete", "AccessDenied", object.ErrDenied, nil)}),
		"Deletions from the bucket fail: trimmed and deleted records remain there.", "s3:DeleteObject",
	},
	{
		"the directory of the bucket is gone", withBucket(aof.Stats{UploadErr: errors.New("1 packs of this store were uploaded, but the bucket is not there")}),
		"Uploads have stopped: the bucket is missing.", "Check whether it was unmounted",
	},
	{
		"the bucket was last seen hours ago",
		checkup.State{Awaited: true, Stats: &aof.Stats{Bucket: true, BucketSeen: noon.Add(-5 * time.Hour)}},
		"The bucket has not responded yet, so its state is unknown.", "Run `aof status` in a minute",
	},
	{
		"a stream grows 300-fold", flood(400 * mib),
		`"docker" is receiving 300 times its usual volume, 30.0 MiB per minute: appends will run out of space in 16m at the rate of the last two minutes.`, `Check the program that writes to "docker"`,
	},
	{
		"the same on a large disk",
		checkup.State{Disk: 1 << 40, Free: 1 << 39, Surge: flood(0).Surge},
		`"docker" is receiving 300 times its usual volume, 30.0 MiB per minute.`, `Check the program that writes to "docker"`,
	},
	{"the disk is 92 % full", beside(92, 0), "The disk is 92 % full: other files use 571.2 MiB and this store uses 47.0 MiB.", "Remove or move other files"},
	{"the same with a forecast", beside(92, 40*mib), "The disk is 92 % full: other files use 571.2 MiB and this store uses 47.0 MiB.", "Remove or move other files"},
	{
		"the disk is too full for another file",
		checkup.State{Disk: disk, Free: 13 * mib, Stats: beside(98, 0).Stats, Next: &aof.FullError{Err: syscall.ENOSPC}, Frees: []checkup.Freed{{"web1", 20 * mib}}},
		"Appends will fail when the open journal file is full: there is no space for the next one. This store uses 47.0 MiB and other files use 612.0 MiB.", "Remove or move other files",
	},
	{
		"the disk is full",
		checkup.State{Disk: disk, Stats: beside(100, 0).Stats, Writable: &aof.FullError{Err: syscall.ENOSPC}, Frees: []checkup.Freed{{"web1", 20 * mib}}},
		"Appends fail: the disk is full. This store uses 47.0 MiB and other files use 625.0 MiB.", "Remove or move other files",
	},
	{
		"a token is unknown",
		checkup.State{Refused: checkup.Refused{Tokens: 1}},
		"A client is repeatedly refused, so its records are not stored.", "Its token is probably mistyped",
	},
	{
		"a token lacks a right",
		checkup.State{Refused: checkup.Refused{Tokens: 1, Token: "web1", Stream: "web4"}},
		`The token "web1" may not write to "web4", so its client's records are not stored.`, "`aof token change NAME --allow GRANT`",
	},
	{
		"the store is full, and the bucket is away",
		checkup.State{Writable: &aof.FullError{Err: syscall.ENOSPC, UploadErr: aof.ErrUnavailable}, Frees: []checkup.Freed{{"docker", 500 * mib}}},
		"Appends fail: there is no space left for the upload backlog.", `Trimming "docker" frees the most space: 500.0 MiB.`,
	},
	{
		"a stream has filled the disk slowly",
		checkup.State{Disk: 1000 * mib, Free: 120 * mib, Stats: &aof.Stats{WarmBytes: 870 * mib}, Frees: []checkup.Freed{{"docker", 800 * mib}}},
		"The disk is 88 % full: this store uses 870.0 MiB and other files use 10.0 MiB.", `Trimming "docker" frees the most space: 800.0 MiB.`,
	},
	{
		"inodes run out",
		checkup.State{Disk: disk, Free: disk, Inodes: 200, FreeInodes: 30},
		"The disk has used 85 % of its inodes. Appends fail when none are left.", "`df -i`",
	},
	{
		"no inode is left for the next file",
		checkup.State{Disk: disk, Free: disk, Inodes: 200, Next: &aof.FullError{Err: syscall.ENOSPC}},
		"Appends will fail when the open journal file is full: there is no space for the next one. The disk has no inodes left.", "`df -i`",
	},
	{
		"no inode is left",
		checkup.State{Disk: disk, Free: disk, Inodes: 200, Writable: &aof.FullError{Err: syscall.ENOSPC}},
		"Appends fail: the disk has no inodes left for new files.", "`df -i`",
	},
	{
		"an empty disk is mounted over the bucket", withBucket(aof.Stats{UploadErr: errors.New("/mnt/offsite was replaced by another directory")}),
		"Uploads have stopped: the bucket is missing.", "restart the server and run `aof upload --adopt`",
	},
	{
		"the server started on an empty mount point",
		withBucket(aof.Stats{UploadErr: errors.Join(aof.ErrFenced, errors.New("the bucket has no manifest"))}),
		"Uploads have stopped: the bucket is unavailable.", "check first that its disk is mounted",
	},
	{
		"a service went silent",
		checkup.State{Silent: []checkup.Silence{{"web1", 12 * time.Minute}}},
		`"web1" had records every minute, but has been silent for 12m.`, "Check that the writing program is running",
	},
	{
		"a backup is served",
		checkup.State{Stats: &aof.Stats{Backup: true}, Ended: noon.Add(-57 * time.Hour)},
		"This is a backup with records up to 2025-12-31 03:00 UTC, not the original store.", "If it was started by mistake, stop it",
	},
	{
		"the same with the bucket of the store",
		checkup.State{Stats: &aof.Stats{Backup: true, Bucket: true, UploadErr: aof.ErrFenced}, Backup: true, Ended: noon.Add(-57 * time.Hour)},
		"This is a backup with records up to 2025-12-31 03:00 UTC, not the original store, so nothing is uploaded.", "If it was started by mistake, stop it",
	},
	{
		"the clock goes back by an hour",
		checkup.State{Clock: checkup.ClockSet{By: -time.Hour, Ago: 5 * time.Minute}},
		"The clock of this machine was set back by 1h0m, 5m ago.", "Check the clock with `date`",
	},
	{
		"the clock goes forward by 40 days, and all is old",
		checkup.State{Clock: checkup.ClockSet{By: 40 * 24 * time.Hour}, Stats: &aof.Stats{Bucket: true, OnlyHere: aof.OnlyHere{Records: 3, Oldest: 960 * time.Hour}}},
		"The clock of this machine was set forward by 40 days, less than a minute ago.", "Check the clock with `date`",
	},
	{
		"the certificate has expired",
		checkup.State{Certificate: &x509.Certificate{NotAfter: noon.Add(-time.Hour)}},
		"The certificate has expired, so clients reject it.", "Replace the certificate files",
	},
}

// jargon is what stops somebody who has never read the design.
var jargon = regexp.MustCompile(`(?i)\b(life|lives|cut|hydrat\w+|evict\w*|claim\w*|vouch\w*)\b`)

func TestTheFirstLineAtNight(t *testing.T) {
	for _, row := range situations {
		t.Run(row.name, func(t *testing.T) {
			s := row.state
			if s.Now = noon; s.Stats == nil {
				s.Stats = &aof.Stats{}
			}
			found := s.Findings()
			if len(found) == 0 {
				t.Fatal("all is well")
			}
			f := found[0]
			if f.What != row.what || !strings.Contains(f.Do, row.do) || !slices.Contains(checkup.Kinds, f.Kind) {
				t.Errorf("found %+v", f)
			}
			if word := jargon.FindString(f.What + " " + f.Why + " " + f.Do); word != "" {
				t.Errorf("it says %q", word)
			}
		})
	}
}
