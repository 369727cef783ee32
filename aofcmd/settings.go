package aofcmd

import (
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/aof2/aof/internal/settings"
)

// The settings that a verb has flags for.
func storeSettings(s *settings.Setting) bool { return !s.OfServer }
func bucketSetting(s *settings.Setting) bool { return s.Key == settings.BucketKey }
func limitSettings(s *settings.Setting) bool { return s.IsLimit() && s.Key != "retention_share" }

// settingFlags gives a verb the flags of the wanted settings.
func (a *app) settingFlags(cmd *cobra.Command, wanted func(*settings.Setting) bool) *cobra.Command {
	flags := settings.AddFlags(cmd.Flags(), wanted)
	cmd.PreRun = func(*cobra.Command, []string) { a.flags = *flags }
	return cmd
}

// changeFlags gives a verb that changes a store the flags of the store's settings, and --lock-wait.
func (a *app) changeFlags(cmd *cobra.Command) *cobra.Command {
	wait := waitFlag(defaultLockWait)
	cmd.Flags().Var(&wait, "lock-wait",
		"how long to wait for a locked store or an unreachable server; 0 does not wait")
	settle := a.settingFlags(cmd, storeSettings).PreRun
	cmd.PreRun = func(cmd *cobra.Command, args []string) {
		settle(cmd, args)
		if a.lockWait = time.Duration(wait); a.pair.servers != "" && !cmd.Flags().Changed("lock-wait") {
			a.lockWait = pairLockWait
		}
	}
	return cmd
}

// resolve gathers the settings. If they do not fit together, it returns them with the error.
func (a *app) resolve() (*settings.Effective, error) {
	e, err := settings.Load(a.dir, &a.flags, a.env.get)
	if err != nil {
		return nil, settingsFailure(err)
	}
	if e.DirHidden {
		a.note("%s is not readable, so no settings are loaded from it", a.dir)
	}
	return e, misfit(e.Misfit)
}

// settingsFailure gives an error of settings.Load its exit code and its advice.
func settingsFailure(err error) error {
	var mistake *settings.Mistake
	var file *settings.FileError
	switch {
	case errors.As(err, &mistake):
		return usagef(mistake.Advice, "%s", mistake.Text)
	case errors.As(err, &file) && file.Missing:
		return &failure{
			code: exitNotFound, err: err, what: "there is no file " + file.Path + " to read settings from",
			do: "check --config and " + settings.FileVariable,
		}
	}
	do := "make the file readable for this user, or choose another with --config"
	if !errors.Is(err, fs.ErrPermission) {
		do = classify(err).do
	}
	return &failure{code: exitIO, err: err, what: "the settings cannot be read: " + plain(err), do: do}
}

// misfit is the failure for an error of aof.Options.Effective, or nil.
func misfit(err error) error {
	if err == nil {
		return nil
	}
	return &failure{
		code: exitUsage, err: err, what: "the settings conflict: " + settings.WithKeys(plain(err)),
		do: "`aof config` shows where each setting comes from",
	}
}

// environment reads the environment variables of one run. The nil environment is that of the process.
type environment func(name string) string

func (e environment) get(name string) string {
	if e == nil {
		return os.Getenv(name)
	}
	return e(name)
}
