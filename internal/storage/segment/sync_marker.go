package segment

import (
	"errors"
	"fmt"
	"hash/crc32"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
)

// A plain file has no partition.json to record how far it is synced. Its index does not show that either, because
// entries are published before a sync and may reach the disk without their records. So after each sync the writer sets
// a marker on the index ([vfs.Labeler]): the inode of the records file, a position, and a checksum of the bytes before
// it. A lost or invalid marker only costs time: recovery then checks as much as a writer can have left unsynced. The
// marker is an extended attribute, which many file systems lack, so recovery ignores its errors, except that it warns
// of EIO.

// The position up to which a plain file is synced is saved with a checksum of the markerTail bytes before that
// position. The checksum detects a file that was truncated and has grown again.
const markerTail = 4096

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// MarkSynced records that a plain file and its index are durable up to position. It may run
// concurrently with Write. A failure only slows the next recovery.
func (a *Active) MarkSynced(position int64) error {
	labeler, ok := a.idx.(vfs.Labeler)
	if !ok {
		return nil
	}
	a.recMu.RLock()
	defer a.recMu.RUnlock()
	text, err := markerText(a.rec, a.recInfo, position)
	if err != nil {
		return err
	}
	return labeler.SetLabel(text)
}

func markerText(rec vfs.File, info vfs.Info, position int64) (string, error) {
	tail := make([]byte, min(position, markerTail))
	if err := readFull(rec, tail, position-int64(len(tail))); err != nil {
		return "", err
	}
	return fmt.Sprintf("synced %d of %d, %08x", position, info.Ino, crc32.Checksum(tail, castagnoli)), nil
}

// syncedPosition returns the position up to which a plain file is durable, according to the extended attribute
// that its writer set on the index. It returns 0 if that is missing or describes another file.
func syncedPosition(fsys vfs.FS, rec vfs.File, indexPath string) (int64, error) {
	idx, _, err := vfs.OpenRegular(fsys, indexPath)
	if err != nil {
		return 0, err
	}
	defer idx.Close()
	labeler, ok := idx.(vfs.Labeler)
	if !ok {
		return 0, nil
	}
	info, statErr := rec.Stat()
	text, err := labeler.Label()
	if err := errors.Join(statErr, err); err != nil {
		return 0, err
	}
	var position int64
	if _, err := fmt.Sscanf(text, "synced %d", &position); err != nil || position < 0 || position > info.Size {
		return 0, nil
	}
	if want, err := markerText(rec, info, position); err != nil || want != text {
		return 0, err
	}
	return position, nil
}

// recheckFrom returns the position from which recovery compares a plain file with the disk. The file ends at
// end, and is known to be durable up to synced. The range always includes the last page, which the next record
// will share, and never exceeds what a writer can leave unsynced.
func recheckFrom(synced, end int64, maxLine int) int64 {
	return max(min(synced, alignDown(max(end-1, 0))), unsyncedFrom(end, maxLine))
}

// firstEntry returns the number of the first entry whose value is at least position, among entries 0 to n of the named
// index file. It returns n+1 if there is none.
func firstEntry(fsys vfs.FS, name string, n uint64, position int64) (uint64, error) {
	f, _, err := vfs.OpenRegular(fsys, name)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return searchEntries(index.NewCursor(f).At, 0, n+1, func(v uint64) bool { return v >= uint64(position) })
}
