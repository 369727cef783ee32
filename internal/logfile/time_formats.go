package logfile

import (
	"regexp"
	"strings"
)

// timeFormat says where one kind of log has its timestamp: in the text of a line, or in a field of a JSON object.
type timeFormat struct {
	text   *regexp.Regexp
	fields []string // a dot separates the name of a nested field
	micros bool     // The field is a string with the microseconds since 1970.
}

// timeFormats is the table of all formats. The first one that gives a time counts. Colour codes and the prefix of
// docker compose logs are removed beforehand, so they combine with every format.
var timeFormats = []timeFormat{
	// ISO 8601 and its relatives: RFC 5424 syslog, logfmt, CSV, PostgreSQL, nginx errors, MongoDB before 4.4.
	{text: pattern(`(?:<\d+>1? ?)?(?:(?:level=\w+ )?(?:time=|ts=))?"?\[?{iso}`)},
	// RFC 3164 syslog, "Jul  2 10:00:00", and Apache errors, "[Tue Jul 02 10:00:00.123456 2024]".
	{text: pattern(`(?:<\d+>)?\[?(?:{weekday} )?{month}  ?{day},? (?:{year} )?{clock}`)},
	// klog, "E0702 10:00:00.123456", and glog, which may write the year.
	{text: pattern(`[IWEF]{year}?(?P<month>\d\d)(?P<day>\d\d) {clock}\.`)},
	// Redis, "7:M 02 Jul 2024 10:00:00.123". Older versions write no year, and "[7]" for the process.
	{text: pattern(`(?:\d+:[MSCX]|\[\d+\]) {day} {month} (?:{year} )?{clock}`)},
	// Rails with Ruby's log formatter, "I, [2024-07-02T10:00:00.123456 #7]", and the first line of a request.
	{text: pattern(`(?:[DIWEFA], \[|(?:\[[^\]]*\] )*Started [A-Z]+ "[^"]*" for \S+ at ){iso}`)},
	// Apache and nginx access logs, "[02/Jul/2024:10:00:00 +0000]", and HAProxy, "[02/Jul/2024:10:00:00.123]".
	{text: pattern(`(?:[^\[]{0,200}|[^\[]*haproxy\[\d+\]: \S+ )\[{day}/{month}/{year}:{clock}`)},
	// Most JSON loggers, Docker's log files, and MongoDB.
	{fields: []string{"time", "ts", "timestamp", "@timestamp", "t.$date"}},
	// journalctl -o json.
	{fields: []string{"__REALTIME_TIMESTAMP"}, micros: true},
}

// pattern compiles a format that begins at the start of a line. Text after {clock} only has to be there: the
// fraction, AM or PM, and the zone are read in the same way for all formats.
func pattern(format string) *regexp.Regexp {
	format = strings.ReplaceAll(format, "{iso}", `{year}[-/](?P<month>\d\d)[-/](?P<day>\d\d)[Tt ]{clock}`)
	return regexp.MustCompile("^" + strings.NewReplacer(
		"{year}", `(?P<year>\d{4})`,
		"{month}", `(?P<month>[A-Z][a-z]{2})`,
		"{day}", `(?P<day>\d\d?)`,
		"{weekday}", `(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun)`,
		"{clock}", `(?P<clock>\d\d?:\d\d:\d\d)`,
	).Replace(format))
}

var (
	// terminalCode matches the escape sequences that set colours or erase a line.
	terminalCode = regexp.MustCompile(`\x1b(?:\[[0-9;:?]*[A-Za-z]|\(B)`)
	// composePrefix matches the container name that docker compose logs writes before each line.
	composePrefix = regexp.MustCompile(`^[\w.-]+ +\| +`)
)
