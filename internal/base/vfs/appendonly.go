package vfs

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"example.com/jlq/internal/base/human"
)

// Protector is a file system whose files can have the append-only attribute, which 'chattr +a' sets. Such a file can be
// written only through O_APPEND, and cannot be truncated, replaced or removed.
type Protector interface {
	// AppendOnly reports whether the named file is known to have the attribute.
	AppendOnly(name string) bool
}

// RefuseAppendOnly returns an error that matches [fs.ErrPermission] if one of the named files is known to have the
// append-only attribute. op is a verb for what that prevents, such as "truncate".
func RefuseAppendOnly(fsys FS, op string, names ...string) error {
	for _, name := range names {
		if p, ok := fsys.(Protector); ok && p.AppendOnly(name) {
			err := fmt.Errorf("%w, because it is append-only; run 'chattr -a %s' as root, and try again", syscall.EPERM, human.ShellPath(name))
			return &fs.PathError{Op: op, Path: name, Err: err}
		}
	}
	return nil
}

// explainDenied returns err, unless the append-only attribute of one of the named files explains it.
func (wd *workDir) explainDenied(err error, op string, names ...string) error {
	if !errors.Is(err, syscall.EPERM) {
		return err
	}
	return cmp.Or(RefuseAppendOnly(osFS{wd: wd}, op, names...), err)
}
