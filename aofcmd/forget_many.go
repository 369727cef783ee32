package aofcmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/human"
)

// forgetMany forgets several streams at once, so that a pack that holds records of many is written again once. What was deleted before under one
// of the names goes too.
func (a *app) forgetMany(ctx context.Context, s *aof.Store, names []string) error {
	there := maps.Collect(s.Streams())
	found := map[string]bool{}
	done := unlessSoon(longWait, func() { noteForget(a.note, s) })
	givenUp, err := givingUp(a.err, s, func() error {
		return s.ForgetAll(ctx, func(name string, _ uint32) bool {
			found[name] = slices.Contains(names, name)
			return found[name]
		})
	})
	done()
	var left *aof.RemainsError
	switch {
	case errors.As(err, &left):
		return a.remains(human.Command("forget", names), isBackup(s), left)
	case err != nil && len(found) == 0: // nothing was looked at
		return notForgotten(a.dir, "", s.Recovery(), err)
	case err != nil:
		return &stoppedError{
			far: "some of the streams may be deleted, but none is known to be erased", do: "run the same command again",
			err: err,
		}
	}
	var missing []string
	for i, name := range names {
		switch {
		case slices.Contains(names[:i], name):
			continue
		case !found[name]:
			missing = append(missing, name)
			continue
		}
		notePartitions(ctx, a.note, s, name)
		info := there[name]
		report := forgetReport{name, info.ID, info.Records(), givenUp, isBackup(s)}
		givenUp = nil // the first report has them
		if err := a.report(report, report.line); err != nil {
			return err
		}
	}
	if !a.json {
		forgetReport{backup: isBackup(s)}.original(a.out)
		fmt.Fprintln(a.out, "not covered: "+outOfReach)
	}
	return noneOf(a.dir, missing, names)
}

// noneOf says that nothing is left of some streams, nil for none.
func noneOf(dir string, missing, names []string) error {
	if len(missing) == 0 {
		return nil
	}
	others := ". All others are erased"
	if len(missing) == len(names) {
		others = ""
	}
	return &failure{
		code: exitNotFound,
		what: fmt.Sprintf("%s has no trace of these streams: %s%s", dir, spaced(missing), others),
		do:   "check the names with `aof ls`. If the streams were erased earlier, nothing is left to do",
		err:  aof.ErrNotFound,
	}
}

// wouldForgetMany is wouldForget for several streams. It notes those that are not there, and fails only if none is.
func (a *app) wouldForgetMany(v *aof.View, names []string) error {
	var missing []string
	for _, name := range names {
		err := a.wouldForget(v, name, aof.ForgetOptions{})
		if errors.Is(err, aof.ErrNotFound) {
			missing = append(missing, name)
		} else if err != nil {
			return err
		}
	}
	if len(missing) == len(names) {
		return noneOf(a.dir, missing, names)
	}
	if len(missing) > 0 {
		a.note("%s has no trace of these streams: %s", a.dir, spaced(missing))
	}
	return nil
}

func spaced(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = quoteName(name)
	}
	return strings.Join(quoted, " ")
}

// isBackup reports whether a store is a backup that was opened without a bucket of its own.
func isBackup(s *aof.Store) bool { return s.Recovery().Backup && s.Options().Cold == nil }

// isBackup reports whether the bucket that the settings name is not that of the store, but of its original. Whatever keeps that from being
// seen is met again when the store is opened.
func (a *app) isBackup(ctx context.Context) bool {
	v, err := aof.Inspect(ctx, a.at.localDir(), nil)
	if err != nil {
		return false
	}
	is := v.Recovery().Backup
	return v.Close() == nil && is
}
