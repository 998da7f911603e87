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

	mu   sync.Mutex
	meta segment.Meta // as last written
	err  error        // if set, all further updates fail
}

// change applies do and durably replaces partition.json. After an error, the
// change may or may not be on disk, and the next one starts from the old value.
func (w *metaWriter) change(do func(*segment.Meta)) error { return w.changeOver("", do) }

// changeOver is change for a full disk. It uses up the file spare; see [segment.WriteMetaOver].
func (w *metaWriter) changeOver(spare string, do func(*segment.Meta)) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.write(spare, do)
}

// write is change, or changeOver if spare is set, for a caller that holds mu.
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

// roll makes the segment at base the active one. If the write fails, roll calls
// read to check partition.json. Unless the file still names the old segment,
// either segment could be active after a power loss, and the error matches
// [segment.ErrUncertain]. All later updates then fail, because a concurrent trim
// would write the old segment back.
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

// restart resets w to m, after another process may have changed partition.json.
func (w *metaWriter) restart(m segment.Meta) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.meta, w.err = m, nil
}

// current returns the content of partition.json.
func (w *metaWriter) current() segment.Meta {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.meta
}
