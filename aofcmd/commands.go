package aofcmd

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/aof2/aof/aofhttp"
)

// command is one row of the table of commands.
type command struct {
	name, former string // released servers know only the former name, if there is one
	build        func(*app) *cobra.Command
	group        string // its heading in the root help; "" for a hidden command
	runs         scope
	needs        permission // set if it runs onLeader
	writes       func(flags *pflag.FlagSet, args []string) bool
	settings     string // the store settings that its help lists among its own flags
	texts        string // the text flags that name no file; a server refuses all others
}

// scope is the set of places where a command may run.
type scope uint8

const (
	onLeader   scope = 1 << iota // in the program that has the store open, for another process or machine
	onFollower                   // also if that program is the follower of a pair
	onBucket                     // on the bucket of --bucket
	asClient                     // here, also with --server: it sends its own requests
	alwaysHere                   // here, ignoring --server and AOF_SERVER

	localOnly scope = 0 // only on the store's machine, in its own process
	anywhere        = onLeader | onFollower | onBucket
)

// commands returns the table, in the order of the root help. It is not a variable because the constructors refer to it.
func commands() []command {
	admin, watch := ofStore(aofhttp.Admin), ofStore(aofhttp.Watch)
	byStream := ofStore(0)               // the command, or its route, checks each stream
	ofAppend := ofStream(aofhttp.Append) // it also needs aofhttp.Create to create the stream
	const (
		appendTexts = "delimiter type header " + keyFlag
		cold        = "config cold"
		limits      = "config retention-age retention-bytes retention-records"
		serving     = "config cold hot-budget warm-budget local-age retention-age retention-bytes must-exist"
	)
	return []command{
		{"append", "", (*app).appendCommand, "Records", onLeader, ofAppend, always, "", appendTexts},
		{"cat", "", (*app).catCommand, "Records", anywhere, ofStreams, never, "cold", "type find consumer"},
		{"commit", "", commitCommand, "Records", onLeader, byStream, always, "", keyFlag},
		{"consumer", "", consumerCommand, "Records", onLeader, byStream, consumerWrites, "", ""},
		{"ls", "", (*app).lsCommand, "Records", anywhere, byStream, never, "", ""},
		{"send", "", sendCommand, "Records", alwaysHere, nil, sendWrites, "", ""},
		{"serve", "", (*app).serveCommand, "Server and status", localOnly, nil, never, serving, ""},
		{"token", "", (*app).tokenCommand, "Server and status", localOnly, nil, tokenWrites, "", ""},
		{"status", "", statusCommand, "Server and status", asClient, nil, never, "", ""},
		{"top", "", (*app).topCommand, "Server and status", asClient, nil, never, "", ""},
		{"info", "", (*app).infoCommand, "Server and status", anywhere, ofInfo, never, "", ""},
		{"promote", "take", takeCommand, "Failover", onLeader | onFollower, admin, always, "", ""},
		{"kept", "", keptCommand, "Failover", asClient, nil, keptWrites, "", ""},
		{"backup", "", (*app).backupCommand, "Backup and recovery", onLeader, ofBackup, always, cold, ""},
		{"restore", "", (*app).restoreCommand, "Backup and recovery", localOnly, nil, unlessDry, "", ""},
		{"verify", "", (*app).verifyCommand, "Backup and recovery", onLeader | onBucket, admin, never, cold, ""},
		{"repair", "mend", (*app).mendCommand, "Backup and recovery", onLeader, ofMend, repairWrites, cold, ""},
		{"retention", "", (*app).retentionCommand, "Deletion", onLeader, ofRetention, retentionWrites, limits, ""},
		{"trim", "", (*app).trimCommand, "Deletion", onLeader, ofStream(aofhttp.Trim), unlessDry, "", ""},
		{"rm", "", (*app).rmCommand, "Deletion", onLeader, ofStream(aofhttp.Delete), unlessDry, "", ""},
		{"forget", "", (*app).forgetCommand, "Deletion", onLeader, admin, unlessDry, cold, ""},
		{"probe", "", (*app).probeCommand, "Bucket", alwaysHere, nil, never, "", ""},
		{"upload", "", (*app).uploadCommand, "Bucket", onLeader, admin, always, cold, ""},
		{"hydrate", "", (*app).hydrateCommand, "Bucket", onLeader, admin, always, cold, ""},
		{"evict", "", (*app).evictCommand, "Bucket", onLeader, admin, always, cold, ""},
		{"bench", "", (*app).benchCommand, "Diagnostics", alwaysHere, nil, never, "hot-file-size", ""},
		{"journal", "", (*app).journalCommand, "Diagnostics", onLeader, admin, never, "", ""},
		{"segments", "", (*app).segmentsCommand, "Diagnostics", onLeader | onBucket, watch, never, "", ""},
		{"seal", "", (*app).sealCommand, "Diagnostics", onLeader, admin, always, "", ""},
		{"config", "", (*app).configCommand, "Other", localOnly, nil, never, "", ""},
		{"demo", "", (*app).demoCommand, "Other", alwaysHere, nil, never, "", ""},
		{"completion", "", (*app).completionCommand, "Other", alwaysHere, nil, never, "", ""},
		{"man", "", (*app).manCommand, "Other", alwaysHere, nil, never, "", ""},
		{"version", "", (*app).versionCommand, "Other", alwaysHere, nil, never, "", ""},
		{"help", "", nil, "Other", alwaysHere, nil, never, "", ""}, // cobra adds it
		{"demo-writer", "", (*app).demoWriterCommand, "", alwaysHere, nil, never, "", ""},
	}
}

// rowOf returns the row of a command. The root and cobra's completion requests have none, and use no store.
func rowOf(name string) command {
	for _, c := range commands() {
		if c.name == name {
			return c
		}
	}
	return command{name: name, runs: alwaysHere, writes: never}
}

// These functions report whether a command line sets app.writes.
func always(*pflag.FlagSet, []string) bool             { return true }
func never(*pflag.FlagSet, []string) bool              { return false }
func unlessDry(flags *pflag.FlagSet, _ []string) bool  { return !isOn(flags, "dry-run") }
func sendWrites(flags *pflag.FlagSet, _ []string) bool { return isOn(flags, "stop") }
func tokenWrites(_ *pflag.FlagSet, args []string) bool { return args[0] != "list" } // a new secret must not be lost
func keptWrites(_ *pflag.FlagSet, args []string) bool  { return len(args) > 0 && args[0] == "append" }

func consumerWrites(_ *pflag.FlagSet, args []string) bool { return args[0] != "ls" }

func repairWrites(flags *pflag.FlagSet, args []string) bool {
	return !isOn(flags, "dry-run") && (len(args) > 0 || isOn(flags, "give-up"))
}

func retentionWrites(flags *pflag.FlagSet, args []string) bool {
	return !isOn(flags, "dry-run") && (args[0] == "run" || args[0] == "set")
}

func isOn(flags *pflag.FlagSet, name string) bool { return flags.Lookup(name).Value.String() == "true" }
