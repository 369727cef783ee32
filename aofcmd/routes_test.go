package aofcmd

import (
	"reflect"
	"strings"
	"testing"

	"github.com/aof2/aof/internal/wire"
)

// What a server answers about files, packs and work has the names that --json has, so that a script may ask either.
func TestRoutesUseTheNamesOfTheCommand(t *testing.T) {
	t.Parallel()
	for _, pair := range []struct{ route, verb any }{
		{wire.Sealed{}, sealReport{}},
		{wire.Uploaded{}, uploadReport{}},
		{wire.Expired{}, retentionReport{}},
	} {
		verb := jsonFields(reflect.TypeOf(pair.verb))
		for name, kind := range jsonFields(reflect.TypeOf(pair.route)) {
			if has := verb[name]; has != kind && !strings.HasPrefix(name, "more_") { // what a server leaves out is counted there
				t.Errorf("%T has %s as %s, and %T as %s", pair.route, name, kind, pair.verb, has)
			}
		}
	}
}

func jsonFields(t reflect.Type) map[string]string {
	fields := map[string]string{}
	for _, f := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" {
			fields[name] = f.Type.Kind().String()
		}
	}
	return fields
}
