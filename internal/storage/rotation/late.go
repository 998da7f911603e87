package rotation

import (
	"cmp"
	"fmt"
	"time"

	"example.com/jlq/internal/base/vfs"
)

// Left identifies the file that a [Walker] most recently read to its end and left for a newer one. The program that
// rotated the file may still write to it.
type Left struct {
	Fingerprint
	Size int64 `json:"size"` // bytes that were read or reported as missed
}

// LateError is the cause of a notice about records that were added to a file after a [Walker] had moved on to a newer
// one.
type LateError struct {
	Log, Name string // the paths of the log and of the file
	Size      int64  // the position in the file at which the missed records begin
}

// Error describes the records.
func (e *LateError) Error() string {
	return fmt.Sprintf("%s: missed the records that were written to %s after its first %d bytes had been read", e.Log, e.Name, e.Size)
}

// leftFile watches the rotated file that a [Walker] most recently read to its end, to detect later writes to it.
type leftFile struct {
	Left
	file *File     // nil until the file has been found and opened
	due  time.Time // the time of the next check
}

// CheckLeft sends a notice if the rotated file that w most recently read to its end has grown, because the added
// records were missed. It returns the state of that file, for saving with a position. If the argument now is false, it
// checks at most once a second. [Walker.Next] calls it.
func (w *Walker) CheckLeft(now bool) (Left, error) {
	left := &w.left
	if left.Head == "" || !now && time.Now().Before(left.due) {
		return left.Left, nil
	}
	left.due = time.Now().Add(time.Second)
	if left.file == nil {
		// Report a failure only as a notice, because a damaged compressed file among the rotated ones must not stop the
		// reader.
		if err := examine(w.fsys, w.path, w.openLeft); vfs.Shortage(err) {
			left.due = time.Time{}
			return left.Left, err
		} else if err != nil {
			w.notify(doubtf("%s: cannot check the previous file for late records: %w", w.path, err))
		}
		if left.file == nil {
			return Left{}, left.forget()
		}
	}
	info, err := left.file.Stat()
	if err != nil {
		return left.Left, err
	}
	state := left.file.State()
	grown, gone := info.Size > left.Size && !state.Rewritten, info.Links == 0 || state.Copied
	if grown {
		// If the directory cannot be listed, the notice has the file's last known name.
		if s, err := findInode(w.fsys, w.path, info.Ino); err == nil && s != nil {
			state.Name = s.Path
		}
		w.notify(&LateError{w.path, state.Name, left.Size})
		left.Size, left.due = info.Size, time.Now().Add(time.Minute) // The writer may continue, so report at most once a minute.
	}
	// The original file was deleted or truncated. Stop watching, because an open file keeps its disk space.
	if gone {
		err = left.forget()
	}
	return left.Left, err
}

// openLeft opens the rotated file that w most recently read to its end, unless it is gone or cannot have grown.
func (w *Walker) openLeft(l *listing) (err error) {
	left := &w.left
	r := l.route(readPoint{left.Fingerprint, anyFits})
	s := r.at
	if err := cmp.Or(l.moved(), r.err); err != nil {
		return err
	}
	switch {
	case s == nil, s == l.current, s.Info.Same(w.file.opened): // The previous file is gone.
	case s.Compressed && s.modified() <= left.Modified: // The previous file has not grown.
	case left.sameInode(s) || left.Name != "" || !left.Empty && !left.mayBeHeader(s):
		left.file, err = openFile(w.fsys, w.path, s, l.fingerprint(s), left.Size)
	case !w.file.State().Fingerprint.matches(s) && len(s.read(left.Size, 1)) > 0:
		w.notify(doubtf("%s: %s begins like the previous file, and is longer; if they are the same file, its other lines were missed", w.path, s.name()))
	}
	return err
}

func (l *leftFile) forget() (err error) {
	if l.file != nil {
		err = l.file.Close()
	}
	*l = leftFile{}
	return err
}
