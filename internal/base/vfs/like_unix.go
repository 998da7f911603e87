//go:build linux || darwin

package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"slices"

	"golang.org/x/sys/unix"
)

// initial is the mode of a new file until apply has set its group. It keeps
// members of the creator's group from opening the file in between.
func (o ownership) initial(perm fs.FileMode) fs.FileMode {
	if o.model != nil && o.model.GID != os.Getegid() {
		return withoutGroup(perm)
	}
	return perm
}

// withoutGroup limits the group's permissions to those that everyone has.
func withoutGroup(perm fs.FileMode) fs.FileMode { return perm &^ (0o070 &^ (perm << 3)) }

// apply sets the owner, group and mode of a new file or directory.
func (o ownership) apply(f *osFile, perm fs.FileMode) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	want, root := info, os.Geteuid() == 0
	if o.model != nil {
		want = *o.model
	} else if o.fromParent || root {
		parent, err := osFS{wd: f.wd}.Stat(Parent(f.Name()))
		if err != nil {
			return err
		}
		// A service must be able to open a log that root creates in its directory.
		if o.fromParent || parent.UID != 0 {
			want = parent
		}
	}
	if !root {
		want.UID = info.UID
	}
	if want.UID != info.UID || want.GID != info.GID {
		err := f.Chown(want.UID, want.GID)
		// EINVAL means that the ID is not mapped in this user namespace.
		if ignoreNoModes(err) != nil && !errors.Is(err, unix.EINVAL) {
			return err
		}
		if err != nil && want.GID != info.GID && o.inheritsMode {
			perm = withoutGroup(perm)
		}
	}
	if info.Mode.Perm() == perm.Perm() {
		return nil
	}
	// A directory keeps the set-group-ID bit that it inherited.
	return ignoreNoModes(f.Chmod(perm.Perm() | info.Mode&fs.ModeSetgid))
}

// ignoreNoModes drops the error of a change that the process may not make or
// that the file system (FAT, for example) cannot store.
func ignoreNoModes(err error) error {
	if errors.Is(err, unix.EPERM) || errors.Is(err, unix.ENOTSUP) {
		return nil
	}
	return err
}

// CheckGroup returns an error if the group of model has access that it will
// lose on the files that this process creates in the same directory.
func CheckGroup(fsys FS, model string) error {
	if !IsOS(fsys) || os.Geteuid() == 0 {
		return nil
	}
	file, err := fsys.Stat(model)
	if err != nil || file.GID == os.Getegid() || withoutGroup(file.Mode) == file.Mode {
		return err
	}
	groups, err := os.Getgroups()
	if err != nil || slices.Contains(groups, file.GID) {
		return err
	}
	dir, err := fsys.Stat(Parent(model))
	if err != nil || dir.GID == file.GID && (dir.Mode&fs.ModeSetgid != 0 || runtime.GOOS == "darwin") {
		return err
	}
	return fmt.Errorf("new files cannot keep group %d, because this user is not a member; "+
		"add the user to the group, then set the group and mode of the log's files again", file.GID)
}

// CheckRemove returns an error if this process may not remove the named file, or rename another to that name. The file
// need not exist.
func CheckRemove(fsys FS, name string) error {
	if !IsOS(fsys) {
		return nil
	}
	err := workDirOf(fsys).at(func(dir int) error { return unix.Faccessat(dir, Parent(name), unix.W_OK, unix.AT_EACCESS) })
	if err != nil {
		return &fs.PathError{Op: "write", Path: Parent(name), Err: err}
	}
	user := os.Geteuid()
	dir, err := fsys.Stat(Parent(name))
	if err != nil || dir.Mode&fs.ModeSticky == 0 || user == 0 || user == dir.UID {
		return err
	}
	file, err := fsys.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil || user == file.UID {
		return err
	}
	return &fs.PathError{Op: "replace", Path: name, Err: fmt.Errorf("%w, because its directory has the sticky bit", fs.ErrPermission)}
}
