package partition

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/remote"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// remoteWriter appends to a log on a cluster. It holds no lock and buffers nothing.
type remoteWriter struct {
	p          *Partition
	maxPayload int // the largest record that the server accepts

	records, bytes, next atomic.Uint64 // what this process has stored, and the offset after it
}

// remoteBatchBytes keeps a batch well within the 128 MiB that the server queues for a stream.
const remoteBatchBytes = 32 << 20

// openRemote is Open for a URL.
func openRemote(loc store.Location, url string, o Options) (*Partition, error) {
	store, name, err := remote.Find(url)
	if err != nil {
		return nil, err
	}
	if o.hasSegmentLimit() || o.Retention.any() || o.Compress || o.SearchIndex || o.SigningKey != nil {
		return nil, remote.Error("open", url, fmt.Errorf("segments, retention, compression, search indexes and signing are %w", remote.ErrNeedsFiles))
	}
	p := &Partition{opts: o, loc: loc}
	p.log, err = reader.Open(url, o.reader())
	if errors.Is(err, fs.ErrNotExist) && !o.NoCreate && !strings.Contains(name, "/") { // only its topic creates a partition
		if _, err := remote.OpenOrCreate(url, 0); err != nil {
			return nil, err
		}
		p.recovery.Created = true
		p.log, err = reader.Open(url, o.reader())
	}
	if err != nil {
		return nil, err
	}
	p.place, p.remote = private.Of(p.log).Place(), &remoteWriter{p: p, maxPayload: store.MaxBytes()}
	// The records of a mirrored audit log are signed at their source.
	_, err = vfs.OS.Stat(remote.Join(url, filename.Checkpoint))
	if p.audited.Store(err == nil); ignoreMissing(err) != nil {
		return nil, errors.Join(err, p.log.Close())
	}
	return p, nil
}

// appendConsecutive implements AppendBatch and AppendAt.
func (w *remoteWriter) appendConsecutive(expect *uint64, data [][]byte) (first uint64, err error) {
	found := false
	err = w.append(expect, data, true, func(at uint64, _ int) {
		if !found {
			first, found = at, true
		}
	})
	if err == nil && !found { // as in a local log, an empty batch gets the next offset
		if _, first, err = w.p.log.Bounds(context.Background()); err != nil {
			err = &BatchError{Err: err}
		}
	}
	return first, err
}

// appendOne implements Append.
func (w *remoteWriter) appendOne(data []byte) (offset uint64, err error) {
	offset, err = w.appendConsecutive(nil, [][]byte{data})
	if batch, ok := errors.AsType[*BatchError](err); ok && !batch.Unknown {
		return 0, batch.Err
	}
	return offset, err
}

// append validates all records, and then stores them in parts.
func (w *remoteWriter) append(expect *uint64, data [][]byte, consecutive bool, stored func(first uint64, n int)) error {
	p := w.p
	switch {
	case p.closed.Load():
		return &BatchError{Err: errClosed}
	case p.audited.Load():
		return &BatchError{Err: remote.Error("append", p.Path(), fmt.Errorf("%w; on a cluster, an audit log is a read-only mirror", ErrNoKey))}
	}
	data, err := w.validate(data)
	if err != nil {
		return &BatchError{Err: err}
	}
	var result BatchError
	for len(data) > 0 {
		n, size := 1, len(data[0])
		for ; n < min(len(data), remote.MaxBatch) && size+len(data[n]) <= remoteBatchBytes; n++ {
			size += len(data[n])
		}
		first, n, err := private.Of(p.log).Remote().Append(expect, data[:n])
		if n > 0 {
			size = 0
			for _, record := range data[:n] {
				size += len(record) + 1
			}
			w.records.Add(uint64(n))
			w.bytes.Add(uint64(size))
			remote.Raise(&w.next, first+uint64(n))
			if stored(first, n); result.Stored == 0 {
				result.First = first
			}
			result.Stored, data = result.Stored+n, data[n:]
			if expect = nil; consecutive {
				expect = new(first + uint64(n))
			}
		}
		// Without a condition, the rest of a part may follow another writer's records.
		if conflict := errors.Is(err, remote.ErrConflict); conflict && expect != nil {
			if result.Err = w.conflict(*expect); result.Stored == 0 {
				return result.Err
			}
			return &result
		} else if err != nil && !conflict {
			result.Err, result.Unknown = remote.Error("append", p.Path(), err), errors.Is(err, remote.ErrUnknown)
			return &result
		}
	}
	if expect != nil && result.Stored == 0 { // an empty AppendAt only tests its condition
		err := w.conflict(*expect)
		if conflict, ok := err.(*ConflictError); !ok || conflict.Next != *expect {
			return err
		}
	}
	return nil
}

