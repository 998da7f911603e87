package segment

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/seekable"
)

// These errors say why [Conversion.Run] left a segment unconverted.
var (
	ErrSymlink      = errors.New("the file is a symbolic link; move its target into the log first")
	ErrEdited       = errors.New("another program changed the file during the conversion; run 'jlq verify' and try again")
	ErrCopiesDiffer = errors.New("the .jsonl and .jsonl.zst files differ, or another program made the .jsonl.zst file; move one of them out of the log")
)

var errReadBack = errors.New("the new file does not read back as it was written; the original is unchanged; check the disk")

// Conversion compresses or decompresses the records of one sealed segment.
//
// The effect of a power loss before each step:
//
//	create BASE.tmp           nothing has changed
//	write, sync, compare it   BASE.tmp remains until the next conversion or a trim
//	rename it                 the same
//	sync the directory        the same, or both copies are complete and readers use the plain one
//	remove the original       both copies remain until the next conversion
//	sync the directory        the original may reappear
//
// A conversion locks the files of its segment, which excludes repair and other conversions. It does not exclude a trim.
// A trim saves the start offset and then removes BASE.tmp before the records. A conversion checks that its segment is
// not trimmed after it has created BASE.tmp. If a trim starts later, either the rename fails or the trim removes the
// renamed file.
type Conversion struct {
	FS   vfs.FS
	Pair Pair
	Undo bool // decompress instead of compressing

	// Check is called once BASE.tmp exists, with the uncompressed size. It must fail
	// if the segment is trimmed.
	Check func(size int64) error
	// Step receives the number of bytes of records that were read, and may cancel
	// the conversion. The records are read twice.
	Step func(done int64) error
}

// Run converts the segment and returns the size of its compressed file, or 0 if it
// already has the requested form. The error matches [vfs.ErrLocked] if the segment
// is busy. It is a [*CorruptError] if the compressed file is damaged.
func (c Conversion) Run() (compressedSize int64, err error) {
	var locks Locks
	defer func() { err = errors.Join(err, locks.Release()) }()
	found, err := lockCopies(c.FS, c.Pair, &locks)
	if err != nil {
		return 0, err
	}
	from, to := c.Pair.Records, c.Pair.Compressed()
	if c.Undo {
		from, to = to, from
	}
	original, ok := found[from]
	if !ok {
		return 0, nil
	}
	for name, info := range found {
		if info.Mode&fs.ModeSymlink != 0 {
			return 0, &fs.PathError{Op: "convert", Path: name, Err: ErrSymlink}
		}
	}
	if err := vfs.RefuseAppendOnly(c.FS, "replace", from, to); err != nil {
		return 0, err
	}
	src, err := c.openCopy(from, c.Undo)
	if err != nil {
		return 0, err
	}
	defer src.Close() // The file was only read, so the error does not matter.
	if _, both := found[to]; both {
		// Both forms exist, and must have the same content. The target is then written again anyway, because a user may
		// have created it without a sync.
		if err := c.compare(src, to, ErrCopiesDiffer); err != nil {
			return 0, err
		}
	}

	compressedSize, err = c.publish(&locks, src, original, original.ModTime, from, to)
	if err != nil {
		return 0, err
	}
	if err := c.unchanged(from, original); err != nil {
		return 0, err
	}
	if err := c.FS.Remove(from); err != nil {
		return 0, err
	}
	return compressedSize, c.FS.SyncDir(filepath.Dir(from))
}

// publish durably stores the records of src at the path to, through a temporary file that it reads back. The new file
// has the owner and mode of original, which describes the file at the path from. It fails if that file changes meanwhile.
func (c Conversion) publish(locks *Locks, src *Handle, original vfs.Info, modified time.Time, from, to string) (compressedSize int64, err error) {
	temp, err := vfs.CreateLike(c.FS, c.Pair.temp(), original)
	if err != nil {
		return 0, err
	}
	// Lock the temporary file. The lock stays on it after the rename, and keeps a conversion in the other direction
	// from removing the new copy while this one removes the original.
	if err = locks.Take(c.FS, temp.Name()); err == nil {
		compressedSize, err = c.write(temp, src, original, modified)
	}
	if err = errors.Join(err, temp.Close()); err == nil {
		err = c.compare(src, temp.Name(), errReadBack)
	}
	// If another program has edited the original, report that, because it explains any damage or difference
	// found above.
	if edited := c.unchanged(from, original); edited != nil {
		err = edited
	}
	if err == nil {
		err = c.FS.Rename(temp.Name(), to)
	}
	if err != nil {
		return 0, errors.Join(err, ignoreMissing(c.FS.Remove(temp.Name())))
	}
	return compressedSize, c.FS.SyncDir(filepath.Dir(to))
}

