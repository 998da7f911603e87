package topic

import (
	"errors"
	"fmt"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// RequireAudit sets Meta.Audit, so that the topic refuses producers without a key. It
// is the first step of audit.Init, which then converts the partitions. A power loss
// during audit.Init leaves one of these states:
//
//	before this step     state
//	update topic.json    an ordinary topic
//	convert a partition  Open fails with or without the key; call audit.Init again
//
// Nothing changes if a partition is locked, missing or signed by another key.
func (opts *privateOptions) RequireAudit(loc store.Location) error {
	o, dir := (*Options)(opts).withDefaults(), loc.Path()
	if o.Partition.SigningKey == nil {
		return fmt.Errorf("%s: %w", loc, partition.ErrNoKey)
	}
	if err := loc.Need("sign", store.Signing); err != nil {
		return err
	}
	if err := refuseNetwork(dir, &o); err != nil {
		return err
	}
	_, err := change(loc, &o, func(m *Meta) error {
		for _, i := range m.All() {
			// A conversion that cannot start must not stop a running producer.
			var locks segment.Locks
			path := PartitionPath(dir, i)
			if err := errors.Join(locks.Take(o.fs(), path), locks.Release()); err != nil {
				return err
			}
			if err := merkle.CheckSigner(o.fs(), path, o.Partition.SigningKey); err != nil && !errors.Is(err, partition.ErrNotAudit) {
				return err
			}
		}
		m.Audit = true
		return nil
	})
	return err
}

// checkSigner checks that partitions created with o would match the existing ones: all
// ordinary, or all signed by the same key. It does not rely on m.Audit alone, because
// older versions drop that key when they rewrite topic.json.
func checkSigner(dir string, m *Meta, o *Options) error {
	key := o.Partition.SigningKey
	if m.Audit && key == nil {
		return fmt.Errorf("%s: %w", dir, partition.ErrNoKey)
	}
	for _, i := range m.All() {
		path := PartitionPath(dir, i)
		if key != nil {
			if err := merkle.CheckSigner(o.fs(), path, key); err != nil {
				return err
			}
		} else if audited(o.fs(), path) {
			return fmt.Errorf("%s: %w", dir, partition.ErrNoKey)
		}
	}
	return nil
}

// audited reports whether the partition at path is known to be an audit log, even a
// damaged one. An unreadable partition does not block changes to an ordinary topic.
func audited(fsys vfs.FS, path string) bool {
	_, err := merkle.ReadCheckpoint(fsys, path)
	return err == nil || errors.Is(err, merkle.ErrMismatch)
}
