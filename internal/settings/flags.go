package settings

import "github.com/spf13/pflag"

// Flags are the settings on the command line of one verb. The zero value has none.
type Flags struct {
	file  *pflag.Flag // --config
	flags []*Flag
}

// AddFlags adds --config to a set, and a flag for each setting that is wanted.
func AddFlags(set *pflag.FlagSet, wanted func(*Setting) bool) *Flags {
	set.String("config", "", "TOML settings `FILE`; "+
		"by default "+FileVariable+", or else "+FileName+" in the store's directory")
	all := &Flags{file: set.Lookup("config")}
	for _, s := range All {
		if !wanted(s) {
			continue
		}
		f := &Flag{Setting: s}
		all.flags = append(all.flags, f)
		set.Var(f, s.Flag(), s.Help)
		if _, isSwitch := s.value.(switchOf); isSwitch {
			set.Lookup(s.Flag()).NoOptDefVal = "true" // --hot-only is enough
		}
	}
	return all
}

// Given returns the flags that the command line has.
func (f *Flags) Given() (given []*Flag) {
	for _, flag := range f.flags {
		if flag.given {
			given = append(given, flag)
		}
	}
	return given
}

// OverrideLimits sets the limits of retention that the command line names, and reports whether it names any.
func (f *Flags) OverrideLimits(v *Values) (named bool) {
	for _, flag := range f.Given() {
		if flag.Setting.IsLimit() {
			named = flag.Setting.value.set(v, flag.text) == nil // Set has checked the text.
		}
	}
	return named
}

// Flag is the pflag.Value of one setting.
type Flag struct {
	Setting *Setting

	text  string
	given bool
}

func (f *Flag) String() string { return f.text }

// Type is the word that help shows after the flag.
func (f *Flag) Type() string { return f.Setting.value.word() }

// Set checks a value and keeps it for Load.
func (f *Flag) Set(text string) error {
	f.text, f.given = text, true
	return f.Setting.value.set(new(Values), text)
}
