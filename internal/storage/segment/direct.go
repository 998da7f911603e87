package segment

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"syscall"

	"example.com/jlq/internal/base/vfs"
)

// When the disk rejects a write, the kernel fails one fsync and then marks the cached pages
// clean, so later fsyncs succeed. Rewriting the same bytes through the cache is not always
// enough. With ext4's defaults their blocks stay marked as unwritten. They read correctly
// while they are cached and as NULs afterwards, as do bytes that are later appended to the
// same page. Recovery therefore reads the disk with direct I/O, and writes directly what
// differs from the cache. File systems without direct I/O are trusted.

var errDiskDiffers = errors.New("data on disk differs from the data that was written and synced")

// ensureOnDisk makes sure that the disk has the same bytes [from, to) as the page cache, in a records file that ends at
// position to. The caller has just synced those bytes.
func ensureOnDisk(fsys vfs.FS, f vfs.File, from, to int64) error {
	d, err := openDirect(fsys, f)
	if d == nil || err != nil {
		return err
	}
	defer d.Close()
	ok, err := matchesCache(d, f, from, to)
	if ok || err != nil {
		return err
	}
	if err := vfs.RefuseAppendOnly(fsys, "rewrite", f.Name()); err != nil {
		return err
	}
	if err := writeDirect(d, f, from, to); err != nil {
		return err
	}
	if ok, err = matchesCache(d, f, from, to); err == nil && !ok {
		err = &fs.PathError{Op: "sync", Path: f.Name(), Err: errDiskDiffers}
	}
	return err
}

// confirmAppendOnly makes sure that the disk has the bytes [from, to) of an append-only file, which cannot be written
// again. It syncs them and reads them back. If that does not show them on the disk, it returns refusal, which asks
// for the attribute to be removed. It changes no byte, so a crash leaves what the original one left.
func confirmAppendOnly(fsys vfs.FS, f vfs.File, from, to int64, refusal error) error {
	if err := f.Sync(); err != nil || from == to {
		return err
	}
	d, err := openDirect(fsys, f)
	if d == nil {
		return cmp.Or(err, refusal)
	}
	defer d.Close() // It was only read.
	if _, err := d.ReadAt(vfs.AlignedBytes(vfs.DirectAlign), 0); errors.Is(err, errors.ErrUnsupported) {
		return refusal // The comparison below would trust such a file system.
	}
	if ok, err := matchesCache(d, f, from, to); !ok {
		return errors.Join(err, refusal)
	}
	return nil
}

// isOnDisk reports whether the disk has the same bytes [from, to) of f as the page cache. After a failed fsync,
// isOnDisk can fail with EIO, and the caller should then write the bytes to a new file.
func isOnDisk(fsys vfs.FS, f vfs.File, from, to int64) (bool, error) {
	d, err := openDirect(fsys, f)
	if d == nil || err != nil {
		return err == nil, err
	}
	defer d.Close()
	return matchesCache(d, f, from, to)
}

// openDirect reopens f for direct I/O. It returns nil if that is unsupported.
func openDirect(fsys vfs.FS, f vfs.File) (vfs.File, error) {
	director, ok := fsys.(vfs.Director)
	if !ok {
		return nil, nil
	}
	d, err := director.OpenDirect(f.Name())
	if errors.Is(err, errors.ErrUnsupported) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if err := sameFile(d, f); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

func sameFile(a, b vfs.File) error {
	infoA, errA := a.Stat()
	infoB, errB := b.Stat()
	if err := errors.Join(errA, errB); err != nil {
		return err
	}
	if !infoA.Same(infoB) {
		return &fs.PathError{Op: "recover", Path: a.Name(), Err: ErrReplaced}
	}
	return nil
}

// alignDown rounds pos down to the alignment of direct I/O.
func alignDown(pos int64) int64 { return pos &^ (vfs.DirectAlign - 1) }

func alignUp(pos int64) int64 { return alignDown(pos + vfs.DirectAlign - 1) }

// matchesCache compares the bytes [from, to) on disk with those in the page cache. d and cache are the same file,
// opened for direct and for ordinary I/O.
func matchesCache(d, cache io.ReaderAt, from, to int64) (bool, error) {
	size := min(scanBlock, alignUp(to-alignDown(from)))
	want, got := make([]byte, size), vfs.AlignedBytes(int(size))
	for pos := alignDown(from); pos < to; pos += size {
		n := min(size, to-pos)
		if err := readFull(cache, want[:n], pos); err != nil {
			return false, err
		}
		have, err := d.ReadAt(got, pos)
		if errors.Is(err, errors.ErrUnsupported) {
			return true, nil
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return false, err
		}
		if int64(have) < n || !bytes.Equal(got[:n], want[:n]) {
			return false, nil
		}
	}
	return true, nil
}

// writeDirect writes the bytes [from, to) of a file from the page cache to the disk. cache and d are that file, opened
// for ordinary and for direct I/O. writeDirect reads all the bytes first, because a direct write evicts the pages
// around it. A direct write covers whole blocks, so it pads the file with NULs, which are then truncated. If a crash
// leaves the NULs, recovery quarantines them.
func writeDirect(d, cache vfs.File, from, to int64) error {
	start, end := alignDown(from), alignUp(to)
	all := vfs.AlignedBytes(int(end - start))
	if err := readFull(cache, all[:to-start], start); err != nil {
		return err
	}
	if _, err := d.WriteAt(all, start); err != nil {
		return err
	}
	info, err := d.Stat()
	if err == nil && info.Size != end {
		err = &fs.PathError{Op: "recover", Path: d.Name(), Err: ErrForeignWrite}
	}
	if err == nil {
		err = d.Truncate(to)
	}
	if err != nil {
		return err
	}
	return d.Sync()
}

// ensureIndexOnDisk makes sure that the disk has the same bytes of the index file as the page cache, starting at
// position from. If they differ it writes a new file, because other processes may be reading the old one.
func ensureIndexOnDisk(fsys vfs.FS, name string, from int64, perm fs.FileMode, report *Report) error {
	f, info, err := vfs.OpenRegular(fsys, name)
	if err != nil {
		return err
	}
	defer f.Close()
	ok, err := isOnDisk(fsys, f, min(from, info.Size), info.Size)
	if errors.Is(err, syscall.EIO) {
		report.warn("the index was written again, because reading it back from the disk failed", err)
	} else if ok || err != nil {
		return err
	}
	return vfs.Replace(fsys, name, perm, func(w io.Writer) error {
		_, err := io.Copy(w, io.NewSectionReader(f, 0, info.Size))
		return err
	})
}
