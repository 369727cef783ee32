package wire

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unsafe"

	"github.com/aof2/aof"
)

// MostParts is how many parts a commit in JSON has at most, and how many conditions. It bounds the size of the answer.
const MostParts = 4096

// CommitError says why a text is no commit.
type CommitError struct {
	Why      string
	TooLarge bool
	Limit    int // the number of parts, conditions or records that was exceeded, if that is why
}

func (e *CommitError) Error() string { return e.Why }

// ParseCommit reads a Commit with at most mostRecords records. It refuses keys that it does not know: a commit with a
// misspelt condition would have none. The result shares no memory with text.
//
// It calls hold before it takes more memory, and returns the error of hold as it is. Other errors are a *CommitError.
func ParseCommit(text []byte, mostRecords int, hold func(bytes int64) error) (*aof.Commit, error) {
	text = bytes.TrimPrefix(text, []byte("\ufeff"))
	if why := notText(text); why != "" {
		return nil, &CommitError{Why: why}
	}
	p := &commitParser{dec: json.NewDecoder(bytes.NewReader(text)), hold: hold, most: mostRecords}
	p.dec.DisallowUnknownFields()
	// The records are copies, and so is the decoder's buffer.
	if err := hold(2 * int64(len(text))); err != nil {
		return nil, err
	}
	err := p.commit()
	switch {
	case p.refused != nil:
		return nil, p.refused
	case err == nil && len(bytes.TrimSpace(text[p.dec.InputOffset():])) == 0:
		return &p.c, nil
	}
	at := p.dec.InputOffset()
	// The decoder does not say where the syntax is wrong.
	if syntax := (*json.SyntaxError)(nil); errors.As(json.Unmarshal(text, new(struct{})), &syntax) {
		if at = syntax.Offset - 1; err == nil {
			err = errors.New("unexpected data after the commit: send one commit at a time")
		} else {
			err = fmt.Errorf("invalid JSON: %w", syntax)
		}
	}
	line := 1 + bytes.Count(text[:max(at, 0)], []byte{'\n'})
	return nil, &CommitError{Why: fmt.Sprintf("line %d: %v", line, err), TooLarge: errors.Is(err, aof.ErrTooLarge)}
}

// notText says why the bytes cannot be JSON in UTF-8, or returns "".
func notText(b []byte) (why string) {
	begin := string(b[:min(len(b), 2)])
	switch {
	case len(bytes.TrimSpace(b)) == 0:
		return `it is empty; a commit has the form {"append":[{"stream":"NAME","records":[{"data":"..."}]}]}`
	case begin == "\xff\xfe" || begin == "\xfe\xff" || strings.Contains(begin, "\x00"):
		return "it appears to be UTF-16: save it as UTF-8, or convert it with `iconv -f UTF-16 -t UTF-8`"
	}
	if why = BrokenText(b); why != "" {
		return "it has " + why + ": save it as UTF-8, and use data_base64 for binary records"
	}
	return ""
}

// commitParser reads one commit.
type commitParser struct {
	dec     *json.Decoder
	c       aof.Commit
	hold    func(int64) error
	most    int // records
	records int
	refused error // by a limit, or by hold
}

func (p *commitParser) commit() error {
	err := p.object([]string{"if", "append", "request_base64", "consumer"}, func(key string) (err error) {
		switch key {
		case "if":
			return p.array(key, "condition", p.condition)
		case "append":
			return p.array(key, "part", p.part)
		case "request_base64":
			return p.value(key, &p.c.Request, "a base64 string")
		}
		var progress ConsumerProgress
		if err = p.value(key, &progress, `an object with "name", "session", "from" and "to"`); err == nil {
			p.c.Progress, err = progress.parse()
		}
		return err
	})
	if err == nil && len(p.c.Append) == 0 && p.c.Progress == nil {
		return errors.New(`a commit needs at least one part in "append"`)
	}
	return err
}

func (p *commitParser) condition() error {
	var c aof.Condition
	kinds := 0
	err := p.object([]string{"stream", "next", "after", "absent"}, func(key string) error {
		if key == "stream" {
			return p.name(&c.Stream)
		}
		switch kinds++; key {
		case "next":
			if p.dec.Decode(&c.Next) != nil || c.Next == 0 {
				return errors.New(`"next" must be an integer without quotes (1 for a stream without records)`)
			}
		case "after":
			if p.dec.Decode(&c.After) != nil || c.After == (aof.Cursor{}) {
				return errors.New(`"after" must be a complete single-stream cursor, as returned by reads and commits`)
			}
		default:
			if p.dec.Decode(&c.Absent) != nil || !c.Absent {
				return errors.New(`"absent" can only be true, without quotes`)
			}
		}
		return nil
	})
	switch {
	case err != nil:
		return err
	case c.Stream == "":
		return errors.New(`it needs a "stream"`)
	case kinds != 1:
		return errors.New(`it needs exactly one of "next", "after" and "absent"`)
	}
	p.within(len(p.c.If), MostParts, "conditions")
	return add(p, &p.c.If, c)
}

