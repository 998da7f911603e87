package rotation

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
)

// Walker reads in order the files into which log rotation divides a log, such as app.log.1 and then app.log. It is not
// safe for concurrent use, but its [File] is.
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
// Byte positions are those of [File], which decompresses and omits the leading NULs that a truncation can leave. [IsCopy]
// compares two files for callers that read all files of a log at once.
type Walker struct {
	fsys    vfs.FS
	path    string
	opts    Options
	file    *File
	start   int64
	skipped bool
	offered int64 // the file size at which Next last returned Again
	watch   watch
	left    leftFile
}

// Options configures a [Walker].
type Options struct {
	// Notify receives a [MissedNotice] if unread files were deleted, if it is uncertain which file to read, or if
	// a program wrote to a file after the walker left it. A File never calls it. Resuming from a position that was
	// saved after the notice does not repeat it. Notify may be nil.
	Notify func(*notice.Notice)

	// Settle makes Next stay in a rotated file while a program may still write to it. Followers set it.
	Settle bool

	// Hurry makes Next ignore Settle if the old file no longer has the name of a rotated file. Its successor
	// could be moved away in the same way during the wait, and would then not be found.
	Hurry bool

	// Restart replaces [ErrReplaced] with a notice. The walker then reads the new content from its start.
	Restart bool

	// Whole keeps the whole file readable, including the bytes before the position at which reading resumes. For a
	// compressed file, that takes temporary space.
	Whole bool

	// Fit, if not nil, reports whether a file holds the reader's position. It serves a reader that saves a line number
	// instead of Position.Byte, and Resume calls it to choose between files. Such a reader must itself compare the chosen
	// file with its offset, and check State.Rewritten.
	Fit func(*File) (Fit, error)
}

// ErrReplaced reports that a reader cannot continue: the file was edited, truncated or replaced, and no
// rotated copy holds its position.
var ErrReplaced = fmt.Errorf("%w: %s", position.ErrDiverged, rewrittenText)

const rewrittenText = "the file was truncated or rewritten, and there is no rotated copy"

func lostByRewrite(path string) error {
	return fmt.Errorf("%s: %s; any records that had not been read are lost", path, rewrittenText)
}

// Doubt is the cause of a notice that records may have been missed or repeated, although probably none were.
type Doubt struct{ error }

func doubtf(layout string, args ...any) error { return Doubt{fmt.Errorf(layout, args...)} }

// loss is the cause of a notice that records were certainly not read.
type loss struct{ error }

// MissedNotice returns the notice for cause, which says why records of the log at path were or may have been missed.
func MissedNotice(path string, cause error) *notice.Notice {
	if errors.As(cause, new(loss)) || errors.As(cause, new(*LateError)) {
		return notice.New(notice.RecordsLost, path, cause)
	}
	return notice.New(notice.RecordsMissed, path, cause)
}

func newWalker(f *File, opts Options) *Walker {
	return &Walker{fsys: f.fsys, path: f.path, opts: opts, file: f, watch: watch{checked: time.Now(), mayHaveMissed: f.state.Name != f.path}}
}

// Resume opens the file of the log at path that holds p. If that file was rotated and deleted, it sends a notice and
// opens the oldest later one. The error matches [ErrReplaced] if the log was rewritten and no rotated copy holds p, and
// fs.ErrNotExist if there is no file to read. path itself need not exist if p is in a rotated file. It may also name a
// dated log, as [Dated] does.
func Resume(fsys vfs.FS, path string, p Position, opts Options) (w *Walker, err error) {
	err = examine(fsys, path, func(l *listing) (err error) {
		w, err = resume(fsys, l, p, opts)
		return err
	})
	if err == nil && opts.Fit == nil {
		if _, err := w.CheckLeft(true); err != nil {
			return nil, errors.Join(err, w.Close())
		}
	}
	return w, err
}

