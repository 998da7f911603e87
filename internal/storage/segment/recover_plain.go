package segment

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
)

// PlainOptions configure [RecoverPlain].
type PlainOptions struct {
	Complete func([]byte) bool       // reports whether a line is complete JSON
	MaxLine  int                     // the length in bytes of the longest line to check
	Perm     fs.FileMode             // the permission of a new index; 0 means that of the records file
	Progress func(done, total int64) // reports the building of the index; may be nil
}

// RecoverPlain prepares a plain file for appending. It truncates nothing, because such a file has no durable watermark
// to show which bytes were never acknowledged. An unterminated last line gets a newline, so that it cannot merge with
// the next record. The index is built, rebuilt or extended as needed.
//
// The caller holds the lock of the records file.
func RecoverPlain(fsys vfs.FS, pair Pair, opts PlainOptions) (*Active, uint64, Report, error) {
	var report Report
	end, from, err := terminateLastLine(fsys, pair, opts, &report)
	if err != nil {
		return nil, 0, report, err
	}
	built, err := buildIndex(fsys, pair, end-from, opts, &report)
	if err != nil {
		return nil, 0, report, err
	}
	if built.End != end {
		// The file changed size while the index was built.
		return nil, 0, report, &fs.PathError{Op: "append", Path: pair.Records, Err: ErrForeignWrite}
	}
	first, err := firstEntry(fsys, pair.Index, built.Records, from)
	if err != nil {
		return nil, 0, report, err
	}
	if err := ensureIndexOnDisk(fsys, pair.Index, int64(first)*index.EntrySize, opts.Perm, &report); err != nil {
		return nil, 0, report, err
	}
	// An editor may have renamed a new file over the records file. Unless that rename is durable, a power loss would
	// undo it, and lose all later appends.
	if err := fsys.SyncDir(filepath.Dir(pair.Records)); err != nil {
		return nil, 0, report, err
	}
	a, err := openActive(fsys, pair, built.End, built.Records)
	if err != nil {
		return nil, 0, report, err
	}
	if err := a.MarkSynced(built.End); errors.Is(err, syscall.EIO) {
		report.warn("the sync marker was not saved", err)
	}
	return a, built.Records, report, nil
}

// terminateLastLine adds a missing final newline and syncs the file. It returns the file's
// size, and the position from which it verified the content on disk.
func terminateLastLine(fsys vfs.FS, pair Pair, opts PlainOptions, report *Report) (end, from int64, err error) {
	f, info, err := openAppend(fsys, pair.Records)
	if err != nil {
		return 0, 0, err
	}
	defer f.Close()
	from, err = syncedPosition(fsys, f, pair.Index)
	if errors.Is(err, syscall.EIO) {
		report.warn("the sync marker was ignored", err)
	}
	last, err := lastLine(f, info.Size, opts.MaxLine)
	if err != nil {
		return 0, 0, err
	}
	end = info.Size
	if last != nil {
		report.IncompleteTail = !opts.Complete(last)
		if _, err := f.Write([]byte{'\n'}); err != nil {
			return 0, 0, err
		}
		report.NewlineAdded = true
		end++
	}
	// The program that wrote the lines may not have synced them, and they must be durable
	// before their index is.
	if err := f.Sync(); err != nil {
		return 0, 0, err
	}
	from = recheckFrom(from, end, opts.MaxLine)
	err = ensureOnDisk(fsys, f, from, end)
	if !errors.Is(err, syscall.EIO) {
		return end, from, err
	}
	// After a failed fsync, direct reads can fail until the pages are written again. They are rewritten only
	// after such a failure, so that a healthy file stays untouched.
	report.warn("the end of the file was written again, because reading it back from the disk failed", err)
	rw, err := fsys.Open(pair.Records, os.O_RDWR, 0)
	if err != nil {
		return 0, 0, err
	}
	if err = sameFile(rw, f); err == nil {
		err = rewrite(fsys, rw, from, end)
	}
	return end, from, errors.Join(err, rw.Close())
}

// lastLine returns up to limit bytes after the last newline, or nil if there are none.
func lastLine(f vfs.File, size int64, limit int) ([]byte, error) {
	start, err := lastLineStart(f, size, size-int64(limit))
	if err != nil || start == size {
		return nil, err
	}
	line := make([]byte, size-start)
	return line, readFull(f, line, start)
}

// lastLineStart returns the position after the last newline. It searches backward, and gives up at the position lowest,
// which it then returns.
func lastLineStart(f io.ReaderAt, size, lowest int64) (int64, error) {
	buf := make([]byte, 4096)
	for end := size; end > max(0, lowest); {
		n := min(int64(len(buf)), end)
		if err := readFull(f, buf[:n], end-n); err != nil {
			return 0, err
		}
		if i := bytes.LastIndexByte(buf[:n], '\n'); i >= 0 {
			return end - n + int64(i) + 1, nil
		}
		end -= n
	}
	return max(0, lowest), nil
}

// buildIndex creates or extends the index of a plain file. unsynced is the number of bytes at the end of the
// file whose index entries may not be durable, and must be checked.
func buildIndex(fsys vfs.FS, pair Pair, unsynced int64, opts PlainOptions, report *Report) (index.Report, error) {
	existed, err := exists(fsys, pair.Index)
	if existed {
		err = RequireRegular(fsys, pair.Index)
	}
	if err != nil {
		return index.Report{}, err
	}
	built, err := index.BuildFile(context.Background(), pair.Records, pair.Index, &index.Options{
		FS: fsys, Progress: opts.Progress, Perm: opts.Perm, Locked: true, Unproven: unsynced,
	})
	if err != nil {
		return built, err
	}
	if existed && built.Rebuilt {
		report.IndexRebuilt, report.IndexReason = true, built.Reason
	}
	if built.Extended && !report.NewlineAdded {
		report.Adopted, report.AdoptedFrom = built.Added, built.Records-built.Added
	}
	return built, nil
}
