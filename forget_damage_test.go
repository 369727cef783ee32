package aof_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object/objecttest"
)

// A recycled file is not left behind because a byte of it is damaged. If nothing tells what it is, Forget names it.
func TestForgetClearsRecycledFilesThatAreDamaged(t *testing.T) {
	for _, c := range []struct{ header, footer bool }{{header: true}, {footer: true}, {true, true}} {
		synctest.Test(t, func(t *testing.T) {
			d, s, _ := active(t, hotOnly())
			secret := create(t, s, "hush/ann")
			fill(t, secret, 3, 100)
			expect(t, "seal", s.Seal(ctx), nil)
			f, o := s.Files()[0], aof.ForgetOptions{ID: secret.Info().ID}
			free := d.Read(f.Path)
			expect(t, "forget", s.Forget(ctx, "", o), nil)
			expect(t, "close", s.Close(), nil)
			d.ExpectDamage()
			d.Write(f.Path, free, 0) // as it lies there between Delete and Forget
			if c.header {
				d.FlipBit(f.Path, 8*50)
			}
			if c.footer {
				d.FlipBit(f.Path, 8*(f.Bytes-20))
			}
			s = d.Open(hotOnly())
			err := s.Forget(ctx, "", o)
			if c.header && c.footer {
				if left, ok := errors.AsType[*aof.RemainsError](err); !ok || !slices.Equal(left.Files, []string{f.Path}) {
					t.Errorf("%+v: %v", c, err)
				}
				d.Remove(f.Path)
				err = s.Forget(ctx, "", o)
			}
			expect(t, "forget again", err, nil)
			unspoken(t, fmt.Sprintf("%+v", c), d, objecttest.NewMemory())
		})
	}
}
