package segment

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
)

// ErrUncertain matches errors that leave the content of the files unknown. The caller must
// not write through the same Active again.
var ErrUncertain = errors.New("state of the files is uncertain")

// Uncertain wraps err so that it also matches [ErrUncertain].
func Uncertain(err error) error { return uncertain{err} }

type uncertain struct{ error }

func (u uncertain) Unwrap() error        { return u.error }
func (u uncertain) Is(target error) bool { return target == ErrUncertain }

// Active is the segment that a writer appends to. Only one goroutine may use it at a time,
// except that the Sync methods may run concurrently with the others.
type Active struct {
	Pair
	// Prepare, if not nil, must succeed once before anything is appended to either file.
	Prepare func() error

	fsys    vfs.FS
	recMu   sync.RWMutex // guards rec and recInfo, which Reconcile replaces while a sync may be running
	rec     vfs.File
	idx     vfs.File
	recInfo vfs.Info
	idxInfo vfs.Info
	end     int64        // the position after the accepted records, which will not be rolled back
	idxEnd  int64        // the size of the index's whole entries, in bytes
	partial int          // bytes in the index after idxEnd; they tell recovery that an atomic append is in flight
	scratch []byte       // buffer for encoding entries
	sums    *unsavedSums // the checksums that are not saved yet; nil for a plain file

	// openedTail holds the last bytes of the records file when it was opened, and openedAt is its size then. If an
	// editor overwrites the file, the writer compares the result with these bytes.
	openedTail []byte
	openedAt   int64
}

// openActive opens a recovered segment whose n records end at position end.
func openActive(fsys vfs.FS, pair Pair, end int64, n uint64) (*Active, error) {
	a := &Active{Pair: pair, fsys: fsys, end: end, idxEnd: int64(n+1) * index.EntrySize}
	var err error
	a.rec, a.recInfo, err = openAppend(fsys, pair.Records)
	if err != nil {
		return nil, err
	}
	a.idx, a.idxInfo, err = openAppend(fsys, pair.Index)
	if err != nil {
		return nil, errors.Join(err, a.rec.Close())
	}
	if err := a.Check(0); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	a.openedTail, a.openedAt = make([]byte, min(end, overlapBytes)), end
	if err := readFull(a.rec, a.openedTail, end-int64(len(a.openedTail))); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	return a, nil
}

// openAppend opens an existing file for appending. It rejects links, through which the file
// could also be written under another name.
func openAppend(fsys vfs.FS, name string) (vfs.File, vfs.Info, error) {
	if err := RequireRegular(fsys, name); err != nil {
		return nil, vfs.Info{}, err
	}
	f, err := fsys.Open(name, os.O_RDWR|os.O_APPEND, 0)
	if err != nil {
		return nil, vfs.Info{}, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, info, errors.Join(err, f.Close())
	}
	return f, info, nil
}

// RequireRegular rejects symbolic links, files with several hard links, and special files.
func RequireRegular(fsys vfs.FS, name string) error {
	info, err := fsys.Lstat(name)
	if err != nil {
		return err
	}
	switch {
	case info.Mode&fs.ModeSymlink != 0:
		return &fs.PathError{Op: "open", Path: name, Err: errors.New("is a symbolic link; specify the target file instead")}
	case !info.Mode.IsRegular():
		return &fs.PathError{Op: "open", Path: name, Err: vfs.ErrNotRegular}
	case info.Links > 1:
		return &fs.PathError{Op: "open", Path: name, Err: fmt.Errorf("has %d hard links; a log file must have exactly one", info.Links)}
	}
	return nil
}

// End returns the position after the accepted records, which are those that can no longer be rolled back.
func (a *Active) End() int64 { return a.end }

// prepare calls a.Prepare, unless that has already succeeded.
func (a *Active) prepare() error {
	if a.Prepare == nil {
		return nil
	}
	if err := a.Prepare(); err != nil {
		// If the log was moved or deleted, report that as any later append would.
		return cmp.Or(a.CheckIndexName(), err)
	}
	a.Prepare = nil
	return nil
}

