package proofs

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// ErrUnsigned means that no checkpoint covers a record yet.
var ErrUnsigned = errors.New("not signed yet")

// UnacceptedError means that a writer adopted a record, and that the key holder has not accepted it. It matches
// [ErrUnsigned].
type UnacceptedError struct {
	Path    string // the partition
	Offset  uint64
	Adopted merkle.Span // the unaccepted records around Offset
}

// Error implements error.
func (e *UnacceptedError) Error() string {
	return fmt.Sprintf("%s: record %d cannot be proved: a writer found %s unsigned, and 'jlq audit accept' has not signed that adoption",
		e.Path, e.Offset, human.RecordRange(e.Adopted.From, e.Adopted.To-e.Adopted.From))
}

// Unwrap returns [ErrUnsigned].
func (e *UnacceptedError) Unwrap() error { return ErrUnsigned }

// One returns the proof of the record at offset in the partition at loc. Its errors are documented in audit.Prove.
func One(ctx context.Context, loc store.Location, offset uint64) ([]byte, error) {
	p, err := openProver(ctx, loc, offset)
	if err != nil {
		return nil, err
	}
	defer p.close()
	return p.prove(ctx, offset)
}

// prover proves records of one partition against one checkpoint. It is fastest if their offsets ascend.
type prover struct {
	loc        store.Location
	storage    *merkle.Storage
	checkpoint *merkle.Checkpoint
	// unaccepted returns the adopted records that the key holder had not accepted at the time of checkpoint.
	unaccepted func() (merkle.Unaccepted, error)

	start  uint64 // the first offset of the partition, as it was before log and hashes were opened
	log    *reader.Log
	hashes *merkle.Trusted
}

// openProver chooses the checkpoint. If the record at the offset last exists but is not signed, it gives a running
// writer time to sign it. The caller must call close.
func openProver(ctx context.Context, loc store.Location, last uint64) (*prover, error) {
	if isTopic, err := merkle.IsTopic(loc); err != nil {
		return nil, err
	} else if isTopic {
		return nil, fmt.Errorf("%s: %w", loc, partition.ErrTopic)
	}
	storage, err := merkle.OpenStorage(ctx, loc)
	if err != nil {
		return nil, merkle.AsMismatch(err)
	}
	p := &prover{loc: loc, storage: storage}
	for deadline := time.Now().Add(merkle.SignWait); ctx.Err() == nil; time.Sleep(merkle.SignPoll) {
		// The checkpoint is read first, so every record that it covers is published.
		p.checkpoint, err = merkle.DurableCheckpoint(loc)
		if err != nil {
			return nil, err
		}
		p.unaccepted = sync.OnceValues(p.readUnaccepted)
		if err := p.openFiles(ctx); err != nil {
			return nil, err
		}
		if last < p.checkpoint.Next() || !loc.Can(store.Signing) || time.Now().After(deadline) {
			return p, nil
		}
		if _, err := p.attempt(last); !errors.Is(err, ErrUnsigned) {
			return p, nil // No signature would help. The proof of that record reports the error.
		}
		p.close()
	}
	return nil, context.Cause(ctx)
}

// openFiles opens the records and the stored hashes, in place of any that are open.
func (p *prover) openFiles(ctx context.Context) error {
	_, start, err := p.storage.Start(ctx)
	if err != nil {
		return merkle.AsMismatch(err)
	}
	stored, err := p.storage.Hashes(ctx, p.checkpoint)
	if err != nil {
		return err
	}
	// The proof checks the record itself, so a change to one of its neighbors does not matter.
	log, err := reader.Open(p.loc.Path(), &reader.Options{FS: p.loc.FS(), OnMismatch: reader.MismatchIgnore})
	if err != nil {
		return merkle.AsMismatch(err)
	}
	p.close()
	p.start, p.log, p.hashes = start, log, merkle.Trust(stored, p.loc.Path(), p.checkpoint)
	return nil
}

func (p *prover) close() {
	if p.log != nil {
		p.log.Close() // It was only read.
		p.log = nil
	}
}

// prove returns the proof of the record at offset. It tries again if a trim may have caused a failure.
func (p *prover) prove(ctx context.Context, offset uint64) ([]byte, error) {
	for ctx.Err() == nil {
		text, err := p.attempt(offset)
		if err == nil {
			return text, nil
		}
		// A trim saves the new start before it removes hashes that the proof needed.
		if _, start, startErr := p.storage.Start(ctx); startErr != nil || start == p.start {
			return nil, errors.Join(merkle.AsMismatch(err), startErr)
		}
		if err := p.openFiles(ctx); err != nil {
			return nil, err
		}
	}
	return nil, context.Cause(ctx)
}

// attempt makes the proof of the record at offset, and checks it against that record.
func (p *prover) attempt(offset uint64) ([]byte, error) {
	c, dir := p.checkpoint, p.loc.Path()
	record, err := private.Of(p.log).Line(nil, offset)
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
	made := proof{index: int64(offset - c.First), checkpoint: c}
	made.hashes, err = tlog.ProveRecord(c.Size, made.index, p.hashes)
	if err != nil {
		return nil, err
	}
	if erasure.IsBlank(record) {
		// A line that was erased before the log became an audit log is itself the leaf.
		if signed, err := signedErasure(p.loc, offset); err != nil {
			return nil, err
		} else if signed || made.proves(record) {
			return nil, fmt.Errorf("%s: offset %d: %w, so it cannot be proved; an earlier proof of it stays valid", dir, offset, partition.ErrErased)
		}
	}
	if !made.proves(record) {
		return nil, &merkle.MismatchError{Reason: fmt.Sprintf("%s: record %d differs from the record that was signed", dir, offset)}
	}
	if c.Adopted.Spans(offset) {
		unaccepted, err := p.unaccepted()
		if err != nil {
			return nil, err
		}
		if adopted, found := unaccepted.Find(offset); found {
			return nil, &UnacceptedError{Path: dir, Offset: offset, Adopted: adopted}
		}
	}
	return AppendPath(fmt.Appendf(nil, "%s\nindex %d\n", header, made.index), made.hashes, c.Note), nil
}

// readUnaccepted uses the signed history, because a checkpoint of release 0.11.0 or earlier does not list these records.
func (p *prover) readUnaccepted() (merkle.Unaccepted, error) {
	authority, err := merkle.AuthorityAt(p.loc, p.checkpoint)
	return authority.Unaccepted(), err
}

// signedErasure reports whether the erasure of the record at offset is signed. It reads the latest checkpoint, because
// the erasure may have run after the caller read one.
func signedErasure(loc store.Location, offset uint64) (bool, error) {
	c, err := merkle.CheckpointAt(loc)
	if err != nil {
		return false, err
	}
	erased, err := merkle.ErasedAt(loc, c)
	_, signed := erased.Leaf(offset)
	return signed, err
}
