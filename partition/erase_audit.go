package partition

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
)

var errAuditMask = errors.New("an audit log can erase only whole records, because a verifier cannot check a partial change")

// signErasures signs the erasure of those records of entries that the history of an audit log does not cover yet. It
// needs the key only if there are any, so a mirror can repeat the erasures of its source. It does nothing for an
// ordinary log. The caller holds the lock of stored, which is the log's list, and has not listed entries yet.
//
// The effect of a power loss before each step:
//
//	sign any unsigned records   as for any writer
//	replace the history         nothing has changed
//	replace the checkpoint      the same; the new event is ignored
//	list the entries            the records are intact and still verify; a repeat signs nothing
//	overwrite the records       the same, and the entries are pending
//	list them as finished       a line that is only partly blank fails verification until a repeat
func (t *target) signErasures(ctx context.Context, stored *erasure.List, entries []erasure.Entry) (err error) {
	// Only this function may sign. Rolling the log needs no key, and a signature would make a mirror diverge.
	opts := t.opts
	t.opts.SigningKey = nil
	signed, err := t.signedErasures()
	if signed == nil {
		return err
	}
	if opts.SigningKey != nil {
		if err := merkle.CheckSigner(opts.FS, t.local.Path, opts.SigningKey); err != nil {
			return err
		}
	}
	if err := t.checkSigned(stored.Pending()); err != nil {
		return err
	}
	wanted := erasure.NewList(entries...).Within(signed.start, math.MaxUint64)
	unsigned := signed.Lacking(wanted.Records)
	switch {
	case len(wanted.Masks) > 0:
		return t.loc.Error("erase", errAuditMask)
	case len(unsigned) == 0:
		return nil
	case opts.SigningKey == nil:
		return fmt.Errorf("%s: %w", t.local.Path, ErrNoKey)
	}
	if _, err := t.sealedEnd(unsigned[len(unsigned)-1].To); err != nil { // an offset may be past the end of the log
		return err
	}
	if err := merkle.CheckErasureRoom(signed.head, unsigned, entries); err != nil {
		return t.loc.Error("erase", err)
	}

	opts.Shared, opts.NoCreate, opts.Progress = true, true, nil
	opts.LockWait = cmp.Or(opts.LockWait, eraseLockWait)
	p, err := private.Of(&opts).Reopen(t.local.Path)
	if err != nil {
		return fmt.Errorf("cannot sign the erasure, so nothing was erased: %w", err)
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	for _, e := range entries {
		if err := p.signErasure(ctx, e.Within(signed.start, math.MaxUint64)); err != nil {
			return err
		}
	}
	return nil
}

// signErasure signs the erasure of those records of e that have none. They must be as they were signed, or the erasure
// would conceal an edit. Other writers can append while the records are read, because their leaves never change.
func (p *Partition) signErasure(ctx context.Context, e erasure.Entry) error {
	var head *merkle.Checkpoint
	var unsigned []erasure.Range
	err := p.audit.signAlone(p.Writer(), func(s *merkle.Signer) error {
		head, unsigned = s.Signed(), s.Erased().Lacking(e.Records)
		return nil
	})
	if err != nil || len(unsigned) == 0 {
		return err
	}
	dir := p.local.Path
	if end := unsigned[len(unsigned)-1].To; end > head.Next() || unsigned[0].From < head.First {
		return fmt.Errorf("%s: cannot erase records outside the signed offsets [%d, %d)", dir, head.First, head.Next())
	}
	tree, err := merkle.OpenTree(p.opts.FS, dir, head)
	if err != nil {
		return err
	}
	trusted := merkle.Trust(tree.Read, dir, head)
	var leaves merkle.Erased
	for _, r := range unsigned {
		offset := r.From
		for block, err := range p.log.Blocks(r.From, r.To) {
			if err := errors.Join(err, context.Cause(ctx)); err != nil {
				return err
			}
			for line := range bytes.Lines(block.Data) {
				leaf, err := trusted.Hash(0, int64(offset-head.First))
				if err != nil {
					return err
				}
				if tlog.RecordHash(line[:len(line)-1]) != leaf {
					return fmt.Errorf("%s: %w: record %d differs from what was signed, so it cannot be erased; first %s",
						dir, ErrAuditMismatch, offset, segment.RestoreAdvice(dir))
				}
				leaves.Add(offset, leaf)
				offset++
			}
		}
		if offset != r.To {
			return fmt.Errorf("%s: %w: the signed record %d is missing", dir, ErrAuditMismatch, offset)
		}
	}
	return p.audit.signAlone(p.Writer(), func(s *merkle.Signer) error { return s.AuthorizeErasure(leaves, e.Reason) })
}

// checkSigned returns an error if the log is an audit log, and pending would change a record whose erasure is not
// signed. Anyone who can write to the log can list an erasure.
func (t *target) checkSigned(pending *erasure.List) error {
	if pending == nil {
		return nil
	}
	signed, err := t.signedErasures()
	if signed == nil {
		return err
	}
	if unsigned := signed.Unauthorized(pending.Within(signed.start, math.MaxUint64)); len(unsigned) > 0 {
		return fmt.Errorf("%s: %w: it lists an erasure of record %d that the key holder did not sign; run 'jlq repair %s' to remove that entry",
			t.loc.Join(filename.Erasures), ErrAuditMismatch, unsigned[0].From, human.ShellPath(t.local.Path))
	}
	return nil
}

// erasureAuthority holds the erasures that the checkpoint head signs.
type erasureAuthority struct {
	merkle.Erased
	head  *merkle.Checkpoint
	start uint64 // the first offset of the log; earlier records need no signature, because they are gone
}

// signedErasures reads the signed erasures of an audit log. The result is nil for an ordinary log, and after an error.
func (t *target) signedErasures() (*erasureAuthority, error) {
	head, err := merkle.CheckpointAt(t.loc)
	if errors.Is(err, ErrNotAudit) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	erased, err := merkle.ErasedAt(t.loc, head)
	if err != nil {
		return nil, err
	}
	meta, err := t.readMeta()
	if err != nil {
		return nil, err
	}
	a := &erasureAuthority{Erased: erased, head: head}
	if meta != nil {
		a.start = meta.Start
	}
	return a, nil
}

// hashFirst is [auditor.hashStored] for the first signature of a log. It fails if an erasure is unfinished or runs
// meanwhile, because that erasure would then change signed records.
func (a *auditor) hashFirst(ctx context.Context, signer *merkle.Signer, pairs []segment.Pair, next uint64) error {
	before, err := erasure.Load(a.loc)
	if err != nil {
		return err
	}
	if err := a.hashStored(ctx, signer, pairs, next); err != nil {
		return err
	}
	after, err := erasure.Load(a.loc)
	if err != nil || before.Pending() == nil && len(after.Entries()) == len(before.Entries()) {
		return err
	}
	return fmt.Errorf("%s: an erasure is running or was interrupted; finish it with 'jlq repair --execute %s', and try again", a.local.Path, human.ShellPath(a.local.Path))
}
