package rotation

import (
	"bytes"
	"cmp"
	"io"
	"sync"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
)

// File reads one file of a log that another program rotates, by renaming the file or by copying and truncating it. In the
// second case, reads continue in the copy. The copy lacks what was written just before the truncation, so it can end
// before a position that was already read. Positions and sizes do not count leading NULs, which a truncation can leave.
//
// A File is safe for concurrent use.
type File struct {
	fsys vfs.FS
	path string // the path of the log, which may name a newer file by now
	// opened describes the file as it was opened. Stat keeps reporting this identity even after reads have switched to a
	// copy.
	opened  vfs.Info
	forward bool // no read starts before the previous one
	// checked says that the caller itself detects changes to the content after the first kilobyte, so File need not report
	// them.
	checked bool
	// alone says that the caller looks for a copy of a truncated file, so File only sets State.Rewritten.
	alone bool

	mu    sync.Mutex
	blob  segment.Blob
	state State
	floor int64 // the lowest position that may be read; earlier bytes of a compressed file are not kept
	// tail holds the bytes just before tailEnd, which is the end of the furthest whole line that was read. They are
	// compared with the file to detect that it was rewritten.
	tail     []byte
	tailEnd  int64
	size     int64     // the size of blob at the last check of its content
	verified time.Time // the time of that check
	notices  []error   // problems that the Walker that reads this file has yet to report
}

// Open opens s, the current or a rotated file of the log at path, as [Siblings] lists them. The result must be read
// forward: no read may start at a lower position than the previous read.
func Open(fsys vfs.FS, path string, s Sibling) (*File, error) {
	f, err := openFile(fsys, path, &s, new(listing).fingerprint(&s), 0)
	if err == nil {
		f.forward = true
	}
	return f, err
}

// openFile opens s, the current or a rotated file of the log at path. No read may start before the position floor.
// fingerprint identifies the expected content, and the first read detects if the file no longer has it.
func openFile(fsys vfs.FS, path string, s *Sibling, fingerprint Fingerprint, floor int64) (*File, error) {
	blob, hole, err := s.openContent(fsys, floor)
	if err != nil {
		return nil, err
	}
	f := newFile(fsys, path, s, fingerprint, blob, hole)
	if out, ok := blob.(*spool); ok {
		f.opened = out.info
	}
	f.floor = floor
	return f, nil
}

func newFile(fsys vfs.FS, path string, s *Sibling, fingerprint Fingerprint, blob segment.Blob, hole int64) *File {
	f := &File{fsys: fsys, path: path, opened: s.Info, blob: blob, size: s.Info.Size, verified: time.Now()}
	f.state = State{Fingerprint: fingerprint, Name: s.Path, Hole: hole, Copied: s.Compressed}
	f.opened.Size = max(0, s.Info.Size-hole)
	return f
}

// peek fills buf from position off, as far as the file goes.
func (f *File) peek(buf []byte, off int64) ([]byte, error) {
	n, err := f.blob.ReadAt(buf, f.state.Hole+off)
	if err == io.EOF {
		err = nil
	}
	return buf[:n], err
}

var scratch = sync.Pool{New: func() any { return new([MaxHeadBytes + checkBytes]byte) }}

// verify checks that f.blob still has the first bytes that f.state.Fingerprint describes, and the bytes that were read
// last. If not, another program may have copied and truncated the file, so verify switches to the copy. shifted reports
// that the caller must repeat its last read or stat. The caller holds f.mu.
func (f *File) verify() (shifted bool, err error) {
	fingerprint := &f.state.Fingerprint
	if f.state.Copied || f.state.Rewritten {
		return false, nil
	}
	// Stat before reading, so that the recorded time is never that of newer content.
	info, err := f.blob.Stat()
	if err != nil {
		return false, err
	}
	if fingerprint.Empty && info.Size > 0 {
		hole, err := holeSize(f.blob)
		if err != nil {
			return false, err
		}
		shifted, f.state.Hole = hole != f.state.Hole, hole
	}
	buf := scratch.Get().(*[MaxHeadBytes + checkBytes]byte)
	defer scratch.Put(buf)
	// Read no more bytes than the file is known to have. A read past its end takes a second system call, and after a
	// rotation between the two calls the result would mix old and new content.
	known := max(info.Size-f.state.Hole, 0)
	if !fingerprint.Empty {
		known = max(known, int64(fingerprint.HeadBytes))
	}
	head, err := f.peek(buf[:min(known, MaxHeadBytes)], 0)
	if err != nil {
		return false, err
	}
	replaced := !fingerprint.Empty && !fingerprint.matchesHead(head)
	head = wholeLines(head)
	if fingerprint.Empty && bytes.HasPrefix(head, make([]byte, minHole)) {
		head = nil // The file got its leading NULs only after the holeSize check above. Take no fingerprint of them.
	}
	changed := info.ModTime.UnixNano() != fingerprint.Modified || info.Size != f.size || fingerprint.Empty && len(head) > 0
	// The file may have been truncated and refilled with the same first bytes. Suspect that if few bytes were compared,
	// the file has not grown, or the last check was long enough ago for a refill.
	suspect := changed && (fingerprint.Empty || fingerprint.HeadBytes < MaxHeadBytes || info.Size <= f.size || time.Since(f.verified) > maxUnwatched)
	f.size, f.verified = info.Size, time.Now()
	edited := false
	if suspect || changed && !f.checked {
		tail, err := f.peek(buf[MaxHeadBytes:][:len(f.tail)], f.tailEnd-int64(len(f.tail)))
		if err != nil {
			return false, err
		}
		edited = !bytes.Equal(tail, f.tail)
	}
	replaced = replaced || edited && !f.checked
	if replaced && f.alone {
		f.state.Rewritten = true
		return false, nil
	}
	if replaced || suspect && !f.alone && f.isCurrent() {
		if err := f.useCopy(replaced); err != nil || f.state.Copied || replaced {
			return f.state.Copied, err
		}
	}
	if edited {
		f.tail, f.tailEnd = f.tail[:0], 0
	}
	fingerprint.Modified = info.ModTime.UnixNano()
	// Extend the fingerprint as the file grows, unless the file was deleted. It may have been compressed first, and a
	// fingerprint of lines that were written later would not match the compressed copy.
	if len(head) > fingerprint.HeadBytes && info.Links > 0 || len(head) > 0 && fingerprint.Empty {
		fingerprint.setHead(head)
	}
	return shifted, nil
}

