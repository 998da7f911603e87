package partition

import (
	"context"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
)

// mirrorOptions holds the arguments of OpenMirror.
type mirrorOptions struct {
	on    bool
	first uint64      // the start offset of a new log
	id    position.ID // the ID of a new log; "" if the source has none
	audit bool        // the source is an audit log
}

// OpenMirror opens a partition directory as the copy of another log. A new log starts at
// offset first, with the ID id. Appends accept any line without a NUL byte, and need no signing key.
// If audit is set, retention keeps every record until CopyCheckpoint covers it.
func (v *privateOptions) OpenMirror(path string, first uint64, id position.ID, audit bool) (*Partition, error) {
	o := (*Options)(v).withDefaults()
	o.Validate, o.mirror = Frame, mirrorOptions{on: true, first: first, id: id, audit: audit}
	return Open(path, &o)
}

// CopyCheckpoint hashes the records that c adds, and stores c and its history if they
// match. The log must come from OpenMirror and hold those records. Before the first
// call, it must hold the hashes of the records that were trimmed from the source.
// A power loss has the effects that are listed at recoverAudit.
func (v *privatePartition) CopyCheckpoint(ctx context.Context, c *merkle.Checkpoint, history []byte) error {
	p := (*Partition)(v)
	p.trimming.Lock() // a trim would move the hashes
	defer p.trimming.Unlock()
	// Without the index, a power loss would hide signed records from readers.
	if err := p.Sync(); err != nil {
		return err
	}
	old, err := p.checkpoint()
	if err != nil {
		return err
	}
	signer, err := merkle.LoadCopy(p.opts.FS, p.place.Path, p.opts.Mode.Perm(), c, old, p.meta.current().Start)
	if err != nil {
		return err
	}
	if c.Next() > signer.Next() {
		if err := p.hashStored(ctx, signer, private.Of(p.log).Files(), c.Next()); err != nil {
			return err
		}
	}
	if err := signer.Accept(c, history); err != nil || p.audited.Swap(true) {
		return err
	}
	return p.meta.change(func(m *segment.Meta) { m.Audit = true })
}
