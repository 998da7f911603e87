package integrity

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"slices"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/recount"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
)

// joinBytes is the distance within which damaged ranges share a quarantine file. That
// costs less than a file and two syncs for each.
const joinBytes = 4 << 10

// apply executes a plan. After a crash or an error at any step, the repair can be
// planned and applied again:
//
//	interrupted step                what the next repair finds
//	quarantine the damage           unchanged records; identical copies are reused
//	change the records, sync        the blank lines so far count as gaps; the rest is still damaged
//	clear a dropped atomic append   none of its bytes, but its entry in the batch journal, which is cleared again
//	rewrite unsynced bytes, sync    the same bytes
//	replace the index               the old index, which is rebuilt
//	replace the checksums           the old checksums; those from before a blank line are renewed
//
// The caller first saves the evidence of the lost records, and updates partition.json after all segments
// are repaired.
func (r *repairer) apply(p *plan) (err error) {
	if len(p.splices) > 0 || len(p.marks) > 0 {
		return r.applyEdits(p)
	}
	if p.path != p.Records {
		return r.applyCompressed(p)
	}
	rec, err := r.FS.Open(p.Records, segment.WriteFlag(r.FS, p.Records), 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rec.Close()) }()
	src := segment.Stepped(rec, r.step)
	if err := p.unchanged(rec, p.info.Size); err != nil {
		return err
	}
	if p.changesRecords() {
		if err := r.quarantine(p, src); err != nil {
			return err
		}
		if err := r.writeRecords(p, rec); err != nil {
			return err
		}
	}
	if p.void {
		// An earlier repair or recovery may have been killed before it synced its truncation.
		if err := rec.Sync(); err != nil {
			return err
		}
	}
	if err := r.journal.Void(p.void); err != nil {
		return err
	}
	if p.rewriteFrom >= 0 {
		if err := segment.RewriteUnsynced(r.FS, rec, src, p.rewriteFrom, p.end, r.limit()); err != nil {
			return err
		}
	}
	return r.writeSidecars(p, rec)
}

// writeSidecars replaces the index and the checksums, as far as the plan requires.
func (r *repairer) writeSidecars(p *plan, rec segment.Blob) error {
	src := segment.Stepped(rec, r.step)
	if p.indexReason != "" {
		if err := r.writeIndex(p, rec, src); err != nil {
			return err
		}
	}
	if !p.newChecksums || p.awaitsRoot {
		return nil
	}
	// An editor may not have synced its change, and checksums describe only durable bytes.
	if plain, ok := rec.(vfs.File); ok {
		if err := plain.Sync(); err != nil {
			return err
		}
	}
	blocks, err := segment.ComputeChecksums(src, p.end, r.limit(), p.keptSums...)
	if err != nil {
		return err
	}
	if err := p.unchanged(rec, p.end); err != nil {
		return err
	}
	return vfs.ReplaceFile(vfs.Like(r.FS, p.path), p.Checksums(), blocks.Encode(), r.Perm)
}

// unchanged fails unless f is the file that was planned for, and has size bytes. It precedes every step that truncates
// or overwrites, because the plan knows nothing of bytes that another program has written since.
func (p *plan) unchanged(f segment.Blob, size int64) error {
	info, err := f.Stat()
	switch {
	case err != nil:
		return err
	case !info.Same(p.info):
		return &fs.PathError{Op: "repair", Path: p.path, Err: segment.ErrReplaced}
	case info.Size != size:
		return &fs.PathError{Op: "repair", Path: p.path, Err: segment.ErrForeignWrite}
	}
	return nil
}

// quarantineGroups returns the damaged ranges, grouped by quarantine file.
func (p *plan) quarantineGroups() (groups [][]*damage) {
	end := int64(0)
	add := func(d *damage) {
		if len(groups) == 0 || d.start-end > joinBytes {
			groups = append(groups, nil)
		}
		groups[len(groups)-1], end = append(groups[len(groups)-1], d), d.filledEnd()
	}
	for i := range p.damages {
		add(&p.damages[i])
	}
	if p.tail != nil {
		add(p.tail)
	}
	return groups
}