func resume(fsys vfs.FS, l *listing, p Position, opts Options) (*Walker, error) {
	fit := p.fit
	if opts.Fit != nil {
		fit = func(s *Sibling) (result Fit) {
			file, err := openFile(fsys, l.path, s, l.fingerprint(s), 0)
			if err == nil {
				result, err = opts.Fit(file)
				err = errors.Join(err, file.Close())
			}
			s.err = cmp.Or(s.err, err)
			return result
		}
	}
	r := l.route(readPoint{p.Fingerprint, fit})
	if s := r.at; s != nil && !s.Compressed && p.Byte > 0 {
		// The chosen file may have been edited in place, so compare the bytes before the position. A rotation that
		// copies and then truncates the file can lose the last lines, so its copy may end before those bytes. The
		// current file must have them.
		if result := p.fit(s); result == Differs || result == Short && s == l.current {
			r = route{err: s.err, later: r.later}
		}
	}
	s := cmp.Or(r.at, cmp.Or(r.later...), l.current)
	if err := cmp.Or(l.moved(), r.err); err != nil {
		return nil, err
	}
	behind := l.writtenBehind(&p.Fingerprint, p.Left)
	switch {
	case s == nil && p.Name != "":
		return nil, fmt.Errorf("%s: %s, which was last read, is gone, and no later file exists yet: %w", l.path, p.Name, syscall.ENOENT)
	case s == nil:
		return nil, &fs.PathError{Op: "stat", Path: l.path, Err: syscall.ENOENT}
	case r.at != nil:
		p.Byte = p.byteIn(s)
	case r.rotated:
		p, r.lost = Position{}, fmt.Errorf("%s: the file that was last read was rotated and deleted; any further records before %s were missed", l.path, s.name())
	case opts.Restart:
		p, r.lost = Position{}, lostByRewrite(l.path)
	default:
		return nil, fmt.Errorf("%s: %w", l.path, ErrReplaced)
	}
	fingerprint := l.fingerprint(s)
	if err := l.moved(); err != nil {
		return nil, err
	}
	var floor int64
	if !opts.Whole {
		floor = max(0, p.Byte-checkBytes)
	}
	file, err := openFile(fsys, l.path, s, fingerprint, floor)
	if err != nil {
		return nil, err
	}
	file.checked = opts.Fit != nil
	w := newWalker(file, opts)
	w.start, w.left.Left = p.Byte, p.Left
	w.skipped = r.at == nil
	if p.Byte > 0 {
		// w.Position reads the bytes before p.Byte. The File remembers them, and compares them later to detect a rewrite.
		if _, err := w.Position(p.Byte); err != nil {
			return nil, errors.Join(err, w.Close())
		}
	}
	w.notify(behind, r.lost, r.doubt)
	return w, nil
}

// Adopt returns a [Walker] for blob, a file that the caller has opened at path. On an error it closes blob. The caller
// must read only forward, and check the Rewritten field of [File.State]. If the caller finds by itself that bytes have
// changed, it must call [File.Invalidate].
func Adopt(fsys vfs.FS, path string, blob segment.Blob, opts Options) (w *Walker, err error) {
	s := &Sibling{Path: path}
	s.content = &content{load: func(off, n int64) ([]byte, int64, error) { return s.readFrom(blob, off, n) }}
	s.Info, err = blob.Stat()
	if err == nil {
		s.head()
		hole := s.hole
		err = examine(fsys, path, func(l *listing) error {
			l.current = s
			w = newWalker(newFile(fsys, path, s, l.fingerprint(s), blob, hole), opts)
			return cmp.Or(s.err, l.moved())
		})
	}
	if err != nil {
		return nil, errors.Join(err, blob.Close())
	}
	w.file.checked, w.file.forward = true, true
	return w, nil
}

// Remaining returns the rotated files that a [Walker] would read, starting with the file that m identifies. It keeps
// none of them open. found is false if the file that m identifies is gone and was not empty.
func Remaining(fsys vfs.FS, path string, m Fingerprint) (files []*Sibling, found bool, err error) {
	if s, err := describe(fsys, path, false); m.Head == "" || err == nil && s.modified() == m.Modified && m.sameInode(s) && m.matches(s) {
		return nil, true, nil
	}
	err = examine(fsys, path, func(l *listing) error {
		r := l.route(readPoint{m, anyFits})
		files, found = r.later, r.at != nil || m.Empty
		if r.at != nil && r.at != l.current {
			files = slices.Insert(files, 0, r.at)
		}
		files = slices.DeleteFunc(files, (*Sibling).isEmpty)
		return cmp.Or(l.moved(), r.err)
	})
	return files, found, err
}

func (w *Walker) notify(causes ...error) {
	for _, err := range causes {
		if err != nil && w.opts.Notify != nil {
			w.opts.Notify(MissedNotice(w.path, err))
		}
	}
}

// File returns the file to read. It is valid until Next returns [Moved], and the walker closes it.
func (w *Walker) File() *File { return w.file }

// Start returns the byte of File at which reading begins, after Resume or [Moved].
func (w *Walker) Start() int64 { return w.start }

// Skipped reports that Resume did not find the file of its position, and opened a later one.
func (w *Walker) Skipped() bool { return w.skipped }

// Close closes the walker's files.
func (w *Walker) Close() error { return errors.Join(w.left.forget(), w.file.Close()) }
