package segment

import (
	"fmt"

	"example.com/jlq/internal/base/vfs"
)

// chain is the run of segments that one recovery checks: the segment that has the durable
// watermark, and all later ones. It has more than one segment after an interrupted roll, or if
// partition.json is out of date.
type chain struct {
	fsys vfs.FS
	dir  string
	opts RecoverOptions

	segments []*recovery // the first segment, and the later ones that are not empty
	empty    []Files     // the later segments that are empty
	next     *Files      // the empty segment that begins at the end of the log, or nil
	stale    []Files     // the empty segments that begin before the end of the log
}

func (c *chain) last() *recovery { return c.segments[len(c.segments)-1] }

// classify divides the segments in found into c.segments and c.empty. It fails if a later segment has content while
// its own records file, or that of the first segment, is missing.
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

// survey reads the segments that have content, and checks that each begins where the previous one
// ends. An empty segment is left from an unfinished roll, and survey decides for each whether to complete that roll or
// to remove the segment.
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
	// A failed roll may leave an empty segment while the old one grows past its base. A roll first syncs all records
	// before that base, so a base past the end of the log means that durable records are missing. Recovery then fails,
	// so that their offsets are not reused.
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

// checkEndsAt fails unless the segment's valid records end at the base of next, and no other bytes follow them.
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

// repair removes the empty segments that failed rolls left, repairs the others in order, and completes an interrupted
// roll. The repair of the last segment saves the durable watermark.
func (c *chain) repair() (report Report, err error) {
	// Only the last segment can have a torn tail.
	if r := c.last(); r.found.recSize > r.found.end.pos {
		if err := vfs.RefuseAppendOnly(c.fsys, "truncate", r.pair.Records); err != nil {
			return report, fmt.Errorf("cannot remove the remains of an interrupted write: %w", err)
		}
	}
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

// finishRoll completes an interrupted roll. It creates the missing files of c.next, and names that
// segment in partition.json.
func (c *chain) finishRoll() error {
	r := c.recovery(*c.next)
	if err := r.create(); err != nil {
		return err
	}
	if err := r.survey(); err != nil {
		return err
	}
	c.segments = append(c.segments, r)
	return r.repair()
}
