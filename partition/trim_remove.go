package partition

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"example.com/jlq/internal/merkle"
	"example.com/jlq/internal/segment"
)

// commitTrim records the new start offset and the dropped segments in
// partition.json. If the disk is too full for that, it removes the indexes of those
// segments one by one until the write succeeds. Indexes can be rebuilt.
//
// A power loss between such a removal and the write leaves segments without an
// index. Reading them fails until the next trim or repair.
func (p *Partition) commitTrim(plan *TrimPlan) error {
	// The plan starts later than m if an earlier trim replaced partition.json and
	// then failed. The segments of that trim still have to be removed.
	drop := func(m *segment.Meta) { *m = m.Drops(min(m.Start, plan.Segments[0].Base), plan.NewStart) }
	commit := func() error {
		if err := p.withTree(func(t *merkle.Tree) error { return t.SaveEdge(plan.NewStart, p.opts.Mode.Perm()) }); err != nil {
			return err
		}
		return p.meta.change(drop)
	}
	store := p.store()
	err, removed := commit(), 0
	for i := 0; i < plan.dropped() && isDiskFull(err); i++ {
		removeErr := store.RemoveIndex(store.Pair(plan.Segments[i].Base))
		if errors.Is(removeErr, fs.ErrNotExist) {
			continue // the segment is missing, or a failed trim removed its index
		}
		if removeErr != nil {
			return errors.Join(err, removeErr)
		}
		removed++
		err = commit()
	}
	if err != nil && removed > 0 {
		err = fmt.Errorf("%w (removed the index of %s to free space; trim again, or run 'jlq repair' to rebuild the indexes)",
			err, segment.Plural(uint64(removed), "segment"))
	}
	return err
}

// isDiskFull reports whether an open or write failed for lack of space. It is false
// for a failed sync, which must never be retried.
func isDiskFull(err error) bool {
	pe, ok := errors.AsType[*fs.PathError](err)
	return ok && (pe.Op == "open" || pe.Op == "write" || pe.Op == "writeat") &&
		(errors.Is(pe.Err, syscall.ENOSPC) || errors.Is(pe.Err, syscall.EDQUOT))
}

// removeDropped removes the segments that partition.json lists as dropped, oldest
// first. It then clears the list, so that segments which a user restores later are
// not mistaken for leftovers. Quarantine files (BASE.torn-POSITION) are kept.
//
// The effect of a power loss before each step:
//
//	an unlink           the next Open removes the file
//	the directory sync  any unlink may be undone; the next Open repeats it
//	clearing the list   the next Open finds nothing to remove
func (p *Partition) removeDropped() (removed int, err error) {
	meta := p.meta.current()
	if meta.Dropping == (segment.Span{}) {
		return 0, nil
	}
	found, err := p.store().List()
	if err != nil {
		return 0, err
	}
	var errs []error // one busy file must not block the others
	for _, f := range meta.Dropped(found) {
		if err := p.store().Remove(f); err != nil {
			errs = append(errs, err)
		} else {
			removed++
		}
	}
	if len(errs) > 0 {
		return removed, errors.Join(errs...)
	}
	if err := p.withTree(func(t *merkle.Tree) error { return t.RemoveEdges(meta.Start) }); err != nil {
		return removed, err
	}
	if err := p.opts.FS.SyncDir(p.place.Path); err != nil {
		return removed, err
	}
	return removed, p.meta.change(func(m *segment.Meta) { m.Dropping = segment.Span{} })
}