// Write appends the whole lines p with one write. They can be rolled back until [Active.Accept] is called. On failure
// (full disk, quota, file size limit) it truncates the file, so that a partial line cannot merge with the next record.
// The error matches [ErrUncertain] if the truncation fails, or if it is skipped because another program also wrote to
// the file.
func (a *Active) Write(p []byte) error { return a.writeWith(vfs.File.Write, p) }

// WriteBeforeSync is like Write, for a caller that syncs p next. It writes a large p in pieces, so that the disk can
// store one while the kernel copies the next.
//
//	between two pieces   result
//	a kill               whole lines without index entries, as after a smaller batch
//	a power loss         any part of them, as always before the sync
//	a failure            all pieces are truncated
func (a *Active) WriteBeforeSync(p []byte) error { return a.writeWith(writePieces, p) }

// writePieces appends the whole lines p to f. Each piece ends with a line, so that an append by another program cannot
// land inside a record.
func writePieces(f vfs.File, p []byte) (n int, err error) {
	const pieceBytes = 768 << 10
	for len(p)-n > pieceBytes*3/2 {
		size := pieceBytes + bytes.IndexByte(p[n+pieceBytes:], '\n') + 1
		written, err := f.Write(p[n : n+size])
		n += written
		if err != nil || n == len(p) {
			return n, err
		}
		if starter, ok := f.(vfs.SyncStarter); ok {
			if err := starter.StartSync(); err != nil {
				return n, uncertain{err} // As after a failed sync, the kernel may have dropped unwritten pages.
			}
		}
	}
	written, err := f.Write(p[n:])
	return n + written, err
}

// writeWith passes the records file and p to write, and truncates the file if that fails.
func (a *Active) writeWith(write func(vfs.File, []byte) (int, error), p []byte) error {
	if err := a.prepare(); err != nil {
		return err
	}
	n, err := write(a.rec, p)
	if err == nil {
		return nil
	}
	if cutErr := cut(a.rec, a.end+int64(n), a.end); cutErr != nil {
		return uncertain{errors.Join(err, cutErr)}
	}
	return err
}

// cut truncates f to the length to. It refuses unless f has the expected size, because any
// extra bytes belong to another program.
func cut(f vfs.File, size, to int64) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.Size != size {
		return &fs.PathError{Op: "cut", Path: f.Name(), Err: fmt.Errorf("%w: its size is %d, not %d", ErrForeignWrite, info.Size, size)}
	}
	if size == to {
		return nil
	}
	return f.Truncate(to)
}

// Accept makes the next n written bytes a part of the log, so that they are no longer rolled back.
func (a *Active) Accept(n int64) { a.end += n }

// CutTo rolls back written bytes that were not passed to [Active.Accept]. n is the number of such bytes at the end of
// the records file, and keep is how many of them remain. An error matches [ErrUncertain].
func (a *Active) CutTo(n, keep int64) error {
	if err := cut(a.rec, a.end+n, a.end+keep); err != nil {
		return uncertain{err}
	}
	return nil
}

// Check verifies that both paths still refer to the open files, and that these have the expected sizes. ahead is the
// number of bytes that were written but not yet passed to [Active.Accept]. Without this check, an append could be
// acknowledged after another program saved or appended to the file.
func (a *Active) Check(ahead int64) error {
	if err := a.CheckRecords(ahead); err != nil {
		return err
	}
	return a.check(a.Index, a.idxInfo, a.idxEnd+int64(a.partial))
}

// CheckRecords verifies that the path of the records file still names the open file, and that the file has the expected
// size. ahead is the number of bytes that were written but not yet passed to [Active.Accept].
func (a *Active) CheckRecords(ahead int64) error {
	return a.check(a.Records, a.recInfo, a.end+ahead)
}