// isCurrent reports whether the log's path still names the file. If not, f is safe from a rotation that copies and
// truncates, because that affects only the file at the path.
func (f *File) isCurrent() bool {
	named, err := f.fsys.Stat(f.path)
	return err == nil && named.Same(f.opened)
}

// fit checks whether the file s could be a copy of f. It does so by comparing f.tail, the last bytes of the furthest line
// that was read from f, with the bytes at the same position in s.
func (f *File) fit(s *Sibling) Fit {
	n := int64(len(f.tail))
	return fitOf(s.read(f.tailEnd-n, n), n, position.Check(f.tail))
}

// endsWithinLine reports whether end, the position up to which f was read, lies in a line whose newline has not been
// read.
func (f *File) endsWithinLine(end int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return end > f.tailEnd+1 && !f.state.Rewritten // The +1 allows for the NUL that follows a newline in UTF-16.
}

// useCopy switches reads to the copy that a rotation has made of the file, if there is one. The parameter replaced says
// that the original no longer has the content that was read.
func (f *File) useCopy(replaced bool) error {
	return examine(f.fsys, f.path, func(l *listing) error {
		r := l.route(readPoint{f.state.Fingerprint, func(s *Sibling) Fit {
			if replaced && s == l.current {
				return Differs
			}
			return f.fit(s)
		}})
		if err := cmp.Or(l.moved(), r.err); err != nil {
			return err
		}
		if r.at == nil || r.at == l.current || r.at.Info.Same(f.opened) {
			f.state.Rewritten = replaced
			if !replaced && r.at != nil && r.at.Info.Same(f.opened) && cmp.Or(r.lost, r.doubt) != nil {
				f.notices = append(f.notices, r.lost, r.doubt)
				// Note in the fingerprint, which identifies the file, the rotated files that caused these notices, so that
				// they are not reported again.
				f.state.Fingerprint.Before = l.fingerprint(r.at).Before
			}
			return nil
		}
		fingerprint := l.fingerprint(r.at)
		blob, hole, err := r.at.openContent(f.fsys, f.floor)
		if err != nil {
			return err
		}
		old := f.blob
		f.blob, f.state = blob, State{Fingerprint: fingerprint, Name: r.at.Path, Hole: hole, Copied: true}
		f.notices = append(f.notices, r.lost, r.doubt)
		return old.Close()
	})
}

// Invalidate tells f that bytes which were read have changed. If the log's path still names f, another program may have
// copied and truncated the file. f then switches to that copy, or sets State.Rewritten if there is none. switched reports
// that the caller should read again.
func (f *File) Invalidate() (switched bool, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.state.Copied || f.state.Rewritten || !f.isCurrent() {
		return false, nil
	}
	err = f.useCopy(true)
	return f.state.Copied, err
}

// ReadAt implements [io.ReaderAt].
func (f *File) ReadAt(p []byte, off int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.forward {
		f.floor = off
	}
	for {
		n, err := f.blob.ReadAt(p, f.state.Hole+off)
		switch shifted, failed := f.verify(); {
		case failed != nil:
			return 0, failed
		case shifted:
			continue
		case f.state.Rewritten && !f.checked:
			return 0, io.EOF
		}
		if end := bytes.LastIndexByte(p[:n], '\n') + 1; end > 0 && off+int64(end) > f.tailEnd {
			f.tail, f.tailEnd = append(f.tail[:0], p[max(0, end-checkBytes):end]...), off+int64(end)
		}
		return n, err
	}
}

// Stat describes the file. Dev and Ino never change.
func (f *File) Stat() (vfs.Info, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for {
		info, err := f.blob.Stat()
		if shifted, failed := f.verify(); !shifted || failed != nil {
			info.Dev, info.Ino, info.Size = f.opened.Dev, f.opened.Ino, max(0, info.Size-f.state.Hole)
			return info, cmp.Or(failed, err)
		}
	}
}

// Damage returns why a compressed file that a [Place] has opened ends early, or nil.
func (f *File) Damage() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if out, ok := f.blob.(*spool); ok {
		return out.damage
	}
	return nil
}

// Opened returns the file's metadata from the time when it was opened.
func (f *File) Opened() vfs.Info { return f.opened }

// State is the state of a [File] at its last read or Stat.
type State struct {
	Fingerprint Fingerprint
	Name        string // the last known path
	Hole        int64  // the number of NUL bytes at the start of the file, which reads omit
	Copied      bool   // a rotation copied and truncated the file, so reads use the copy, which does not grow
	Rewritten   bool   // the content was replaced, and there is no copy
}

// State returns the state of f. It does no I/O.
func (f *File) State() State {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.state
}

// Close closes the file.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.blob.Close()
}
