package mirror

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/partition"
)

// batch holds consecutive records that are stored together. It ends at the limits of the destination, but not within a
// keyed batch of the source. That depends only on the records and their keys, so reading them twice gives the same batches.
type batch struct {
	first   uint64   // the offset of the first record
	lines   []byte   // the records, each with its newline
	ends    []int    // the position in lines after each newline
	records [][]byte // the lines without their newlines; set when the batch is stored
	readErr error    // the read error that ended the batch early, if any

	// inherited holds the erasures that the source only remembers, and that were applied to lines.
	inherited *erasure.List
}

func (b *batch) next() uint64 { return b.first + uint64(len(b.ends)) }

// batches reads the records of the source from l.next to end, verifies their checksums, and passes
// them to do in batches. It reads one batch while do handles the previous one. After a read error,
// do still receives every record before the error. If digests describes the batches of an earlier
// pass, the new batches end at the same offsets.
//
// If the destination is empty, the first batch starts after the records that retention has
// dropped. There is no batch if it has dropped all of them.
func (l *link) batches(ctx context.Context, end uint64, digests []batchDigest, do func(*batch) error) error {
	from, skip := l.next, l.empty()
	if skip {
		from = max(from, l.readable)
	}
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
		readErr = l.readBatches(ctx, from, end, skip, digests, free, full)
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

// readBatches takes empty batches from the channel free, fills them with the records in [from, end), and sends them to
// the channel full. If skip is set, it passes over trimmed records until it has sent a batch. digests describes the
// batches of an earlier pass, if any, and a new batch ends wherever one of those ended.
func (l *link) readBatches(ctx context.Context, from, end uint64, skip bool, digests []batchDigest, free <-chan *batch, full chan<- *batch) (err error) {
	log, limit := l.source, l.to.MaxBytes()
	most := cmp.Or(l.batch, l.to.batchRecords)
	var b *batch
	send := func() {
		if b != nil && len(b.ends) > 0 {
			b.readErr = err
			full <- b
			b, skip = nil, false
		}
	}
	defer send()
	for c := range log.scan(ctx, from, end) {
		if skip && trimmed(c) {
			from = c.next
			if b != nil {
				b.first, b.lines, b.ends = from, b.lines[:0], b.ends[:0]
				digests = digestsAfter(digests, from)
			}
			continue
		}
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
				return fmt.Errorf("%s: record %d cannot be copied: %w: it has %d bytes, and %s allows %d%s",
					log.at, from, partition.ErrTooLarge, len(record), l.to.limitOwner, limit, l.to.raiseLimit)
			}
			if b == nil {
				b = <-free
				b.first, b.lines, b.ends = from, b.lines[:0], b.ends[:0]
				digests = digestsAfter(digests, from)
			}
			b.lines = append(append(b.lines, record...), '\n')
			b.ends = append(b.ends, len(b.lines))
			from++
			complete := (len(b.ends) >= most || len(b.lines) >= l.to.batchBytes) && !l.keys.splits(from)
			if complete || len(digests) > 0 && from == digests[0].next {
				send()
			}
		}
	}
	return nil
}

// empty reports whether the destination holds no records. Its start can then still move.
func (l *link) empty() bool { return l.start == l.next }

// skipTo moves the start of an empty destination to offset, because the source has dropped the
// records before it. It does nothing if the destination has reached offset.
func (l *link) skipTo(ctx context.Context, offset uint64) error {
	if offset <= l.next {
		return nil
	}
	if err := l.to.moveStart(ctx, l, offset); err != nil {
		return err
	}
	message := "records were trimmed before they were copied, so the copy starts after them"
	if l.readable > l.next {
		message = "the copy omits " + l.skipReason
	}
	l.Logger.Warn(message, "log", l.from.String(), "offset", l.next, "records", offset-l.next)
	l.start, l.next, l.lastCheck = offset, offset, ""
	l.report(0, 0)
	return nil
}

// copyUnsigned copies the records below offset end, without checking them against a checkpoint.
func (l *link) copyUnsigned(ctx context.Context, end uint64) error {
	err := l.batches(ctx, end, nil, func(b *batch) error {
		if err := l.skipTo(ctx, b.first); err != nil {
			return err
		}
		return l.store(ctx, b, nil)
	})
	if err == nil && l.empty() {
		err = l.skipTo(ctx, end)
	}
	return err
}

// store appends a batch to the destination at l.next. c is the checkpoint that signs its records,
// or nil.
func (l *link) store(ctx context.Context, b *batch, c *merkle.Checkpoint) error {
	if err := l.confirmSource(ctx); err != nil {
		return err
	}
	if err := l.unmarkCopy(); err != nil {
		return err
	}
	l.eraseRemembered(b, c)
	if err := l.listErased(ctx, b); err != nil {
		return err
	}
	b.records = b.records[:0]
	begin := 0
	for _, end := range b.ends {
		b.records = append(b.records, b.lines[begin:end-1])
		begin = end
	}
	for done, begin := 0, 0; done < len(b.records); {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		stored, err := l.to.append(ctx, l, b.lines[begin:], b.records[done:], c)
		if stored > 0 {
			done += stored
			end := b.ends[done-1]
			l.next += uint64(stored)
			l.lastCheck = position.Check(b.records[done-1])
			if b.inherited.Changes(l.next-1, l.next) { // The source still has the original, so this hash would not match.
				l.lastCheck = ""
			}
			l.countErased(b.inherited, l.next-uint64(stored), l.next)
			l.report(stored, end-begin)
			begin = end
		}
		if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
			return context.Cause(ctx)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// notStored returns the error for an append that failed with err at offset. It returns nil if err is nil.
func (l *link) notStored(offset uint64, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, partition.ErrReplaced), errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s: cannot store the records from offset %d: %w", l.to, offset, err)
	}
	return fmt.Errorf("%s: cannot store the records from offset %d: %w; the earlier records are stored; run the mirror again to resume", l.to, offset, err)
}

// otherWriter returns the error for a destination in which another writer has taken offset.
func (l *link) otherWriter(offset uint64) error {
	return diverged(l.from, l.to, "another writer appended to it at offset %d", offset)
}
