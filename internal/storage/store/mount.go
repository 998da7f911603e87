package store

import (
	"context"
	"io/fs"
	"math"
	"sync"

	"example.com/jlq/internal/storage/position"
)

// mounts holds the Backend of each address. It is global because public functions receive only a path or URL, from
// which they must find the backend.
var mounts sync.Map

// Mount makes b serve the URLs that start with address, until unmount is called. It reports false if the address is
// taken. The address may include a user name, to distinguish two accounts on one host. Messages show address, so it
// must not contain a password or token.
func Mount(address string, b Backend) (unmount func(), ok bool) {
	if _, taken := mounts.LoadOrStore(address, b); taken {
		return nil, false
	}
	return func() { mounts.Delete(address) }, true
}

// unmounted is the backend of a URL that nothing serves.
type unmounted struct{}

func (unmounted) Capabilities() Capability                     { return Replication | Retention }
func (unmounted) MaxBytes(string) int                          { return math.MaxInt }
func (unmounted) Stat(string) (Info, error)                    { return Info{}, ErrNotConnected }
func (unmounted) Read(string, int64) ([]byte, error)           { return nil, ErrNotConnected }
func (unmounted) List(string) ([]string, error)                { return nil, ErrNotConnected }
func (unmounted) Present(string, bool) (bool, error)           { return false, ErrNotConnected }
func (unmounted) CreateLog(string, uint64, position.ID) error  { return ErrNotConnected }
func (unmounted) OpenLog(context.Context, string) (Log, error) { return nil, ErrNotConnected }
func (unmounted) ListLogs(string) ([]string, error)            { return nil, ErrNotConnected }
func (unmounted) Remove(string) error                          { return ErrNotConnected }
func (unmounted) Update(string, fs.FileMode, func([]byte) ([]byte, error)) error {
	return ErrNotConnected
}

func (unmounted) Lock(string, LockKind, fs.FileMode, []byte) (Lock, error) {
	return nil, ErrNotConnected
}
