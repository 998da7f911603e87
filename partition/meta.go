package partition

import (
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

// metaWriter serializes updates of partition.json. Background syncs, rolls and
// trims change different fields concurrently, and no update may be lost.
type metaWriter struct {
	fs   vfs.FS
	dir  string
	perm fs.FileMode

	mu   sync.Mutex   // guards meta and err, and is held during a write
	meta segment.Meta // the content of partition.json, as last written or read
	err  error        // if set, all further updates fail
}

// change applies do to the metadata and durably replaces partition.json. After an error, the change
// may or may not be on disk, and the next change starts from the old value.
func (w *metaWriter) change(do func(*segment.Meta)) error { return w.changeOver("", do) }

// changeOver applies do to the metadata and replaces partition.json even if the disk is full. spare is the path of an
// existing file that is no longer needed. changeOver overwrites that file and renames it to partition.json, which takes
// no free space.
func (w *metaWriter) changeOver(spare string, do func(*segment.Meta)) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.write(spare, do)
}

// write applies do to the metadata and replaces partition.json. If spare is not "", it is the path of an existing file
// that is overwritten and renamed, in place of a new one. The caller holds w.mu.
func (w *metaWriter) write(spare string, do func(*segment.Meta)) (err error) {
	if w.err != nil {
		return w.err
	}
	m := w.meta
	do(&m)
	if spare == "" {
		err = segment.WriteMeta(w.fs, w.dir, m, w.perm)
	} else {
		err = segment.WriteMetaOver(w.fs, w.dir, m, spare)
	}
	if err == nil {
		w.meta = m
	}
	return err
}

// roll records in partition.json that the segment at base is the active one. If the write fails,
// roll calls read to see what the file now holds. Unless it still names the old segment, either
// segment could be active after a power loss, and the error matches [segment.ErrUncertain]. All later updates then
// fail, because any of them, such as a trim's, would name the old segment as active again.
func (w *metaWriter) roll(base uint64, read func() (*segment.Meta, error)) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	err := w.write("", func(m *segment.Meta) { *m = m.Rolled(base, time.Now()) })
	if err == nil || w.err != nil {
		return err
	}
	stored, readErr := read()
	if readErr == nil && stored != nil && stored.Synced.Base == w.meta.Synced.Base {
		return err
	}
	w.err = segment.Uncertain(errors.Join(fmt.Errorf("roll: cannot determine which segment is active: %w", err), readErr))
	return w.err
}

// restart makes m the current metadata and clears any permanent error, without writing. It is
// called after recovery, and whenever another process may have changed partition.json.
func (w *metaWriter) restart(m segment.Meta) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.meta = m
	w.err = nil
}

// current returns the content of partition.json.
func (w *metaWriter) current() segment.Meta {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.meta
}
