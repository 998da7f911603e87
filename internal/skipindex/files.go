package skipindex

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// lock waits for the lock of file, the open search index of r, and returns the file's current
// metadata. It returns errSidecarRemoved if the previous holder of the lock removed the file. Unless wait is set, it
// fails with vfs.ErrLocked instead of waiting.
func (r *recordsFile) lock(ctx context.Context, file vfs.File, wait bool) (vfs.Lock, vfs.Info, error) {
	lock, err := r.store.FS.Lock(r.Search())
	for ; wait && errors.Is(err, vfs.ErrLocked); lock, err = r.store.FS.Lock(r.Search()) {
		select {
		case <-ctx.Done():
			return nil, vfs.Info{}, context.Cause(ctx)
		case <-time.After(20 * time.Millisecond):
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, vfs.Info{}, errSidecarRemoved
	} else if err != nil {
		return nil, vfs.Info{}, err
	}
	info, err := file.Stat()
	named, namedErr := r.store.FS.Stat(r.Search())
	if err == nil && namedErr == nil && info.Same(named) && info.Same(lock.Info()) {
		return lock, info, nil
	}
	if err = errors.Join(err, lock.Close()); err == nil {
		err = errSidecarRemoved
	}
	return nil, vfs.Info{}, err
}

// removeSidecar removes the search index file of r, if there is one. Beside a plain file, an
// unrelated file of the user may have that name, so its content is checked first.
func (r *recordsFile) removeSidecar() error {
	if r.store.Local.Plain {
		if ours, err := segment.IsSearchFile(r.store.FS, r.Search()); err != nil {
			return unlessMissing(err)
		} else if !ours {
			return fmt.Errorf("%s: the file is not a search index; move or remove it", r.Search())
		}
	}
	return unlessMissing(r.store.FS.Remove(r.Search()))
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Remove removes the search index of a log. A log without one is not an error.
func Remove(log *reader.Log) error {
	files, err := filesOf(private.Of(log).OS(), log)
	if err == nil && private.Of(log).Local().Plain && len(files) > 0 {
		return files[0].removeSidecar()
	} else if err != nil {
		return err
	}
	return removeSegments(private.Of(log).OS(), log, false)
}

// removeSegments removes the search index files of a partition. With onlyOrphans, it removes only
// those whose segment no longer exists.
func removeSegments(fsys vfs.FS, log *reader.Log, onlyOrphans bool) error {
	if private.Of(log).Local().Plain {
		return nil
	}
	store := private.Of(log).Local().Segments(fsys)
	names, err := fsys.List(log.Path())
	for _, name := range names {
		file := filename.Classify(name)
		if file.Kind != filename.Search {
			continue
		}
		r := recordsFile{Pair: store.Pair(file.Base), store: store}
		if _, statErr := store.Lstat(r.Pair); !onlyOrphans || errors.Is(statErr, fs.ErrNotExist) {
			err = errors.Join(err, r.removeSidecar())
		}
	}
	return err
}

// recordsFile is a segment or a plain file.
type recordsFile struct {
	segment.Pair
	store segment.Set
	next  uint64 // the base offset of the next segment, or noNext for the last one
}

const noNext = math.MaxUint64

var errNoSegments = errors.New("a log on a cluster cannot have a search index")

// filesOf lists the current records files of a log.
func filesOf(fsys vfs.FS, log *reader.Log) ([]recordsFile, error) {
	if loc := private.Of(log).Location(); !loc.Can(store.Segments) {
		return nil, cmp.Or(loc.Writable("index"), loc.Error("index", errNoSegments))
	}
	if err := log.Refresh(); err != nil {
		return nil, err
	}
	pairs := private.Of(log).Files()
	files := make([]recordsFile, len(pairs))
	for i, pair := range pairs {
		files[i] = recordsFile{pair, private.Of(log).Local().Segments(fsys), noNext}
		if i > 0 {
			files[i-1].next = pair.Base
		}
	}
	return files, nil
}

// RequireIndexes fails with [segment.ErrNoIndex] if a segment of log has records but no offset index. [Update] and [Check]
// pass over such a segment, because nothing shows which of its lines are published.
func RequireIndexes(log *reader.Log) error {
	files, err := filesOf(private.Of(log).OS(), log)
	if err != nil || private.Of(log).Local().Plain {
		return err
	}
	for _, r := range files {
		if _, err := r.store.StatIndex(r.Pair); !errors.Is(err, fs.ErrNotExist) {
			continue // Update and Check report any other error.
		}
		// A trim removes the records before the index, so they are examined last.
		if info, _, err := r.store.StatStored(r.Pair); err == nil && info.Size > 0 {
			return &segment.CorruptError{Path: r.Index, Offset: r.Base, Err: segment.ErrNoIndex}
		}
	}
	return nil
}

// published returns the position up to which the records in h may be indexed. In a segment, that excludes the
// lines that are not in the offset index yet, because a writer can still roll them back.
func (r *recordsFile) published(h *segment.Handle) (int64, error) {
	if r.store.Local.Plain {
		return h.RecInfo.Size, nil
	}
	n, err := h.Published()
	if err != nil || n == 0 {
		return 0, err
	}
	end, err := index.Entry(h.Idx, n)
	return min(end, h.RecInfo.Size), err
}

// linesAfter returns how many bytes of whole lines follow position and could be indexed.
func (r *recordsFile) linesAfter(position int64) (_ int64, err error) {
	h, err := r.store.Open(r.Pair)
	if err != nil {
		return 0, unlessMissing(err) // it may have been trimmed
	}
	defer func() { err = errors.Join(err, h.Close()) }()
	end, err := r.published(h)
	for buf := make([]byte, 4096); err == nil && end > position; {
		part := buf[:min(int64(len(buf)), end-position)]
		end -= int64(len(part))
		if _, err = h.Rec.ReadAt(part, end); err == nil || err == io.EOF {
			if i := bytes.LastIndexByte(part, '\n'); i >= 0 {
				return end + int64(i) + 1 - position, nil
			}
		}
	}
	return 0, err
}
