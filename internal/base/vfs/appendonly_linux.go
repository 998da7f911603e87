package vfs

import "golang.org/x/sys/unix"

// AppendOnly implements [Protector].
func (o osFS) AppendOnly(name string) bool { return o.hasAttribute(name, unix.STATX_ATTR_APPEND) }

// Immutable implements [Protector].
func (o osFS) Immutable(name string) bool { return o.hasAttribute(name, unix.STATX_ATTR_IMMUTABLE) }

// hasAttribute reports false if the attributes cannot be read. The kernel then still enforces them.
func (o osFS) hasAttribute(name string, attribute uint64) bool {
	var info unix.Statx_t
	err := o.wd.beneath(name, func(dir int, name string) error { return unix.Statx(dir, name, unix.AT_SYMLINK_NOFOLLOW, 0, &info) })
	return err == nil && info.Attributes&attribute != 0
}
