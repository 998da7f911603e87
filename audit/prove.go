package audit

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

const (
	signWait = 3 * time.Second // a running writer signs within one second
	signPoll = 50 * time.Millisecond
)

// Prove returns a proof that the record at offset is covered by the latest
// checkpoint of the partition at path. For a topic, pass the result of
// topic.PartitionPath. The proof follows c2sp.org/tlog-proof and does not contain
// the record. It remains valid after the record is trimmed.
//
// If the record is not signed, Prove waits up to three seconds for a running writer
// and then fails with [ErrUnsigned]. If the record was trimmed or never written, the
// error is a [*partition.RangeError]. If it was changed, the error matches
// [ErrMismatch], or is the error of reading a damaged record.
func Prove(ctx context.Context, path string, offset uint64) ([]byte, error) {
	return prove(ctx, store.Resolve(nil, path), offset)
}

func prove(ctx context.Context, loc store.Location, offset uint64) ([]byte, error) {
	fsys, path := loc.FS(), loc.Path()
	if _, m, err := partitions(loc); err != nil {
		return nil, err
	} else if m != nil {
		return nil, fmt.Errorf("%s: %w", path, partition.ErrTopic)
	}
	for deadline := time.Now().Add(signWait); ctx.Err() == nil; {
		before, _, err := segment.ReadMeta(fsys, path)
		if err != nil {
			return nil, err
		}
		proof, err := proveOnce(fsys, path, offset)
		if err == nil {
			return proof, nil
		}
		if errors.Is(err, ErrUnsigned) && time.Now().Before(deadline) {
			time.Sleep(signPoll)
			continue
		}
		// A trim saves the new start before it removes hashes that the proof needed.
		if after, _, metaErr := segment.ReadMeta(fsys, path); metaErr != nil || after.Start == before.Start {
			return nil, errors.Join(err, metaErr)
		}
	}
	return nil, context.Cause(ctx)
}

func proveOnce(fsys vfs.FS, dir string, offset uint64) ([]byte, error) {
	// The checkpoint is read first, so every record that it covers is published.
	c, err := durableCheckpoint(fsys, dir)
	if err != nil {
		return nil, err
	}
	log, err := partition.OpenReader(dir, &partition.Options{FS: fsys})
	if err != nil {
		return nil, err
	}
	defer log.Close()
	record, err := log.Get(offset)
	switch outside, ok := errors.AsType[*partition.RangeError](err); {
	case ok && outside.Next <= offset && offset < c.Next():
		return nil, &merkle.MismatchError{Reason: fmt.Sprintf("%s: record %d was signed, but the log ends at offset %d", dir, offset, outside.Next)}
	case err != nil:
		return nil, err
	case offset < c.First:
		return nil, &merkle.MismatchError{Reason: fmt.Sprintf("%s: record %d precedes the first signed record, %d", dir, offset, c.First)}
	case offset >= c.Next():
		return nil, fmt.Errorf("%s: record %d is %w", dir, offset, ErrUnsigned)
	}
	tree, err := merkle.OpenTree(fsys, dir, c)
	if err != nil {
		return nil, err
	}
	p := inclusionProof{index: int64(offset - c.First), checkpoint: c}
	if p.hashes, err = tlog.ProveRecord(c.Size, p.index, tree); err != nil {
		return nil, err
	}
	if !p.proves(record) {
		return nil, &merkle.MismatchError{Reason: fmt.Sprintf("%s: record %d differs from the record that was signed", dir, offset)}
	}
	text := fmt.Appendf(nil, "%s\nindex %d\n", proofHeader, p.index)
	for _, h := range p.hashes {
		text = fmt.Appendln(text, h)
	}
	return append(append(text, '\n'), p.checkpoint.Note...), nil
}
