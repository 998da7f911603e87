package inspect

import (
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/remote"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
)

// DeadLetterGroups returns the sorted names of the groups that have written dead
// letters, including groups that were deleted since.
func DeadLetterGroups(path string) ([]string, error) {
	place, err := offsets.Locate(store.Resolve(nil, path))
	if err != nil {
		return nil, err
	}
	names, err := place.Dead.List()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return slices.DeleteFunc(names, func(name string) bool { return offsets.CheckName(name) != nil }), err
}

// DeadLetterLogs returns the directories of the dead letters of the partition at path. It
// returns none for a plain file, or if a damaged topic.json hides where they are.
func DeadLetterLogs(path string) (dirs []string, err error) {
	place, err := offsets.Locate(store.Resolve(nil, path))
	if errors.Is(err, syscall.EIO) || errors.Is(err, fs.ErrPermission) {
		return nil, err
	} else if err != nil || place.Bare {
		return nil, nil
	}
	groups, err := DeadLetterGroups(path)
	for _, name := range groups {
		dir := place.DeadDir(name, place.Partition).Path()
		if info, failed := vfs.OS.Stat(dir); failed == nil && info.Mode.IsDir() {
			dirs = append(dirs, dir)
		} else if !errors.Is(failed, fs.ErrNotExist) && !errors.Is(failed, syscall.ENOTDIR) {
			err = errors.Join(err, failed)
		}
	}
	return dirs, err
}

// CheckDeadLetterGroup returns [group.ErrNotRegistered] unless a group exists or has written
// dead letters. logger may be nil.
func CheckDeadLetterGroup(path, name string, logger *slog.Logger) error {
	names, err := DeadLetterGroups(path)
	if err == nil && !slices.Contains(names, name) {
		names, err = group.List(path, &group.Options{Logger: logger})
	}
	if err == nil && !slices.Contains(names, name) {
		return group.ErrNotRegistered
	}
	return err
}

// ExportOffsets encodes the offsets of all groups in EQueue's format. A log outside
// a topic uses its file name as the topic name. logger may be nil.
func ExportOffsets(path string, logger *slog.Logger) ([]byte, error) {
	place, err := offsets.Locate(store.Resolve(nil, path))
	if err != nil {
		return nil, err
	}
	file, fallback, err := offsets.Read(place)
	if err != nil {
		return nil, err
	}
	if fallback != nil && logger != nil {
		logger.Warn(fallback.String())
	}
	name := filepath.Base(path)
	return offsets.EncodeFlat(&file, strings.TrimSuffix(name, filepath.Ext(name)))
}

// Unterminated reports whether path is a plain file whose last line has no newline.
// Groups do not consume that line, because it may still grow. A file that is
// removed or truncated concurrently has no such line.
func Unterminated(path string) (bool, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || remote.IsURL(path) {
		return false, nil
	}
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return false, err
	}
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close() // read-only
	var last [1]byte
	if _, err := f.ReadAt(last[:], info.Size()-1); err != nil && err != io.EOF {
		return false, err
	}
	return last[0] != '\n' && last[0] != 0, nil
}
