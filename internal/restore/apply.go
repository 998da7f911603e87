package restore

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
)

// spliceBytes limits the new bytes that are in memory at once.
const spliceBytes = 1 << 20

// dropUnsafe removes the hunks that must not be applied to a segment in which damage is left.
func (p *planner) dropUnsafe() {
	if !p.broken {
		return
	}
	// Lines that seem to be inserted may be the records that are missing elsewhere.
	p.hunks = slices.DeleteFunc(p.hunks, func(h hunk) bool {
		if h.size == 0 {
			p.leave(h.first, h.first+1, "bytes before it seem to be inserted, and are kept because other records cannot be restored")
		} else if p.undecodable { // A new file would lose the bytes that cannot be decoded.
			p.leave(h.first, h.next, notDecodable)
		}
		return h.size == 0 || p.undecodable
	})
}

// apply reports the plan, and executes it if the job says so. The package comment has the crash table.
func (p *planner) apply() error {
	// A roll leaves a last segment without records. Its index shows that it had none, or else the copy ends there.
	empty := p.handle == nil && p.following == noNext && p.k == 0 && (p.index != nil || p.source.end == p.pair.Base)
	rewrites := len(p.hunks) > 0 || (p.badTable || empty) && !p.broken
	first := len(p.Changes)
	for _, h := range p.hunks {
		change, err := p.save(h)
		if err != nil {
			return err
		}
		p.Changes = append(p.Changes, change)
	}
	if rewrites && len(p.Changes) == first {
		reason := "the seek table is damaged or missing, but the content is intact"
		if empty {
			reason = "the last segment is missing, and nothing shows that it had records"
		}
		p.Changes = append(p.Changes, Change{Path: p.path(), Segment: p.pair.Base, Offset: p.pair.Base, Records: p.k, Reason: reason})
	}
	reindexes := p.wrongIndex && !p.broken
	if reindexes {
		p.Changes = append(p.Changes, Change{Index: true, Path: p.pair.Index, Segment: p.pair.Base, Offset: p.pair.Base, Records: p.k, Reason: "the index is missing or does not match the records"})
	}
	resums := p.wrongSums && !p.broken
	if !p.Execute || !rewrites && !reindexes && !resums {
		return nil
	}
	p.Begun = true
	if rewrites {
		if err := p.rewrite(); err != nil {
			return err
		}
	}
	if !reindexes && !resums {
		return nil
	}
	// A process that was killed may not have synced the records, and the files below describe only durable bytes.
	h, err := p.Open(p.pair)
	if err != nil {
		return err
	}
	defer h.Close() // It was only read.
	f, err := p.FS.Open(h.Path(), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Sync(), f.Close(), p.FS.SyncDir(p.Local.Path)); err != nil {
		return err
	}
	records, like := segment.Stepped(h.Rec, func(int64) error { return context.Cause(p.ctx) }), vfs.Like(p.FS, h.Path())
	if reindexes {
		err = vfs.Replace(like, p.pair.Index, p.Perm, func(w io.Writer) error {
			b := index.NewBuilder(w, 0, true)
			if _, err := io.Copy(b, io.NewSectionReader(records, 0, p.out)); err != nil {
				return err
			}
			return b.Flush()
		})
	}
	if err != nil || !resums {
		return err
	}
	sums, err := segment.ComputeChecksums(records, p.out, p.MaxLine)
	if err != nil {
		return err
	}
	return vfs.ReplaceFile(like, p.pair.Checksums(), sums.Encode(), p.Perm)
}

