package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"example.com/jlq/internal/workload"
	"example.com/jlq/partition"
)

// originalWorkload is one of the workloads that bench runs without a LOG.
type originalWorkload struct {
	name    string
	readers int
	filled  bool // the records are written before the clock starts
	run     func(s workload.Store, readers ...func([]byte)) error
}

func (c *benchCommand) benchOriginal(ctx context.Context) error {
	records := workload.Records()
	for _, w := range []originalWorkload{
		{"write", 0, false, func(s workload.Store, _ ...func([]byte)) error { return workload.Write(s, records, 1) }},
		{"read", 1, true, workload.Read},
		{"read-3", workload.Readers, true, workload.Read},
		{"write-then-read", 1, false, func(s workload.Store, r ...func([]byte)) error { return workload.Series(s, records, r[0]) }},
		{"write-while-read", 1, false, func(s workload.Store, r ...func([]byte)) error { return workload.Parallel(s, records, r[0]) }},
	} {
		n := len(records) * max(w.readers, 1)
		r := benchResult{Workload: w.name, Readers: w.readers, Records: uint64(n), Bytes: int64(n) * (workload.RecordBytes + 1)}
		if err := c.measure(ctx, r, func() (time.Duration, error) { return w.once(records) }); err != nil {
			return err
		}
	}
	return nil
}

// once runs the workload on a new temporary log.
func (w originalWorkload) once(records [][]byte) (took time.Duration, err error) {
	dir, err := os.MkdirTemp("", "jlq-bench-")
	if err != nil {
		return 0, &usageError{err, "set TMPDIR to a writable directory"}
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
	if took, err = timed(func() error { return w.run(workload.Log{Partition: p}, readers...) })(); err != nil {
		return 0, err
	}
	for _, s := range seen {
		if s.records != len(records) {
			return 0, fmt.Errorf("bench: %s read %d of %d records", w.name, s.records, len(records))
		}
	}
	return took, nil
}
