package settings

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/pelletier/go-toml/v2"

	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/records"
)

// Where the file of settings is, unless --config names it.
const (
	FileVariable = "AOF_CONFIG" // the environment variable that names the file
	FileName     = "aof.toml"   // the file in the store's directory, read if nothing names another
)

const maxFileBytes = 1 << 20

// readFile takes the settings of the file, if there is one.
func (e *Effective) readFile(flags *Flags, dir string, getenv func(string) string) error {
	path, named := getenv(FileVariable), true
	switch {
	case flags.file != nil && flags.file.Changed:
		if path = flags.file.Value.String(); path == "" {
			return mistake("name a file, or omit the flag", "--config is empty")
		}
	case path == "":
		path, named = filepath.Join(dir, FileName), false
	}
	data, err := readSmall(path)
	switch missing := isMissing(err); {
	case missing && !named:
		return nil
	case !named && isHidden(path):
		e.DirHidden = true // This is no error: opening the store will tell which user owns it.
		return nil
	case missing:
		return &FileError{Path: path, Missing: true, Err: err}
	case err != nil:
		return err
	}
	e.File = path
	return e.parse(path, data)
}

func isMissing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// isHidden reports whether this user may not even ask if the file exists.
func isHidden(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrPermission)
}

// readSmall reads a file of at most maxFileBytes.
func readSmall(path string) ([]byte, error) {
	var data []byte
	f, err := os.Open(path)
	if err == nil {
		defer f.Close()
		data, err = io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	}
	switch {
	case err == nil && len(data) > maxFileBytes:
		const advice = "name a TOML settings file"
		return nil, mistake(advice, "%s is over %s, too large for a settings file", path, human.Size(maxFileBytes))
	case err == nil, isMissing(err):
		return data, err
	}
	if info, statErr := os.Stat(path); statErr == nil && info.IsDir() {
		return nil, mistake("name a file", "%s is a directory, not a settings file", path)
	}
	return nil, &FileError{Path: path, Err: err}
}

// parse takes the settings from the text of a file. Its error names every mistake, with its line.
func (e *Effective) parse(path string, data []byte) error {
	const mend = "correct the file. " + seeHelp
	if records.IsUTF16(data) {
		return mistake("save it as UTF-8", "%s is in UTF-16, but TOML must be UTF-8", path)
	}
	data = bytes.TrimPrefix(data, []byte(records.ByteOrderMark))
	var values map[string]any
	if err := toml.Unmarshal(data, &values); err != nil {
		var wrong *toml.DecodeError
		if errors.As(err, &wrong) {
			line, column := wrong.Position()
			why := strings.TrimPrefix(wrong.Error(), "toml: ")
			return mistake(mend, "%s, line %d, column %d is not TOML: %s", path, line, column, why)
		}
		return mistake(mend, "%s is not TOML: %s", path, err)
	}
	table, ok := values[serverTable].(map[string]any)
	lines := keyLines(data, ok)
	if ok {
		delete(values, serverTable)
		for key, value := range table {
			values[serverTable+"."+key] = value
		}
	}
	var mistakes []string
	for _, key := range inOrder(values, lines) {
		line := fmt.Sprintf("line %d", lines[key])
		if problem := e.take(key, values[key]); problem != "" {
			mistakes = append(mistakes, line+": "+problem)
			continue
		}
		e.from[key] = path + ", " + line
	}
	if len(mistakes) > 0 {
		return mistake(mend, "%s, %s", path, strings.Join(mistakes, "; "))
	}
	return nil
}

// take sets one setting from a file. It returns the mistake in the key or the value, or "".
func (e *Effective) take(key string, value any) (problem string) {
	i := slices.IndexFunc(All, func(s *Setting) bool { return s.Name() == key })
	if i < 0 {
		return unknownKey(key, value)
	}
	var text string
	switch v := value.(type) {
	case string:
		text = v
	case int64, bool:
		text = fmt.Sprint(v)
	}
	if err := All[i].value.set(&e.Given, text); err != nil {
		return WithoutSecrets(fmt.Sprintf("%s is %s: it %s", key, tomlText(value), err))
	}
	return ""
}

// unknownKey explains a key that is no setting.
func unknownKey(key string, value any) string {
	if key == "dir" {
		return "dir cannot be set in a file: use --dir or AOF_DIR"
	}
	var keys []string
	for _, s := range All {
		keys = append(keys, s.Name())
	}
	if slices.Contains(keys, serverTable+"."+key) {
		return fmt.Sprintf("%s is a server setting: move it below the line [%s]", key, serverTable)
	}
	if bare := strings.TrimPrefix(key, serverTable+"."); bare != key && slices.Contains(keys, bare) {
		return fmt.Sprintf("%s is a store setting: move it above the line [%s]", bare, serverTable)
	}
	problem := fmt.Sprintf("unknown key %q", key)
	if hint := strings.TrimSpace(human.Suggest("%s", key, keys, "")); hint != "" {
		problem += " (" + hint + ")"
	}
	if _, ok := value.(map[string]any); ok {
		problem += ": the only table allowed is [" + serverTable + "]"
	}
	return problem
}

// tomlText writes a value from a file, with its type.
func tomlText(value any) string {
	switch v := value.(type) {
	case string:
		return fmt.Sprintf("%.60q", v)
	case int64:
		return fmt.Sprintf("the number %d", v)
	case bool:
		return fmt.Sprintf("the boolean %v", v)
	case float64:
		return fmt.Sprintf("the fraction %v", v)
	case []any:
		return "an array"
	case map[string]any:
		return "a table"
	}
	return "a date or time"
}

// keyLines finds the line of each key at the top of a valid file. With tables, it also finds those in the server's
// table. The decoder tells lines only in errors, so keyLines decodes strictly into a struct that knows no key.
func keyLines(data []byte, tables bool) map[string]int {
	lines := map[string]int{}
	var into any = &struct{}{}
	if tables {
		into = &struct {
			Serve struct{} `toml:"serve"`
		}{}
	}
	var missing *toml.StrictMissingError
	err := toml.NewDecoder(strings.NewReader(string(data))).DisallowUnknownFields().Decode(into)
	if errors.As(err, &missing) {
		for i := range missing.Errors {
			e := &missing.Errors[i]
			line, _ := e.Position()
			key := e.Key()
			if tables && len(key) > 1 && key[0] == serverTable {
				key = []string{serverTable + "." + key[1]}
			}
			if len(key) > 0 && lines[key[0]] == 0 {
				lines[key[0]] = line
			}
		}
	}
	return lines
}

// inOrder lists the keys as they stand in the file.
func inOrder(values map[string]any, lines map[string]int) []string {
	keys := make([]string, 0, len(values))
	for key := range values {
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b string) int {
		if lines[a] != lines[b] {
			return lines[a] - lines[b]
		}
		return strings.Compare(a, b)
	})
	return keys
}
