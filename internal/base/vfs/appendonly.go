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

// ErrAppendOnly tells a refusal by [RefuseAppendOnly] from a lack of permissions.
var ErrAppendOnly = errors.New("it is append-only")

// RefuseAppendOnly returns an error that matches [fs.ErrPermission] and lists those of the named files that are known to
// have the append-only attribute, if there are any. op is a verb for what that prevents, such as "truncate".
func RefuseAppendOnly(fsys FS, op string, names ...string) error {
	var first, all string
	for _, name := range names {
		if p, ok := fsys.(Protector); ok && p.AppendOnly(name) {
			first, all = cmp.Or(first, name), all+" "+human.ShellPath(name)
		}
	}
	if all == "" {
		return nil
	}
	err := fmt.Errorf("%w, because %w; run 'chattr -a%s' as root, and try again", syscall.EPERM, ErrAppendOnly, all)
	return &fs.PathError{Op: op, Path: first, Err: err}
}

// explainDenied returns err, unless the append-only attribute of one of the named files explains it.
func (wd *workDir) explainDenied(err error, op string, names ...string) error {
	if !errors.Is(err, syscall.EPERM) {
		return err
	}
	return cmp.Or(RefuseAppendOnly(osFS{wd: wd}, op, names...), err)
}
