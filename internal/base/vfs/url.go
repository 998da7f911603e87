package vfs

import (
	"io/fs"

	"example.com/jlq/internal/remote"
)

// urlFS is osFS, except that it looks up a URL in the remote store that serves it. It
// cannot open or change the files of a store; use [ReadFile] and package remote.
type urlFS struct{ osFS }

func (u urlFS) Stat(name string) (Info, error) {
	if remote.IsURL(name) {
		return statURL(name)
	}
	return u.osFS.Stat(name)
}

func (u urlFS) Lstat(name string) (Info, error) {
	if remote.IsURL(name) {
		return statURL(name)
	}
	return u.osFS.Lstat(name)
}

// statURL describes a log or topic as a directory. It cannot describe a lease, or the
// directories of a group.
func statURL(url string) (Info, error) {
	store, name, err := remote.Find(url)
	if err != nil {
		return Info{}, err
	}
	if !remote.IsFile(name) {
		return Info{Mode: fs.ModeDir | 0o700, Links: 1}, remote.Error("stat", url, store.Exists(name))
	}
	f, err := store.Read(name)
	return Info{Size: int64(len(f.Data)), Mode: 0o600, ModTime: f.Time, Ino: f.Revision, Links: 1}, remote.Error("stat", url, err)
}

func readURL(url string, limit int64) ([]byte, error) {
	store, name, err := remote.Find(url)
	if err != nil {
		return nil, err
	}
	f, err := store.Read(name)
	if int64(len(f.Data)) > limit {
		return nil, tooLarge(url, limit)
	}
	return f.Data, remote.Error("read", url, err)
}

func (u urlFS) List(dir string) ([]string, error) {
	if !remote.IsURL(dir) {
		return u.osFS.List(dir)
	}
	store, name, err := remote.Find(dir)
	if err != nil {
		return nil, err
	}
	names, err := store.List(name)
	return names, remote.Error("list", dir, err)
}

func (u urlFS) Open(name string, flag int, perm fs.FileMode) (File, error) {
	if remote.IsURL(name) {
		return nil, remote.Error("open", name, remote.ErrNeedsFiles)
	}
	return u.osFS.Open(name, flag, perm)
}

func (u urlFS) Mkdir(name string, perm fs.FileMode) error {
	if remote.IsURL(name) {
		return remote.Error("mkdir", name, remote.ErrNeedsFiles)
	}
	return u.osFS.Mkdir(name, perm)
}

func (u urlFS) Lock(name string) (Lock, error) {
	if remote.IsURL(name) {
		return nil, remote.Error("lock", name, remote.ErrNeedsFiles)
	}
	return u.osFS.Lock(name)
}
