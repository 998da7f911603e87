package partition

import (
	"errors"
	"fmt"
	"slices"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
)

// commitTrim records the new start offset and the dropped segments in
// partition.json. On a full disk it takes the space from those segments, and leaves
// the edge of an audit log to removeDropped. If it fails for lack of space, every record
// can still be read and verified.
//
// The effect of a power loss on a full disk, after each step:
//
//	removing checksums, search indexes  the log is complete without them
//	overwriting one index               reading that segment fails until the next trim or repair
//	renaming it to partition.json       the trim is committed; the hash files stand in for the edge
func (t *trimmer) commitTrim(plan *TrimPlan) error {
	// While a segment is missing, a repair cannot rebuild the hashes, and the trim is the remedy.
	if !slices.ContainsFunc(plan.Segments, func(s TrimSegment) bool { return s.Away }) {
		if err := t.audit.withTree(func(tree *merkle.Tree) error { return tree.CheckTrim(plan.Start, plan.NewStart) }); err != nil {
			return fmt.Errorf("nothing was dropped: %w", err)
		}
	}
	if err := t.saveEdge(plan.NewStart); err == nil {
		t.savedEdge = plan.NewStart
	} else if !vfs.IsDiskFull(err) {
		return err
	}
	// The plan starts later than m if an earlier trim replaced partition.json and
	// then failed. The segments of that trim still have to be removed.
	drop := func(m *segment.Meta) { *m = m.WithTrim(min(m.Start, plan.Segments[0].Base), plan.NewStart) }
	set, dropped := t.segments(), plan.Segments[:plan.dropped()]
	err := t.meta.change(drop)
	for i := 0; i < len(dropped) && vfs.IsDiskFull(err); i++ {
		if removeErr := set.RemoveOptional(set.Pair(dropped[i].Base)); removeErr != nil {
			return errors.Join(err, removeErr)
		}
		err = t.meta.change(drop)
	}
	if !vfs.IsDiskFull(err) {
		return err
	}
	// Freed space can go to another process, or to the blocks that are reserved for root.
	// Removing an index might therefore gain nothing, and the segment needs it.
	for _, s := range dropped {
		index := set.Pair(s.Base).Index
		info, statErr := t.opts.FS.Lstat(index)
		if ignoreMissing(statErr) != nil {
			return errors.Join(err, statErr)
		}
		if statErr == nil && info.Mode.IsRegular() && info.Size > 0 && info.Links == 1 { // a link may belong to a backup
			err = t.meta.changeOver(index, drop)
			break
		}
	}
	if vfs.IsDiskFull(err) {
		err = fmt.Errorf("nothing was dropped: %w; free a few kilobytes on this file system and trim again", err)
	}
	return err
}

// saveEdge durably saves the hashes below start that an audit log still needs.
func (t *trimmer) saveEdge(start uint64) error {
	return t.audit.withTree(func(tree *merkle.Tree) error { return tree.SaveEdge(start, t.opts.Mode.Perm()) })
}

// removeDropped removes the segments that partition.json lists as dropped, oldest
// first. It then clears the list, so that segments which a user restores later are
// not mistaken for leftovers. Quarantine files (BASE.torn-POSITION) are kept.
//
// The effect of a power loss before each step:
//
//	an unlink           the next Open removes the file
//	saving the edge     the hash files still exist; the next Open saves it
//	the directory sync  any unlink may be undone; the next Open repeats it
//	clearing the list   the next Open finds nothing to remove
func (t *trimmer) removeDropped() (removed int, err error) {
	meta := t.meta.current()
	hasEdge := t.savedEdge == meta.Start
	t.savedEdge = 0 // a shared writer may replace the edge before the next call
	if meta.Dropping == (segment.Span{}) {
		return 0, nil
	}
	found, err := t.segments().List()
	if err != nil {
		return 0, err
	}
	var errs []error // one busy file must not block the others
	for _, f := range meta.Dropped(found) {
		if err := t.segments().Remove(f); err != nil {
			errs = append(errs, err)
		} else {
			removed++
		}
	}
	if len(errs) > 0 {
		return removed, errors.Join(errs...)
	}
	// The hashes go last, because a full disk may have room for the edge only now.
	if !hasEdge {
		if err := t.saveEdge(meta.Start); err != nil {
			return removed, err
		}
	}
	err = t.audit.withTree(func(tree *merkle.Tree) error { return tree.RemoveEdges(meta.Start) })
	if err := errors.Join(err, t.segments().RemoveHashes(meta.Dropping)); err != nil {
		return removed, err
	}
	if err := t.opts.FS.SyncDir(t.path); err != nil {
		return removed, err
	}
	return removed, t.meta.change(func(m *segment.Meta) { m.Dropping = segment.Span{} })
}
