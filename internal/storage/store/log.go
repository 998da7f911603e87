package store

import (
	"context"
	"time"

	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/position"
)

// Logs is implemented by a backend that lacks [Segments] and stores records in its own way.
type Logs interface {
	// CreateLog creates an empty log whose first record will have the offset first. It does
	// nothing if the name is taken. If id is "", the log gets a provisional ID.
	CreateLog(name string, first uint64, id position.ID) error
	OpenLog(ctx context.Context, name string) (Log, error)
	// ListLogs returns the logs beneath a name, relative to it, such as "1" and "dead/billing/1". If name is
	// itself a log outside a topic, it is listed as "0". A log that is being removed is still listed, although
	// it cannot be opened. So is a removed partition 0, until its topic is removed.
	ListLogs(name string) ([]string, error)
	// Remove removes a log, topic or partition, with the logs, small files and locks beneath its name. It does
	// not check for writers or consumer groups, and succeeds if there is nothing to remove. If it is
	// interrupted, another call completes the removal. Until then, a log or topic of that name cannot be
	// created.
	Remove(name string) error
}

// Replicated is implemented by a backend with [Replication].
type Replicated interface {
	// MetaReplicas returns how many copies of the metadata files, such as topic.json, are configured, and how many are
	// online and up to date. Both are 0 if no such file was ever stored.
	MetaReplicas(ctx context.Context) (configured, current int, err error)
	// RootID identifies the log or topic that is or contains name. One that is created again under the same name has
	// another ID. That holds even after a restore from a mirror, which does not bring back locks and metadata files.
	RootID(name string) (string, error)
	// Lease returns the data of the lock of a name, and a number that changes whenever its holder renews it. The error
	// matches fs.ErrNotExist if the lock is free.
	Lease(name string) (data []byte, revision uint64, err error)
}

// MaxBatch is the maximum number of records in one call of [Log.Append].
const MaxBatch = 1000

// Log is a sequence of records. It holds no resources and needs no Close.
type Log interface {
	// State returns the state after every append that was acknowledged before the call.
	State(ctx context.Context) (State, error)
	// Read returns consecutive records from offset from, which must be below the end of
	// the log. It reads at least one record, and stops before offset to or after about
	// maxBytes. If the record at from was trimmed or deleted, the error matches ErrMissing.
	Read(ctx context.Context, from, to uint64, maxBytes int) ([][]byte, error)
	// Append stores 1 to MaxBatch records at consecutive offsets and at most once. Even with an error, it returns the
	// first offset and the number of leading records that are stored. Unless the error matches ErrUnknown, the others
	// are not stored. The error matches ErrConflict if expect is not nil and is not the end of the log, or if another
	// writer appended after some of the records.
	Append(expect *uint64, records [][]byte) (first uint64, stored int, err error)
	// Now returns the time by the backend's clock.
	Now(ctx context.Context) (time.Time, error)
	// StoredAt returns when a record was stored, by the backend's clock. If the log does not
	// hold it, the error matches ErrMissing.
	StoredAt(ctx context.Context, offset uint64) (time.Time, error)
	// Since returns the offset of the first record that was stored at or after t, by the
	// backend's clock. If there is none, it returns the end of the log.
	Since(ctx context.Context, t time.Time) (uint64, error)
	// Trim drops the records below offset before, which must not exceed the end of the log.
	// It does not consult consumer groups.
	Trim(ctx context.Context, before uint64) error
	// Skip advances the next offset of an empty log. from is its current value, and to the new one. The error matches
	// ErrConflict if the log has records or another next offset. That check is not atomic, so the log must have no
	// other writer.
	Skip(ctx context.Context, from, to uint64) error
	// SetID replaces the LogID of a log that becomes the copy of another.
	SetID(ctx context.Context, id position.ID) error
	// Watch calls changed after most appends, on any goroutine, until stop is called.
	Watch(changed func()) (stop func(), err error)

	// MaxAtomic returns the most records that AppendAtomic accepts. It may ask the backend.
	MaxAtomic() int
	// AppendAtomic stores all records of r or none. After an error none is stored, unless the error matches
	// ErrUnknown. The error is [batches.ErrStale] if r.After does not hold, and ErrConflict if r.Expect does
	// not.
	AppendAtomic(r batches.Request) (batches.Entry, error)
	// Entries describes the most recent batches that were stored under an idempotency key, oldest first.
	Entries(ctx context.Context, key batches.Key) ([]batches.Entry, error)
	// SettleKeys durably notes whether each interrupted append with an idempotency key was stored. Only the append's
	// records show that, and a trim may delete them. Call SettleKeys before a trim, and after reading the State on
	// which the trim is based.
	SettleKeys(ctx context.Context) error
}

// BatchLog is implemented by a [Log] whose state can show the first records of an atomic batch before the others.
type BatchLog interface {
	// Boundary returns end, which is the Next of a recent State, or the start of the batch that was being stored there.
	Boundary(ctx context.Context, end uint64) (uint64, error)
}

// KeyedLog is implemented by a [Log] that can store idempotency keys.
type KeyedLog interface {
	// HasKeys reports whether an append to the log has ever had an idempotency key.
	HasKeys() (bool, error)
}

// State describes a log.
type State struct {
	LogID       position.ID // shared with the copies of the log; derived by the backend if none is stored
	ID          string      // identifies this copy of the log; on a cluster, the same through every address and user
	Start, Next uint64      // the log holds the offsets [Start, Next)
	Bytes       int64       // what one replica stores, including the overhead of each record
	LineBytes   int64       // in an [Archive], the size of the records with their newlines
	Objects     int64       // in an [Archive], the number of objects that hold records
	LastAppend  time.Time   // zero if the log is empty
	Stream      string      // on a cluster, the name of the NATS stream that holds the log
	Leader      string      // the server that accepts appends; "" for a single server
	Replicas    int         // the configured number of copies
	Current     int         // the copies that are online and up to date
}
