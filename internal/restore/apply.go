package restore

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"slices"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
)

// apply adds the plan to the job's result, and executes it if the job says so. It saves the old bytes before it replaces
// them, and makes the records durable before the index and the checksums that describe them.
func (p *planner) apply() error {
	if p.Execute && len(p.replacements) > 0 {
		if err := p.RefuseAppendOnly("restore", p.pair); err != nil {
			return err
		}
	}
	for _, r := range p.replacements {
		change, err := p.save(r)
		if err != nil {
			return err
		}
		p.Changes = append(p.Changes, change)
	}

	// A missing last segment may have been empty, as it is after a roll. It is created again if its index lists no
	// records, or if the copy ends at its base.
	lastIsMissing := p.file.missing() && p.nextBase == noNext
	wasEmpty := p.at.record == 0 && (p.index != nil || p.source.end == p.pair.Base)
	creates := lastIsMissing && wasEmpty
	rewrites := len(p.replacements) > 0 || (p.file.badTable || creates) && !p.incomplete
	reindexes := p.wrongIndex && !p.incomplete
	resums := p.wrongSums && !p.incomplete

	whole := Change{Path: p.path(), Segment: p.pair.Base, Offset: p.pair.Base, Records: p.at.record}
	if rewrites && len(p.replacements) == 0 {
		whole.Reason = "the seek table is damaged or missing, but the content is intact"
		if creates {
			whole.Reason = "the last segment is missing, and nothing shows that it had records"
		}
		p.Changes = append(p.Changes, whole)
	}
	if reindexes {
		whole.Index, whole.Path, whole.Reason = true, p.pair.Index, "the index is missing or does not match the records"
		p.Changes = append(p.Changes, whole)
	}
	if !p.Execute {
		return nil
	}

	if rewrites {
		p.Begun = true
		if err := p.rewrite(); err != nil {
			return err
		}
	}
	if reindexes || resums {
		p.Begun = true
		return p.replaceDerived(reindexes, resums)
	}
	return nil
}

// save describes r. If the job is executed, it also copies the old bytes of r to a quarantine file, without erased data.
func (p *planner) save(r replacement) (c Change, err error) {
	c = Change{
		Path: p.path(), Segment: p.pair.Base, Offset: p.pair.Base + r.first, Records: r.next - r.first,
		Position: r.start, Length: r.end - r.start, Unconfirmed: r.evidence == byNeighbors,
	}
	what, saves := "damaged or changed", true
	switch {
	case p.file.missing():
		what, saves = "the segment is missing", false
	case c.Length == 0:
		what, saves = "missing from the file", false
	case p.allBlank(r.start, r.end):
		what, saves = "replaced by blank lines", false
		c.Refills = c.Records > 0
	case r.size == 0:
		what = "bytes were inserted before it"
	}
	c.Reason = what + "; " + r.evidence
	if r.uncompared {
		c.Reason += "; the log and the copy share no later record to compare, so check that the copy never had appends of its own"
	}
	if !saves {
		return c, p.err
	}

	// If the size has changed, lines may have moved, so any erasure in the segment may concern the old bytes.
	from, to := c.Offset, c.Offset+c.Records
	if r.size != c.Length {
		from, to = p.pair.Base, p.nextBase
	}
	var old io.ReaderAt = &p.file
	if p.erasures.Changes(from, to) {
		old = displaced{&p.spool, p.spool.Size() - r.start} // The scrubbed bytes are appended there.
		if p.onlyErases(r) || !p.scrub(r) {
			c.Reason += "; the old bytes are not saved, because they may include erased ones"
			return c, p.err
		}
		if p.mayReplaceErased() {
			c.Reason += "; the old lines may include erased data, so check the saved file"
		}
	}
	c.Saved = p.pair.QuarantinePath(r.start)
	if !p.Execute || p.err != nil {
		return c, p.err
	}
	p.Begun = true
	c.Saved, err = segment.Quarantine(vfs.Like(p.FS, p.path()), p.pair, old, r.start, r.end, p.Perm)
	return c, err
}

// allBlank reports whether the bytes [start, end) of the file are whole lines of spaces.
func (s *survey) allBlank(start, end int64) bool {
	for _, line := range s.lines(start, end) {
		if line == nil || !isBlank(line) {
			return false
		}
	}
	return true
}

// hasFiller reports whether the bytes [start, end) of the file include a blank line that a repair has written.
func (s *survey) hasFiller(start, end int64) bool {
	for l, line := range s.lines(start, end) {
		if s.isFiller(line, l.Start) {
			return true
		}
	}
	return false
}

// spliceBytes limits the new bytes that are in memory at once.
const spliceBytes = 1 << 20

