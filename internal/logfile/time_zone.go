package logfile

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// This file reads what follows the seconds of a timestamp. Text that may belong to the timestamp is either understood,
// or the line has no time: to ignore a zone or "PM" would give a time that is wrong by hours.

const (
	gap       = `[ \x{a0}\x{2009}\x{202f}]*` // Java and browsers write a narrow no-break space before PM.
	tailBytes = 80                           // enough for what belongs to a timestamp after its fraction
)

var (
	fraction = regexp.MustCompile(`^(?:[.,]\d+|:\d{3}\b)`)
	hostName = regexp.MustCompile(`^ [A-Za-z]{2,}[-.]\w`)
	halfDay  = regexp.MustCompile(`^` + gap + `([AaPp])(?:\.` + gap + `)?[Mm]\b\.?`)
	zoneWord = regexp.MustCompile(`^(` + gap + `[(\[]?)(` + areas + `/[\w/+-]+|[A-Za-z]+\b)`)
	offset   = regexp.MustCompile(`^(` + gap + `[(\[]?)([-+\x{2212}])(\d+(?:[:.]\d+)*)`)
	lateYear = regexp.MustCompile(`^ +((?:19|20)\d\d)(?:$|[^\w.:-]|: )`)
	process  = regexp.MustCompile(`^ \[\d+\]`) // PostgreSQL writes its process ID directly after the zone.

	// hostAndTag is the rest of a syslog header. Without a process ID, the first word may also be a zone.
	hostAndTag = regexp.MustCompile(`^ (\S+) [\w./-]+(\[\d+\])?: `)
	// detached may belong to the timestamp, although a tab or a comma sets it apart, or it is in another language.
	detached = regexp.MustCompile(`^(?:[\t,]\s*(?:[AP]M\b|[-+]0\d:?\d\d\b|` + areas + `/)| ?[上下]午)`)
	nextWord = regexp.MustCompile(`^[\s,]+([A-Za-z]{3,4})\b`)
	english  = regexp.MustCompile(`^(?i:cat|eat|wat|west|wet|wit)$`)

	// dottedOffset may be an offset, as in "+05.30" or "UTC +5.5". Its digits may be minutes or a fraction of an hour.
	dottedOffset = regexp.MustCompile(`^(?:0\d|[1-9]|1[0-4])\.(?:00?|50?|30|45|75)$`)

	validOffset = regexp.MustCompile(`^(0?\d|1[0-4])(?::?([0-5]\d))?$`)
	longZone    = regexp.MustCompile(`^ \(?(?:[A-Z][a-z.]+ ){0,3}` +
		`(?:Standard|Daylight|Summer|Universal|Mean|European|Pacific|Mountain|Central|Eastern) Time\b`)
	level = regexp.MustCompile(`^(?:LOG|NOTE|INFO|WARN|WARNING|ERROR|DEBUG|TRACE|FATAL|PANIC|ALERT|CRIT|EMERG|AUDIT)$`)
)

// areas are the beginnings of the names in the time zone database.
const areas = `(?:Africa|America|Antarctica|Arctic|Asia|Atlantic|Australia|Brazil|Canada|Chile|Etc|Europe|Indian|` +
	`Mexico|Pacific|US)`

// zones are the abbreviations with one meaning, and their offsets in hours.
var zones = map[string]float64{
	"Z": 0, "UTC": 0, "GMT": 0, "z": 0, "utc": 0, "gmt": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "EET": 2,
	"EEST": 3, "MSK": 3, "WAT": 1, "CAT": 2, "SAST": 2, "EAT": 3, "PKT": 5, "WIB": 7, "WITA": 8, "WIT": 9, "HKT": 8,
	"SGT": 8, "JST": 9, "KST": 9, "AWST": 8, "ACST": 9.5, "ACDT": 10.5, "AEST": 10, "AEDT": 11, "NZST": 12, "NZDT": 13,
	"ADT": -3, "EST": -5, "EDT": -4, "MST": -7, "MDT": -6, "PDT": -7, "AKST": -9, "AKDT": -8, "HST": -10, "HDT": -9,
}

