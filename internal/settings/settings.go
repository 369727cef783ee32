// Package settings gathers the settings of the command from a file, the environment and flags.
//
// It hides which settings exist, how their values are written, and which source wins. A new setting is one row in All.
package settings

import (
	"cmp"
	"fmt"
	"path/filepath"
	"time"

	"github.com/aof2/aof"
)

// Values has a value for each setting.
type Values struct {
	aof.Options
	Bucket string // the URL of Options.Cold, which the caller opens; "" for none
	Server Server
}

// Server has the settings of aof serve. Their rows in All explain them.
type Server struct {
	Listen, Cert, Key, Tokens         string
	Origins, MetricsStreams, LogLevel string
	PlainHTTP, Guests, RemoteAdmin    bool
	Drain, LockWait, UploadEvery      time.Duration
	MaxFollowers                      int64
	NoRequestNumbers                  bool

	Lease         time.Duration
	Name, Address string

	KafkaListen, KafkaAdvertise, KafkaPeer string
	KafkaAcks1Disk                         bool
}

// The defaults of a server. A test compares them with those of its packages, which this one does not import.
const (
	defaultListen       = "127.0.0.1:4637"
	defaultTokens       = "tokens.toml"
	defaultMaxFollowers = 5000
	// serverLockWait is longer than the previous server may take after its drain. That server finishes its last
	// requests, and then closes the store.
	serverLockWait = 15*time.Second + 3*aof.DefaultCloseTimeout
)

func (s Server) withDefaults(dir string) Server {
	s.Listen = cmp.Or(s.Listen, defaultListen)
	s.Tokens = cmp.Or(s.Tokens, filepath.Join(dir, defaultTokens))
	s.LogLevel = cmp.Or(s.LogLevel, "info")
	s.MaxFollowers = cmp.Or(s.MaxFollowers, defaultMaxFollowers)
	s.LockWait = cmp.Or(s.LockWait, s.Drain+serverLockWait)
	return s
}

// Effective is the sum of all sources.
type Effective struct {
	Given     Values // A setting that no source names is zero.
	Applied   Values // Given, with the defaults filled in
	File      string // the file that was read, "" for none
	DirHidden bool   // This user may not look for a file in the store's directory.
	// Misfit is the error of aof.Options.Effective if the settings do not fit together. Applied then lacks the defaults
	// of the store. WithKeys translates the text of the error.
	Misfit error

	from map[string]string // by Setting.Name: the file and line, the variable or the flag
}

// Load gathers the settings of the store in dir. The environment overrides the file, and the flags override both. The
// error is a *Mistake or a *FileError.
func Load(dir string, flags *Flags, getenv func(string) string) (*Effective, error) {
	e := &Effective{from: map[string]string{}}
	if err := e.readFile(flags, dir, getenv); err != nil {
		return nil, err
	}
	for _, s := range All {
		if text := getenv(s.Variable()); text != "" {
			if err := e.set(s, text, s.Variable()); err != nil {
				return nil, err
			}
		}
	}
	for _, f := range flags.Given() {
		if err := e.set(f.Setting, f.text, "--"+f.Setting.Flag()); err != nil {
			return nil, err
		}
	}
	options := e.Given.Options
	if e.Given.Bucket != "" {
		options.LocalAge = 0 // LocalAge is refused without a bucket, and the bucket is not open yet.
	}
	if options, e.Misfit = options.Effective(); e.Misfit != nil {
		options = e.Given.Options
	}
	options.LocalAge = e.Given.LocalAge
	e.Applied = Values{options, e.Given.Bucket, e.Given.Server.withDefaults(dir)}
	return e, nil
}

// set takes a value from a variable or a flag.
func (e *Effective) set(s *Setting, text, source string) error {
	if err := s.value.set(&e.Given, text); err != nil {
		return &Mistake{Text: WithoutSecrets(fmt.Sprintf("%s is %q: it %s", source, text, err)), Advice: seeHelp}
	}
	e.from[s.Name()] = source
	return nil
}

// Row is one setting as aof config reports it.
type Row struct {
	Key     string   `json:"key"`
	Value   string   `json:"value"`
	Bytes   *int64   `json:"bytes,omitempty"`
	Seconds *float64 `json:"seconds,omitempty"`
	From    string   `json:"from"`
}

// wholeDisk is the meaning of a budget of 0. The number of bytes changes with the other files on the disk.
const wholeDisk = "free space minus 2% of the disk (at most 256MiB)"

var meaningOfZero = map[string]string{"hot_budget": wholeDisk, "warm_budget": wholeDisk}

// Row returns the applied value of a setting, and its source.
func (e *Effective) Row(s *Setting) Row {
	row := Row{Key: s.Name(), Value: s.value.text(&e.Applied), From: cmp.Or(e.from[s.Name()], "default")}
	kind, isNumeric := s.value.(numeric)
	if !isNumeric {
		return row
	}
	number := kind.number(&e.Applied)
	if number == 0 {
		row.Value = cmp.Or(meaningOfZero[s.Key], "default")
		return row
	}
	switch kind.(type) {
	case sizeOf:
		bytes := int64(number)
		row.Bytes = &bytes
	case durationOf, leaseOf:
		if number > 0 {
			row.Seconds = &number
		}
	}
	return row
}
