package vfs

import "golang.org/x/sys/unix"

// AppendOnly implements [Protector]. If the attributes cannot be read, the kernel still enforces them.
func (o osFS) AppendOnly(name string) bool {
	var info unix.Statx_t
	err := o.wd.beneath(name, func(dir int, name string) error { return unix.Statx(dir, name, unix.AT_SYMLINK_NOFOLLOW, 0, &info) })
	return err == nil && info.Attributes&unix.STATX_ATTR_APPEND != 0
}
