// Package remote reads blocks of lines from a [store.Log], such as a log on a cluster or in object
// storage. It gives their records the form that they have in a file, and their errors the types that
// reads of files return.
package remote

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
)

// slowPoll is how long a request for a log's bounds may take and still count as idle time, like any wait for records, for
// a reader that follows the log with an idle timeout. A slower request is a sign of trouble, not of an idle log.
const slowPoll = 500 * time.Millisecond

// Log is a [store.Log] with its last known state. It is safe for concurrent use.
type Log struct {
	Store store.Log
	Limit int64 // the size in bytes of the largest record that may be read

	loc         store.Location
	start, next atomic.Uint64 // the bounds that Bounds returned last
	bytes       atomic.Int64  // the stored size at that time; MaxInt64 before the first call
}

// Open opens the log at loc. Its reads reject records of more than limit bytes.
func Open(ctx context.Context, loc store.Location, limit int64) (*Log, error) {
	log, err := loc.OpenLog(ctx)
	if err != nil {
		return nil, err
	}
	l := &Log{Store: log, Limit: limit, loc: loc}
	l.bytes.Store(math.MaxInt64)
	return l, nil
}

// Bounds asks the backend for the first retained offset and the offset of the next append.
func (l *Log) Bounds(ctx context.Context) (start, next uint64, err error) {
	defer idle.Busy(ctx, slowPoll)()
	state, err := l.Store.State(ctx)
	if err != nil {
		return 0, 0, l.readError(ctx, err)
	}
	l.start.Store(state.Start)
	l.next.Store(state.Next)
	l.bytes.Store(state.Bytes)
	return state.Start, state.Next, nil
}

// KnownStart returns the first retained offset as the latest call of Bounds found it.
func (l *Log) KnownStart() uint64 { return l.start.Load() }

// KnownNext returns the offset of the next append as the latest call of Bounds found it.
func (l *Log) KnownNext() uint64 { return l.next.Load() }

// KnownBytes returns the stored size of the log as the latest call of Bounds found it.
func (l *Log) KnownBytes() int64 { return l.bytes.Load() }

// ID asks the backend for the ID of the log.
func (l *Log) ID(ctx context.Context) (position.ID, error) {
	state, err := l.Store.State(ctx)
	if err != nil {
		return "", l.readError(ctx, err)
	}
	return state.LogID, nil
}

// readError returns the cause of ctx if that has ended, and otherwise err with the name of the log.
func (l *Log) readError(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return l.loc.Error("read", err)
}
