package partition

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/store"
)

// contendedLog is a store.Log to which another writer adds one record after each append.
type contendedLog struct {
	store.Log
	next     uint64
	appended func()
}

func (l *contendedLog) Append(_ *uint64, records [][]byte) (uint64, int, error) {
	first := l.next
	l.next += uint64(len(records)) + 1
	l.appended()
	return first, len(records), nil
}

func TestAppendRunsStopsBetweenParts(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	log, p := &contendedLog{next: 7}, &Partition{}
	log.appended = func() {
		if log.next > 2*store.MaxBatch {
			cancel()
		}
	}
	p.appender = &storeAppender{log: log, closed: &p.closed}

	var runs []run
	data := slices.Repeat([][]byte{[]byte("1")}, 3*store.MaxBatch)
	err := private.Of(p).AppendRuns(ctx, nil, data, func(first uint64, n int) { runs = append(runs, run{first, n}) })
	require.Equal(t, &BatchError{First: 7, Stored: 2 * store.MaxBatch, Err: context.Canceled}, err)
	require.Equal(t, []run{{7, store.MaxBatch}, {8 + store.MaxBatch, store.MaxBatch}}, runs)
	require.EqualValues(t, 8+2*store.MaxBatch, p.Durable())
}
