// Package remote connects the packages that open logs by path to a store that holds logs
// on other hosts. Package cluster implements [Store] and mounts it under its URL, so no
// other package links a network client.
//
// A store has the names of the local layout. For the topic nats://host:4222/orders:
//
//	orders/0                           a [Log]
//	orders/topic.json                  a [File]
//	orders/groups/billing/0/holder     a File that exists while its [Lease] is held
//
// vfs.OS reads and lists the files of a store. Every other file operation on a URL
// fails with [ErrNeedsFiles].
package remote

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

var (
	// ErrNeedsFiles reports an operation that only a local log supports.
	ErrNeedsFiles = errors.New("not supported on a cluster; copy the log to local files with 'jlq mirror'")
	// ErrUnavailable reports that the store did not respond within its timeout.
	ErrUnavailable = errors.New("the cluster is unavailable")
	// ErrUnknown accompanies the error of a write that may have been stored.
	ErrUnknown = errors.New("the write may have been stored")
	// ErrConflict reports that the condition of a write was false.
	ErrConflict = errors.New("another writer was first")
	// ErrTooLarge reports a file or record that exceeds [Store.MaxBytes].
	ErrTooLarge = errors.New("too large for the server's max_payload")
	// ErrMissing reports that a log does not hold a record below its end.
	ErrMissing = errors.New("the record was deleted from its stream")
)

// ErrNoPositions reports a request for the byte position of a record.
var ErrNoPositions = fmt.Errorf("byte positions are %w", ErrNeedsFiles)

// Raise sets an offset that goroutines share to n, unless it is higher.
func Raise(offset *atomic.Uint64, n uint64) {
	for old := offset.Load(); old < n && !offset.CompareAndSwap(old, n); {
		old = offset.Load()
	}
}

// MaxBatch is the most records that [Log.Append] accepts.
const MaxBatch = 1000

// Store holds logs and small files. Names are relative to its URL and use slashes. A
// missing name is an error that matches fs.ErrNotExist. All methods are safe for
// concurrent use and return within the store's timeout.
type Store interface {
	// Create creates an empty log whose first record will have the offset first. It does
	// nothing if the name is taken.
	Create(name string, first uint64) error
	// Open opens a log.
	Open(name string) (Log, error)
	// Exists returns nil if name is a log or a topic.
	Exists(name string) error
	// List returns the sorted names of the logs and topics if dir is "". Otherwise it
	// returns those of the files in dir, and of the directories that contain files.
	List(dir string) ([]string, error)

	// Read returns the current version of a file.
	Read(name string) (File, error)
	// Update replaces a file by the result of change, atomically. old is nil if the file
	// does not exist. If another writer was first, or a reply was lost, change is called
	// again with the version that is then current. An error of change is returned.
	Update(name string, change func(old []byte) ([]byte, error)) error
	// Lease creates a file that is removed when the lease is closed, or some time after
	// this process stops. If the file exists, the error matches fs.ErrExist.
	Lease(name string, data []byte) (Lease, error)

	// MaxBytes returns the size of the largest record or file.
	MaxBytes() int
}

// File is one version of a small file.
type File struct {
	Data     []byte
	Revision uint64 // increases with each version
	Time     time.Time
}

// Lease is the exclusive ownership of a name.
type Lease interface {
	// Held reports whether the lease was renewed recently enough that no other process
	// can have it. It does no I/O.
	Held() bool
	Close() error
}

// Log is a sequence of records. It holds no resources and needs no Close.
type Log interface {
	// State returns the state after every append that was acknowledged before the call.
	State(ctx context.Context) (State, error)
	// Read returns consecutive records from offset from, which must be below the end of
	// the log. It reads at least one record, and stops before offset to or after about
	// maxBytes. If the record at from was trimmed or deleted, the error matches ErrMissing.
	Read(ctx context.Context, from, to uint64, maxBytes int) ([][]byte, error)
	// Append stores 1 to MaxBatch records at consecutive offsets and at most once. It returns
	// the first offset and the number of leading records that are stored, also with an error.
	// Unless the error matches ErrUnknown, the others are not stored. The error matches
	// ErrConflict if expect is not nil and is not the end of the log, or if another writer
	// appended after some of the records.
	Append(expect *uint64, records [][]byte) (first uint64, stored int, err error)
	// Watch calls changed after most appends, on any goroutine, until stop is called.
	Watch(changed func()) (stop func(), err error)
}

// State describes a log.
type State struct {
	Start, Next uint64    // the log holds the offsets [Start, Next)
	Bytes       int64     // what one replica stores, including the overhead of each record
	LastAppend  time.Time // zero if the log is empty
	Stream      string    // the server's name for the log
	Leader      string    // the server that accepts appends; "" for a single server
	Replicas    int       // the configured number of copies
	Current     int       // the copies that are online and up to date
}