func (p *commitParser) part() error {
	var part aof.Part
	var o aof.StreamOptions
	keys := []string{"stream", "records", "must_exist", "metadata_base64", "retention"}
	err := p.object(keys, func(key string) error {
		switch key {
		case "stream":
			return p.name(&part.Stream)
		case "records":
			return p.array(key, "record", func() error { return p.record(&part) })
		case "must_exist":
			return p.value(key, &part.MustExist, "true or false, without quotes")
		case "metadata_base64":
			part.Options = &o
			return p.value(key, &o.Metadata, "a base64 string")
		}
		var limits *LimitsIn
		err := p.value(key, &limits, `an object with some of "max_age", "max_bytes" and "max_records"`)
		if err != nil || limits == nil {
			return err
		}
		r, err := limits.Retention()
		part.Options, o.Retention = &o, &r
		return err
	})
	switch {
	case err != nil:
		return err
	case part.Stream == "":
		return errors.New(`it needs a "stream"`)
	case len(part.Records) == 0:
		return errors.New(`it needs at least one record in "records"`)
	}
	p.within(len(p.c.Append), MostParts, "parts")
	return add(p, &p.c.Append, part)
}

func (p *commitParser) record(part *aof.Part) error {
	e, err := DecodeRecord(p.dec, nil)
	if err != nil {
		return err
	}
	p.within(p.records, p.most, "records")
	p.records++
	if p.refused == nil && len(e.Headers) > 0 {
		p.refused = p.hold(int64(cap(e.Headers)) * int64(unsafe.Sizeof(aof.Header{})))
	}
	return add(p, &part.Records, e)
}

// within refuses the commit if there is no room for one more.
func (p *commitParser) within(have, most int, what string) {
	if have >= most {
		p.refused = &CommitError{Why: fmt.Sprintf("a commit can have at most %d %s", most, what), TooLarge: true, Limit: most}
	}
}

// add appends v unless the commit is refused. It counts the memory of the slice, which short records make large.
func add[T any](p *commitParser, to *[]T, v T) error {
	if n := len(*to); p.refused == nil && n == cap(*to) {
		more := max(n, 1)
		if p.refused = p.hold(int64(more) * int64(unsafe.Sizeof(v))); p.refused == nil {
			*to = append(make([]T, 0, n+more), *to...)
		}
	}
	if p.refused == nil {
		*to = append(*to, v)
	}
	return p.refused
}

func (p *commitParser) name(to *string) error {
	if err := p.value("stream", to, "a name in quotes"); err != nil {
		return err
	}
	if why := CheckName(*to); why != "" {
		return errors.New(why)
	}
	return nil
}

func (p *commitParser) value(key string, to any, want string) error {
	if p.dec.Decode(to) != nil {
		return fmt.Errorf("%q must be %s", key, want)
	}
	return nil
}

// object calls read for the value of each key.
func (p *commitParser) object(keys []string, read func(key string) error) error {
	known := func() string { return `"` + strings.Join(keys, `", "`) + `"` }
	if open, _ := p.dec.Token(); open != json.Delim('{') {
		return fmt.Errorf("it must be an object with keys from %s", known())
	}
	for seen := 0; p.dec.More(); {
		token, err := p.dec.Token()
		key, _ := token.(string)
		i := slices.Index(keys, key)
		switch {
		case err != nil || i < 0:
			return cmp.Or(err, fmt.Errorf("unknown key %.40q: the valid keys are %s", key, known()))
		case seen&(1<<i) != 0:
			return fmt.Errorf("it has %q twice", key)
		}
		seen |= 1 << i
		if err := read(key); err != nil {
			return err
		}
	}
	_, err := p.dec.Token()
	return err
}

// array calls read for each value. An error names the value by its noun and its number.
func (p *commitParser) array(key, noun string, read func() error) error {
	if open, _ := p.dec.Token(); open != json.Delim('[') {
		return fmt.Errorf("%q must be an array, even for one %s", key, noun)
	}
	for n := 1; p.dec.More(); n++ {
		if err := read(); err != nil {
			return fmt.Errorf("%s %d: %w", noun, n, err)
		}
	}
	_, err := p.dec.Token()
	return err
}
