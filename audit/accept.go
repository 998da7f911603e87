package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// Pending verifies the partition or topic at path, with the public half of
// opts.SigningKey. It changes nothing, and returns the unauthorized changes for [Accept]. If the
// log has any other problem, the error matches [ErrMismatch].
func Pending(ctx context.Context, path string, opts *partition.Options) (changes []Problem, err error) {
	o, _, err := signable(store.Resolve(cmp.Or(opts, &partition.Options{}).FS, path), opts)
	if err != nil {
		return nil, err
	}
	r, err := Verify(ctx, path, &VerifyOptions{PublicKeys: []*PublicKey{o.SigningKey.Public()}, FS: o.FS})
	if r.Err() == nil || !errors.Is(err, ErrMismatch) { // only a finished verification has every change
		return nil, err
	}
	for _, p := range append(r.Partitions, PartitionReport{Problems: r.Problems, Unauthorized: r.Unauthorized}) {
		p.Problems = slices.DeleteFunc(p.Problems, func(found Problem) bool { return slices.Contains(p.Unauthorized, found) })
		if err := p.Err(); err != nil {
			return nil, err
		}
		changes = append(changes, p.Unauthorized...)
	}
	// A signature cannot replace the missing partitions of a topic.
	return slices.DeleteFunc(changes, func(c Problem) bool { return c.Kind == KindMember }), nil
}

// Accept signs that the key holder accepts changes, which [Pending] returned for the same path.
// The history records each of them, and they then pass [Verify]. Accept adopts unsigned
// lines, as any writer does, but accepts only the offsets that changes name. [Prove] can then prove those records.
//
// Accept works beside shared writers. It fails with [partition.ErrLocked] if another writer has
// the log open. If it is interrupted in a topic, Pending returns the changes that remain.
func Accept(ctx context.Context, path string, opts *partition.Options, changes []Problem) error {
	o, dirs, err := signable(store.Resolve(cmp.Or(opts, &partition.Options{}).FS, path), opts)
	if err != nil {
		return err
	}
	events := map[string][]merkle.Event{}
	for _, c := range changes {
		e := merkle.Event{Change: c.Kind, From: c.Offset, To: c.Offset + c.Records}
		number, numbered := offsets.ParsePartition(filepath.Base(c.Path))
		switch {
		case numbered && (c.Kind == KindDeleted || c.Kind == KindHidden):
			e.Partition = &number
			for _, dir := range dirs { // any of them may be deleted later
				events[dir] = append(events[dir], e)
			}
		case slices.Contains(dirs, c.Path) && slices.Contains([]string{KindTrimmed, KindUnsigned, KindAdopted, KindAfterClose}, c.Kind):
			if c.Kind == KindUnsigned {
				e.Change = merkle.ChangeAdopted
			}
			events[c.Path] = append(events[c.Path], e)
		default:
			return fmt.Errorf("%s: a problem of the kind %q in %s cannot be accepted", path, c.Kind, c.Path)
		}
	}
	for _, dir := range dirs {
		if len(events[dir]) == 0 {
			continue
		}
		if err := amend(ctx, dir, o, func(p *partition.Partition) error { return private.Of(p).AcceptChanges(events[dir]) }); err != nil {
			return err
		}
	}
	return nil
}
