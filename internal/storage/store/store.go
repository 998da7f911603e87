// Package store gives uniform access to the backends that store logs: local files, a cluster or a
// bucket.
//
// A public entry point calls [Resolve] once, and passes the [Location] down. Code above this
// package uses the methods of Location, and asks it for a [Capability] where backends
// differ. It never asks for the kind of backend.
//
// Every backend uses the names of the local layout:
//
//	orders/0                           a log
//	orders/topic.json                  a small file; see [Meta]
//	orders/groups/billing/0/holder     a lock; see [Locker]
//
// The local backend is in this package. Package cluster implements one for NATS and calls
// [Mount], so no other package links a network client.
package store

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"example.com/jlq/internal/base/vfs"
)

// Backend stores logs and small files. A missing name is an error that matches
// fs.ErrNotExist. All methods are safe for concurrent use, and return within the backend's
// timeout.
type Backend interface {
	Meta
	Locker
	Capabilities() Capability
	// MaxBytes returns the size of the largest record or small file that can be stored under name. It does no
	// I/O, so it knows the limit of an individual log only after that log was opened.
	MaxBytes(name string) int
}

// Meta stores small files, such as topic.json.
type Meta interface {
	// Stat describes a small file, a log or a topic.
	Stat(name string) (Info, error)
	// Read returns the current version of a file. If that has more than limit bytes, the
	// error matches vfs.ErrTooLarge.
	Read(name string, limit int64) ([]byte, error)
	// List returns the sorted names in a directory.
	List(dir string) ([]string, error)
	// Update atomically and durably replaces a file by the result of change. old is nil if
	// the file does not exist. If another writer was first, or a reply was lost, change is
	// called again with the version that is then current. An error of change is returned.
	Update(name string, perm fs.FileMode, change func(old []byte) ([]byte, error)) error
}

// Info describes a small file or a directory.
type Info struct {
	Dir     bool
	Size    int64 // in bytes
	ModTime time.Time
	Version uint64 // changes whenever the file is replaced
}

// Unchanged reports whether i and j have the same version, size and modification time.
func (i Info) Unchanged(j Info) bool {
	return i.Version == j.Version && i.Size == j.Size && i.ModTime.Equal(j.ModTime)
}

// Locker grants the exclusive ownership of names.
type Locker interface {
	// Lock takes the lock of a name without waiting. data describes the holder, and can be
	// read under that name; see [Lock.Publish]. The lock ends when it is closed, or some time
	// after this process stops. If it has another holder, the error matches fs.ErrExist.
	Lock(name string, kind LockKind, perm fs.FileMode, data []byte) (Lock, error)
	// Present reports whether a lock of the kind [Presence], whose name List has just returned, has a holder. If reap
	// is set and the holder has died, it removes the lock.
	Present(name string, reap bool) (bool, error)
}

// LockKind describes the purpose for which a name is locked. A backend whose locks are leases, which expire unless they
// are renewed, can ignore it.
type LockKind int

const (
	// Claim is for a name that processes compete for. It is the only lock in its directory.
	Claim LockKind = iota
	// Presence is for a new, unique name, which shows that its holder is alive. Its data is one line without a newline,
	// and is published at once. If another process takes the half-created lock for a dead one and removes it, Lock
	// fails with fs.ErrExist or fs.ErrNotExist: try another name.
	Presence
)

// Lock is the exclusive ownership of a name. Only Held is safe for concurrent use.
type Lock interface {
	// Expires reports whether the lock is a lease, which ends unless it is renewed. If not, Held is always true.
	Expires() bool
	// Held reports whether the lock was renewed recently enough that no other process can
	// have it. It does no I/O.
	Held() bool
	// Intact reports whether the lock still excludes others. It does not if a user has
	// removed or replaced its file or directory.
	Intact() bool
	// Publish stores the data that was passed to [Locker.Lock] under the lock's name, so that other processes can see
	// who holds the lock. It does nothing if the backend stored the data when it granted the lock.
	//
	// The lock stays valid if Publish fails. If the disk was full, a later call tries again. After a success or any
	// other error, later calls do nothing and return nil.
	Publish() error
	// Close removes the data and releases the lock.
	Close() error
}

// Capability is a set of features of a backend.
type Capability uint

const (
	// Segments means that records are in files that [Location.FS] can open. Those can be
	// rolled, verified, repaired, indexed, compressed and deleted. Otherwise use [Location.OpenLog].
	Segments Capability = 1 << iota
	// Positions means that a record has a byte position.
	Positions
	// Signing means that a writer can sign the records.
	Signing
	// Retention means that a log has stored settings, and can be trimmed.
	Retention
	// Replication means that the backend keeps copies on other hosts. An append waits for
	// them, and any number of writers may append.
	Replication
	// Verification means that the stored records can be checked for damage, and proved if they are signed.
	Verification
	// Archival means that a log is a copy that only a mirror extends. It is an [Archive]. It has
	// no consumer groups, and its name can have any number of slashes.
	Archival
)

var (
	// ErrNeedsFiles reports an operation that only a local log supports.
	ErrNeedsFiles = vfs.ErrNeedsFiles
	// ErrNoPositions reports a request for the byte position of a record.
	ErrNoPositions = fmt.Errorf("byte positions are %w", ErrNeedsFiles)
	// ErrReadOnly reports a write to a backend with [Archival].
	ErrReadOnly = errors.New("a log in object storage is read-only; change the original, or restore it with 'jlq mirror URL DIR'")
	// ErrNotConnected reports a URL that no mounted backend serves.
	ErrNotConnected = errors.New("not connected to this cluster or bucket; call cluster.Connect or bucket.Connect, and use the result of the Path method")
	// ErrUnavailable reports that the backend did not respond within its timeout.
	ErrUnavailable = errors.New("the cluster is unavailable")
	// ErrUnknown accompanies the error of a write that may have been stored.
	ErrUnknown = errors.New("the write may have been stored")
	// ErrConflict reports that the condition of a write was false.
	ErrConflict = errors.New("another writer was first")
	// ErrTooLarge reports a file or record that exceeds [Backend.MaxBytes].
	ErrTooLarge = errors.New("too large for the server's max_payload")
	// ErrMissing reports that a log does not hold a record below its end.
	ErrMissing = errors.New("the record was deleted from its stream")
)
