package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"

	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// objects is the backend of an end with [store.Archival]. Each batch becomes one object.
type objects struct {
	store.Location
	writer *archive.Writer // nil until it is opened
	id     any             // the identity of the open log
}

// objectRecords bounds the memory for the hashes of very short records.
const objectRecords = 256 << 10

func (*objects) batchLimits() (records, bytes int) { return objectRecords, archive.ObjectBytes }
func (*objects) maxBatch() int                     { return math.MaxInt }
func (*objects) addPartition() error               { return nil }
func (*objects) close() error                      { return nil }
func (o *objects) published(*link) uint64          { return o.writer.Published() }

func (o *objects) identity() (any, error) {
	info, err := o.Stat()
	return fmt.Sprint(o.Location, "#", info.Version), err
}

func (o *objects) hashes(c *merkle.Checkpoint) (merkle.HashSource, error) {
	ctx := context.Background()
	if o.writer != nil { // the log may have no checkpoint yet
		return o.writer.StoredHashes(ctx, c.First), nil
	}
	log, err := o.OpenLog(ctx)
	if err != nil {
		return nil, err
	}
	return func(level int, index int64, dst []byte) error {
		return log.(store.Archive).Hashes(ctx, level, index, dst)
	}, nil
}

func (o *objects) verifySigned(ctx context.Context, c *checker, _ *openLog) error {
	return c.verify(ctx, o.Path())
}

func (o *objects) open(ctx context.Context, l *link, start uint64) (err error) {
	if l.partitions == 0 {
		if _, err := o.Stat(); errors.Is(err, fs.ErrNotExist) {
			if err := o.checkPrefix(); err != nil {
				return err
			}
		}
	}
	if o.writer, err = archive.OpenWriter(ctx, o.Location, start, skipindex.TimeField(l.fs, l.source.Log)); err == nil {
		o.id, err = o.identity()
	}
	return err
}

// checkPrefix refuses a name for a new log or topic that would hide other logs, or add a partition to a topic.
func (o *objects) checkPrefix() error {
	if o.Name() == "" {
		return fmt.Errorf("%s: %w: the URL has no log name; use s3://BUCKET/NAME", o, fs.ErrInvalid)
	}
	if _, err := o.Dir().Stat(); err == nil {
		return fmt.Errorf("%s: %w: %s is a log or topic, so it cannot contain another; use another prefix", o, fs.ErrInvalid, o.Dir())
	}
	return nil // the parent may be out of this user's reach
}

func (o *objects) check(context.Context) error {
	id, err := o.identity()
	if err == nil && id != o.id {
		return o.Error("append", segment.ErrRecreated)
	}
	return err
}

func (o *objects) moveStart(ctx context.Context, _ *link, start uint64) error {
	return o.Error("append", o.writer.Skip(ctx, start))
}

func (o *objects) append(ctx context.Context, l *link, lines []byte, _ [][]byte, c *merkle.Checkpoint) (stored int, err error) {
	stored, err = o.writer.Append(ctx, l.next, lines, c)
	if taken, ok := errors.AsType[*archive.TakenError](err); ok {
		return 0, diverged(l.from, l.to, "%v", taken)
	}
	return stored, err
}

func (o *objects) signedTree(*link, *merkle.Checkpoint) (*merkle.Frontier, error) {
	return o.writer.SignedTree(), nil
}

func (o *objects) storeHashes(c *merkle.Checkpoint, level int, _ int64, parts hashParts) error {
	return parts(func(index int64, hashes []byte) error {
		return o.writer.StoreHashes(context.Background(), c.First, level, index, hashes)
	})
}

func (o *objects) storeCheckpoint(ctx context.Context, _ *link, c *merkle.Checkpoint, history []byte, _ *merkle.Frontier) error {
	return cmp.Or(context.Cause(ctx), o.Error("append", o.writer.Publish(ctx, c, history)))
}

func (o *objects) claimTopic(notTopic error) error {
	if _, err := o.Stat(); err == nil {
		return notTopic
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return o.checkPrefix()
}

func (o *objects) storeTopic(data []byte) error {
	if data == nil {
		return nil
	}
	return archive.StoreTopic(context.Background(), o.Location, data)
}
