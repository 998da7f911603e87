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
// written only through O_APPEND, and cannot be truncated, replaced or removed. The immutable attribute, which 'chattr +i'
// sets, forbids appends too.
type Protector interface {
	// AppendOnly reports whether the named file is known to have the append-only attribute.
	AppendOnly(name string) bool
	// Immutable reports whether the named file is known to have the immutable attribute.
	Immutable(name string) bool
}

// These errors tell a refusal by [RefuseAppendOnly] from a lack of permissions.
var (
	ErrAppendOnly = errors.New("it is append-only")
	ErrImmutable  = errors.New("it is immutable")
)

// RefuseAppendOnly returns an error that matches [fs.ErrPermission] and lists those of the named files that are known to
// have the append-only or the immutable attribute, if there are any. op is a verb for what that prevents, such as "truncate".
func RefuseAppendOnly(fsys FS, op string, names ...string) error {
	p, ok := fsys.(Protector)
	if !ok {
		return nil
	}
	var first, all, removeA, removeI string
	var reason error // the attribute of the first file
	for _, name := range names {
		var attribute error
		if p.AppendOnly(name) {
			attribute, removeA = ErrAppendOnly, " -a"
		}
		if p.Immutable(name) {
			attribute, removeI = ErrImmutable, " -i"
		}
		if attribute != nil {
			first, reason = cmp.Or(first, name), cmp.Or(reason, attribute)
			all += " " + human.ShellPath(name)
		}
	}
	if all == "" {
		return nil
	}
	err := fmt.Errorf("%w, because %w; run 'chattr%s' as root, and try again", syscall.EPERM, reason, removeA+removeI+all)
	return &fs.PathError{Op: op, Path: first, Err: err}
}

// explainDenied returns err, unless an attribute of one of the named files explains it.
func (wd *workDir) explainDenied(err error, op string, names ...string) error {
	if !errors.Is(err, syscall.EPERM) {
		return err
	}
	return cmp.Or(RefuseAppendOnly(osFS{wd: wd}, op, names...), err)
}
