// Package rotation follows a file through log rotation.
//
// A rotation renames or deletes the file at a log's path and creates another, or it copies
// the file and truncates it. The old files, its siblings, may then be renamed again or
// compressed. A [File] reads one generation of the log wherever that moves, and
// [File.Next] finds the following one. A [Mark] finds a generation again after a restart.
//
// A file is identified by its inode and its first kilobyte. The siblings of app.log have a
// number or date in their names, as in app.log.1, app.log-20260301.gz, app.1.log and
// app-2026-03-01.log, and are in the same directory.
package rotation

import (
	"errors"
	"io"
	"sync"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

// File is one generation of a log. If it is copied and truncated, reads continue in the
// copy. The copy lacks what was written just before the truncation, so it can end before
// a position that was already read.
//
// A File is safe for concurrent use and must be closed.
type File struct {
	fsys    vfs.FS
	path    string   // of the log
	opened  vfs.Info // gives the File one identity, even if it moves to a copy
	forward bool     // reads never go back

	mu        sync.Mutex
	blob      segment.Blob
	name      string // last known path of blob
	mark      Mark
	position  int64 // of the last read, with forward
	copied    bool  // blob is a copy, which no program writes to
	rewritten bool
	size      int64     // of blob when it was last verified
	verified  time.Time // when that was
	watch     watch
}

// Open opens a file of the log at path. With forward, no read may start before the previous one.
// That saves temporary space.
func Open(fsys vfs.FS, path string, s Sibling, forward bool) (*File, error) {
	blob, err := s.openContent(fsys, 0)
	if err != nil {
		return nil, err
	}
	f, err := newFile(fsys, path, s.Path, blob, forward)
	if err == nil {
		f.copied = s.Compressed
	}
	return f, err
}

// Adopt is like [Open] for a file that was opened at path. It closes blob if it fails.
func Adopt(fsys vfs.FS, path string, blob segment.Blob, forward bool) (*File, error) {
	return newFile(fsys, path, path, blob, forward)
}

func newFile(fsys vfs.FS, path, name string, blob segment.Blob, forward bool) (f *File, err error) {
	f = &File{fsys: fsys, path: path, name: name, blob: blob, forward: forward, verified: time.Now()}
	f.watch = watch{checked: f.verified, mayHaveMissed: name != path}
	var head []byte
	if f.opened, err = blob.Stat(); err == nil {
		f.size = f.opened.Size
		head, err = f.head(make([]byte, MaxHeadBytes))
	}
	if err == nil {
		f.mark, err = newMark(fsys, path, f.opened, head, name == path)
	}
	if err != nil {
		return nil, errors.Join(err, blob.Close())
	}
	return f, nil
}

func (f *File) head(buf []byte) ([]byte, error) {
	n, err := f.blob.ReadAt(buf, 0)
	if err == io.EOF {
		err = nil
	}
	return buf[:n], err
}

var heads = sync.Pool{New: func() any { return new([MaxHeadBytes]byte) }}

// verify checks that blob still has the marked content, and moves to a copy if it does not.
func (f *File) verify() (switched bool, err error) {
	if f.copied || f.rewritten {
		return false, nil
	}
	// Stat before reading, so that the recorded time is never that of newer content.
	info, err := f.blob.Stat()
	if err != nil {
		return false, err
	}
	buf := heads.Get().(*[MaxHeadBytes]byte)
	defer heads.Put(buf)
	head, err := f.head(buf[:])
	if err != nil {
		return false, err
	}
	changed := info.ModTime.UnixNano() != f.mark.Modified || info.Size != f.size
	// A matching head does not rule out new content if the head is short, the file has shrunk, or
	// there was time to refill it.
	suspect := changed && (f.mark.HeadBytes < MaxHeadBytes || info.Size < f.size || time.Since(f.verified) > maxUnwatched)
	f.size, f.verified = info.Size, time.Now()
	replaced := !f.mark.Empty && !f.mark.matchesHead(head)
	if f.mark.Empty {
		if suspect = info.ModTime.UnixNano() != f.mark.Modified || len(wholeLines(head)) > 0; !suspect {
			return false, nil
		}
	}
	if suspect { // only the file at the log's path is copied and truncated
		named, err := f.fsys.Stat(f.path)
		suspect = err == nil && named.Same(info)
	}
	if replaced || suspect {
		if switched, err = f.useCopy(); switched || err != nil {
			return switched, err
		}
		if f.rewritten = replaced; replaced {
			return false, nil
		}
	}
	f.mark.Modified = info.ModTime.UnixNano()
	// A deleted file keeps its head, because its compressed copy lacks any later line.
	if n := len(wholeLines(head)); n > f.mark.HeadBytes && info.Links > 0 || n > 0 && f.mark.Empty {
		f.mark.setHead(head)
		f.mark.Empty = false
	}
	return false, nil
}

// useCopy switches to a sibling with the marked content, if there is one.
func (f *File) useCopy() (found bool, err error) {
	err = Retry(func() error {
		set, err := Siblings(f.fsys, f.path)
		if err != nil {
			return err
		}
		i, err := f.mark.index(f.fsys, f.path, set)
		if i < 0 || err != nil || set[i].Info.Same(f.opened) {
			return err
		}
		mark, err := MarkOf(f.fsys, f.path, set[i])
		if err != nil {
			return err
		}
		blob, err := set[i].openContent(f.fsys, f.position)
		if err != nil {
			return err
		}
		old := f.blob
		f.blob, f.name, f.mark, f.copied, found = blob, set[i].Path, mark, true, true
		return old.Close()
	})
	return found, err
}

// Retry calls try again, a few times, while it fails with [ErrMoved].
func Retry(try func() error) error {
	for i := 0; ; i++ {
		if err := try(); !errors.Is(err, ErrMoved) || i == 50 {
			return err
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// ReadAt implements [io.ReaderAt].
func (f *File) ReadAt(p []byte, off int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.forward {
		f.position = off
	}
	n, err := f.blob.ReadAt(p, off)
	if switched, failed := f.verify(); failed != nil {
		return 0, failed
	} else if switched {
		return f.blob.ReadAt(p, off)
	}
	return n, err
}

// Stat describes the file. Dev and Ino never change.
func (f *File) Stat() (vfs.Info, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	info, err := f.blob.Stat()
	if switched, failed := f.verify(); failed != nil {
		return info, failed
	} else if switched {
		info, err = f.blob.Stat()
	}
	info.Dev, info.Ino = f.opened.Dev, f.opened.Ino
	return info, err
}

// Opened describes the file as it was opened.
func (f *File) Opened() vfs.Info { return f.opened }

// State is the state of a [File] at its last read or Stat.
type State struct {
	Mark      Mark
	Name      string // the last known path
	Copied    bool   // reads use a copy, which does not grow
	Rewritten bool   // the content was replaced, and there is no copy: reads return the new content
}

// State returns the state of f. It does no I/O.
func (f *File) State() State {
	f.mu.Lock()
	defer f.mu.Unlock()
	return State{f.mark, f.name, f.copied, f.rewritten}
}

// Close closes the file.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.blob.Close()
}