func (w *remoteWriter) check(record []byte) error {
	return private.Of(&w.p.opts).Check(record, w.maxPayload)
}

// validate returns the records as they are to be stored.
func (w *remoteWriter) validate(data [][]byte) ([][]byte, error) {
	if w.p.opts.Compact {
		data = slices.Clone(data)
	}
	for i, record := range data {
		err := w.check(record)
		if w.p.opts.Compact && errors.Is(err, ErrNewline) {
			if data[i], err = jsonl.Compact(nil, record); err == nil {
				err = w.check(data[i])
			}
		}
		if err != nil && len(data) == 1 {
			return nil, err
		} else if err != nil {
			return nil, &RecordError{Index: i, Err: err}
		}
	}
	return data, nil
}

func (w *remoteWriter) conflict(expect uint64) error {
	_, next, err := w.p.log.Bounds(context.Background())
	if err != nil {
		return &BatchError{Err: err}
	}
	return &ConflictError{Expect: expect, Next: next}
}

// readFrom implements ReadFrom. It stores the lines that it has whenever it needs more input.
func (w *remoteWriter) readFrom(r io.Reader) (read int64, err error) {
	var result BatchError
	var lines [][]byte
	store := func() error {
		err := w.append(nil, lines, false, func(first uint64, n int) {
			if result.Stored == 0 {
				result.First = first
			}
			result.Stored += n
		})
		if batch, ok := errors.AsType[*BatchError](err); ok {
			result.Unknown, err = batch.Unknown, batch.Err
		}
		lines = lines[:0]
		return err
	}
	in := bufio.NewReaderSize(r, w.maxPayload+len(jsonl.BOM)+1) // a line that fills it is too large
	for number := uint64(1); result.Err == nil; number++ {
		if buffered, _ := in.Peek(in.Buffered()); bytes.IndexByte(buffered, '\n') < 0 {
			if result.Err = store(); result.Err != nil {
				break
			}
		}
		line, err := in.ReadSlice('\n')
		if read += int64(len(line)); number == 1 {
			line = jsonl.SkipBOM(line)
		}
		switch {
		case err == io.EOF && len(line) == 0:
			return read, nil
		case err != nil && err != io.EOF && err != bufio.ErrBufferFull:
			result.Err = err
			continue
		}
		line = bytes.TrimSuffix(line, []byte{'\n'})
		invalid := w.check(line)
		if errors.Is(invalid, ErrTooLarge) {
			line = line[:min(len(line), 1<<10)]
		}
		if invalid != nil {
			result.Err = cmp.Or[error](store(), &LineError{Line: number, Data: bytes.Clone(line), Err: invalid})
		} else if lines = append(lines, line); err == io.EOF {
			if result.Err = store(); result.Err == nil {
				return read, nil
			}
		}
	}
	return read, &result
}

// noWriter returns the error of an operation that needs the writer of a local log.
func (p *Partition) noWriter(op string) error {
	if private.Of(p.log).Remote() != nil {
		return remote.Error(op, p.Path(), remote.ErrNeedsFiles)
	}
	return ErrReadOnly
}
