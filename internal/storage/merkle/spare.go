package merkle

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
)

// writeSpare stores the committed checkpoint again, under a name that sorts before the segments. A program that copies
// a live log in name order reads it before the records, so the copied log has all the records that this checkpoint
// signs.
//
// Only the latest checkpoint is kept, because an older one would let an attacker truncate
// the log unnoticed. The file is not synced: nothing depends on it after a crash. It is
// optional, so if it cannot be written, it is removed instead. EIO is still returned, because
// it may be the first sign of a failing disk.
func writeSpare(fsys vfs.FS, dir string, note []byte, perm fs.FileMode) error {
	path := filepath.Join(dir, filename.SpareCheckpoint)
	f, err := fsys.Open(path, os.O_RDWR|os.O_CREATE, perm)
	if err == nil {
		if _, err = f.WriteAt(note, 0); err == nil {
			err = f.Truncate(int64(len(note)))
		}
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		if stale := fsys.Remove(path); stale != nil && !errors.Is(stale, fs.ErrNotExist) {
			return errors.Join(err, stale)
		}
	}
	if errors.Is(err, syscall.EIO) {
		return err
	}
	return nil
}

// ReadSpare reads a partition's spare checkpoint, a second copy of its latest one, without verifying it. The error
// matches [ErrMismatch] if the file is missing or invalid.
func ReadSpare(fsys vfs.FS, dir string) (*Checkpoint, error) {
	path := filepath.Join(dir, filename.SpareCheckpoint)
	data, err := vfs.ReadFile(fsys, path, maxCheckpointBytes)
	if err != nil {
		return nil, required(path, err)
	}
	// Parse only the first checkpoint in data. The file is overwritten and then truncated, so a backup that was made
	// between those steps can end with the rest of an older, longer checkpoint.
	return NewSavedReader(bytes.NewReader(data)).Next()
}
