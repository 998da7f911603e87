package mirror

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"example.com/jlq/internal/jsonl"
	"example.com/jlq/internal/remote"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// A batch ends at batchBytes or batchRecords. Each one costs a local destination an fsync.
const (
	batchBytes   = 4 << 20
	batchRecords = 32 << 10
)

// batch holds consecutive records, without their newlines.
type batch struct {
	data    []byte
	ends    []int // the end of each record in data
	records [][]byte
}

// copyRecords copies the records from l.next to end. It reads one batch while it stores
// the previous one. After a read error, it stores every record before the error.
func (l *link) copyRecords(ctx context.Context, end uint64) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	full, free := make(chan *batch), make(chan *batch, 2)
	free <- new(batch)
	free <- new(batch)
	var readErr, err error
	go func(from uint64) {
		defer close(full)
		readErr = l.readBatches(ctx, from, end, free, full)
	}(l.next)
	for b := range full {
		if err == nil {
			if err = l.store(ctx, b, end); err != nil {
				cancel()
			}
		}
		free <- b
	}
	return cmp.Or(err, readErr)
}

// readBatches fills batches from free with the records in [from, end), and sends them to full.
func (l *link) readBatches(ctx context.Context, from, end uint64, free <-chan *batch, full chan<- *batch) error {
	most := batchRecords
	if l.cluster != nil {
		most = remote.MaxBatch
	}
	most = cmp.Or(l.batch, most)
	var b *batch
	send := func() {
		if b != nil {
			full <- b
			b = nil
		}
	}
	defer send()
	for block, err := range l.source.View(ctx, reader.ViewOptions{}).Blocks(from, end) {
		if err != nil {
			return err
		}
		if block.First != from {
			return changed(l.source, from)
		}
		// A record with a newline would shift every later offset.
		if lines := bytes.Count(block.Data[:len(block.Data)-1], []byte{'\n'}) + 1; lines != block.Count {
			return fmt.Errorf("%s: one of the %d records from offset %d cannot be copied: %w", l.from, block.Count, from, jsonl.ErrNewline)
		}
		hasNUL := bytes.IndexByte(block.Data, 0) >= 0
		for line := range bytes.Lines(block.Data) {
			record := bytes.TrimSuffix(line, []byte{'\n'})
			// Recovery takes NUL bytes for a torn write, so no partition can hold them.
			if hasNUL && bytes.IndexByte(record, 0) >= 0 {
				return fmt.Errorf("%s: record %d cannot be copied: %w; the earlier records are stored; run 'jlq verify' on the source", l.from, from, jsonl.ErrNUL)
			}
			if l.cluster != nil && len(record) > l.limit {
				return fmt.Errorf("%s: record %d cannot be copied: %w: it has %d bytes, and the server's max_payload allows %d; the earlier records are stored; raise max_payload and run the mirror again",
					l.from, from, partition.ErrTooLarge, len(record), l.limit)
			}
			if b == nil {
				b = <-free
				b.data, b.ends = b.data[:0], b.ends[:0]
			}
			b.data = append(b.data, record...)
			b.ends = append(b.ends, len(b.data))
			if from++; len(b.ends) == most || len(b.data) >= batchBytes {
				send()
			}
		}
	}
	if from != end {
		return changed(l.source, from)
	}
	return nil
}

// store appends a batch at l.next. end is the next offset of the source.
func (l *link) store(ctx context.Context, b *batch, end uint64) (err error) {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	b.records = b.records[:0]
	begin, longest := 0, 0
	for _, end := range b.ends {
		b.records = append(b.records, b.data[begin:end])
		begin, longest = end, max(longest, end-begin)
	}
	if l.cluster != nil {
		expect := l.next
		var stored int
		if _, stored, err = l.cluster.Append(&expect, b.records); err != nil && stored > 0 {
			sum := sha256.Sum256(b.records[stored-1])
			l.next, l.last = l.next+uint64(stored), sum[:]
			l.advance(l.number, position{l.next, end}, stored, b.ends[stored-1]+stored)
		}
	} else {
		// partition.json stores the limit, and a higher one slows recovery. So it is
		// raised only for a record that needs it.
		if longest > l.limit {
			err, l.local = l.local.Close(), nil
			if err == nil {
				err = l.openLocal(l.start, longest)
			}
		}
		if err == nil {
			err = l.local.AppendAt(l.next, b.records...)
		}
	}
	if _, conflict := errors.AsType[*partition.ConflictError](err); conflict || errors.Is(err, remote.ErrConflict) {
		return diverged(l.from, l.to, "another writer appended to it at offset %d", l.next)
	} else if err != nil {
		return fmt.Errorf("%s: cannot store the records from offset %d: %w; the earlier records are stored; run the mirror again to resume", l.to, l.next, err)
	}
	sum := sha256.Sum256(b.records[len(b.records)-1])
	l.next, l.last = l.next+uint64(len(b.records)), sum[:]
	l.advance(l.number, position{l.next, end}, len(b.records), len(b.data)+len(b.records))
	return nil
}
