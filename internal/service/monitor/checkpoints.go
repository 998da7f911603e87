package monitor

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/charset"
)

// checkpointFile is the file of saved checkpoints. It can be of any size.
type checkpointFile struct {
	fsys vfs.FS
	path string // not a symbolic link
}

// locateCheckpoints follows a symbolic link, because saving would otherwise replace the link. The file need not exist.
func locateCheckpoints(fsys vfs.FS, path string) (checkpointFile, error) {
	info, err := fsys.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return checkpointFile{fsys, path}, nil
	}
	if err == nil && info.Mode&fs.ModeSymlink != 0 {
		if info, err = fsys.Stat(path); err == nil && info.Mode.IsRegular() {
			path, err = filepath.EvalSymlinks(path)
		}
	}
	if err == nil && !info.Mode.IsRegular() {
		err = fmt.Errorf("%s: %w", path, vfs.ErrNotRegular)
	}
	if err != nil {
		return checkpointFile{}, fmt.Errorf("%w; the checkpoint file must be a new name, a regular file, or a link to one", err)
	}
	return checkpointFile{fsys, path}, nil
}

// snapshot reads a file up to the size that it had when it was opened.
type snapshot struct {
	*io.SectionReader
	io.Closer
}

// open returns the present content of the file. It leaves out a checkpoint that another program adds later, because
// that could be newer than the log that is being read, and would look like a rollback.
func (c checkpointFile) open() (*snapshot, error) {
	f, info, err := vfs.OpenRegular(c.fsys, c.path)
	if err != nil {
		return nil, err
	}
	return &snapshot{io.NewSectionReader(f, 0, info.Size), f}, nil
}

// add durably makes the file end with checkpoints. Only with create may the file be missing.
//
// It replaces the file by a longer copy, because a crash or a full disk could cut an append short. It opens the file
// again, to keep what a command such as 'jlq audit rotate >>FILE' has added during the verification.
func (c checkpointFile) add(checkpoints []byte, create bool) error {
	content := io.Reader(bytes.NewReader(checkpoints))
	switch old, err := c.open(); {
	case create && errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	default:
		defer old.Close() // It was only read.
		end := make([]byte, min(old.Size(), int64(len(checkpoints))))
		if n, err := old.ReadAt(end, old.Size()-int64(len(end))); n < len(end) {
			return fmt.Errorf("read %s: %w", c.path, err)
		}
		if bytes.Equal(end, checkpoints) {
			// A run that was killed may have renamed the file without syncing the directory.
			return c.fsys.SyncDir(filepath.Dir(c.path))
		}
		var separator []byte
		if len(end) > 0 && end[len(end)-1] != '\n' {
			separator = []byte("\n")
		}
		if p, ok := c.fsys.(vfs.Protector); ok && p.AppendOnly(c.path) {
			return c.append(old, append(separator, checkpoints...))
		}
		// The copy is in UTF-8, as the new checkpoints are.
		content = io.MultiReader(charset.NewReader(old), bytes.NewReader(separator), content)
	}
	err := vfs.Replace(c.fsys, c.path, fileMode, func(w io.Writer) error {
		_, err := io.Copy(w, content)
		return err
	})
	if errors.Is(err, syscall.EBUSY) {
		return fmt.Errorf("%w; a file that is mounted alone, as into a container, cannot be replaced, so mount the directory that holds %s instead", err, filepath.Base(c.path))
	}
	return err
}

// append durably adds text with one write. It is for a file with the attribute of 'chattr +a', which cannot be replaced.
// Such a file cannot be converted either, so its old content must be in UTF-8.
func (c checkpointFile) append(old io.Reader, text []byte) error {
	start, err := io.ReadAll(io.LimitReader(old, 2))
	if err != nil {
		return err
	}
	if charset.Of(start) != "" {
		return fmt.Errorf("%s: %w", c.path, charset.ErrUnsupported)
	}
	f, err := c.fsys.Open(c.path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
