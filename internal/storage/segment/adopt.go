package segment

import (
	"encoding/binary"
	"errors"
	"io/fs"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
)

// Adopt advances the segment's known end past the records that other writers appended and indexed while this writer did
// not hold the locks, and returns their number. The caller holds the writer's locks.
//
// If the files were replaced, or the records do not end at the last index entry, ok is false and nothing is changed. A
// writer then crashed, failed or wrote without the lock, and the segment needs recovery.
//
// Adopt scans no lines. Index entries are written in order and after their records, so if the last entry matches the
// end of the file, every record is indexed.
func (a *Active) Adopt() (records uint64, ok bool, err error) {
	rec, same, err := a.sameFile(a.Records, a.recInfo)
	if err != nil || !same {
		return 0, false, err
	}
	idx, same, err := a.sameFile(a.Index, a.idxInfo)
	if err != nil || !same {
		return 0, false, err
	}
	if rec.Size == a.end && idx.Size == a.idxEnd {
		return 0, true, nil
	}
	if rec.Size <= a.end || idx.Size <= a.idxEnd || idx.Size%index.EntrySize != 0 {
		return 0, false, nil
	}
	ok, err = a.joins(rec.Size, idx.Size)
	if err != nil || !ok {
		return 0, false, err
	}
	records = uint64(idx.Size-a.idxEnd) / index.EntrySize
	a.end, a.idxEnd = rec.Size, idx.Size
	return records, true, nil
}

// sameFile reports whether name still refers to the open file.
func (a *Active) sameFile(name string, opened vfs.Info) (now vfs.Info, same bool, err error) {
	now, err = a.fsys.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return now, false, nil
	}
	return now, err == nil && now.Same(opened), err
}

// joins reports whether other writers have only appended whole, indexed lines to files that now have these sizes. The
// last index entry that this writer knows must be unchanged, and the new last entry must be the end of the records.
func (a *Active) joins(recSize, idxSize int64) (bool, error) {
	for _, e := range []struct{ idxEnd, position int64 }{{a.idxEnd, a.end}, {idxSize, recSize}} {
		var entry [index.EntrySize]byte
		if err := readFull(a.idx, entry[:], e.idxEnd-index.EntrySize); err != nil {
			return false, err
		}
		if binary.BigEndian.Uint64(entry[:]) != uint64(e.position) {
			return false, nil
		}
	}
	newline := make([]byte, 1)
	if err := readFull(a.rec, newline, recSize-1); err != nil {
		return false, err
	}
	return newline[0] == '\n', nil
}

// RollStarted reports whether an unfinished roll left files for the segment at offset next.
// It checks the index, which a roll creates first and removes last.
func (a *Active) RollStarted(dir string, next uint64) (bool, error) {
	return exists(a.fsys, PairAt(dir, next).Index)
}