// rewrite writes the replacements to the records file, or creates that file.
func (p *planner) rewrite() (err error) {
	w, err := p.lock()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	w.Check = func() error { return nil } // The writer's lock excludes a trim.
	w.Step = func(int64) error { return context.Cause(p.ctx) }
	// A blank line counts as damage unless a quarantine file covers its position.
	if p.markEnd > p.markStart {
		if _, err := segment.Quarantine(vfs.Like(p.FS, p.path()), p.pair, segment.Padded{}, p.markStart, p.markEnd, p.Perm); err != nil {
			return err
		}
	}
	// After a crash, a checksum of the old lines would make the restored ones look damaged.
	if len(p.overruled) > 0 {
		kept := slices.DeleteFunc(slices.Clone(p.sums), func(b checksum.Block) bool { return slices.Contains(p.overruled, b) })
		if err := vfs.ReplaceFile(vfs.Like(p.FS, p.path()), p.pair.Checksums(), kept.Encode(), p.Perm); err != nil {
			return err
		}
	}
	var splices []segment.Splice
	atomic := p.file.missing() || p.file.badTable
	for _, r := range p.replacements {
		atomic = atomic || r.moves
		// A torn write over a blank line can leave spaces within a string, which would pass for an intact record.
		atomic = atomic || p.hasFiller(r.start, r.end)
		// A replacement without new bytes still needs one splice, which removes the old ones.
		for done := int64(0); done == 0 || done < r.size; done += spliceBytes {
			size := min(r.size-done, spliceBytes)
			s := segment.Splice{Start: min(r.start+done, r.end), End: min(r.start+done+size, r.end), Size: size}
			if done+size == r.size {
				s.End = r.end
			}
			s.Bytes = func() ([]byte, error) {
				data := make([]byte, size)
				_, err := p.spool.ReadAt(data, r.from+done)
				return data, err
			}
			splices = append(splices, s)
		}
	}
	if atomic {
		return w.Replace(&p.file, p.file.size, splices, p.renewed)
	}
	return w.Apply(splices, p.renewed)
}

// lock locks the records file, and fails if it is no longer the one that the survey has read.
func (s *survey) lock() (*segment.Rewrite, error) {
	if !s.file.missing() {
		w, err := s.LockRewrite(s.pair)
		if err != nil {
			return nil, err
		}
		if !w.Segment.RecInfo.Unchanged(s.file.handle.RecInfo) {
			return nil, errors.Join(&fs.PathError{Op: "repair", Path: s.path(), Err: segment.ErrReplaced}, w.Close())
		}
		return w, nil
	}
	// Retention goes by a file's age, so the new file takes its modification time from a model. The lost file was last
	// written together with its index and its checksums, and before any later segment.
	models := []string{s.pair.Index, s.pair.Checksums()}
	if i, _ := segment.FindBase(s.files, s.pair.Base); i < len(s.files) {
		models = append(models, s.files[i].Records, s.files[i].Compressed())
	}
	for _, model := range models {
		if _, err := s.FS.Lstat(model); !errors.Is(err, fs.ErrNotExist) {
			return s.LockMissing(s.pair, model)
		}
	}
	// Only partition.json can have shown that this segment is missing, so that file exists.
	return s.LockMissing(s.pair, filepath.Join(s.Local.Path, filename.Partition))
}

// replaceDerived computes the index, the checksums or both from the restored records, and replaces their files.
func (p *planner) replaceDerived(reindexes, resums bool) error {
	h, err := p.Open(p.pair)
	if err != nil {
		return err
	}
	defer h.Close() // It was only read.
	// An earlier restore may have been killed before it synced the records. A power loss could then undo them, but keep
	// the index and the checksums that describe them.
	f, err := p.FS.Open(h.Path(), segment.WriteFlag(p.FS, h.Path()), 0)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Sync(), f.Close(), p.FS.SyncDir(p.Local.Path)); err != nil {
		return err
	}
	records := segment.Stepped(h.Rec, func(int64) error { return context.Cause(p.ctx) })
	like := vfs.Like(p.FS, h.Path())
	size := p.at.restored
	if reindexes {
		err = vfs.Replace(like, p.pair.Index, p.Perm, func(w io.Writer) error {
			b := index.NewBuilder(w, 0, true)
			if _, err := io.Copy(b, io.NewSectionReader(records, 0, size)); err != nil {
				return err
			}
			return b.Flush()
		})
	}
	if err != nil || !resums {
		return err
	}
	sums, err := segment.ComputeChecksums(records, size, p.MaxLine)
	if err != nil {
		return err
	}
	return vfs.ReplaceFile(like, p.pair.Checksums(), sums.Encode(), p.Perm)
}