// lockCopies locks the plain and the compressed records file of a segment, and returns the metadata of those that
// exist, by path. It also removes any temporary file that an interrupted compression or decompression has left.
func lockCopies(fsys vfs.FS, p Pair, locks *Locks) (map[string]vfs.Info, error) {
	names := []string{p.Records, p.Compressed(), p.temp()}
	for _, name := range names {
		if err := ignoreMissing(locks.Take(fsys, name)); err != nil && !errors.Is(err, ErrReplaced) {
			return nil, err
		}
	}
	found := map[string]vfs.Info{}
	for _, name := range names {
		switch info, err := fsys.Lstat(name); {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return nil, err
		case info.Mode.IsRegular() && !locks.Holds(info):
			return nil, &vfs.LockedError{Path: name} // Another conversion has just created the file.
		default:
			found[name] = info
		}
	}
	if _, ok := found[p.temp()]; ok {
		return found, ignoreMissing(fsys.Remove(p.temp()))
	}
	return found, nil
}

// write fills temp with the compressed content of src, or the uncompressed content if c.Undo is set, and syncs it.
func (c Conversion) write(temp vfs.File, src *Handle, original vfs.Info, modified time.Time) (compressedSize int64, err error) {
	if err := c.Check(src.RecInfo.Size); err != nil {
		return 0, err
	}
	r, w := io.NewSectionReader(Stepped(src.Rec, c.Step), 0, src.RecInfo.Size), io.NewOffsetWriter(temp, 0)
	if c.Undo {
		compressedSize = original.Size
		_, err = io.CopyBuffer(w, r, make([]byte, min(src.RecInfo.Size+1, convertBuffer)))
	} else if err = seekable.Compress(w, r); err == nil {
		compressedSize, err = w.Seek(0, io.SeekCurrent)
	}
	if err != nil {
		return 0, err
	}
	return compressedSize, temp.SyncModTime(modified)
}

const convertBuffer = 1 << 20

// compare returns an error that wraps the argument mismatch, unless the named file has the same records as src. One of
// the two is compressed.
func (c Conversion) compare(src *Handle, name string, mismatch error) error {
	mismatch = &fs.PathError{Op: "convert", Path: name, Err: mismatch}
	other, err := c.openCopy(name, !c.Undo)
	if err != nil {
		return err
	}
	defer other.Close() // The file was only read, so the error does not matter.
	want := make([]byte, min(src.RecInfo.Size+1, convertBuffer))
	got := make([]byte, len(want))
	for position := int64(0); ; position += int64(len(want)) {
		if err := c.Step(src.RecInfo.Size + position); err != nil {
			return err
		}
		n, err := src.Rec.ReadAt(want, position)
		if err != nil && err != io.EOF {
			return err
		}
		m, err := other.Rec.ReadAt(got, position)
		if Undecodable(err) != nil {
			return mismatch
		} else if err != nil && err != io.EOF {
			return err
		}
		if !bytes.Equal(want[:n], got[:m]) {
			return mismatch
		}
		if n < len(want) {
			return nil
		}
	}
}

func (c Conversion) openCopy(name string, compressed bool) (*Handle, error) {
	s := Set{FS: c.FS}
	if compressed {
		return s.openCompressed(c.Pair, name)
	}
	return s.open(c.Pair, name)
}

// unchanged fails if the named file was replaced or modified since its state was saved in the argument before.
func (c Conversion) unchanged(name string, before vfs.Info) error {
	now, err := c.FS.Lstat(name)
	if err == nil && !now.Unchanged(before) {
		return &fs.PathError{Op: "convert", Path: name, Err: ErrEdited}
	}
	return err
}

// RemoveInterrupted removes the temporary files that a crash has left while segments were compressed or decompressed.
func (s Set) RemoveInterrupted() error {
	names, err := s.FS.List(s.Local.Path)
	if err != nil {
		return err
	}
	for _, name := range names {
		if file := filename.Classify(name); file.Kind == filename.Conversion {
			var locks Locks
			_, err := lockCopies(s.FS, s.Pair(file.Base), &locks)
			if err := errors.Join(err, locks.Release()); err != nil && !errors.Is(err, vfs.ErrLocked) {
				return err
			}
		}
	}
	return nil
}

// temp returns the path of the file that a conversion writes. Its name lacks ".jsonl", so that a user's shell pattern
// *.jsonl* does not match it.
func (p Pair) temp() string { return p.stem() + filename.TempExt }
