package projection

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"example.com/jlq/erase"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/partition"
	"example.com/jlq/query"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type entry struct{ N int }

// total is the state of most tests. Chain depends on the order and the offsets of the entries.
type total struct {
	Sum   int
	Chain uint64
}

func add(t *total, offset uint64, e entry) error {
	t.Sum += e.N
	t.Chain = t.Chain*1099511628211 + offset<<32 + uint64(e.N)
	return nil
}

// model returns the state after entries with the given amounts. An amount of 0 stands for an omitted record.
func model(amounts ...int) (t total) {
	for offset, n := range amounts {
		if n != 0 {
			_ = add(&t, uint64(offset), entry{n}) // It never fails.
		}
	}
	return t
}

func lines(amounts ...int) (records [][]byte) {
	for _, n := range amounts {
		records = append(records, fmt.Appendf(nil, `{"n":%d}`, n))
	}
	return records
}

// service is a log with one record in each segment, and the settings of its projection.
type service struct {
	*testing.T
	fs            vfs.FS
	log, snapshot string
	opts          Options

	mu       sync.Mutex
	warnings bytes.Buffer
	applied  int // how often apply was called
}

func newService(t *testing.T, amounts ...int) *service {
	s := serviceIn(t, nosync.FS, t.TempDir())
	s.append(amounts...)
	return s
}

func serviceIn(t *testing.T, fsys vfs.FS, dir string) *service {
	return &service{T: t, fs: fsys, log: filepath.Join(dir, "ledger"), snapshot: filepath.Join(dir, "state", "new", "total.json")}
}

func (s *service) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.warnings.Write(p)
}

func (s *service) warned() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.warnings.String()
}

func (s *service) options() *Options {
	o := s.opts
	o.FS, o.Logger = s.fs, slog.New(slog.NewTextHandler(s, nil))
	return &o
}

func (s *service) write(change func(*partition.Partition) error) {
	s.Helper()
	w, err := partition.Open(s.log, &partition.Options{FS: s.fs, SegmentRecords: 1})
	require.NoError(s, err)
	require.NoError(s, change(w))
	require.NoError(s, w.Close())
}

func (s *service) append(amounts ...int) {
	s.Helper()
	s.appendLines(lines(amounts...)...)
}

func (s *service) appendLines(records ...[]byte) {
	s.Helper()
	s.write(func(w *partition.Partition) error {
		_, err := w.AppendBatch(records)
		return err
	})
}

// trim drops the records below an offset, as far as the groups allow that, and returns the new start of the log.
func (s *service) trim(before uint64, force bool) (start uint64) {
	s.Helper()
	s.write(func(w *partition.Partition) error {
		_, err := w.ApplyTrim(partition.TrimPolicy{Before: before, Force: force})
		start, _ = w.Bounds()
		return err
	})
	return start
}

func (s *service) erase(offsets string) {
	s.Helper()
	r, err := query.ParseRange(offsets, time.Now())
	require.NoError(s, err)
	_, err = erase.Run(s.Context(), s.log, erase.Selection{Ranges: []query.Range{r}}, &erase.Options{Execute: true})
	require.NoError(s, err)
}

// backup copies the log, and returns a function that puts the copy in its place.
func (s *service) backup() (restore func()) {
	older := filepath.Join(s.TempDir(), "older")
	require.NoError(s, os.CopyFS(older, os.DirFS(s.log)))
	return func() {
		require.NoError(s, os.Rename(s.log, older+".replaced"))
		require.NoError(s, os.Rename(older, s.log))
	}
}

func (s *service) tryOpen() (*Projection[total], error) {
	s.applied = 0
	return Open(s.log, s.snapshot, func(t *total, offset uint64, e entry) error {
		s.applied++
		return add(t, offset, e)
	}, s.options())
}

func (s *service) open() *Projection[total] {
	s.Helper()
	p, err := s.tryOpen()
	require.NoError(s, err)
	s.Cleanup(func() { p.Close() })
	return p
}

// requireState requires that p catches up with a log of the given amounts.
func (s *service) requireState(p *Projection[total], amounts ...int) {
	s.Helper()
	require.NoError(s, p.Wait(patient(s.T), uint64(len(amounts))))
	require.NoError(s, p.View(func(got *total, next uint64) {
		require.Equal(s, model(amounts...), *got)
		require.EqualValues(s, len(amounts), next)
	}))
}

// run opens a projection, requires the state of the given amounts, and closes it. It returns how many records it applied.
func (s *service) run(amounts ...int) int {
	s.Helper()
	p := s.open()
	s.requireState(p, amounts...)
	require.NoError(s, p.Close())
	return s.applied
}

// patient returns a context that ends only if a test hangs.
func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}
