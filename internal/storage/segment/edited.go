package segment

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
)

// An editor saves the active records file in one of two ways. If it creates a new
// file, the writer still holds the whole log in the old one. If it rewrites the file
// in place, the writer has only the records in its tail cache.
//
// If the saved file is a prefix of the log, the writer replaces it with a complete
// copy. It does not append the missing records, because the editor may still be
// writing. Any other file stays as it was saved: the writer keeps the original
// records in <base>.unsaved-<offset> and stops.
//
//	crash before                  result
//	the copy's name is durable    the editor's file; Open refuses it if durable records are missing
//	the next acknowledgement      the whole log

const (
	// savePoll is how long a file that an editor is saving must stay unchanged before it is examined.
	savePoll  = 50 * time.Millisecond
	saveQuiet = time.Second      // how long to wait for an editor to complete a missing or short file
	saveLimit = 30 * time.Second // the longest wait for a file that keeps changing

	// overlapBytes is how much of a file that was overwritten must match what the writer has in memory.
	// Otherwise a file with a deleted line could pass for an earlier state of the log.
	overlapBytes = 4 << 10
)

var errStillSaving = errors.New("the file changed again while it was being restored")

// Editable reports whether the segment is on the operating system's file system, where other programs can edit
// it.
func (a *Active) Editable() bool { return vfs.IsOS(a.fsys) }

// Edited returns the records file that is now at the path. It reports whether that
// is a different file, or one in which no line ends at position end. It may run
// concurrently with Write. Errors and other changes are left to the next Check.
func (a *Active) Edited(end int64) (vfs.Info, bool) {
	a.recMu.RLock()
	defer a.recMu.RUnlock()
	now, err := a.fsys.Lstat(a.Records)
	edited := !now.Same(a.recInfo) || now.Size < end
	if !edited && now.Size > end && end > 0 {
		var last [1]byte
		err = readFull(a.rec, last[:], end-1)
		edited = last[0] != '\n'
	}
	return now, err == nil && edited && a.CheckIndexName() == nil
}

// Reconcile restores the records file after an editor has saved it unchanged, or saved an earlier state of it. cause is
// the [ErrReplaced] or [ErrForeignWrite] that revealed the save. unaccepted holds the lines that were written but not
// yet passed to [Active.Accept]. live must have no lines that are still waiting to be written.
//
// On success the records file holds the whole log again, report describes what was done,
// and the caller must lock the new file. Otherwise the error wraps cause.
func (a *Active) Reconcile(cause error, live *Live, unaccepted []byte) (report string, err error) {
	if a.check(a.Index, a.idxInfo, a.idxEnd) != nil {
		return "", cause
	}
	e := edit{a: a, end: a.end, next: live.Written(), size: a.end + int64(len(unaccepted))}
	recent := live.recent()
	e.recentAt, e.checked = a.end-int64(len(recent)), live.tail.positions[0]
	if e.recentAt == a.openedAt {
		e.memory = append(e.memory, a.openedTail...)
	}
	e.memory = append(append(e.memory, recent...), unaccepted...)

	if report, err = e.resolve(cause); err != nil {
		return "", err
	}
	rec, info, err := openAppend(a.fsys, a.Records)
	if err != nil {
		return "", errors.Join(cause, err)
	}
	a.recMu.Lock()
	defer a.recMu.Unlock()
	old := a.rec
	a.rec, a.recInfo = rec, info
	if err := old.Close(); err != nil || info.Size != e.size {
		return "", errors.Join(cause, err)
	}
	return report, nil
}

