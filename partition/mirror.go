package partition

import (
	"context"
	"errors"
	"io/fs"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
	"example.com/jlq/writer"
)

// mirrorOptions holds the arguments of OpenMirror.
type mirrorOptions struct {
	on    bool        // the log was opened by OpenMirror
	first uint64      // the start offset of a new log
	id    position.ID // the ID of a new log; "" if the source has none
	audit bool        // the source is an audit log

	// strict means that partition.json says that a mirror has validated the records strictly. Maintenance of a copy
	// keeps that mark, so it can be set without the field on.
	strict bool
}

// PromiseStrict makes OpenMirror record the mode [Strict] in partition.json, so that a later verification or repair
// requires the new records to be JSON. The writer itself still accepts any line. The caller must append only records
// that pass strict validation, and blank lines that the log lists as erased.
func (v *privateOptions) PromiseStrict() { v.mirror.strict = true }

// OpenMirror opens a partition directory as the copy of another log. A new log starts at
// offset first, with the ID id. Appends accept any line without a NUL byte, and need no signing key.
// If audit is set, retention keeps every record until CopyCheckpoint covers it.
func (v *privateOptions) OpenMirror(path string, first uint64, id position.ID, audit bool) (*Partition, error) {
	o := (*Options)(v).withDefaults()
	o.Validate = Frame
	o.mirror = mirrorOptions{on: true, first: first, id: id, audit: audit, strict: o.mirror.strict}
	return Open(path, &o)
}

// AdoptKeys durably adds entries from the batch journal of the log that this one mirrors; see [batches.Journal.Adopt].
// The log must come from OpenMirror.
func (v *privatePartition) AdoptKeys(entries []batches.Entry) error {
	p := (*Partition)(v)
	p.trimmer.mu.Lock() // a trim uses the journal too
	defer p.trimmer.mu.Unlock()
	if err := p.Sync(); err != nil {
		return err
	}
	w := p.Writer()
	return w.Alone(func(writer.Turn) error {
		return private.Of(w).Paused(func(next uint64) error {
			journal, err := p.owner.journal.open(next)
			if err != nil {
				return err
			}
			return errors.Join(journal.Adopt(entries), journal.Close())
		})
	})
}

// ListErased adds finished entries to the log's list of erasures. They describe records that are about to be copied, and
// that are blank or masked already. The log must come from OpenMirror.
func (v *privatePartition) ListErased(ctx context.Context, entries []erasure.Entry) (err error) {
	t := v.owner.target
	lock, err := t.lockErasures(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	list, err := erasure.Load(t.loc)
	if err != nil {
		return err
	}
	return list.With(entries...).Save(t.loc, t.opts.Mode.Perm())
}

// CopyCheckpoint stores the checkpoint c and the history of the audit log that this log mirrors, if
// the copied records match c. The log must come from OpenMirror and hold those records. Before the
// first call, it must hold the hashes of the records that were trimmed from the source. After a
// power loss, the log has the old checkpoint or the new one, and the call can be repeated.
func (v *privatePartition) CopyCheckpoint(ctx context.Context, c *merkle.Checkpoint, history []byte) error {
	p := (*Partition)(v)
	p.trimmer.mu.Lock() // keep trims out, because they remove hash files that are needed here
	defer p.trimmer.mu.Unlock()
	// Make the records and their index entries durable first. Otherwise a power loss could hide signed records from readers.
	if err := p.Sync(); err != nil {
		return err
	}
	if err := p.loc.Need("copy a checkpoint to", store.Signing); err != nil {
		return err
	}
	if p.local.Plain {
		return &fs.PathError{Op: "copy a checkpoint to", Path: p.local.Path, Err: ErrNoSegments}
	}
	return p.audit.copyCheckpoint(ctx, p.log, c, history)
}

// copyCheckpoint hashes the records of log that the checkpoint c adds, and stores c and history if
// the hashes lead to its root. The records must be durable, and no trim may run.
func (a *auditor) copyCheckpoint(ctx context.Context, log *reader.Log, c *merkle.Checkpoint, history []byte) error {
	old, err := a.checkpoint()
	if err != nil {
		return err
	}
	signer, err := merkle.LoadCopy(a.opts.FS, a.local.Path, a.opts.Mode.Perm(), c, old, history, a.meta.current().Start)
	if err != nil {
		return err
	}
	if c.Next() > signer.Next() {
		if err := a.hashStored(ctx, signer, private.Of(log).Files(), c.Next()); err != nil {
			return err
		}
	}
	if err := signer.Accept(c, history); err != nil {
		return err
	}
	return a.setAudited()
}
