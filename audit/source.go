package audit

import (
	"bytes"
	"context"
	"io"
	"math"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/writer"
)

// source reads the records of one partition.
type source interface {
	// unreadable is [store.Archive.Unreadable].
	unreadable(ctx context.Context) (*store.Damage, error)
	// scan makes the ordinary checks for s, and passes every line to sink.
	scan(ctx context.Context, s *scanner, sink lineSink) error
	// locate sets the file and byte range of changes, which are in the order of their lines.
	locate(ctx context.Context, changes []change) error
}

// lineSink receives the leaf hashes of the lines of a log.
type lineSink struct {
	segment func(base uint64) error // announces that the following lines have offsets from base on
	// leaves receives the concatenated hashes of the next lines, and the indexes of the blank lines among them. It may
	// modify the hashes, but must not retain them.
	leaves func(hashes []byte, blanks []int) error
}

func sourceOf(s *merkle.Storage) source {
	if s.Archive != nil {
		return objectSource{s.Archive}
	}
	return fileSource{s.Files}
}

// fileSource is a partition directory.
type fileSource struct{ segment.Set }

func (fileSource) unreadable(context.Context) (*store.Damage, error) { return nil, nil }

// writerGrace can be short, because an unfinished append is only a note.
const writerGrace = 2 * time.Millisecond

func (f fileSource) scan(ctx context.Context, s *scanner, sink lineSink) error {
	enter := func(h *segment.Handle, active bool) (from, to int64, err error) {
		if err := sink.segment(h.Base); err != nil {
			return 0, 0, err
		}
		return s.enter(h, active)
	}
	limit := writer.Options{MaxRecordBytes: s.v.opts.MaxRecordBytes}.BatchBytes() - 1
	log := integrity.Log{Set: f.Set, MaxLine: int(min(limit, math.MaxInt)), Strict: true, Grace: writerGrace, Progress: s.progress,
		Observer: &integrity.Observer{Segment: enter, Leaves: sink.leaves},
		Warn:     func(string) {}} // the only warning is about what a repair would accept
	return log.Verify(ctx, (*integrity.Totals)(&s.v.Totals), s.report)
}

func (f fileSource) locate(ctx context.Context, changes []change) error {
	for len(changes) > 0 {
		n := 1
		for n < len(changes) && changes[n].base == changes[0].base {
			n++
		}
		if err := f.locateInSegment(ctx, changes[:n]); err != nil {
			return err
		}
		changes = changes[n:]
	}
	return nil
}

func (f fileSource) locateInSegment(ctx context.Context, changes []change) error {
	offset := changes[0].base
	h, err := f.Open(f.Pair(offset))
	if err != nil {
		return err
	}
	defer h.Close() // it was only read
	lines := segment.NewScanner(segment.Stepped(h.Rec, func(int64) error { return context.Cause(ctx) }), 0, h.RecInfo.Size, 0)
	for _, c := range changes {
		c.Path = h.Path()
		for ; offset < c.lines.To; offset++ {
			var l segment.Line
			if err := lines.Scan(&l); err == io.EOF || segment.Undecodable(err) != nil {
				return nil // the findings stand without their positions
			} else if err != nil {
				return err
			}
			if offset == c.lines.From {
				c.Position = l.Start
			}
			if offset >= c.lines.From {
				c.Length = l.End - c.Position
			}
		}
	}
	return nil
}

// objectSource is a partition in object storage.
type objectSource struct{ store.Archive }

func (o objectSource) unreadable(ctx context.Context) (*store.Damage, error) {
	return o.Unreadable(ctx)
}

func (o objectSource) scan(ctx context.Context, s *scanner, sink lineSink) error {
	var hashes []byte
	next := uint64(math.MaxUint64)
	return integrity.VerifyArchive(ctx, o.Archive, (*integrity.Totals)(&s.v.Totals), s.progress, func(first uint64, lines []byte) error {
		if first != next {
			if err := sink.segment(first); err != nil {
				return err
			}
		}
		hashes, next = hashes[:0], first
		var blanks []int
		for line := range bytes.Lines(lines) {
			line = line[:len(line)-1]
			if erasure.IsBlank(line) {
				blanks = append(blanks, int(next-first))
			}
			hash := tlog.RecordHash(line)
			hashes, next = append(hashes, hash[:]...), next+1
		}
		return sink.leaves(hashes, blanks)
	}, s.report)
}

// locate does nothing, because a record in an object has no byte position.
func (objectSource) locate(context.Context, []change) error { return nil }
