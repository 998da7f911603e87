package segment

import (
	"bytes"
	"errors"
	"io"
	"os"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
)

// repairIndex makes the index match the valid records exactly. It never overwrites
// wrong entries, because another process may have read them. A rebuilt index is renamed
// into place, so it has a new inode.
func (r *recovery) repairIndex() error {
	f := &r.found
	if f.rebuild != "" || !f.hasIdx {
		return r.replaceIndex()
	}
	want := int64(f.end.n+1) * index.EntrySize
	if f.idxSize != want || f.verified.n != f.end.n {
		if err := r.extendIndex(); err != nil {
			return err
		}
	} else {
		wasDurable, err := r.syncIndex()
		if wasDurable || err != nil {
			return err
		}
	}
	return ensureIndexOnDisk(r.fsys, r.pair.Index, int64(f.anchor.n)*index.EntrySize, r.opts.Perm, &r.report)
}

// syncIndex syncs an index that needs no repair. The index must be durable before the durable watermark advances,
// because the next recovery starts at the index entry for the watermark. syncIndex reports whether the watermark was
// already at the end of the records.
func (r *recovery) syncIndex() (wasDurable bool, err error) {
	m := r.opts.Meta
	wasDurable = m != nil && m.Synced == (Boundary{r.pair.Base, r.found.end.pos})
	// A watermark at the end proves that the index is durable only in the sync mode "always". In the other modes the
	// index can be ahead of the records, and a killed recovery may have truncated it without a sync.
	if wasDurable && m.Sync == SyncAlwaysName {
		return true, nil
	}
	sync := func() error {
		idx, err := r.fsys.Open(r.pair.Index, os.O_RDWR, 0)
		if err != nil {
			return err
		}
		return errors.Join(idx.Sync(), idx.Close())
	}
	// While partition.json keeps its segment and sync mode, the next recovery would repeat a truncation that was undone.
	if wasDurable && !r.sealed && m.Sync == r.opts.Mode.Sync {
		return true, r.beforeChange(sync)
	}
	return wasDurable, sync()
}

// extendIndex truncates the index after the last entry that matches the records, which
// removes partial and excess entries. It then appends the missing ones.
func (r *recovery) extendIndex() error {
	f := &r.found
	idx, _, err := openAppend(r.fsys, r.pair.Index)
	if err != nil {
		return err
	}
	defer idx.Close()
	keep := int64(f.verified.n+1) * index.EntrySize
	if f.idxSize < index.EntrySize {
		keep = 0
	}
	if f.idxSize > keep {
		if err := idx.Truncate(keep); err != nil {
			return err
		}
	}
	if err := r.writeEntries(idx, keep == 0); err != nil {
		// No cleanup is needed: the whole entries that were written are correct, and the next recovery drops a partial
		// one.
		return err
	}
	return idx.Sync()
}

// replaceIndex builds a new index in a temporary file, and renames it over the old one.
func (r *recovery) replaceIndex() error {
	return vfs.Replace(vfs.Like(r.fsys, r.pair.Records), r.pair.Index, r.opts.Perm, func(w io.Writer) error {
		if err := r.copyVerified(w); err != nil {
			return err
		}
		return r.writeEntries(w, r.found.verified.n == 0)
	})
}

// copyVerified copies to w the leading index entries that match the records.
func (r *recovery) copyVerified(w io.Writer) error {
	if r.found.verified.n == 0 {
		return nil
	}
	idx, err := r.fsys.Open(r.pair.Index, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer idx.Close()
	_, err = io.Copy(w, io.NewSectionReader(idx, 0, int64(r.found.verified.n+1)*index.EntrySize))
	return err
}

// writeEntries writes to w the index entries of the valid records that follow the last correct
// entry. If withFirst is set, it begins with entry 0.
func (r *recovery) writeEntries(w io.Writer, withFirst bool) error {
	rec, err := r.openRecords(os.O_RDONLY, r.found.end.pos)
	if err != nil {
		return err
	}
	defer rec.Close()
	f := &r.found
	b := index.NewBuilder(w, f.verified.pos, withFirst)
	if _, err := io.Copy(b, io.NewSectionReader(rec, f.verified.pos, f.end.pos-f.verified.pos)); err != nil {
		return err
	}
	return b.Flush()
}

// firstDifference returns the first position in [from, to) at which two files
// differ, or the end of the range.
func firstDifference(a, b io.ReaderAt, from, to int64) (int64, error) {
	bufA, bufB := make([]byte, scanBlock), make([]byte, scanBlock)
	for from < to {
		n := min(scanBlock, to-from)
		if err := errors.Join(readFull(a, bufA[:n], from), readFull(b, bufB[:n], from)); err != nil {
			return from, err
		}
		if !bytes.Equal(bufA[:n], bufB[:n]) {
			for i := 0; bufA[i] == bufB[i]; i++ {
				from++
			}
			break
		}
		from += n
	}
	return from, nil
}

func readFull(r io.ReaderAt, p []byte, pos int64) error {
	if len(p) == 0 {
		return nil
	}
	n, err := r.ReadAt(p, pos)
	if n == len(p) {
		return nil
	}
	return err
}
