package journal

import (
	"errors"
	"fmt"
	"slices"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/read"
)

// Chain describes how the hot files link up, and the inconsistencies found.
type Chain struct {
	Files    []uint64 // those that hold data, in the order of the journal
	Links    int      // files that begin where the one before them ends
	Named    []uint64 // files that "current" names
	Next     uint64   // the id of the next file that is made
	Epoch    uint64
	Clean    bool // "current" says where the last life ended
	Problems []string
}

// CheckChain reads "current" and the beginning of every hot file again. It checks them against each other and against
// the journal's state in memory.
func (d *Directory) CheckChain() (c Chain, err error) {
	cur, whole, err := readCurrent(d.cfg.FS)
	if err != nil {
		return c, err
	}
	list, err := d.discover(func(id uint64) bool { f := d.Hot(id); return f != nil && f.State() >= read.StateSealed })
	if list != nil {
		defer func() {
			for _, x := range list.files {
				err = errors.Join(err, x.file.CloseHandle())
			}
		}()
	}
	if err != nil {
		return c, err
	}
	c.files(d.DataFiles(), list)
	if cur == nil {
		if len(c.Files) > 0 { // else nothing was ever written
			c.problem("%s is missing", currentName)
		}
		return c, nil
	}
	c.Next, c.Epoch = cur.NextID, cur.Epoch
	for _, n := range cur.Files {
		c.Named = append(c.Named, n.ID)
		switch x := list.files[n.ID]; {
		case x == nil:
			c.problem("%s names %s, which is not there%s", currentName, fileName(n.ID), because(list.broken[n.ID]))
		case x.file.Nonce != n.Nonce:
			c.problem("%s names %s, and another file has that name", currentName, fileName(n.ID))
		}
	}
	if whole && cur.CleanFile != 0 {
		c.Clean = true
		if f := d.Hot(cur.CleanFile); f == nil || f.End() != cur.CleanEnd {
			c.problem("%s records that the last run ended in %s at %d, but it did not",
				currentName, fileName(cur.CleanFile), cur.CleanEnd)
		}
	}
	return c, nil
}

// MovedOn reports whether a program has changed the hot files since this view was made. If so, data that the view
// misses is not damage.
func (d *Directory) MovedOn() bool {
	if !d.view {
		return false
	}
	cur, _, err := readCurrent(d.cfg.FS)
	if err == nil && cur != nil && cur.Generation != d.current.Generation {
		return true
	}
	there, err := d.cfg.FS.List(Dir)
	// current need not name a file that is given up
	return err == nil && d.cfg.DurableOnly && slices.ContainsFunc(d.DataFiles(), func(f *File) bool {
		return f.State() != read.StateMissing && !slices.ContainsFunc(there, func(e fsys.Entry) bool { return Dir+"/"+e.Name == f.Name() })
	})
}

func because(why string) string {
	if why == "" {
		return ""
	}
	return ": " + why
}

func (c *Chain) problem(format string, args ...any) {
	c.Problems = append(c.Problems, fmt.Sprintf(format, args...))
}

// files checks each file with data against its predecessor. If the predecessor was given up, there is no link.
func (c *Chain) files(data []*File, list *listing) {
	ends, epoch := map[uint64]int64{}, uint64(0)
	for _, f := range data {
		x := list.files[f.ID]
		if x == nil || f.State() == read.StateMissing {
			if !f.InPacks {
				c.problem("%s is not there%s", f.Name(), because(list.broken[f.ID]))
			}
			continue
		}
		c.Files = append(c.Files, f.ID)
		if fix := x.file.Correction; fix != nil {
			_, _, problem := fix.Damage()
			c.problem("%s: %s", f.Name(), problem)
		}
		end, before := ends[x.predecessor]
		switch {
		case !x.rolls:
			c.problem("%s does not begin with a frame that says which file it follows", f.Name())
		case before && end != x.end:
			c.problem("%s says that %s ends at %d, and that ends at %d", f.Name(), fileName(x.predecessor), x.end, end)
		case before:
			c.Links++
		}
		if x.header.Epoch < epoch {
			c.problem("%s was made in epoch %d, and one before it in %d", f.Name(), x.header.Epoch, epoch)
		}
		ends[f.ID], epoch = f.End(), max(epoch, x.header.Epoch)
	}
}
