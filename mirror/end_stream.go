package mirror

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"math"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/blanks"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// stream is the backend of a log or topic on a cluster, where each log is a NATS stream.
type stream struct {
	store.Location
	log store.Log // nil until it is opened
}

func (s *stream) address(endpoint) (string, error) { return s.Join().String(), nil }

func (s *stream) hashes(c *merkle.Checkpoint) (merkle.HashSource, error) {
	return merkle.Parts{Dir: s.Location, First: c.First}.Read, nil
}

func (s *stream) verifySigned(ctx context.Context, c *checker, log *openLog) error {
	path := s.String()
	// Read the log's start, then its checkpoint, then its end. A checkpoint is stored after its records and before a
	// trim drops them. In this order, the signed records of an intact log therefore end between the two offsets.
	start, _, err := log.Bounds(ctx)
	if err != nil {
		return err
	}
	signed, err := log.checkpoint()
	if signed == nil {
		return c.note(path, err)
	}
	erased, err := merkle.ErasedAt(s.Location, signed)
	if c.note(path, err) != nil {
		return err
	}
	_, next, err := log.Bounds(ctx)
	if err != nil {
		return err
	}
	if start < signed.First || start > signed.Next() || next < signed.Next() {
		c.add(Finding{Verdict: Different, Path: path, Reason: "it does not hold the records that its checkpoint signs"})
		return nil
	}
	tree, err := c.hashRecords(ctx, log.at, start, signed.Next(), erased, nil, func(offset uint64) (*merkle.Frontier, error) {
		return trimmedTree(log.at, signed, offset)
	})
	if err == nil && !tree.Matches(signed) {
		c.add(Finding{Different, path, start, signed.Next() - start, "the signed root does not match the records, or the hashes of trimmed ones"})
	}
	return c.note(path, err)
}

func (s *stream) open(_ context.Context, l *link, start uint64) (err error) {
	if l.partitions == 0 && strings.Contains(s.Name(), "/") {
		s.log, err = s.OpenLog(context.Background()) // the name is that of a topic's partition, which must exist already
	} else {
		s.log, err = s.OpenOrCreateCopy(context.Background(), start, l.identity.Log)
	}
	return err
}

func (s *stream) setID(ctx context.Context, id position.ID) error {
	return s.Error("write", s.log.SetID(ctx, id))
}

// backfill also makes l store the hashes of new records, because a cluster does not compute them.
func (s *stream) backfill(ctx context.Context, l *link) error {
	if err := l.startHashing(ctx); err != nil {
		return err
	}
	return l.warnOfKeys(ctx)
}

// follow checks the destination at intervals, because without new records no append would reveal that it was deleted.
func (s *stream) follow(ctx context.Context, l *link, _ time.Time) error {
	return l.followEach(ctx, s.check)
}

// check returns an error if the open log was deleted or replaced.
func (s *stream) check(ctx context.Context) error {
	_, err := s.log.State(ctx)
	return cmp.Or(context.Cause(ctx), s.Error("append", err))
}

func (s *stream) moveStart(ctx context.Context, l *link, start uint64) error {
	err := s.log.Skip(ctx, l.next, start)
	if errors.Is(err, store.ErrConflict) {
		return l.otherWriter(l.next)
	}
	return s.Error("append", err)
}

func (s *stream) append(ctx context.Context, l *link, _ []byte, records [][]byte, _ *merkle.Checkpoint) (stored int, err error) {
	records = records[:min(len(records), store.MaxBatch)]
	if err := s.markBlanks(l, records); err != nil {
		return 0, err
	}
	expect := l.next
	_, stored, err = s.log.Append(&expect, records)
	next := l.next + uint64(stored)
	if errors.Is(err, store.ErrConflict) { // a log that was created again has another next offset too
		return stored, cmp.Or(s.check(ctx), l.otherWriter(next))
	}
	return stored, l.notStored(next, err)
}

// markBlanks notes which of the records, which are about to be stored at l.next, are blank lines. A count would otherwise
// have to download the whole log to leave them out. It already leaves out erased records by their list.
func (s *stream) markBlanks(l *link, records [][]byte) error {
	if !slices.ContainsFunc(records, jsonl.IsBlank) {
		return nil
	}
	erased, err := erasure.Load(s.Location)
	if err != nil && !isDamage(err) { // A damaged list explains no blank line.
		return err
	}
	from, to := uint64(math.MaxUint64), uint64(0)
	for i, record := range records {
		if offset := l.next + uint64(i); jsonl.IsBlank(record) && !erased.Explains(offset, record) {
			from, to = min(from, offset), offset+1
		}
	}
	if from >= to {
		return nil
	}
	return blanks.Include(s.Location, from, to)
}

func (s *stream) signedTree(l *link, _ *merkle.Checkpoint) (*merkle.Frontier, error) {
	if l.next < l.signed.Next() { // the checkpoint is left from an earlier NATS stream of this name
		return nil, nil
	}
	data, err := s.Join(filename.Frontier).Read(merkle.PartHashes * tlog.HashSize)
	return merkle.ParseFrontier(data, l.signed), ignore(err, fs.ErrNotExist)
}

func (s *stream) storeHashes(c *merkle.Checkpoint, level int, _ int64, parts hashParts) error {
	return parts(func(index int64, hashes []byte) error {
		return merkle.Parts{Dir: s.Location, First: c.First}.Write(level, index, hashes)
	})
}

func (s *stream) storeCheckpoint(ctx context.Context, l *link, c *merkle.Checkpoint, history []byte, tree *merkle.Frontier) (err error) {
	if l.signed == nil || l.signed.HistoryHash != c.HistoryHash {
		err = s.Join(filename.History).Update(0, func(old []byte) ([]byte, error) {
			if bytes.HasPrefix(old, history) {
				return old, nil // keep a longer history, which another mirror's checkpoint may need
			}
			return history, nil
		})
	}
	if err == nil {
		err = s.Join(filename.Checkpoint).Update(0, func(old []byte) ([]byte, error) {
			if !bytes.Equal(old, c.Note) && !bytes.Equal(old, cmp.Or(l.signed, &merkle.Checkpoint{}).Note) {
				return nil, diverged(l.from, l.to, "another writer replaced its checkpoint")
			}
			return c.Note, nil
		})
	}
	if err == nil && c.Size > 0 {
		err = s.storeFile(ctx, filename.Frontier, tree.Bytes())
	}
	return err
}

func (s *stream) storeFile(_ context.Context, name string, data []byte) error {
	return s.Join(name).Update(0, func([]byte) ([]byte, error) { return data, nil })
}

func (s *stream) claimTopic(notTopic error) error {
	_, err := s.OpenLog(context.Background())
	if err == nil {
		return notTopic
	}
	return ignore(ignore(err, fs.ErrNotExist), segment.ErrTopic) // an interrupted copy may have left partitions, which is allowed
}

func (s *stream) addDead(ctx context.Context, source deadState, _ string) (fs.FileMode, error) {
	_, err := s.OpenOrCreateCopy(ctx, source.start, source.id)
	return 0, err
}

func (s *stream) storeTopic(ctx context.Context, data []byte) error {
	if data == nil {
		return nil
	}
	// A cluster finds a topic by the NATS stream of its partition 0, so create that stream even if the partition was
	// deleted.
	if _, err := s.Join("0").OpenOrCreateLog(context.Background(), 0); ignore(err, fs.ErrNotExist) != nil {
		return err
	}
	return s.storeFile(ctx, filename.Topic, data)
}
