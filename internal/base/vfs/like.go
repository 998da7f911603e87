package vfs

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"slices"
)

// Like returns a view of fsys that gives new files and directories the owner
// and group of the first model that exists. A perm of 0 selects the model's
// mode too. Every file that is added to an existing log is created this way:
//
//	vfs.Like(fsys, pair.Records).Open(name, flag, perm)
//	vfs.ReplaceFile(vfs.Like(fsys, pair.Records), name, data, perm)
//
// Models are read at each creation, so a running writer follows chmod and
// chgrp. If none exists, the parent directory supplies the owner and group, and
// a perm of 0 means access for the owner only.
//
// Only root can set the owner. Other users can set a group they belong to. If
// the group cannot be set, an inherited mode grants the new file's group no
// more than it grants everyone.
//
// The view has none of the optional capabilities of fsys, such as [Mapper].
func Like(fsys FS, models ...string) FS {
	if l, ok := fsys.(likeFS); ok {
		return likeFS{l.FS, slices.Concat(models, l.models)}
	}
	return likeFS{fsys, models}
}

// PermLike returns the mode that [Like] gives a new file.
func PermLike(fsys FS, model string, perm fs.FileMode) (fs.FileMode, error) {
	_, perm, err := likeFS{fsys, []string{model}}.resolve(perm, false)
	return perm, err
}

// CreateLike creates a file for reading and writing that will take the place of
// model. It gets the owner, group and exact mode of model, within the limits
// described at [Like]. The name must not exist.
func CreateLike(fsys FS, name string, model Info) (File, error) {
	return ownership{model: &model, inheritsMode: true}.on(fsys).Open(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, model.Mode.Perm())
}

type likeFS struct {
	FS
	models []string
}

// Unwrap returns the file system of which l is a view.
func (l likeFS) Unwrap() FS { return l.FS }

func (l likeFS) Open(name string, flag int, perm fs.FileMode) (File, error) {
	if flag&os.O_CREATE == 0 {
		return l.FS.Open(name, flag, perm)
	}
	fsys, perm, err := l.resolve(perm, false)
	if err != nil {
		return nil, err
	}
	return fsys.Open(name, flag, perm)
}

func (l likeFS) Mkdir(name string, perm fs.FileMode) error {
	fsys, perm, err := l.resolve(perm, true)
	if err != nil {
		return err
	}
	return fsys.Mkdir(name, perm)
}

// resolve returns the file system and mode with which to create a file or directory.
func (l likeFS) resolve(perm fs.FileMode, dir bool) (FS, fs.FileMode, error) {
	own, mode := ownership{fromParent: true}, fs.FileMode(0)
	for _, name := range l.models {
		model, err := l.Stat(name)
		if err == nil {
			own, mode = ownership{model: &model, inheritsMode: perm == 0}, model.Mode
			break
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, 0, err
		}
	}
	// A read-only model must not produce files that their owner cannot update.
	inherited := mode&0o666 | 0o600
	if dir && mode.IsDir() {
		inherited = mode.Perm()
	} else if dir {
		inherited = DirPerm(inherited)
	}
	return own.on(l.FS), cmp.Or(perm, inherited), nil
}

// DirPerm adds search permission to a file mode wherever it allows reading.
func DirPerm(perm fs.FileMode) fs.FileMode { return perm | perm&0o444>>2 }

// ownership selects the owner and group of new files. With the zero value, only
// root changes them, to those of the parent directory.
type ownership struct {
	model      *Info // the file whose owner and group are copied; may be nil
	fromParent bool  // without a model, copy them from the parent directory even if the user is not root
	// inheritsMode says that the new file's mode is copied from model too. If the file cannot be given the model's group,
	// its group then gets no more permissions than everyone has.
	inheritsMode bool
}

// on returns fsys with this ownership. Only [OS] has owners.
func (o ownership) on(fsys FS) FS {
	if l, ok := fsys.(likeFS); ok {
		fsys = l.FS
	}
	if u, ok := fsys.(urlFS); ok {
		return urlFS{osFS{o, u.wd}}
	}
	return fsys
}

// replacing returns the file system and mode with which to create the successor
// of name. They are fsys and perm unless name is a regular file.
func replacing(fsys FS, name string, perm fs.FileMode) (FS, fs.FileMode, error) {
	old, err := fsys.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !old.Mode.IsRegular() {
		return fsys, perm, nil
	}
	return ownership{model: &old, inheritsMode: true}.on(fsys), old.Mode.Perm(), err
}
