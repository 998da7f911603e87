package mirror

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// A batch ends at batchBytes or batchRecords. Each one costs a local destination an fsync.
const (
	batchBytes   = 4 << 20
	batchRecords = 32 << 10
)

// batch holds consecutive records. The same records always make the same batches.
type batch struct {
	lines   []byte   // the records, each with its newline
	ends    []int    // the end of each line
	records [][]byte // slices of lines, for store
	cut     error    // the read error that ended the batch early, if any
}

// batches passes the records of log in [from, end) to do, after they have passed their
// checksums. It reads one batch while do handles the previous one. After a read error, do
// still receives every record before the error.
func (l *link) batches(ctx context.Context, log *openLog, from, end uint64, do func(*batch) error) error {
	if from >= end {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	full, free := make(chan *batch), make(chan *batch, 2)
	free <- new(batch)
	free <- new(batch)
	var readErr, err error
	go func() {
		defer close(full)
		readErr = l.readBatches(ctx, log, from, end, free, full)
	}()
	for b := range full {
		if err = cmp.Or(err, context.Cause(ctx)); err == nil {
			if err = do(b); err != nil {
				cancel()
			}
		}
		free <- b
	}
	return cmp.Or(err, readErr)
}

// readBatches fills batches from free with the records in [from, end), and sends them to full.
func (l *link) readBatches(ctx context.Context, log *openLog, from, end uint64, free <-chan *batch, full chan<- *batch) (err error) {
	most, limit := cmp.Or(l.batch, l.to.maxBatch()), l.to.MaxBytes()
	var b *batch
	send := func() {
		if b != nil {
			b.cut = err
			full <- b
			b = nil
		}
	}
	defer send()
	for c := range l.scan(ctx, log, from, end) {
		if c.err != nil {
			return log.damaged(c.err)
		}
		hasNUL := bytes.IndexByte(c.lines, 0) >= 0
		for line := range bytes.Lines(c.lines) {
			record := bytes.TrimSuffix(line, newline)
			// Recovery treats NUL bytes as a torn write, so no partition can hold them.
			if hasNUL && bytes.IndexByte(record, 0) >= 0 {
				return fmt.Errorf("%s: record %d cannot be copied: %w; run 'jlq verify' on the source", log.at, from, jsonl.ErrNUL)
			}
			if len(record) > limit {
				return fmt.Errorf("%s: record %d cannot be copied: %w: it has %d bytes, and the server's max_payload allows %d; raise max_payload and run the mirror again",
					log.at, from, partition.ErrTooLarge, len(record), limit)
			}
			if b == nil {
				b = <-free
				b.lines, b.ends = b.lines[:0], b.ends[:0]
			}
			b.lines = append(append(b.lines, record...), '\n')
			b.ends = append(b.ends, len(b.lines))
			if from++; len(b.ends) == most || len(b.lines) >= batchBytes {
				send()
			}
		}
	}
	return nil
}

// store appends a batch at l.next.
func (l *link) store(b *batch) error {
	b.records = b.records[:0]
	begin := 0
	for _, end := range b.ends {
		b.records, begin = append(b.records, b.lines[begin:end-1]), end
	}
	stored, err := l.to.append(l, b.records)
	if stored > 0 {
		sum := sha256.Sum256(b.records[stored-1])
		l.next, l.last = l.next+uint64(stored), sum[:]
		l.advance(l.number, position{l.next, l.end}, stored, b.ends[stored-1])
	}
	if _, conflict := errors.AsType[*partition.ConflictError](err); conflict || errors.Is(err, store.ErrConflict) {
		return diverged(l.from, l.to, "another writer appended to it at offset %d", l.next)
	} else if err != nil {
		return fmt.Errorf("%s: cannot store the records from offset %d: %w; the earlier records are stored; run the mirror again to resume", l.to, l.next, err)
	}
	return nil
}