// otherZones are the abbreviations with several meanings, such as PST, which is also that of Manila, or whose offset
// has changed. GET (Georgia) is left out, because in a log it is an HTTP method.
//
//nolint:misspell // these are abbreviations
var otherZones = strings.Fields(`
	ACT ACWST AET AFT ALMT AMST AMT ANAT AQTT ART AST AWDT AZOST AZOT AZST AZT BDT BNT BOT BRST BRT BST BTT CAST CCT
	CDT CHADT CHAST CHOT CHST ChST CHUT CKT CLST CLT COT CST CT CVT CXT DAVT EASST EAST ECT EGST EGT ET FET FJST FJT
	FKST FKT FNT GALT GAMT GFT GILT GST GYT HADT HAST HKST HOVT ICT IDT IOT IRDT IRKT IRST IST KGT KOST KRAT LHDT
	LHST LINT LMT MAGT MART MAWT MEST MESZ MET MEZ MHT MMT MSD MT MUT MVT MYT NCT NDT NFT NOVT NPT NRT NST NUT NZT
	OMST ORAT PET PETT PGT PHOT PHST PHT PMDT PMST PONT PST PT PWT PYST PYT QYZT RET SAKT SAMT SBT SCT SLST SRET SRT
	SST TAHT TFT TJT TKT TLT TMT TOT TRT TVT UCT ULAT UT UYST UYT UZT VET VLAT VOLT VUT WAKT WAST WFT WGST WGT WSST
	WST YAKT YEKT`)

func isZone(word string) bool {
	_, known := zones[word]
	return known || strings.Contains(word, "/") || slices.Contains(otherZones, word)
}

// complete reads the fraction, AM or PM, the zone and a late year from the text after the seconds.
func (s *stamp) complete(after []byte) error {
	if digits := fraction.Find(after); digits != nil {
		s.nanosecond = number((string(digits[1:min(len(digits), 10)]) + "00000000")[:9])
		after = after[len(digits):]
	}
	rest := string(after[:min(len(after), tailBytes)])
	if rest != "" && rest[0] >= '0' && rest[0] <= '9' {
		return errInvalid
	}
	if s.spelled && s.year < 0 && beginsWithHost(rest) {
		return nil
	}
	rest = s.cutYear(rest)
	if m := halfDay.FindStringSubmatch(rest); m != nil {
		if s.hour > 12 {
			return errInvalid
		}
		if s.hour, rest = s.hour%12, rest[len(m[0]):]; strings.EqualFold(m[1], "p") {
			s.hour += 12
		}
	}
	rest, err := s.cutZone(rest)
	rest = s.cutYear(rest)
	if err == nil && s.zoneName == "" && (s.alone && strings.TrimSpace(rest) != "" || mayBelong(rest)) {
		return errZone
	}
	return err
}

// beginsWithHost reports whether the text after a syslog timestamp names a host, such as "pm-db1" or "EAST-2".
func beginsWithHost(rest string) bool {
	if m := hostAndTag.FindStringSubmatch(rest); m != nil && (m[2] != "" || m[1] != strings.ToUpper(m[1])) {
		return !universal(m[1]) && !strings.ContainsAny(m[1], "/+")
	}
	return hostName.MatchString(rest) && !universal(rest[1:4])
}

// mayBelong reports whether text that was not understood may still be a zone, or AM or PM.
func mayBelong(rest string) bool {
	if m := nextWord.FindStringSubmatch(rest); m != nil {
		word := strings.ToUpper(m[1])
		if _, known := zones[word]; known && (word == m[1] || !english.MatchString(word)) {
			return true
		}
	}
	return detached.MatchString(rest)
}

func universal(name string) bool {
	return strings.EqualFold(name, "UTC") || strings.EqualFold(name, "GMT")
}