// ReconcileShared restores the records file if an editor replaced it with an earlier state while this writer, one of
// several that share the log, did not hold the lock. report describes what was done. It does not modify a, because the
// caller recovers the log next.
func (a *Active) ReconcileShared() (report string, err error) {
	idx, same, err := a.sameFile(a.Index, a.idxInfo)
	if err != nil || !same {
		return "", err
	}
	records := index.Count(idx.Size)
	end, err := indexedAt(a.idx, records)
	if err != nil || end <= 0 {
		return "", err
	}
	// An editor that overwrites the file in place leaves nothing to restore from. Wait for it to finish, so that
	// recovery does not see a half-written file.
	var old vfs.Info
	for changed := time.Now(); ; time.Sleep(savePoll) {
		before := old.Size
		if old, err = a.rec.Stat(); err != nil {
			return "", err
		}
		if old.Size > before {
			changed = time.Now()
		}
		if old.Size >= end || old.Links == 0 || !a.Editable() || time.Since(changed) >= saveQuiet {
			break
		}
	}
	// Restore only if the file was replaced, and the old one ends at the last index entry. If it ends elsewhere,
	// another writer has already appended to the new file.
	if _, same, err := a.sameFile(a.Records, a.recInfo); same || err != nil || old.Size != end {
		return "", err
	}
	if compressed, err := exists(a.fsys, a.Compressed()); compressed || err != nil {
		return "", err // Another writer has sealed and compressed the segment.
	}
	e := edit{a: a, end: end, size: end, next: a.Base + records, recentAt: end}
	return e.resolve(&fs.PathError{Op: "append", Path: a.Records, Err: ErrReplaced})
}

// edit compares the records file, as an editor saved it, with the content that the writer had given it (the log).
type edit struct {
	a    *Active
	end  int64  // the position after the acknowledged records
	next uint64 // the offset after them
	size int64  // the size of the log in bytes, including unacknowledged lines

	memory []byte // the last bytes of the log
	// recentAt is the file position of the first line that the field memory is known to hold whole.
	recentAt int64
	checked  int64 // the size of the log when the file was last known to be intact

	// The compare method sets these fields.
	log io.ReaderAt // the original content
	// known is the position of the first line from which the field log really holds the original content.
	known int64
	// common is the position of the first difference between the saved file and the original content.
	common int64
}

// resolve waits until an editor has finished saving the records file. If the saved file is the log or an earlier state
// of it, resolve restores the whole log. Otherwise it copies the original records to another file if it can, and
// returns an error that wraps cause.
func (e *edit) resolve(cause error) (report string, err error) {
	a := e.a
	var saved, compared vfs.Info // Both are zero while the file is missing.
	begun := time.Now()
	for changed := begun; ; time.Sleep(savePoll) {
		now, statErr := a.fsys.Lstat(a.Records)
		if ignoreMissing(statErr) != nil {
			return "", errors.Join(cause, statErr)
		}
		final := !a.Editable() || now.Size > e.size || time.Since(begun) >= saveLimit
		if now != saved {
			saved, changed = now, time.Now()
			if !final {
				continue
			}
		}
		if saved != compared && saved.Mode.IsRegular() && statErr == nil {
			var stale bool
			compared = saved
			if stale, err = e.compare(saved); stale {
				if report, err = e.restore(saved); err == nil {
					return report, nil
				}
			}
		}
		if final || time.Since(changed) >= saveQuiet && !errors.Is(err, errStillSaving) {
			break
		}
	}
	if e.log == nil || e.common >= e.end {
		return "", errors.Join(cause, err)
	}
	start, first, saveErr := e.firstMissing()
	if saveErr != nil || first == e.next {
		return "", errors.Join(cause, err, saveErr)
	}
	name := fmt.Sprintf("%s%s%d", a.stem(), filename.UnsavedInfix, first)
	if name, saveErr = saveCopy(a.fsys, a.Index, name, io.NewSectionReader(e.log, start, e.end-start), 0); saveErr != nil {
		return "", errors.Join(cause, err, fmt.Errorf("cannot save acknowledged %s: %w", human.RecordRange(first, e.next-first), saveErr))
	}
	return "", errors.Join(fmt.Errorf("%w; %s holds the original %s", cause, name, human.RecordRange(first, e.next-first)), err)
}

