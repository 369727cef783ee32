package fsys

import (
	"fmt"
	"io/fs"
	"strings"
)

// linkError is a symbolic link that leads out of the tree, which is not followed.
type linkError struct {
	path string // of the link
	err  error
}

func (e *linkError) Error() string {
	return fmt.Sprintf("%v: %s is a symbolic link", e.err, e.path)
}

func (e *linkError) Unwrap() error { return e.err }

// Advice says how to fix the error.
func (e *linkError) Advice() string {
	return "links inside a store are not followed if they lead out of it. To keep that directory on another disk, " +
		"replace the link with an empty directory, and mount the other one there with `mount --bind`"
}

// escapes is the message of os.Root for a name that leads out of the root. There is no error value to compare with.
const escapes = "path escapes from parent"

// linked adds to the error the symbolic link through which a name leaves the tree. Other errors stay as they are.
func (d *dirFS) linked(err error, name string) error {
	if !strings.Contains(err.Error(), escapes) {
		return err
	}
	for end := range len(name) + 1 {
		if end < len(name) && name[end] != '/' {
			continue
		}
		if info, lost := d.root.Lstat(name[:end]); lost == nil && info.Mode()&fs.ModeSymlink != 0 {
			return &linkError{d.path(name[:end]), err}
		}
	}
	return err
}
