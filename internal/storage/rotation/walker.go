package rotation

import (
	"errors"
	"fmt"
	"io"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
)

// Walker reads the files of a log in order. It is not safe for concurrent use, but its [File] is.
//
//	w, err := rotation.Resume(fsys, path, saved, rotation.Options{Notify: warn})
//	for at := w.Start(); ; {
//		// Read the whole lines of w.File() from at to io.EOF, and advance at.
//		switch step, err := w.Next(at); step {
//		case rotation.Moved:
//			at = w.Start()
//		case rotation.End, rotation.Settling:
//			// Save w.Position(at). Then stop, or sleep and continue.
//		}
//	}
//
// Byte positions are those of [File], which decompresses and omits a leading hole of NULs.
// [IsCopy] compares two files for callers that read a whole set at once.
type Walker struct {
	fsys  vfs.FS
	path  string
	opts  Options
	file  *File
	start int64
	size  int64
}

// Options configures a [Walker].
type Options struct {
	// Notify receives a notice.RecordsMissed if files have expired, the evidence is ambiguous, or a
	// program wrote to a file after the walker left it. Only Resume and Next call it. A position
	// that is taken afterwards does not repeat the notice. It may be nil.
	Notify func(*notice.Notice)

	// Settle makes Next stay in a rotated file while a program may still write to it. Followers set it.
	Settle bool

	// Restart replaces [ErrReplaced] with a notice. The walker then reads the new content from its start.
	Restart bool
}

// ErrReplaced reports another history: the file was edited, truncated or replaced, and no rotated
// file continues from the position.
var ErrReplaced = errors.New("the file was truncated or rewritten, and there is no rotated copy")

// Position is a place in a log. It is comparable, and is stored as JSON. The zero value is the
// start of the file at the log's path. Mark and Byte suffice, as an older release stored them.
type Position struct {
	Mark
	Byte  int64  `json:"byte,omitempty"`
	Check string `json:"check,omitempty"` // a hash of the bytes before Byte
	Left  Left   `json:"left,omitzero"`
}

// Left is the file that a walker finished last, to which a program may still write.
type Left struct {
	Mark
	Size int64 `json:"size"` // bytes that were read or reported as missed
}

// StartOf returns the position at the start of the file called name, which may be a rotated one. It
// lists no directory.
func StartOf(fsys vfs.FS, name string) (Position, error) {
	p, err := EndOf(fsys, name)
	return Position{Mark: p.Mark}, err
}

// EndOf is like [StartOf] for the end of the file.
func EndOf(fsys vfs.FS, name string) (Position, error) {
	s, err := currentFile(fsys, name)
	if err != nil {
		return Position{}, err
	}
	mark, err := MarkOf(fsys, "", s)
	mark.Empty = mark.HeadBytes == 0
	return Position{Mark: mark, Byte: s.Info.Size}, err
}

// Resume opens the file of the log at path that holds p. If that file has expired, it sends a notice
// and opens the oldest later one. The error matches [ErrReplaced] in another history, and
// fs.ErrNotExist if there is no file to read. path itself need not exist if p is in a rotated file,
// so a log whose files all have dates is walked by its name without a date.
func Resume(fsys vfs.FS, path string, p Position, opts Options) (*Walker, error) {
	w := &Walker{fsys: fsys, path: path, opts: opts, start: p.Byte}
	err := Retry(func() error {
		s, err := currentFile(fsys, path)
		found := true
		if p.Head != "" {
			s, found, err = Find(fsys, path, p.Mark)
		}
		if err != nil {
			return err
		}
		if !found && !p.Empty || s.Path == path && s.Info.Size < p.Byte {
			mark, later, err := p.Following(fsys, path)
			if later {
				s, _, err = Find(fsys, path, mark)
			} else if err == nil && !opts.Restart {
				err = fmt.Errorf("%s: %w", path, ErrReplaced)
			}
			if err != nil {
				return err
			}
			w.start = 0
			w.notify(fmt.Errorf("%s: the file that was last read is gone; any further records in it were missed", path))
		}
		w.file, err = Open(fsys, path, s, false)
		return err
	})
	if err != nil {
		return nil, err
	}
	return w, nil
}

func (w *Walker) notify(err error) {
	if err != nil && w.opts.Notify != nil {
		w.opts.Notify(notice.New(notice.RecordsMissed, w.path, err))
	}
}

// File returns the file to read. It is valid until Next returns [Moved], and the walker closes it.
func (w *Walker) File() *File { return w.file }

// Start returns the byte of File at which reading begins, after Resume or [Moved].
func (w *Walker) Start() int64 { return w.start }

// Position returns the position at a byte of File, from Start to the last one that was read. It costs
// one small read, and lists no directory.
func (w *Walker) Position(at int64) (Position, error) {
	return Position{Mark: w.file.State().Mark, Byte: at}, nil
}

// Step is the result of [Walker.Next].
type Step int

// These are the steps.
const (
	End      Step = iota // no file follows yet
	Again                // a file follows, but File may have grown: read it again first
	Settling             // with Options.Settle, a file follows soon: sleep, and read File again
	Moved                // File is now another file: read it from Start
)

// Next moves to the following file, if there is one. Call it when File has returned io.EOF. at is
// the end of what was used: any bytes after it are an unfinished line, which Next reports if it
// leaves the file. It never waits, and usually costs one stat. The error can match [ErrReplaced].
func (w *Walker) Next(at int64) (Step, error) {
	next, err := w.file.Next()
	if next == nil {
		return End, err
	}
	info, err := w.file.Stat()
	switch {
	case err != nil:
		return End, err
	case info.Size > at && info.Size != w.size && !w.file.State().Rewritten:
		w.size = info.Size
		return Again, nil
	case !next.Rotated && !w.opts.Restart:
		return End, fmt.Errorf("%s: %w", w.path, ErrReplaced)
	case w.opts.Settle && !next.Settled:
		return Settling, nil
	}
	file, err := Open(w.fsys, w.path, next.Sibling, false)
	if errors.Is(err, ErrMoved) {
		return Again, nil
	} else if err != nil {
		return End, err
	}
	w.notify(next.Missed)
	var old io.Closer = w.file
	w.file, w.start, w.size = file, 0, 0
	return Moved, old.Close()
}

// Close closes the walker's files.
func (w *Walker) Close() error { return w.file.Close() }
