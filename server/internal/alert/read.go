package alert

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

// positions returns where reading continues in each partition.
func (p *progress) positions() position.Set {
	at, err := position.ParseSet(p.Cursor)
	if err != nil { // release 0.3.0 stores only offsets
		at = position.Set{}
		for n, offset := range p.Offsets {
			at[n] = position.Position{Offset: offset}
		}
	}
	return at
}

// readPartitions passes one step of new matches to each, or skips to the end. It reads another
// history from its start, because a missed match is worse than a repeated one.
func (p *progress) readPartitions(ctx context.Context, l Log, s *query.Source, q query.Query, skip bool, each func(*query.Record) error) error {
	at := p.positions()
	p.Behind = false
	for _, e := range l.Partitions {
		log, err := inspect.PartitionLog(s, e.Partition)
		if err != nil {
			return err
		}
		saved, known := at[e.Partition]
		if skip {
			saved, known = position.Position{Offset: e.Next}, false
		}
		result, err := private.Of(log).Resume(ctx, saved)
		if err != nil {
			return err
		}
		from, end := result.At(), min(e.Next, result.Now.Next)
		if result.Diverged() {
			warn(&q, notice.New(notice.RecordsMissed, log.Path(), fmt.Errorf("%w; an alert rule reads it from its start", result.Err(log.Path()))))
		} else if known && result.Verdict == position.Trimmed {
			warn(&q, notice.Newf(notice.RecordsTrimmed, log.Path(), "offsets %d to %d were trimmed before an alert rule read them", saved.Offset, from.Offset-1))
		}

		to := from
		if from.Offset < end {
			to.Offset = min(end, from.Offset+1+uint64(float64(stepBytes)*float64(e.Next-e.Start)/float64(e.Bytes+1)))
			to.Check, err = private.Of(log).CheckBefore(to.Offset)
			if err != nil {
				return err
			}
			q.Range = query.Range{From: query.Bound{Kind: query.AtOffset, N: from.Offset}, To: query.Bound{Kind: query.AtOffset, N: to.Offset}}
			q.Range.Partition = &topic.ID{Topic: l.Topic, Partition: e.Partition}
			if _, err := s.Run(ctx, &q, each); err != nil {
				return err
			}
		}
		at[e.Partition] = to
		p.Behind = p.Behind || to.Offset < end
	}
	p.Cursor, p.Offsets = at.String(), nil
	return nil
}

func warn(q *query.Query, n *notice.Notice) {
	q.Notify(query.Event{Kind: query.Warning, Path: n.Log, Err: n})
}

// readFile is readPartitions for a plain file. It finishes a rotated file before it starts the next.
// path is the newest file of the log called name.
func (p *progress) readFile(ctx context.Context, name, path string, framed bool, q *query.Query, skip bool, each func(*query.Record) error) (err error) {
	if skip {
		p.Behind = false
		return p.moveTo(rotation.EndOf(vfs.OS, path))
	}
	saved := p.File
	saved.Byte = p.Byte
	if saved == (rotation.Position{}) {
		if saved, err = rotation.StartOf(vfs.OS, path); err != nil {
			return err
		}
	}
	if base := filepath.Base(name); rotation.Holds(filepath.Base(path), base) {
		path = filepath.Join(filepath.Dir(path), base) // even the newest file has a date or number
	}
	w, err := rotation.Resume(vfs.OS, path, saved, rotation.Options{Restart: true, Notify: func(n *notice.Notice) { warn(q, n) }})
	if err != nil {
		return err
	}
	defer w.Close() // read-only

	var opts *query.Options
	if !framed {
		opts = &query.Options{Framing: query.Lines}
	}
	at := w.Start()
	for step := rotation.Again; step == rotation.Again; {
		lines, more, err := readStep(w.File(), at)
		if err != nil {
			return err
		}
		s, err := query.FromReader(path, bytes.NewReader(lines), opts)
		if err != nil {
			return err
		}
		_, err = s.Run(ctx, q, each)
		if err = errors.Join(err, s.Close()); err != nil {
			return err
		}
		at += int64(len(lines))
		p.Behind = more
		if more {
			break
		}
		if step, err = w.Next(at); err != nil {
			return err
		} else if step == rotation.Moved {
			at, p.Behind = w.Start(), true
		}
	}
	return p.moveTo(w.Position(at))
}

// moveTo stores a position in a file, and its byte under a key of its own, as the state file has it.
func (p *progress) moveTo(at rotation.Position, err error) error {
	p.Byte, at.Byte = at.Byte, 0
	p.File = at
	return err
}

// readStep returns about stepBytes of whole lines from a byte of a file. A line that exceeds
// the limit is cut, and so is not JSON.
func readStep(file io.ReaderAt, at int64) (lines []byte, more bool, err error) {
	const limit = 64 << 20
	r := io.NewSectionReader(file, at, limit)
	if lines, err = io.ReadAll(io.LimitReader(r, int64(stepBytes))); err != nil {
		return nil, false, err
	}
	rest, err := bufio.NewReader(r).ReadBytes('\n')
	lines = append(lines, rest...)
	switch {
	case err == nil, len(lines) == limit:
		return lines, true, nil
	case err == io.EOF:
		return lines[:bytes.LastIndexByte(lines, '\n')+1], false, nil
	}
	return nil, false, err
}
