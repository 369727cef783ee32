package aofcmd

import (
	"os"
	"strings"
	"time"
)

// clock shows times in the zone of the machine on which the command was typed. The zero value is for this machine.
type clock struct {
	relayed bool           // The command was typed elsewhere.
	theirs  string         // the zone there: see zoneName
	shown   *time.Location // nil until a time is shown
}

// zone is that of the clocks where the command was typed. Times that are shown are by these, as those that are typed
// are.
func (c *clock) zone() *time.Location {
	if c.shown == nil { // a table asks for each of its rows
		name := c.theirs
		if !c.relayed {
			name = zoneName()
		}
		c.shown = zoneNamed(name)
	}
	return c.shown
}

// zoneNamed is the zone that zoneName has named, and UTC where this machine does not know it.
func zoneNamed(name string) *time.Location {
	if t, err := time.Parse("-07:00", name); err == nil {
		_, offset := t.Zone()
		return time.FixedZone("", offset)
	}
	if zone, err := time.LoadLocation(name); err == nil { // "" is UTC
		return zone
	}
	return time.UTC
}

// clocks says in the head of a table which clocks its times are by.
func (c *clock) clocks() string {
	if isUTC(c.zone()) {
		return "UTC"
	}
	return "LOCAL TIME"
}

// wholeTime is a time with its zone, as the command takes it.
func (c *clock) wholeTime(t time.Time) string {
	if isUTC(c.zone()) {
		return c.timeText(t) + " UTC"
	}
	return c.timeText(t) + t.In(c.zone()).Format(" -07:00")
}

// timeText writes a time for people; JSON has it with nanoseconds.
func (c *clock) timeText(t time.Time) string { return t.In(c.zone()).Format("2006-01-02 15:04:05") }

// isUTC reports whether a zone is UTC under any of its names, such as Etc/UTC.
func isUTC(zone *time.Location) bool {
	name, offset := time.Now().In(zone).Zone()
	return offset == 0 && (name == "UTC" || name == "")
}

// zoneName names the time zone of the machine so that another one knows it, or how far its clocks are from UTC. It is
// empty if that is not known.
func zoneName() string {
	here, unknown := zoneHere()
	if unknown != "" {
		return ""
	}
	if name := here.String(); name != "Local" {
		return name
	}
	if target, err := os.Readlink(localFile); err == nil {
		if _, name, found := strings.Cut(target, "zoneinfo/"); found {
			return name
		}
	}
	return time.Now().Format("-07:00")
}

// localFile is the time zone of a machine. Others than Linux and macOS keep it elsewhere.
const localFile = "/etc/localtime"

// zoneHere is the time zone of the machine, or why that is not known. Package time takes UTC then, without a word.
func zoneHere() (here *time.Location, unknown string) {
	if time.Local.String() != "UTC" {
		return time.Local, ""
	}
	if tz, set := os.LookupEnv("TZ"); set {
		if name := strings.TrimPrefix(tz, ":"); name != "" && name != "UTC" && name != "UTC0" {
			return nil, "TZ is " + quoteName(tz) + ", which is not a time zone"
		}
		return time.UTC, ""
	}
	if target, err := os.Readlink(localFile); err == nil { // what it names may be missing, as in small containers
		_, name, _ := strings.Cut(target, "zoneinfo/")
		if here, err := time.LoadLocation(name); err == nil && name != "" {
			return here, ""
		}
	}
	if _, err := os.Lstat(localFile); err == nil {
		return nil, localFile + " cannot be read"
	}
	return time.UTC, ""
}
