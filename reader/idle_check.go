package reader

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

// directory is the partition directory in which a Reader has waited for new records.
type directory struct {
	info    vfs.Info
	checked time.Time // zero before the first wait
	missing time.Time // since when the reader's segment has been missing, or zero
}

// missingFor is how long the active segment may be missing, as it is while an editor saves it.
const missingFor = 3 * time.Second

// checkFiles returns an error if the partition was moved, replaced, emptied or cut short
// while the reader was at its end. The open files would never grow, and the offset means
// nothing in another log. Unless the end of the log has changed,
// it checks once a second.
func (r *segmentCursor) checkFiles(changed bool) error {
	l, d := r.files, &r.dir
	if l.live != nil || !changed && time.Since(d.checked) < time.Second {
		return nil
	}
	info, err := l.opts.FS.Stat(l.path)
	if err != nil {
		return err
	}
	if !d.checked.IsZero() && !info.Same(d.info) {
		return &fs.PathError{Op: "read", Path: l.path, Err: fmt.Errorf("%w; open the log again to read the new one", segment.ErrReplaced)}
	}
	if seg := r.lease.seg; !changed && !d.checked.IsZero() {
		if _, _, err := l.store.StatStored(seg.Pair); !errors.Is(err, fs.ErrNotExist) {
			d.missing = time.Time{}
		} else if d.missing.IsZero() {
			d.missing = time.Now()
		} else if time.Since(d.missing) >= missingFor {
			return l.missingSegment(seg.Base)
		}
		// Errors are left to the next read. The index comes first, because a writer extends it last.
		end, indexErr := seg.indexEnd()
		if size, err := seg.size(); err == nil && indexErr == nil && size < end {
			defer r.releaseSegment() // a repair or an editor may replace the file
			return seg.corrupt(r.next, size, end, mismatch("the file was truncated to %d bytes, but its index ends at %d", size, end))
		}
	}
	if changed {
		d.missing = time.Time{}
	}
	d.info, d.checked = info, time.Now()
	return nil
}
