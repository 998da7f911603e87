package offsets

import (
	"cmp"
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
	// reserveBytes is the size of a whole reserve. XFS creates no file unless about 216 KiB are free, and the first dead
	// letter of each partition takes another 28 KiB or more.
	reserveBytes = 512 << 10
	// leastReserveBytes is the size with which a reserve starts on a disk that has little space. It is enough on ext4.
	leastReserveBytes = 64 << 10
	// smallVolumeBytes is the size below which a volume gets only the least reserve, because the whole reserves of many
	// logs could fill it. The smallest volume that mkfs.xfs makes is larger.
	smallVolumeBytes = 200 << 20
	// freeShare is how many times its new size must be free before the reserve grows, so that it never takes the last
	// blocks of a disk.
	freeShare = 4
	// blockBytes is the block size of most file systems.
	blockBytes = 4096

	createFlag = os.O_WRONLY | os.O_CREATE | os.O_EXCL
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
//	it is taken back      the reserve is whole, short or missing, until [RefillReserve] extends it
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
	takeBackReserve(p, min(info.Size, reserveBytes))
	return err
}

// takeBackReserve grows a spent reserve to want bytes, or as far as the disk allows. It reports no error, because the
// disk is usually full before that, and a short reserve is still of use.
func takeBackReserve(p Paths, want int64) {
	path, had := p.spare(filename.Reserve), int64(0)
	f, err := p.inherit().Open(path, createFlag, 0)
	if errors.Is(err, fs.ErrExist) {
		// A commit has begun a new reserve meanwhile, but with only a quarter of the space that was freed.
		if begun, statErr := p.Dir.FS().Lstat(path); statErr == nil && unused(begun) {
			had = begun.Size
			f, err = reopenReserve(p, begun)
		}
	}
	if err == nil {
		_, _ = fillReserve(f, had, want)
		_ = f.Close()
	}
}

// reopenReserve opens the reserve that info describes. It fails if a link to another file has taken the name meanwhile.
func reopenReserve(p Paths, info vfs.Info) (vfs.File, error) {
	f, err := p.inherit().Open(p.spare(filename.Reserve), os.O_WRONLY, 0)
	if err != nil {
		return nil, err
	}
	if opened, err := f.Stat(); err != nil || !opened.Same(info) {
		return nil, errors.Join(cmp.Or(err, fs.ErrNotExist), f.Close())
	}
	return f, nil
}

// RefillReserve grows the reserve to a quarter of the free space, until it is whole. It does nothing if the log has no
// spare files, or if that quarter is less than the least reserve. It reports no error, because the caller's own work has
// succeeded, and the next call tries again.
//
// It only appends to a usable reserve, so a failure or a crash leaves at least the size that the reserve had.
func RefillReserve(p Paths) {
	if !p.hasSpares() {
		return
	}
	fsys, path := p.Dir.FS(), p.spare(filename.Reserve)
	info, err := fsys.Lstat(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return
	}
	// If a backup has a hard link to the reserve, removing it would free nothing.
	exists, had := err == nil, int64(0)
	if unused(info) {
		had = info.Size
	}
	if had >= reserveBytes {
		return
	}
	free, total, known := space(p.Dir)
	want := int64(min(free/freeShare, reserveBytes)) / blockBytes * blockBytes
	if total < smallVolumeBytes {
		want = min(want, leastReserveBytes)
	}
	if !known || want < leastReserveBytes || want <= had {
		return
	}

	if had == 0 && exists && fsys.Remove(path) != nil {
		return
	}
	var f vfs.File
	if had == 0 {
		f, err = p.inherit().Open(path, createFlag, 0)
	} else {
		f, err = reopenReserve(p, info)
	}
	if err != nil {
		return
	}
	defer f.Close() // Nothing reads the reserve.
	if size, err := fillReserve(f, had, want); vfs.NoSpace(err) {
		// The free space of the disk does not show a quota, whose last blocks belong to the producers.
		if size >= leastReserveBytes {
			had = max(had, leastReserveBytes)
		}
		_ = f.Truncate(had)
	}
}

// fillReserve extends f from size to want bytes, or by as many blocks as fit, and returns its new size. It writes at
// positions, so that two processes which grow the reserve at once do not double it.
func fillReserve(f vfs.File, size, want int64) (_ int64, err error) {
	spaces := slices.Repeat([]byte(" "), leastReserveBytes)
	for size < want && err == nil {
		var n int
		n, err = f.WriteAt(spaces[:min(int64(len(spaces)), want-size)], size)
		size += int64(n)
		if vfs.NoSpace(err) && len(spaces) > blockBytes {
			spaces, err = spaces[:blockBytes], nil // A file system may refuse the whole of a large write.
		}
	}
	return size, err
}

// NearlyFull reports whether log is on a local disk that is known to have less free space than [SpaceAdvice] asks for.
func NearlyFull(log store.Location) bool {
	free, _, known := space(log)
	return known && free < reserveBytes
}

// space returns the free bytes and the size of the disk of dir, and whether they are known.
func space(dir store.Location) (free, total uint64, known bool) {
	gauge, ok := dir.FS().(vfs.Gauge)
	if !ok || !dir.Can(store.Segments) {
		return 0, 0, false
	}
	free, total, err := gauge.Space(dir.Path())
	return free, total, err == nil
}

// SpaceAdvice says what to do if a step lacks space although it may spend the reserve. recordBytes is the size of the
// record that the step writes, if any.
func SpaceAdvice(recordBytes int) string {
	return fmt.Sprintf("stop the producers and free %d KiB on this file system", (reserveBytes+recordBytes+1023)/1024)
}

// AdviseTrim adds advice to err if a trim has failed for lack of space. It returns any other error as it is.
func AdviseTrim(err error) error {
	if !vfs.NoSpace(err) {
		return err
	}
	return fmt.Errorf("%w; %s, then trim again", err, SpaceAdvice(0))
}
