package partition

import (
	"context"
	"errors"
	"io"

	"example.com/jlq/internal/storage/store"
	"example.com/jlq/writer"
)

// appender is the write side of a Partition. Open chooses a fileAppender for local files and a
// storeAppender for a cluster, and OpenReader chooses readOnly. Each exported method implements the
// method of [Partition] that has the same name.
type appender interface {
	Append(data []byte) (offset uint64, err error)
	// append stores data. If expect is not nil, the first record must get the offset *expect. The
	// results list the records that were stored, even after an error. Unless consecutive is set,
	// the records of other writers may divide them into several runs. The first run is a separate
	// result, so that a local append allocates nothing.
	append(ctx context.Context, expect *uint64, data [][]byte, consecutive bool) (head run, rest []run, err error)
	ReadFrom(r io.Reader) (int64, error)
	Durable() uint64
	Stats() writer.Stats
	Sync() error
	Close() error
}

// run is n records at consecutive offsets.
type run struct {
	first uint64
	n     int
}

// fileAppender appends to local files. It ignores the context, because a write or an fsync
// cannot be interrupted.
type fileAppender struct{ *writer.Writer }

func (a fileAppender) append(_ context.Context, expect *uint64, data [][]byte, _ bool) (head run, _ []run, err error) {
	if expect != nil {
		head.first, err = *expect, a.AppendAt(*expect, data...)
	} else {
		head.first, err = a.AppendBatch(data)
	}
	return storedRun(run{head.first, len(data)}, err), nil, err
}

// storedRun returns the records that an append stored. The parameter all is the records that it tried to store, and err
// is its error.
func storedRun(all run, err error) run {
	if err == nil {
		return all
	}
	if batch, ok := errors.AsType[*BatchError](err); ok {
		return run{batch.First, batch.Stored}
	}
	return run{first: all.first}
}

// readOnly is the appender of [OpenReader].
type readOnly struct{}

func (readOnly) Append([]byte) (uint64, error)     { return 0, ErrReadOnly }
func (readOnly) ReadFrom(io.Reader) (int64, error) { return 0, &BatchError{Err: ErrReadOnly} }
func (readOnly) Durable() uint64                   { return 0 }
func (readOnly) Stats() writer.Stats               { return writer.Stats{} }
func (readOnly) Sync() error                       { return ErrReadOnly }
func (readOnly) Close() error                      { return nil }

func (readOnly) append(_ context.Context, expect *uint64, _ [][]byte, _ bool) (run, []run, error) {
	if expect != nil {
		return run{}, nil, ErrReadOnly
	}
	return run{}, nil, &BatchError{Err: ErrReadOnly}
}

// needWriter returns an error unless p is open for writing and its backend has the capability c. op
// names the operation in that error.
func (p *Partition) needWriter(op string, c store.Capability) error {
	if err := p.loc.Need(op, c); err != nil || p.appender != (readOnly{}) {
		return err
	}
	return ErrReadOnly
}
