package segment

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/seekable"
)

// Resaved is a compressed segment that another program, such as an editor, has saved without a
// seek table. Its methods fail with a [*seekable.DamageError] unless the whole file can be decoded.
type Resaved struct {
	FS   vfs.FS
	Pair Pair
	Step func(position int64) error // precedes each read of the file, and may cancel it
}

// decode calls the function use with the decompressed content of the file.
func (r Resaved) decode(use func(content io.Reader) error) error {
	file, info, err := vfs.OpenRegular(r.FS, r.Pair.Compressed())
	if err != nil {
		return err
	}
	defer file.Close() // The file was only read, so the error does not matter.
	stream, err := seekable.NewStream(Stepped(file, r.Step), info.Size)
	if err != nil {
		return err
	}
	defer stream.Close()
	return use(stream)
}

// Check decodes the file.
func (r Resaved) Check() error {
	return r.decode(func(content io.Reader) error {
		_, err := io.Copy(io.Discard, content)
		return err
	})
}

// Preview opens the segment as [Resaved.Restore] would leave it, and changes nothing in the log.
// The handle reads a copy in [os.TempDir].
func (r Resaved) Preview() (_ *Handle, err error) {
	h, err := Set{FS: r.FS}.open(r.Pair, r.Pair.Compressed())
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, h.Close())
		}
	}()
	file, err := os.CreateTemp("", "jlq-")
	if err != nil {
		return nil, fmt.Errorf("%s: cannot create a temporary copy: %w", r.Pair.Compressed(), err)
	}
	// Unlink the copy at once, so that a killed process does not leave it behind. Windows refuses that, so there Close
	// removes it.
	h.Rec = &previewBlob{Blob: h.Rec, copy: file, named: os.Remove(file.Name()) != nil}
	if err := r.decode(func(content io.Reader) error { return seekable.Compress(file, content) }); err != nil {
		return nil, err
	}
	h.RecInfo.Size, err = file.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil, err
	}
	z := &zstdBlob{file: h.Rec, h: h}
	h.Rec, h.IsCompressed = z, true
	if err := z.readTable(); err != nil {
		return nil, err
	}
	return h, nil
}

// previewBlob reads from a temporary copy, while its Stat describes the segment's own file.
type previewBlob struct {
	Blob
	copy  *os.File
	named bool
}

// ReadAt implements [io.ReaderAt].
func (b *previewBlob) ReadAt(p []byte, position int64) (int, error) {
	return b.copy.ReadAt(p, position)
}

// Close implements [io.Closer].
func (b *previewBlob) Close() error {
	err := errors.Join(b.Blob.Close(), b.copy.Close())
	if b.named {
		err = errors.Join(err, os.Remove(b.copy.Name()))
	}
	return err
}

// Restore replaces the file by a seekable one with the same content, owner, mode and age. saved is the file's metadata
// from an earlier check, and Restore fails with [ErrEdited] if the file has changed since. The caller holds the locks
// of the log and of the file. Restore locks the new file too, and adds that lock to locks.
//
// The effect of a power loss before each step:
//
//	create BASE.tmp           nothing has changed
//	write, sync, compare it   BASE.tmp remains until the next repair, conversion or trim
//	rename it over the file   the same
//	sync the directory        either file is in place, and both have the same content
func (r Resaved) Restore(saved vfs.Info, locks *Locks) error {
	name := r.Pair.Compressed()
	if err := ignoreMissing(r.FS.Remove(r.Pair.temp())); err != nil {
		return err
	}
	out, err := vfs.CreateLike(r.FS, r.Pair.temp(), saved)
	if err != nil {
		return err
	}
	// Lock the temporary file. The lock stays on it after the rename, and keeps other processes from compressing or
	// decompressing the segment for the rest of the repair.
	if err = locks.Take(r.FS, out.Name()); err == nil {
		err = r.write(out, saved)
	}
	if err = errors.Join(err, out.Close()); err == nil {
		err = Conversion{FS: r.FS}.unchanged(name, saved)
	}
	if err == nil {
		err = r.FS.Rename(out.Name(), name)
	}
	if err != nil {
		return errors.Join(err, ignoreMissing(r.FS.Remove(out.Name())))
	}
	return r.FS.SyncDir(filepath.Dir(name))
}

// write fills out with the seekable form, syncs it, and reads it back.
func (r Resaved) write(out vfs.File, saved vfs.Info) error {
	want, got := sha256.New(), sha256.New()
	err := r.decode(func(content io.Reader) error {
		return seekable.Compress(io.NewOffsetWriter(out, 0), io.TeeReader(content, want))
	})
	if err != nil {
		return err
	}
	if err := out.SyncModTime(saved.ModTime); err != nil {
		return err
	}
	h, err := Set{FS: r.FS}.openCompressed(r.Pair, out.Name())
	if err != nil {
		return err
	}
	defer h.Close() // The file was only read, so the error does not matter.
	_, err = io.Copy(got, io.NewSectionReader(Stepped(h.Rec, r.Step), 0, h.RecInfo.Size))
	if Undecodable(err) != nil || err == nil && !bytes.Equal(want.Sum(nil), got.Sum(nil)) {
		return &fs.PathError{Op: "repair", Path: out.Name(), Err: errReadBack}
	}
	return err
}
