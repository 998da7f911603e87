package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// Init makes the partition or topic at path an audit log, permanently. It signs the
// existing records with opts.SigningKey. If path does not exist, Init creates a
// partition. A plain file cannot be an audit log, and a topic is converted as a whole.
//
// An existing log keeps its validation mode and record limit. opts.Sync is ignored,
// because an audit log always uses [partition.SyncAlways].
//
// Init first verifies the existing records. If they are damaged, it signs nothing and
// returns a [*partition.CorruptError].
//
// Init fails with [partition.ErrLocked] if a writer has the log open. Calling it again
// with the same key is safe and completes an interrupted call. With another key, it
// fails with [ErrWrongKey]. It fails with [ErrMismatch] if a partition was added to a
// signed topic without the key.
func Init(ctx context.Context, path string, opts *partition.Options) error {
	o, err := writerOptions(path, opts)
	if err != nil {
		return err
	}
	loc := store.Resolve(o.FS, path)
	dirs, m, err := partitions(loc)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		o.Sync = partition.SyncAlways
		return private.Of(&o).InitAudit(ctx, path, merkle.Member{})
	case err != nil:
		return err
	}
	if err := refuseMember(loc); err != nil {
		return err
	}
	if err := refuseDamage(ctx, dirs, o); err != nil {
		return err
	}
	if m != nil {
		if err := private.Of(&topic.Options{Partition: o}).RequireAudit(loc); err != nil {
			return err
		}
		// Partitions may have been added meanwhile. From here on, new ones are signed.
		if dirs, m, err = partitions(loc); err != nil {
			return err
		}
		if err := refusePlanted(path, m, o); err != nil {
			return err
		}
	}
	for _, dir := range dirs {
		o, err := private.Of(&o).Inherit(dir)
		if err := cmp.Or(err, context.Cause(ctx)); err != nil {
			return err
		}
		o.Sync = partition.SyncAlways
		if err := private.Of(&o).InitAudit(ctx, dir, merkle.Member{}); err != nil {
			return err
		}
	}
	return nil
}

// refuseMember rejects one partition of a topic, because all partitions share a key.
func refuseMember(loc store.Location) error {
	paths, err := offsets.Locate(loc)
	if err == nil && paths.Topic != "" && paths.Partition >= 0 {
		return fmt.Errorf("%s is a partition of a topic; use the whole topic, %s", loc, paths.Path)
	}
	return err
}

// refusePlanted rejects a partition beyond the count that the topic's partitions have signed.
// An interrupted Init leaves none, because its first checkpoint has the whole count. It can leave
// partitions without a checkpoint, so those cause only a warning.
func refusePlanted(path string, m *topicfile.Meta, o partition.Options) error {
	signed, last := 0, -1
	var unsigned []int
	for _, i := range m.All() {
		c, err := merkle.ReadCheckpoint(o.FS, topic.PartitionPath(path, i))
		if err != nil && !errors.Is(err, ErrNotAudit) {
			return err
		}
		if last = i; err != nil {
			unsigned = append(unsigned, i)
		} else if c.Member.Topic == m.Name && c.Member.Partition == i {
			signed = max(signed, c.Member.Partitions)
		}
	}
	if 0 < signed && signed <= last {
		return &merkle.MismatchError{Path: topic.PartitionPath(path, last), Reason: fmt.Sprintf("this partition was added without the key, so its records may be forged; "+
			"move it out of the topic, and set \"partitions\" in topic.json back to %d", signed)}
	}
	if signed > 0 && len(unsigned) > 0 && o.Logger != nil {
		o.Logger.Warn("signing partitions without a checkpoint in a signed topic; unless an earlier init was interrupted, they were replaced, so verify with saved checkpoints",
			"log", path, "partitions", fmt.Sprint(unsigned))
	}
	return nil
}