// save describes h, and copies the bytes that it replaces to a quarantine file if the job is executed.
func (p *planner) save(h hunk) (c Change, err error) {
	c = Change{
		Path: p.path(), Segment: p.pair.Base, Offset: p.pair.Base + h.first, Records: h.next - h.first,
		Position: h.start, Length: h.end - h.start, Unconfirmed: h.evidence == byNeighbors,
	}
	blank := true
	for l, line := range p.lines(&p.local, h.start, h.end) {
		if blank = line != nil && isBlank(line) && l.Whole; !blank {
			break
		}
	}
	var old io.ReaderAt = &p.local
	what, note := "damaged or changed", ""
	switch {
	case p.handle == nil:
		what = "the segment is missing"
	case c.Length == 0:
		what = "missing from the file"
	case blank:
		what = "replaced by blank lines"
	case h.size == 0:
		what = "bytes were inserted before it"
		fallthrough
	default:
		// An edit can move a line, so any erasure in the segment may concern the replaced bytes unless none has moved.
		from, to := c.Offset, c.Offset+c.Records
		if h.size != c.Length {
			from, to = p.pair.Base, p.following
		}
		c.Saved = p.pair.QuarantinePath(h.start)
		if p.erasures.Changes(from, to) {
			old = displaced{&p.spool, p.spool.size - h.start}
			if p.onlyErases(h) || !p.scrub(h) {
				c.Saved, note = "", "; the old bytes are not saved, because they may include erased ones"
			} else if p.replacesErased() {
				note = "; the old lines may include erased data, so check the saved file"
			}
		}
	}
	c.Reason = what + "; " + h.evidence + note
	if p.Execute && c.Saved != "" && p.err == nil {
		p.Begun = true
		model := vfs.Like(p.FS, p.path())
		c.Saved, err = segment.Quarantine(model, p.pair, old, h.start, h.end, p.Perm)
	}
	return c, errors.Join(p.err, err)
}

// rewrite replaces the hunks in the records file, or creates that file.
func (p *planner) rewrite() (err error) {
	r, err := p.lock()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	r.Check = func() error { return nil } // The writer's lock excludes a trim.
	r.Step = func(int64) error { return context.Cause(p.ctx) }
	if len(p.overruled) > 0 {
		kept := slices.DeleteFunc(slices.Clone(p.sums), func(b checksum.Block) bool { return slices.Contains(p.overruled, b) })
		if err := vfs.ReplaceFile(vfs.Like(p.FS, p.path()), p.pair.Checksums(), kept.Encode(), p.Perm); err != nil {
			return err
		}
	}
	var splices []segment.Splice
	atomic := p.handle == nil || p.badTable
	for _, h := range p.hunks {
		atomic = atomic || h.moves
		for done := int64(0); done == 0 || done < h.size; done += spliceBytes {
			size := min(h.size-done, spliceBytes)
			s := segment.Splice{Start: min(h.start+done, h.end), End: min(h.start+done+size, h.end), Size: size}
			if done+size == h.size {
				s.End = h.end
			}
			s.Bytes = func() ([]byte, error) {
				data := make([]byte, size)
				_, err := p.spool.ReadAt(data, h.from+done)
				return data, err
			}
			splices = append(splices, s)
		}
	}
	if atomic {
		return r.Replace(&p.local, p.size, splices, p.renewed)
	}
	return r.Apply(splices, p.renewed)
}

// lock locks the records file, and fails if it is no longer the one that the plan has read.
func (p *planner) lock() (*segment.Rewrite, error) {
	if p.handle != nil {
		r, err := p.LockRewrite(p.pair)
		if err != nil {
			return nil, err
		}
		if !r.Segment.RecInfo.Unchanged(p.handle.RecInfo) {
			return nil, errors.Join(&fs.PathError{Op: "repair", Path: p.path(), Err: segment.ErrReplaced}, r.Close())
		}
		return r, nil
	}
	// Retention by age goes by the time of the file. It was last written with its index, and before any later segment.
	models := []string{p.pair.Index, p.pair.Checksums()}
	if i, _ := segment.FindBase(p.files, p.pair.Base); i < len(p.files) {
		models = append(models, p.files[i].Records, p.files[i].Compressed())
	}
	for _, model := range append(models, filepath.Join(p.Local.Path, filename.Partition)) {
		if _, err := p.FS.Lstat(model); !errors.Is(err, fs.ErrNotExist) {
			return p.LockMissing(p.pair, model)
		}
	}
	return p.LockMissing(p.pair, p.files[0].Records)
}
