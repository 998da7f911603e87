// Package workload defines the five workloads of the Haskell queue that jlq
// descends from: write, read, three concurrent reads, write then read, and read
// while writing. The bench package and "jlq bench" both time these functions.
// [Bench] also measures reads of an existing log against each [Baseline].
//
// It must not import testing, which would be linked into the command.
package workload

import (
	"context"
	"errors"
	"sync"

	"example.com/jlq/partition"
)

// The size of the original workloads.
const (
	Count       = 10_000 // records
	RecordBytes = 11     // without the newline
	Readers     = 3      // in the concurrent read
)

// Records returns the original records. The first is "lorem ipsum". Each later
// one has every byte incremented, with '#' following DEL. They are not JSON.
func Records() [][]byte {
	records := [][]byte{[]byte("lorem ipsum")}
	for len(records) < Count {
		next := make([]byte, RecordBytes)
		for i, c := range records[len(records)-1] {
			next[i] = c + 1
			if c == 0x7f {
				next[i] = '#'
			}
		}
		records = append(records, next)
	}
	return records
}

// Appender is a log that can be written.
type Appender interface {
	// Append stores one or more records. It does not keep the slices.
	Append(batch [][]byte) error
}

// Store is a log that can run all five workloads. It must be safe for one writer
// and concurrent readers. A record is valid only during the call to each.
type Store interface {
	Appender
	// Scan calls each for every record, in order.
	Scan(each func(record []byte)) error
	// Follow calls each for the first n records, waiting for them as needed.
	Follow(n int, each func(record []byte)) error
}

// Write appends records in batches of the given size. The original size is 1.
func Write(log Appender, records [][]byte, size int) error {
	for from := 0; from < len(records); from += size {
		if err := log.Append(records[from:min(from+size, len(records))]); err != nil {
			return err
		}
	}
	return nil
}

// Read scans the whole store once for each reader, concurrently.
func Read(s Store, readers ...func(record []byte)) error {
	errs := make([]error, len(readers))
	var wg sync.WaitGroup
	for i, each := range readers {
		wg.Go(func() { errs[i] = s.Scan(each) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// Series appends records one at a time and then reads them.
func Series(s Store, records [][]byte, each func(record []byte)) error {
	if err := Write(s, records, 1); err != nil {
		return err
	}
	return s.Scan(each)
}

// Parallel appends records one at a time while another goroutine reads them.
// If an append fails, that goroutine runs until the caller closes the store.
func Parallel(s Store, records [][]byte, each func(record []byte)) error {
	followed := make(chan error, 1)
	go func() { followed <- s.Follow(len(records), each) }()
	if err := Write(s, records, 1); err != nil {
		return err
	}
	return <-followed
}

// Log adapts a partition to [Store].
type Log struct{ *partition.Partition }

// Append implements Appender. A single record uses Partition.Append.
func (s Log) Append(batch [][]byte) (err error) {
	if len(batch) == 1 {
		_, err = s.Partition.Append(batch[0])
	} else {
		_, err = s.AppendBatch(batch)
	}
	return err
}

// Scan implements Store.
func (s Log) Scan(each func([]byte)) error {
	for record, err := range s.Records(0) {
		if err != nil {
			return err
		}
		each(record.Data)
	}
	return nil
}

// Follow implements Store.
func (s Log) Follow(n int, each func([]byte)) error {
	for record, err := range s.Partition.Follow(context.Background(), 0) {
		if err != nil {
			return err
		}
		each(record.Data)
		if record.Offset+1 >= uint64(n) {
			break
		}
	}
	return nil
}
