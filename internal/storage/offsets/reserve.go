package offsets

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/shortage"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/store"
)

// The reserve is a file beside the spare files that only occupies disk space. Two steps that a full disk needs in order
// to drain may spend it: writing a dead letter, and the trim that seals the active segment.
const (
	// reserveBytes is the size of a whole reserve. The first dead letter of a partition takes about 28 KiB on ext4.
	reserveBytes = 64 << 10
	// ampleBytes is how much space must be free before the reserve grows, so that it never takes the last blocks of a disk.
	ampleBytes = 4 * reserveBytes
	// blockBytes is the block size of most file systems.
	blockBytes = 4096
)

// SpendReserve is for a step that has failed with the error cause. If that is a lack of space and the log has a reserve,
// SpendReserve frees the reserve and returns the result of retry. Otherwise it returns cause. The reserve then takes
// back the space that retry has left, because a producer would take it otherwise.
//
// Nothing reads the reserve, so none of these steps is synced:
//
//	power fails before    result
//	the reserve is freed  no change
//	retry has ended       what retry leaves at that point, with or without the reserve
//	it is taken back      the reserve is whole, short or missing, until [RefillReserve] finds ample space
func SpendReserve(p Paths, cause error, retry func() error) error {
	if !vfs.NoSpace(cause) || shortage.FailedSync(cause) || !p.hasSpares() {
		return cause
	}
	path := p.spare(filename.Reserve)
	info, err := p.Dir.FS().Lstat(path)
	if err == nil {
		err = p.Dir.FS().Remove(path)
	}
	if err != nil {
		return errors.Join(cause, unlessOptional(err))
	}
	err = retry()
	_ = writeReserve(p, min(info.Size, reserveBytes)) // This usually ends at a full disk, and a short reserve is still of use.
	return err
}

// RefillReserve makes the reserve whole if the log has spare files and its disk has ample space. It reports no error,
// because the caller's own work has succeeded, and the next call tries again.
func RefillReserve(p Paths) {
	if !p.hasSpares() {
		return
	}
	fsys, path := p.Dir.FS(), p.spare(filename.Reserve)
	// If a backup has a hard link to the reserve, removing it would free nothing.
	info, err := fsys.Lstat(path)
	if err == nil && unused(info) && info.Size >= reserveBytes {
		return
	}
	if free, known := freeBytes(p.Dir); !known || free < ampleBytes {
		return
	}
	if err := fsys.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err := writeReserve(p, reserveBytes); vfs.NoSpace(err) {
		_ = fsys.Remove(path) // The free space of the disk does not show a quota, whose last blocks belong to the producers.
	}
}

// writeReserve creates the reserve with the given size, or with as many blocks as fit.
func writeReserve(p Paths, size int64) error {
	f, err := p.inherit().Open(p.spare(filename.Reserve), os.O_WRONLY|os.O_APPEND|os.O_CREATE|os.O_EXCL, 0)
	if err != nil {
		return err
	}
	block := slices.Repeat([]byte(" "), blockBytes)
	for ; size > 0 && err == nil; size -= blockBytes {
		_, err = f.Write(block)
	}
	return errors.Join(err, f.Close())
}

// NearlyFull reports whether log is on a local disk that is known to lack the space for a reserve.
func NearlyFull(log store.Location) bool {
	free, known := freeBytes(log)
	return known && free < ampleBytes
}

// freeBytes returns the free space on the disk of dir, and whether that is known.
func freeBytes(dir store.Location) (free uint64, known bool) {
	gauge, ok := dir.FS().(vfs.Gauge)
	if !ok || !dir.Can(store.Segments) {
		return 0, false
	}
	free, err := gauge.FreeBytes(dir.Path())
	return free, err == nil
}

// SpaceAdvice says what to do if a step lacks space although it may spend the reserve. recordBytes is the size of the
// record that the step writes, if any.
func SpaceAdvice(recordBytes int) string {
	return fmt.Sprintf("stop the producers and free %d KiB on this file system", (reserveBytes+recordBytes+1023)/1024)
}
