package workload

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"example.com/jlq/partition"
)

// originalWorkload is one of the workloads of [Bench.Builtin].
type originalWorkload struct {
	name    string
	readers int
	filled  bool // the log is filled with the records before the clock starts
	run     func(s Store, readers ...func([]byte)) error
}

// Builtin measures the five original workloads, each on a new log in the default
// directory for temporary files.
func (b *Bench) Builtin(ctx context.Context) error {
	records := Records()
	for _, w := range []originalWorkload{
		{"write", 0, false, func(s Store, _ ...func([]byte)) error { return Write(s, records, 1) }},
		{"read", 1, true, Read},
		{"read-3", Readers, true, Read},
		{"write-then-read", 1, false, func(s Store, r ...func([]byte)) error { return Series(s, records, r[0]) }},
		{"write-while-read", 1, false, func(s Store, r ...func([]byte)) error { return Parallel(s, records, r[0]) }},
	} {
		n := len(records) * max(w.readers, 1)
		r := Result{Workload: w.name, Readers: w.readers, Records: uint64(n), Bytes: int64(n) * (RecordBytes + 1)}
		if err := b.measure(ctx, r, func() (time.Duration, error) { return w.once(records) }); err != nil {
			return err
		}
	}
	return nil
}

// once runs the workload on a new temporary log.
func (w originalWorkload) once(records [][]byte) (took time.Duration, err error) {
	dir, err := os.MkdirTemp("", "jlq-bench-")
	if err != nil {
		return 0, fmt.Errorf("%w; set TMPDIR to a writable directory", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	// The log is private and temporary, so a network file system is harmless.
	p, err := partition.Open(dir, &partition.Options{Sync: partition.SyncOS, Validate: partition.Frame, AllowNetwork: true})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	if w.filled {
		if _, err := p.AppendBatch(records); err != nil {
			return 0, err
		}
	}

	seen := make([]struct {
		records int
		_       [128]byte // keeps the readers' counters in separate cache lines
	}, w.readers)
	readers := make([]func([]byte), w.readers)
	for i := range readers {
		readers[i] = func([]byte) { seen[i].records++ }
	}
	if took, err = timed(func() error { return w.run(Log{Partition: p}, readers...) })(); err != nil {
		return 0, err
	}
	for _, s := range seen {
		if s.records != len(records) {
			return 0, fmt.Errorf("bench: %s read %d of %d records", w.name, s.records, len(records))
		}
	}
	return took, nil
}