// cutYear reads a year after the time of day, where ctime and date write it.
func (s *stamp) cutYear(rest string) string {
	if !s.spelled || s.year >= 0 {
		return rest
	}
	m := lateYear.FindStringSubmatchIndex(rest)
	if m == nil {
		return rest
	}
	s.year = number(rest[m[2]:m[3]])
	return rest[m[3]:]
}

// cutZone reads the name of a zone, an offset, or both, as in "GMT+2".
func (s *stamp) cutZone(rest string) (string, error) {
	if m := zoneWord.FindStringSubmatch(rest); m != nil {
		word, after := m[2], rest[len(m[0]):]
		capitals := len(word) <= 5 && word == strings.ToUpper(word)
		switch {
		case isZone(word) && strings.HasSuffix(m[1], "[") && !universal(word) && !strings.Contains(word, "/"):
			return rest, errZone // "[CAT]" may be a category.
		case isZone(word):
			s.zoneName, rest = word, after
		case level.MatchString(word):
		case m[1] == "", capitals && process.MatchString(after), longZone.MatchString(rest):
			return rest, errZone
		}
	}
	m := offset.FindStringSubmatch(rest)
	if m == nil || strings.EqualFold(s.zoneName, "Z") {
		return rest, nil
	}
	digits, after := m[3], rest[len(m[0]):]
	// After a space, "-12.4" is part of the message, "+02" and "+5:30" are offsets, and "-12" may be either.
	certain := m[1] == "" || digits[0] == '0' || process.MatchString(after)
	clock := strings.Contains(digits, ":")
	dotted := dottedOffset.MatchString(digits) && (certain || universal(s.zoneName))
	if m[1] != "" && !clock && !dotted && (strings.Contains(digits, ".") || len(digits) > len("hhmmss")) {
		return rest, nil
	}
	parts := validOffset.FindStringSubmatch(digits)
	if parts == nil || len(digits) == 3 || !certain && !clock && (len(digits) < 3 || universal(s.zoneName)) {
		return rest, errZone
	}
	minutes := 60*number(parts[1]) + max(number(parts[2]), 0)
	if m[2] != "+" {
		minutes = -minutes
	}
	if hours, known := zones[s.zoneName]; known && !universal(s.zoneName) && int(60*hours) != minutes {
		return rest, errZone // POSIX reverses the sign, as in "CET-1".
	}
	s.zoneName, s.offset = "UTC", time.Duration(minutes)*time.Minute
	return after, nil
}

// inZone returns the moment at which the clocks of the timestamp's zone showed wall.
func (ts *Times) inZone(s *stamp, wall time.Time, here *time.Location) (time.Time, error) {
	switch {
	case universal(s.zoneName):
		return wall.Add(-s.offset), nil
	case s.zoneName == "":
		return local(wall, here, "")
	case strings.Contains(s.zoneName, "/"):
		if ts.zone == nil || ts.zone.String() != s.zoneName {
			if ts.zone, _ = time.LoadLocation(s.zoneName); ts.zone == nil {
				return time.Time{}, errZone
			}
		}
		return local(wall, ts.zone, "")
	}
	if t, err := local(wall, here, s.zoneName); err == nil { // The meaning of an abbreviation here counts first.
		return t, nil
	}
	hours, known := zones[s.zoneName]
	if !known {
		return time.Time{}, errZone
	}
	return wall.Add(-time.Duration(hours * float64(time.Hour))), nil
}

// local returns when the clocks of a zone showed a time, if they did so once. They show it twice in the hour by which
// they are set back, and never in the hour by which they are set forward. A name limits this to one abbreviation.
func local(wall time.Time, zone *time.Location, name string) (t time.Time, err error) {
	for _, day := range []time.Duration{-oneDay, oneDay} { // the clocks are set at most once in between
		_, offset := wall.Add(day).In(zone).Zone()
		at := wall.Add(-time.Duration(offset) * time.Second).In(zone)
		if called, is := at.Zone(); is != offset || name != "" && called != name || at.Equal(t) {
			continue
		}
		if !t.IsZero() {
			return time.Time{}, errShifted
		}
		t = at
	}
	if t.IsZero() {
		return t, errShifted
	}
	return t, nil
}
