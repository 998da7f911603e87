package segment

import (
	"errors"
	"math"
	"slices"

	"example.com/jlq/internal/checksum"
	"example.com/jlq/internal/vfs"
)

// planChecksums finds the blocks that have changed, and decides whether the
// checksum file has to be replaced.
func (r *PairRepair) planChecksums(h *Handle) error {
	c, err := h.OpenChecker(r.fsys, r.opts.Step)
	if err != nil {
		return err
	}
	err = c.Advance(math.MaxInt64)
	if r.opts.AddChecksums {
		r.Unchecksummed = c.Uncovered(r.NewEnd)
	}
	// Repaired lines always get checksums, or a shared writer would save the old ones.
	r.newChecksums = len(c.Changed) > 0 || r.Unchecksummed > 0 || len(r.Damages) > 0
	r.Uncheckable, r.Changed = c.Changed.Ranges(r.explains)
	return errors.Join(err, c.Close())
}

// explains reports whether the plan already names damage in the block.
func (r *PairRepair) explains(b checksum.Block) bool {
	cut := r.Tail != nil || r.Newline || r.LostTail > 0 || r.IndexWhy == "" && r.opts.Synced > r.NewEnd
	if cut && b.End > min(r.NewEnd, r.Size()) {
		return true
	}
	return slices.ContainsFunc(r.Damages, func(d Damage) bool {
		return d.Start < b.End && (b.Start < d.End || d.End == r.Size())
	})
}

// writeChecksums replaces the checksum file, which accepts the records as they are.
func (r *PairRepair) writeChecksums(rec vfs.File) error {
	// An editor may not have synced its change, and checksums describe only
	// durable bytes.
	if err := rec.Sync(); err != nil {
		return err
	}
	blocks, err := checksumRange(nil, &stepped{rec, r.opts.Step}, mark{}, r.NewEnd, r.opts.MaxLine)
	if err != nil {
		return err
	}
	if err := r.unchanged(rec, r.NewEnd); err != nil {
		return err
	}
	return vfs.ReplaceFile(vfs.Like(r.fsys, r.Records), r.Checksums(), blocks.Encode(), r.opts.Perm)
}