// quarantine makes a durable copy of every damaged range. Bytes past the end of the file
// are saved as NUL, so that the blank lines written there are recognized as gaps.
func (r *repairer) quarantine(p *plan, src io.ReaderAt) error {
	for _, group := range p.quarantineGroups() {
		name, err := segment.Quarantine(r.FS, p.Pair, segment.Padded{R: src, Size: p.info.Size}, group[0].start, group[len(group)-1].filledEnd(), r.Perm)
		if err != nil {
			return err
		}
		for _, d := range group {
			d.saved = name
		}
	}
	return nil
}

// writeRecords adds a missing last newline to rec, fills its damaged ranges, truncates its damaged end, and syncs it.
func (r *repairer) writeRecords(p *plan, rec vfs.File) error {
	h, err := r.Open(p.Pair) // The old index says where the lines of a damaged range end.
	if err != nil {
		return err
	}
	defer h.Close() // it was only read
	filler, size := r.newPlanner(p, &segment.Handle{Pair: p.Pair, Rec: rec, Idx: h.Idx}), p.info.Size
	if h.Idx == nil && slices.ContainsFunc(p.damages, func(d damage) bool { return d.evidence == byEntries }) {
		return &fs.PathError{Op: "repair", Path: p.Index, Err: fs.ErrNotExist}
	}
	if r.Local.Plain && h.Idx != nil && len(p.damages) > 0 {
		// The index of this plain file is about to cover blank lines. The mark makes a count of its records warn of them.
		if err := recount.Mark(r.FS, p.Index, p.Records); err != nil {
			return err
		}
	}
	if p.newline {
		if err := p.unchanged(rec, size); err != nil {
			return err
		}
		if _, err := rec.WriteAt([]byte{'\n'}, size); err != nil {
			return err
		}
		size++
	}
	for _, d := range p.damages {
		if err := p.unchanged(rec, size); err != nil {
			return err
		}
		if err := filler.fill(rec, d); err != nil {
			return err
		}
		size = max(size, d.filledEnd())
	}
	if p.tail != nil {
		if err := p.unchanged(rec, size); err != nil {
			return err
		}
		if err := rec.Truncate(p.end); err != nil {
			return err
		}
	}
	if err := p.unchanged(rec, p.end); err != nil {
		return err
	}
	return rec.Sync()
}

var spaces = bytes.Repeat([]byte{' '}, 1<<10)

// fill overwrites a damaged range. A surviving record gets its newline back. A lost one
// becomes a blank line, which is not JSON and so cannot be mistaken for a record.
// If the range is a hole in a sparse file, filling it needs as much disk space as the hole is long.
func (p *planner) fill(rec vfs.File, d damage) error {
	w := bufio.NewWriterSize(io.NewOffsetWriter(rec, d.start), int(min(d.filledEnd()-d.start, blockBytes)))
	for s := range p.slots(d) {
		w.Write(s.record) // w keeps the first error, and WriteByte returns it
		for left := s.end - s.start - 1 - int64(len(s.record)); left > 0; left -= int64(len(spaces)) {
			w.Write(spaces[:min(left, int64(len(spaces)))])
		}
		if err := w.WriteByte('\n'); err != nil {
			return err
		}
	}
	if p.err != nil {
		return p.err
	}
	return w.Flush()
}

// writeIndex builds the index in a new file, because readers in other processes may
// have cached entries of the old one.
func (r *repairer) writeIndex(p *plan, rec segment.Blob, src io.ReaderAt) error {
	if err := p.unchanged(rec, p.end); err != nil {
		return err
	}
	return vfs.Replace(vfs.Like(r.FS, p.path), p.Index, r.Perm, func(w io.Writer) error {
		b := index.NewBuilder(w, 0, true)
		var lines jsonl.Survey
		if _, err := io.CopyBuffer(io.MultiWriter(b, &lines), io.NewSectionReader(src, 0, p.end), make([]byte, min(p.end+1, blockBytes))); err != nil {
			return err
		}
		if r.Local.Plain && lines.Blank > 0 {
			// The mark makes a count of the records warn of these blank lines. Misencoded lines would need it too, but
			// the repair has replaced those, because they contain NUL bytes.
			if err := recount.Mark(r.FS, p.Index, p.Records); err != nil {
				return err
			}
		}
		return b.Flush()
	})
}
