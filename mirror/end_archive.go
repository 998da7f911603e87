package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/archive"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
)

// objects is the backend of a log or topic in object storage. Each batch becomes one object.
type objects struct {
	store.Location
	verifiable
	writer *archive.Writer // nil until it is opened
}

// address includes the server, because two servers can have buckets of one name.
func (o *objects) address(endpoint) (string, error) {
	return archive.StoreOf(o.Location) + "/" + o.Name(), nil
}

func (*objects) backfill(ctx context.Context, l *link) error { return l.warnOfKeys(ctx) }

func (o *objects) hashes(c *merkle.Checkpoint) (merkle.HashSource, error) {
	ctx := context.Background()
	// A log that is being written may have no checkpoint yet, so only its writer can find the hashes.
	if o.writer != nil {
		return o.writer.StoredHashes(ctx, c.First), nil
	}
	log, err := o.OpenArchive(ctx)
	return func(level int, index int64, dst []byte) error { return log.Hashes(ctx, level, index, dst) }, err
}

func (o *objects) open(ctx context.Context, l *link, start uint64) (err error) {
	if _, err := o.Stat(); errors.Is(err, fs.ErrNotExist) {
		if l.partitions == 0 {
			if err := o.checkPrefix(func(string) bool { return false }); err != nil {
				return err
			}
		}
		// A bucket without versioning keeps no trace of a deleted copy, but the mirror's group in the source does.
		for key, e := range l.earlierHold {
			if _, number, err := offsets.ParseKey(key); err == nil && e.Next > 0 && (l.partitions == 0 || number == l.number) {
				l.warnOnce("an earlier copy was deleted or has expired; the new one gets only the records that the source still has", "log", l.to.String())
			}
		}
		if start > 0 {
			l.Logger.Warn("the source has dropped its first records, so the copy starts after them", "log", l.to.String(), "offset", start)
		}
	}
	first := archive.NewLog{ID: l.identity.Log, Start: start, TimeField: skipindex.TimeField(l.fs, l.source.Log), InTopic: l.partitions > 0}
	o.writer, err = archive.OpenWriter(ctx, o.Location, first)
	if err != nil {
		return err
	}
	o.writer.Original = original{l.from}
	return nil
}

// checkPrefix refuses a name for a new log or topic if it lies inside another one, or if other names exist beneath it.
// The function own reports whether a name beneath it may be left from an interrupted copy, and so is allowed.
func (o *objects) checkPrefix(own func(name string) bool) error {
	refuse := func(format string, args ...any) error {
		return fmt.Errorf("%s: %w: %s", o, fs.ErrInvalid, fmt.Sprintf(format, args...))
	}
	if o.Name() == "" {
		return refuse("the URL has no log name; use s3://BUCKET/NAME")
	}
	if name := path.Base(o.Name()); archive.IsFile(name) {
		return refuse("%s is the name of one of jlq's files; use another prefix", name)
	}
	for dir := o.Dir(); dir.Name() != ""; dir = dir.Dir() {
		if _, err := dir.Stat(); err == nil { // errors are ignored, because this user may lack access to the parents
			return refuse("%s is a log or topic, so it cannot contain another; use another prefix", dir)
		}
	}
	names, err := o.List()
	if i := slices.IndexFunc(names, func(name string) bool { return !own(name) }); i >= 0 {
		return refuse("the prefix already contains %s/; add the name of the log to the URL", names[i])
	}
	return err
}

func (o *objects) setID(ctx context.Context, id position.ID) error {
	return o.Error("write", o.writer.SetID(ctx, id))
}

// check returns an error if the open log was deleted or replaced.
func (o *objects) check(ctx context.Context) error {
	err := o.writer.Check(ctx)
	return cmp.Or(context.Cause(ctx), o.Error("append", err))
}

func (o *objects) moveStart(ctx context.Context, _ *link, start uint64) error {
	return o.Error("append", o.writer.Skip(ctx, start))
}

func (o *objects) append(ctx context.Context, l *link, lines []byte, _ [][]byte, c *merkle.Checkpoint) (stored int, err error) {
	o.writer.Erased = l.signedErased
	stored, err = o.writer.Append(ctx, l.next, lines, c)
	if taken, ok := errors.AsType[*archive.TakenError](err); ok {
		return 0, diverged(l.from, l.to, "%v", taken)
	} else if errors.Is(err, archive.ErrUnconditional) {
		return 0, o.Error("append", err)
	}
	if c != nil {
		l.unpublished += uint64(stored)
	}
	return stored, l.notStored(l.next, err)
}

func (o *objects) signedTree(*link, *merkle.Checkpoint) (*merkle.Frontier, error) {
	return o.writer.SignedTree(), nil
}

func (o *objects) storeHashes(c *merkle.Checkpoint, level int, _ int64, parts hashParts) error {
	return parts(func(index int64, hashes []byte) error {
		return o.writer.StoreHashes(context.Background(), c.First, level, index, hashes)
	})
}

func (o *objects) storeCheckpoint(ctx context.Context, l *link, c *merkle.Checkpoint, history []byte, _ *merkle.Frontier) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	o.writer.Erased = l.signedErased
	return o.Error("append", o.writer.Publish(ctx, c, history))
}

func (o *objects) storeFile(ctx context.Context, name string, data []byte) error {
	return o.Error("write", o.writer.StoreFile(ctx, name, data))
}

func (o *objects) claimTopic(notTopic error) error {
	if _, err := o.Stat(); err == nil {
		return notTopic
	} else if !errors.Is(err, fs.ErrNotExist) && !archive.IsLostTopic(err) {
		return err
	}
	return o.checkPrefix(func(name string) bool {
		_, numbered := offsets.ParsePartition(name)
		return numbered
	})
}

func (o *objects) storeTopic(ctx context.Context, data []byte) error {
	if data == nil {
		return archive.Renew(ctx, o.Location, false)
	}
	return archive.StoreTopic(ctx, o.Location, data)
}

// original gives the writer of an audit log in object storage access to the source's signed history and Merkle tree
// hashes. It implements [archive.Original].
type original struct{ endpoint }

func (o original) History(c *merkle.Checkpoint) ([]byte, error) {
	return merkle.HistoryText(o.Location, c)
}

func (o original) Hashes(level int, index int64, dst []byte) error {
	c, err := merkle.CheckpointAt(o.Location)
	if err != nil {
		return err
	}
	height, count := level*merkle.TileHeight, int64(len(dst)/tlog.HashSize)
	if index+count > c.Size>>height {
		return auditError(o.endpoint, "its checkpoint was replaced by an earlier one")
	}
	stored, err := o.hashes(c)
	if err != nil {
		return err
	}
	trusted := merkle.Trust(stored, o.String(), c)
	for i := range count {
		hash, err := trusted.Hash(height, index+i)
		if err != nil {
			return err
		}
		copy(dst[i*tlog.HashSize:], hash[:])
	}
	return nil
}