// refuseDamage recovers and verifies the partitions that are not signed yet. Signed
// damage would fail verification permanently, because a repair changes the records.
func refuseDamage(ctx context.Context, dirs []string, o partition.Options) error {
	o.SigningKey, o.Retention, o.Compress = nil, partition.Retention{}, false
	for _, dir := range dirs {
		if _, err := merkle.ReadCheckpoint(o.FS, dir); err == nil {
			continue
		} else if !errors.Is(err, ErrNotAudit) {
			return err
		}
		p, err := private.Of(&o).Reopen(dir)
		if err != nil {
			return err
		}
		for found, err := range p.Verify(ctx) {
			if err == nil && !found.Note {
				cause := errors.New(found.Reason)
				if _, err := o.FS.Lstat(found.Path); found.Kind == partition.KindIndex && errors.Is(err, fs.ErrNotExist) {
					cause = segment.ErrNoIndex
				}
				err = &partition.CorruptError{Path: found.Path, Offset: found.Offset, Records: found.Records, Position: found.Position, Err: cause}
			}
			if err != nil {
				return errors.Join(err, p.Close())
			}
		}
		if err := p.Close(); err != nil {
			return err
		}
	}
	return nil
}

// Rotate replaces the key of a log or a whole topic, opts.SigningKey, with next. It
// returns the handover checkpoint, which both keys sign, in the form of [Checkpoint].
// Later checkpoints are signed only by next. Earlier proofs still need the old public key.
//
// Rotate fails with [partition.ErrLocked] if a writer has the log open. To complete an
// interrupted rotation, call it again with the same keys before appending. For a
// partition that already uses next, it returns the latest checkpoint. If the old key
// signed no partition's latest checkpoint, the error matches [ErrWrongKey]. If the log
// has used next before, it matches [fs.ErrInvalid].
func Rotate(ctx context.Context, path string, next *SigningKey, opts *partition.Options) ([]byte, error) {
	o, err := writerOptions(path, opts)
	if err != nil {
		return nil, err
	}
	if next == nil || next.Public().String() == o.SigningKey.Public().String() {
		return nil, fmt.Errorf("%s: %w: the new key must differ from the current key", path, fs.ErrInvalid)
	}
	loc := store.Resolve(o.FS, path)
	dirs, _, err := partitions(loc)
	if err != nil {
		return nil, err
	}
	if err := refuseMember(loc); err != nil {
		return nil, err
	}
	// All keys are checked first, so that a mistake cannot leave a topic with three keys.
	pending, oldKeySigned := make([]bool, len(dirs)), false
	for i, dir := range dirs {
		err := merkle.CheckSigner(o.FS, dir, next)
		pending[i] = errors.Is(err, ErrWrongKey)
		if pending[i] {
			err = merkle.CheckSigner(o.FS, dir, o.SigningKey)
		}
		if err != nil {
			return nil, err
		}
		c, err := merkle.ReadCheckpoint(o.FS, dir)
		if err != nil {
			return nil, err
		}
		oldKeySigned = oldKeySigned || c.Verify(o.SigningKey.Public()) == nil
		events, err := merkle.ReadHistory(o.FS, dir, c)
		if err != nil {
			return nil, err
		}
		if pending[i] && slices.ContainsFunc(events, func(e merkle.Event) bool { return e.Key == next.Public().String() }) {
			return nil, fmt.Errorf("%s: %w: %s was retired by an earlier rotation; generate a new key", dir, fs.ErrInvalid, next)
		}
	}
	if !oldKeySigned && len(dirs) > 0 {
		return nil, fmt.Errorf("%s: %w: %s is already the signing key, and %s did not sign the latest checkpoint; nothing was changed", path, ErrWrongKey, next, o.SigningKey)
	}
	var handover []byte
	for i, dir := range dirs {
		err := context.Cause(ctx)
		if err == nil && pending[i] {
			var p *partition.Partition
			if p, err = private.Of(&o).Reopen(dir); err == nil {
				err = errors.Join(p.RotateKey(next), p.Close())
			}
		}
		if err != nil && i > 0 {
			err = fmt.Errorf("%w; only some partitions use the new key, so repeat the rotation with the same keys", err)
		}
		if err != nil {
			return nil, err
		}
		c, err := merkle.DurableCheckpoint(store.Local(o.FS, dir))
		if err != nil {
			return nil, err
		}
		handover = append(handover, c.Note...)
	}
	return handover, nil
}

// writerOptions returns a copy of opts that has a key and a file system.
func writerOptions(path string, opts *partition.Options) (partition.Options, error) {
	o := *cmp.Or(opts, &partition.Options{})
	if o.SigningKey == nil {
		return o, fmt.Errorf("%s: %w", path, ErrNoKey)
	}
	o.FS = cmp.Or(o.FS, vfs.OS)
	return o, nil
}
