package segment

import (
	"errors"
	"fmt"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
)

// chain recovers the segments from the one with the durable watermark on. An interrupted roll
// leaves more than one:
//
//	power loss before      the directory holds                   recovery
//	creating the index     the old segment, synced               does nothing
//	creating the records   an index of at most entry 0           creates the records, completes the roll
//	the directory sync     either new file, both or neither      as in one of the adjacent rows
//	saving partition.json  an empty segment after the old one    saves partition.json
//	an append              the same, named in partition.json     starts there; the old one is sealed
//
// A deferred roll may leave empty files while the old segment grows past their base. Recovery
// removes them. Their base was a synced offset, so it cannot be past the end of the log. If
// it is, records are missing, and recovery fails rather than reuse their offsets.
type chain struct {
	fsys vfs.FS
	dir  string
	opts RecoverOptions

	segments []*recovery // the first segment, and the later ones that are not empty
	empty    []Files
	next     *Files // the empty segment that begins at the end of the log
	stale    []Files
}

// RecoverChain is [Recover] for several segments. The first is the one that partition.json
// names or, without that file, the last that is not empty. The others were left by
// interrupted rolls, or are newer than partition.json. It reads all of them before it changes
// anything, except that it completes a half-created first segment. The caller holds the
// writer's locks.
func RecoverChain(fsys vfs.FS, dir string, found []Files, opts RecoverOptions) (*Active, uint64, Report, error) {
	c := chain{fsys: fsys, dir: dir, opts: opts}
	if err := c.classify(found); err != nil {
		return nil, 0, Report{}, err
	}
	if err := c.survey(); err != nil {
		return nil, 0, Report{}, err
	}
	report, err := c.repair()
	if err != nil {
		return nil, 0, Report{}, err
	}
	last := c.last()
	a, err := openActive(fsys, last.pair, last.found.end.pos, last.found.end.n)
	if err != nil {
		return nil, 0, Report{}, err
	}
	// Stage the records that the previous writer may have left without a checksum.
	// An index that had to be rebuilt suggests an edit, which only repair may accept.
	f := &last.found
	a.sums = &unsavedSums{maxLine: opts.MaxLine, from: f.end, to: f.end}
	if opts.Meta != nil && f.rebuild == "" && f.anchor.pos == f.checkFrom {
		a.sums.from = f.anchor
	}
	return a, last.next(), report, nil
}

func (c *chain) last() *recovery { return c.segments[len(c.segments)-1] }

// next returns the offset after the valid records.
func (r *recovery) next() uint64 { return r.pair.Base + r.found.end.n }

// classify separates the empty segments from the others.
func (c *chain) classify(found []Files) error {
	c.segments = append(c.segments, c.recovery(found[0]))
	for _, f := range found[1:] {
		holds, err := HasContent(c.fsys, f)
		switch {
		case err != nil:
			return err
		case !holds:
			c.empty = append(c.empty, f)
		case !found[0].HasRecords:
			return &SegmentAwayError{Path: found[0].Records, Base: found[0].Base}
		case !f.HasRecords:
			return &SegmentAwayError{Path: f.Records, Base: f.Base}
		default:
			c.segments = append(c.segments, c.recovery(f))
		}
	}
	return nil
}

func (c *chain) recovery(f Files) *recovery {
	return &recovery{fsys: c.fsys, dir: c.dir, pair: f.Pair, opts: c.opts}
}

// HasContent reports whether a segment has any record bytes, or an index entry for a record.
func HasContent(fsys vfs.FS, f Files) (bool, error) {
	if f.HasRecords {
		info, err := Set{FS: fsys}.Lstat(f.Pair)
		if err != nil || info.Size > 0 {
			return err == nil, err
		}
	}
	if !f.HasIndex {
		return false, nil
	}
	info, err := fsys.Lstat(f.Index)
	return err == nil && index.Count(info.Size) > 0, err
}

// survey reads every segment and decides whether to keep, complete or remove it.
func (c *chain) survey() error {
	if err := c.segments[0].create(); err != nil {
		return err
	}
	for i, r := range c.segments {
		if err := r.survey(); err != nil {
			return err
		}
		if i == 0 {
			continue
		}
		if err := c.segments[i-1].checkEndsAt(r.pair); err != nil {
			return err
		}
	}
	end := c.last().next()
	for i, f := range c.empty {
		switch {
		case f.Base < end:
			c.stale = append(c.stale, f)
		case f.Base == end:
			c.next = &c.empty[i]
		default:
			return c.last().checkEndsAt(f.Pair)
		}
	}
	return nil
}

// checkEndsAt fails unless the segment ends, without a torn tail, at the base of next.
// Otherwise offsets would be reused or skipped.
func (r *recovery) checkEndsAt(next Pair) error {
	if r.next() != next.Base {
		return BaseMismatch(next, r.next())
	}
	if f := &r.found; f.bad != nil {
		return &CorruptError{Path: r.pair.Records, Offset: r.next(), Position: f.end.pos, End: f.recSize, Err: f.bad}
	}
	return nil
}

// BaseMismatch returns the error for a segment that does not begin at want, where its
// predecessor ends.
func BaseMismatch(pair Pair, want uint64) error {
	return &CorruptError{Path: pair.Records, Offset: min(pair.Base, want),
		Err: fmt.Errorf("the segment starts at offset %d, expected %d", pair.Base, want)}
}

// repair repairs the segments in order, completes a roll, and saves the durable watermark.
func (c *chain) repair() (report Report, err error) {
	for _, f := range c.stale {
		if err := (Set{FS: c.fsys}).Remove(f); err != nil {
			return report, err
		}
	}
	for i, r := range c.segments {
		r.sealed = i < len(c.segments)-1 || c.next != nil
		if err := r.repair(); err != nil {
			return report, err
		}
		report.add(r.report)
	}
	report.Leftovers = len(c.stale)
	if c.next == nil {
		return report, nil
	}
	report.Rolled = true
	return report, c.finishRoll()
}

// finishRoll creates the missing files of the segment that a roll had started.
func (c *chain) finishRoll() error {
	r := c.recovery(*c.next)
	if err := r.create(); err != nil {
		return err
	}
	// The existing names may not be durable yet, and must be before partition.json is.
	if err := c.fsys.SyncDir(c.dir); err != nil {
		return err
	}
	if err := r.survey(); err != nil {
		return err
	}
	c.segments = append(c.segments, r)
	return r.repair()
}

// RemoveEmpty removes the files of an empty segment. Files with any other content belong to
// another program, and stay.
func RemoveEmpty(fsys vfs.FS, pair Pair) (err error) {
	f := Files{Pair: pair}
	f.HasRecords, err = exists(fsys, pair.Records)
	if err != nil {
		return err
	}
	f.HasIndex, err = exists(fsys, pair.Index)
	if err != nil {
		return err
	}
	used, err := HasContent(fsys, f)
	if err == nil && !used && f.HasIndex {
		used, err = foreignIndex(fsys, f.Index)
	}
	if used || err != nil {
		return err
	}
	return Set{FS: fsys}.Remove(f)
}

// foreignIndex reports whether an index without records differs from one that a roll creates.
func foreignIndex(fsys vfs.FS, name string) (bool, error) {
	f, info, err := vfs.OpenRegular(fsys, name)
	if errors.Is(err, vfs.ErrNotRegular) {
		return true, nil
	}
	if err != nil {
		return false, ignoreMissing(err)
	}
	defer f.Close() // it was only read
	entry := make([]byte, min(info.Size, index.EntrySize))
	err = readFull(f, entry, 0)
	return info.Size > index.EntrySize || !allNUL(entry), err
}
