package cluster_test

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/mirror"
	"example.com/jlq/partition"
)

// archive is a third backend: one read-only log, without files, locks or replicas.
type archive [][]byte

var errReadOnly = errors.New("read-only")

func (archive) Capabilities() store.Capability                                 { return 0 }
func (archive) MaxBytes(string) int                                            { return math.MaxInt }
func (archive) Read(string, int64) ([]byte, error)                             { return nil, fs.ErrNotExist }
func (archive) List(string) ([]string, error)                                  { return nil, fs.ErrNotExist }
func (archive) Present(string, bool) (bool, error)                             { return false, nil }
func (archive) CreateLog(string, uint64, position.ID) error                    { return errReadOnly }
func (archive) ListLogs(string) ([]string, error)                              { return nil, nil }
func (archive) Remove(string) error                                            { return errReadOnly }
func (archive) Update(string, fs.FileMode, func([]byte) ([]byte, error)) error { return errReadOnly }

func (archive) Lock(string, store.LockKind, fs.FileMode, []byte) (store.Lock, error) {
	return nil, errReadOnly
}

func (a archive) Stat(name string) (store.Info, error) {
	_, err := a.OpenLog(context.Background(), name)
	return store.Info{Dir: true}, err
}

func (a archive) OpenLog(_ context.Context, name string) (store.Log, error) {
	if name != "old" {
		return nil, fs.ErrNotExist
	}
	return archivedLog(a), nil
}

type archivedLog [][]byte

func (l archivedLog) State(context.Context) (store.State, error) {
	return store.State{Next: uint64(len(l))}, nil
}

func (l archivedLog) Read(_ context.Context, from, to uint64, _ int) ([][]byte, error) {
	return l[from:min(to, from+7, uint64(len(l)))], nil
}

func (archivedLog) Append(*uint64, [][]byte) (uint64, int, error)    { return 0, 0, errReadOnly }
func (archivedLog) Since(context.Context, time.Time) (uint64, error) { return 0, errors.ErrUnsupported }
func (archivedLog) Trim(context.Context, uint64) error               { return errReadOnly }
func (archivedLog) Watch(func()) (func(), error)                     { return func() {}, nil }

func (archivedLog) Now(context.Context) (time.Time, error) { return time.Time{}, errors.ErrUnsupported }

func (archivedLog) StoredAt(context.Context, uint64) (time.Time, error) {
	return time.Time{}, errors.ErrUnsupported
}

// A new backend needs no change above package store.
func TestReadOnlyBackend(t *testing.T) {
	t.Parallel()
	const path = "nats://archive.invalid/old"
	unmount, ok := store.Mount("nats://archive.invalid", archive(records(0, 3000)))
	require.True(t, ok)
	defer unmount()

	require.Equal(t, records(0, 3000), contents(t, openReader(t, path, nil)))
	checkQueries(t, openSource(t, path))
	_, err := open(t, path, nil).Append(record(0))
	require.ErrorIs(t, err, errReadOnly)
	_, err = partition.Open(path, &partition.Options{SegmentBytes: 1 << 20})
	require.ErrorIs(t, err, store.ErrNeedsFiles)

	copied := filepath.Join(t.TempDir(), "copy")
	_, err = mirror.Copy(t.Context(), path, copied, nil)
	require.NoError(t, err)
	require.Equal(t, records(0, 3000), contents(t, openReader(t, copied, nil)))
}

func (archivedLog) SetID(context.Context, position.ID) error   { return errReadOnly }
func (archivedLog) Skip(context.Context, uint64, uint64) error { return errors.ErrUnsupported }

func (archivedLog) MaxAtomic() int                   { return store.MaxBatch }
func (archivedLog) SettleKeys(context.Context) error { return nil }

func (archivedLog) Entries(context.Context, batches.Key) ([]batches.Entry, error) { return nil, nil }

func (archivedLog) AppendAtomic(batches.Request) (batches.Entry, error) {
	return batches.Entry{}, store.ErrReadOnly
}
