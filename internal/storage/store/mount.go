package store

import (
	"context"
	"io/fs"
	"math"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/remote"
)

// mounted returns the backend that serves an address.
func mounted(address string) Backend {
	if s, _, err := remote.Find(address); err == nil {
		return adapter{s}
	}
	return unmounted{}
}

// IsURL reports whether an argument has the form of a URL. It is for parsing command lines.
func IsURL(path string) bool { return remote.IsURL(path) }

type adapter struct{ remote.Store }

func (adapter) Capabilities() Capability { return Replication }

func (a adapter) Stat(name string) (Info, error) {
	if !remote.IsFile(name) {
		return Info{Dir: true}, a.Exists(name)
	}
	f, err := a.Store.Read(name)
	return Info{Size: int64(len(f.Data)), ModTime: f.Time, Version: f.Revision}, err
}

func (a adapter) Read(name string, limit int64) ([]byte, error) {
	f, err := a.Store.Read(name)
	if int64(len(f.Data)) > limit {
		return nil, vfs.ErrTooLarge
	}
	return f.Data, err
}

func (a adapter) Update(name string, _ fs.FileMode, change func([]byte) ([]byte, error)) error {
	return a.Store.Update(name, change)
}

func (a adapter) Lock(name string, _ LockKind, _ fs.FileMode, data []byte) (Lock, error) {
	l, err := a.Lease(name, data)
	if err != nil {
		return nil, err
	}
	return lease{l}, nil
}

// Present is always true, because the server removes an expired lease.
func (adapter) Present(string, bool) (bool, error) { return true, nil }

type lease struct{ remote.Lease }

func (lease) Expires() bool  { return true }
func (lease) Intact() bool   { return true }
func (lease) Publish() error { return nil }

func (a adapter) CreateLog(name string, first uint64) error { return a.Create(name, first) }

func (a adapter) OpenLog(_ context.Context, name string) (Log, error) { return a.Open(name) }

// unmounted is the backend of a URL that nothing serves.
type unmounted struct{}

func (unmounted) Capabilities() Capability                     { return Replication }
func (unmounted) MaxBytes() int                                { return math.MaxInt }
func (unmounted) Stat(string) (Info, error)                    { return Info{}, ErrNotConnected }
func (unmounted) Read(string, int64) ([]byte, error)           { return nil, ErrNotConnected }
func (unmounted) List(string) ([]string, error)                { return nil, ErrNotConnected }
func (unmounted) Present(string, bool) (bool, error)           { return false, ErrNotConnected }
func (unmounted) CreateLog(string, uint64) error               { return ErrNotConnected }
func (unmounted) OpenLog(context.Context, string) (Log, error) { return nil, ErrNotConnected }
func (unmounted) Update(string, fs.FileMode, func([]byte) ([]byte, error)) error {
	return ErrNotConnected
}

func (unmounted) Lock(string, LockKind, fs.FileMode, []byte) (Lock, error) {
	return nil, ErrNotConnected
}
