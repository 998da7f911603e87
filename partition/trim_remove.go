package partition

import (
	"errors"
	"fmt"
	"slices"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
)

// commitTrim records the new start offset and the dropped segments in partition.json. In an audit
// log, it first saves the edge: the hashes of dropped records that later proofs need. On a full
// disk, it postpones saving the edge until the segments are removed, and frees space by deleting their checksums,
// their search indexes and finally one index. If commitTrim still fails for lack of space, every record can still be
// read and verified.
//
// The effect of a power loss on a full disk, after each step:
//
//	removing checksums, search indexes  the log is complete without them
//	overwriting one index               reading that segment fails until the next trim or repair
//	renaming it to partition.json       the trim is committed; the hash files stand in for the edge
func (t *trimmer) commitTrim(plan *TrimPlan) error {
	// Otherwise a power loss could keep the trim, but undo the checkpoint that allows it.
	if err := t.postponed.run(); err != nil {
		return err
	}
	// Check the stored hashes of an audit log, because they cannot be rebuilt once their records
	// are gone. Skip the check if a segment is missing: its hashes cannot be rebuilt anyway, and a trim is how the
	// user gets rid of it.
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
	// The list of dropped segments starts at m.Start if that is lower than the plan's start. This happens if an
	// earlier trim replaced partition.json and then failed, and its segments still have to be removed.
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
	// As a last resort, overwrite the index of a dropped segment with the new partition.json.
	// Removing the index instead might gain nothing, because freed space can go to another process
	// or to the blocks that are reserved for root, and the segment would then be unreadable.
	for _, s := range dropped {
		index := set.Pair(s.Base).Index
		info, statErr := t.opts.FS.Lstat(index)
		if ignoreMissing(statErr) != nil {
			return errors.Join(err, statErr)
		}
		// A file with a second hard link is not overwritten, because that link may belong to a backup.
		if statErr == nil && info.Mode.IsRegular() && info.Size > 0 && info.Links == 1 {
			err = t.meta.changeOver(index, drop)
			break
		}
	}
	if vfs.IsDiskFull(err) {
		err = fmt.Errorf("nothing was dropped: %w; free a few kilobytes on this file system and trim again", err)
	}
	return err
}

// saveEdge durably saves the hashes of the records below offset start that proofs of later records
// need. It does nothing unless the log is an audit log.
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
//	saving edge hashes  the hash files still exist; the next Open saves them
//	the directory sync  any unlink may be undone; the next Open repeats it
//	clearing the list   the next Open finds nothing to remove
func (t *trimmer) removeDropped() (removed int, err error) {
	meta := t.meta.current()
	hasEdge := t.savedEdge == meta.Start
	t.savedEdge = 0 // another shared writer may replace the saved hashes before the next call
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
	// Remove the hash files of an audit log last. Those hashes that later proofs need must be saved
	// first, and a full disk may have room for that only now.
	if !hasEdge {
		if err := t.saveEdge(meta.Start); err != nil {
			return removed, err
		}
	}
	err = t.audit.withTree(func(tree *merkle.Tree) error { return tree.RemoveEdges(meta.Start) })
	if err := errors.Join(err, t.segments().RemoveHashes(meta.Dropping)); err != nil {
		return removed, err
	}
	if err := t.opts.FS.SyncDir(t.local.Path); err != nil {
		return removed, err
	}
	return removed, t.meta.change(func(m *segment.Meta) { m.Dropping = segment.Span{} })
}
