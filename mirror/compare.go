package mirror

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"

	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// overlap is the number of records that are compared before a copy resumes.
const overlap = 1000

// compare loads the state of the destination, and checks that it is an earlier state of the
// source. Unless recovered is set, the destination may have records that are not published.
func (l *link) compare(ctx context.Context, recovered bool) error {
	dest, err := l.read(l.to, false)
	if err != nil {
		return err
	}
	defer dest.Close() // it was only read
	if l.signed, err = l.to.checkpoint(); err != nil {
		return err
	}
	if _, _, err := l.sourceCheckpoint(); err != nil {
		return err
	}
	for {
		if l.start, l.next, err = dest.Bounds(ctx); err != nil {
			return err
		}
		if !recovered {
			if lines, _, err := dest.Behind(); err != nil || lines > 0 || l.empty() {
				return err
			}
		}
		start, end, err := l.bounds(ctx)
		if err != nil {
			return err
		}
		first := max(start, l.start, l.next-min(l.next, overlap))
		until := max(first, min(end, l.next))
		want, err := digests(ctx, l.source, first, until)
		var got [][sha256.Size]byte
		if err == nil {
			got, err = digests(ctx, dest, first, until)
		}
		if gone, ok := errors.AsType[*partition.RangeError](err); ok && gone.Start > first {
			continue // retention trimmed one of the logs
		} else if err != nil {
			return err
		}
		for i := range want {
			if got[i] != want[i] {
				return l.differs(ctx, first+uint64(i))
			}
		}
		if l.last = nil; len(got) > 0 && until == l.next {
			l.last = got[len(got)-1][:]
		}
		if !l.empty() {
			l.hasRecords.Store(true)
		}
		// Retention leaves no record to compare if it follows a copy closely. The source then has its group.
		if recovered && len(got) == 0 && !l.empty() && l.to.Can(store.Archival) && l.signed == nil && !l.held && !l.started.Load() {
			l.warnOnce("the source has dropped every record of the copy, and has no group of this mirror, so nothing shows that it is the same log", "log", l.from.String(), "copy", l.to.String())
		}
		if recovered {
			l.advance(l.number, position{l.next, max(end, l.next), l.next}, 0, 0)
		}
		return nil
	}
}

// digests returns the SHA-256 of each record in [from, to).
func digests(ctx context.Context, log *openLog, from, to uint64) (sums [][sha256.Size]byte, err error) {
	if from == to {
		return nil, nil
	}
	for block, err := range log.Blocks(from, to) {
		if err != nil {
			return nil, err
		}
		for line := range bytes.Lines(block.Data) {
			sums = append(sums, sha256.Sum256(bytes.TrimSuffix(line, []byte{'\n'})))
		}
	}
	if uint64(len(sums)) != to-from {
		return nil, log.omitted(ctx, from)
	}
	return sums, nil
}

func changed(log *openLog, offset uint64) error {
	return fmt.Errorf("%s: the records from offset %d on changed while they were read; run the mirror again", log.at, offset)
}

// differs returns the error for a record that is not the same in both logs. If one of them
// fails its checksum there, it is damaged, and restoring it is enough.
func (l *link) differs(ctx context.Context, offset uint64) error {
	for _, e := range []end{l.from, l.to} {
		log, err := l.read(e, false)
		if err != nil {
			return err
		}
		defer log.Close() // it was only read
		for c := range log.scan(ctx, offset, offset+1) {
			if isDamage(c.err) {
				return log.damaged(c.err)
			}
		}
	}
	return diverged(l.from, l.to, "the records at offset %d differ", offset)
}

func (l *link) gap(start uint64) error {
	return diverged(l.from, l.to, "its next offset is %d, but the source was trimmed to offset %d", l.next, start)
}

// bounds returns the bounds of the source, and checks that they contain l.next. An empty
// destination may also be before them.
func (l *link) bounds(ctx context.Context) (start, end uint64, err error) {
	if start, end, err = l.source.Bounds(ctx); err != nil {
		return 0, 0, err
	}
	if l.next < start && !l.empty() {
		return 0, 0, l.gap(start)
	}
	if l.next <= end {
		return start, end, nil
	}
	if err := l.source.CheckEnd(); err != nil {
		return 0, 0, l.source.damaged(err)
	}
	if l.source.plain {
		// A copy that did not follow may have taken a last line that still lacks its newline.
		all, err := l.read(l.from, false)
		if err != nil {
			return 0, 0, err
		}
		defer all.Close() // it was only read
		if _, next, err := all.Bounds(ctx); err != nil || next >= l.next {
			return start, end, err
		}
	} else if lines, _, err := l.source.Behind(); err != nil {
		return 0, 0, err
	} else if end+lines >= l.next {
		return 0, 0, fmt.Errorf("%s: a crash left the records from offset %d on without index entries; run 'jlq repair' on it, or start its writer", l.from, end)
	}
	return 0, 0, diverged(l.from, l.to, "its next offset is %d, but that of the source is only %d", l.next, end)
}

// compareLast checks that the source still has the last record of the destination.
func (l *link) compareLast(ctx context.Context) error {
	if l.last == nil {
		return l.compare(ctx, true)
	}
	sums, err := digests(ctx, l.source, l.next-1, l.next)
	if _, trimmed := errors.AsType[*partition.RangeError](err); trimmed {
		return nil
	}
	if err == nil && !bytes.Equal(sums[0][:], l.last) {
		return l.differs(ctx, l.next-1)
	}
	return err
}

// scanBoth scans the records [from, end) of the source and of dest, and yields chunks that
// have the same range.
func (l *link) scanBoth(ctx context.Context, dest *openLog, from, end uint64) iter.Seq2[chunk, chunk] {
	return func(yield func(source, dest chunk) bool) {
		pull, stop := iter.Pull(dest.scan(ctx, from, end))
		defer stop()
		var b chunk
		for a := range l.source.scan(ctx, from, end) {
			for a.first < a.next {
				if b.first == b.next {
					b, _ = pull() // both scans cover the whole range
				}
				first, next := a.first, min(a.next, b.next)
				if !yield(chunk{first, next, a.cut(next), a.err}, chunk{first, next, b.cut(next), b.err}) {
					return
				}
			}
		}
	}
}

// differences yields the offset of each record that differs between two chunks of the same
// range. It yields nothing if one of them is unreadable.
func differences(a, b chunk) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		if a.lines == nil || b.lines == nil || bytes.Equal(a.lines, b.lines) {
			return
		}
		for offset := a.first; offset < a.next; offset++ {
			if !bytes.Equal(bytes.TrimSuffix(a.cut(offset+1), newline), bytes.TrimSuffix(b.cut(offset+1), newline)) && !yield(offset) {
				return
			}
		}
	}
}