// CheckNames verifies that both paths still name the open files. It ignores their sizes, so it may run
// concurrently with Write. Call it before saving metadata that refers to the files by path.
func (a *Active) CheckNames() error {
	a.recMu.RLock()
	defer a.recMu.RUnlock()
	if err := a.checkName(a.Records, a.recInfo); err != nil {
		return err
	}
	return a.CheckIndexName()
}

// CheckIndexName verifies that the path of the index still names the open file. If it does, the log's directory has not
// been renamed or replaced either.
func (a *Active) CheckIndexName() error { return a.checkName(a.Index, a.idxInfo) }

func (a *Active) checkName(name string, opened vfs.Info) error {
	now, err := a.fsys.Lstat(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return uncertain{err}
	}
	if err != nil || !now.Same(opened) {
		return uncertain{&fs.PathError{Op: "sync", Path: name, Err: ErrReplaced}}
	}
	return nil
}

func (a *Active) check(name string, opened vfs.Info, size int64) error {
	now, err := a.fsys.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return uncertain{&fs.PathError{Op: "append", Path: name, Err: ErrReplaced}}
	}
	if err != nil {
		return uncertain{err}
	}
	if !now.Same(opened) {
		return uncertain{&fs.PathError{Op: "append", Path: name, Err: ErrReplaced}}
	}
	if now.Size != size {
		return uncertain{&fs.PathError{Op: "append", Path: name, Err: fmt.Errorf("%w: its size is %d, not %d", ErrForeignWrite, now.Size, size)}}
	}
	return nil
}

// ReleaseBuffer releases the memory in which [Active.Publish] encodes entries. It must not run during that call.
func (a *Active) ReleaseBuffer() { a.scratch = nil }

// Publish appends entries to the index, which makes their records visible to every process. ends holds the
// position after each record, and k is the number of entries written. On failure it removes a partial entry,
// except for the one byte that [Active.Announce] wrote to tell recovery that an atomic append is in flight.
func (a *Active) Publish(ends []int64) (k int, err error) {
	a.scratch = a.scratch[:0]
	a.scratch = slices.Grow(a.scratch, len(ends)*index.EntrySize)
	for _, end := range ends {
		a.scratch = index.AppendEntry(a.scratch, end)
	}
	n, err := a.idx.Write(a.scratch[a.partial:])
	n += a.partial
	if n >= index.EntrySize {
		a.partial = 0
	}
	if err == nil {
		a.idxEnd += int64(n)
		return len(ends), nil
	}
	whole := int64(n / index.EntrySize)
	a.idxEnd += whole * index.EntrySize
	if n%index.EntrySize != a.partial {
		// Readers ignore a partial entry, but it would misalign all later ones.
		if cutErr := cut(a.idx, a.idxEnd+int64(n%index.EntrySize), a.idxEnd+int64(a.partial)); cutErr != nil {
			return int(whole), uncertain{errors.Join(err, cutErr)}
		}
	}
	return int(whole), err
}

// SyncRecords makes the written records durable.
func (a *Active) SyncRecords() error {
	a.recMu.RLock()
	defer a.recMu.RUnlock()
	return a.rec.Sync()
}

// SyncIndex makes the index durable. Call it after SyncRecords. The index can be rebuilt from the records, so this sync
// merely saves work in recovery.
func (a *Active) SyncIndex() error { return a.idx.Sync() }

// Close closes both files.
func (a *Active) Close() error {
	return errors.Join(a.rec.Close(), a.idx.Close())
}

// LockedBy fails with [ErrReplaced] unless l holds a lock on the open records file.
func (a *Active) LockedBy(l *Locks) error { return lockedBy(l, a.Records, a.recInfo) }

// IndexLockedBy fails with [ErrReplaced] unless l holds a lock on the open index.
func (a *Active) IndexLockedBy(l *Locks) error { return lockedBy(l, a.Index, a.idxInfo) }

func lockedBy(l *Locks, name string, opened vfs.Info) error {
	if l.Holds(opened) {
		return nil
	}
	return &fs.PathError{Op: "lock", Path: name, Err: ErrReplaced}
}