// compare finds the first difference between the file that an editor saved and the log, which is what the writer had
// written. It reports whether the file is stale: equal to the log, or to an earlier state of it.
func (e *edit) compare(saved vfs.Info) (stale bool, err error) {
	a := e.a
	if !saved.Same(a.recInfo) {
		old, err := a.rec.Stat()
		if rotated := old.Links > 0 && saved.Size == 0; err != nil || rotated || old.Size != e.size {
			return false, err
		}
		e.log, e.known, e.common = a.rec, 0, 0
		f, _, err := vfs.OpenRegular(a.fsys, a.Records)
		if err != nil {
			return false, err
		}
		defer f.Close() // The file was only read, so the error does not matter.
		e.common, err = firstDifference(f, e.log, 0, min(saved.Size, e.size))
		// The saved file is stale if it is a prefix of the log. An empty one is excepted: it comes from log rotation,
		// which restoring the records would undo.
		return err == nil && e.common == saved.Size && (saved.Size > 0 || e.end == 0), err
	}

	from := e.size - int64(len(e.memory))
	e.log, e.known = spliced{a.rec, from, e.memory}, e.recentAt
	e.common, err = firstDifference(a.rec, e.log, from, min(saved.Size, e.size))
	if err != nil {
		return false, err
	}
	// The file was overwritten in place. Lines that the writer appended after it last checked the file may follow the
	// editor's text. If the file holds only such lines, it was emptied on purpose, as by logrotate.
	unchecked := e.memory[max(e.checked-from, 0):]
	rest := saved.Size - e.common
	emptied := e.checked > 0 && saved.Size <= int64(len(unchecked)) && e.common < int64(bytes.IndexByte(e.memory, '\n'))
	if emptied || saved.Size > e.size || rest < 0 || rest > int64(len(unchecked)) || from > 0 && e.common-from < overlapBytes {
		return false, nil
	}
	appended := make([]byte, rest)
	err = readFull(a.rec, appended, e.common)
	return err == nil && bytes.HasSuffix(unchecked, appended), err
}

// restore replaces saved, a file that holds an earlier state of the log, with a durable file that holds the
// whole log. If saved is already complete, restore only syncs it.
func (e *edit) restore(saved vfs.Info) (report string, err error) {
	a := e.a
	report = fmt.Sprintf("another program saved %s without changes; appending continues", a.Records)
	if e.common == e.size {
		f, _, err := openAppend(a.fsys, a.Records)
		if err != nil {
			return "", err
		}
		return report, errors.Join(f.Sync(), f.Close(), a.fsys.SyncDir(filepath.Dir(a.Records)))
	}
	_, first, err := e.firstMissing()
	if err != nil {
		return "", err
	}
	old, err := a.rec.Stat()
	if err != nil {
		return "", err
	}
	err = vfs.ReplaceMode(vfs.Like(a.fsys, a.Index), a.Records, old.Mode.Perm(), func(w io.Writer) error {
		if _, err := io.CopyN(w, io.NewSectionReader(e.log, 0, e.size), e.size); err != nil {
			return err
		}
		now, err := a.fsys.Lstat(a.Records)
		if err == nil && now != saved {
			return errStillSaving
		}
		return err
	})
	if err == nil && saved.Same(old) {
		// Readers may still have the overwritten file open. Cut it where it starts to differ from the log, so that they
		// do not find lines at the wrong positions.
		err = a.rec.Truncate(e.common)
	}
	if first < e.next {
		report = fmt.Sprintf("another program saved an older version of %s; restored %s", a.Records, human.RecordRange(first, e.next-first))
	}
	return report, err
}

// firstMissing returns the position and offset of the first acknowledged record that is missing or changed in the
// editor's file. It considers only the records from e.known on, whose original content is available.
func (e *edit) firstMissing() (position int64, offset uint64, err error) {
	position = e.known
	if common := min(e.common, e.end); common > position {
		if position, err = lastLineStart(e.log, common, e.known); err != nil {
			return 0, 0, err
		}
	}
	lines := NewScanner(e.log, position, e.end, 0)
	for offset = e.next; ; offset-- {
		if _, err := lines.Next(); err == io.EOF {
			return position, offset, nil
		} else if err != nil {
			return 0, 0, err
		}
	}
}

// spliced reads from head up to position at, and from tail after it.
type spliced struct {
	head io.ReaderAt
	at   int64
	tail []byte
}

// ReadAt implements [io.ReaderAt].
func (s spliced) ReadAt(p []byte, off int64) (int, error) {
	n := min(max(s.at-off, 0), int64(len(p)))
	if err := readFull(s.head, p[:n], off); err != nil {
		return 0, err
	}
	m, err := bytes.NewReader(s.tail).ReadAt(p[n:], max(off-s.at, 0))
	return int(n) + m, err
}
