package inspect

import (
	"bytes"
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
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// DeadLetterGroups returns the sorted names of the groups that have written dead
// letters, including groups that were deleted since.
func DeadLetterGroups(loc store.Location) ([]string, error) {
	paths, err := offsets.Locate(loc)
	if err != nil {
		return nil, err
	}
	names, err := paths.Dead.List()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return slices.DeleteFunc(names, func(name string) bool { return offsets.CheckName(name) != nil }), err
}

// DeadLetterOwner returns the path of the local partition or topic whose dead letters are at loc, or "" if there is none.
func DeadLetterOwner(loc store.Location) string { return segment.DeadLetterOwner(loc.Given()) }

// DeadLetterLogs returns the directories of the dead letters of the partition at loc. It
// returns none for a plain file, or if a damaged topic.json hides where they are.
func DeadLetterLogs(loc store.Location) (dirs []string, err error) {
	paths, err := offsets.Locate(loc)
	if errors.Is(err, syscall.EIO) || errors.Is(err, fs.ErrPermission) {
		return nil, err
	} else if err != nil || paths.Plain {
		return nil, nil
	}
	groups, err := DeadLetterGroups(loc)
	for _, name := range groups {
		dir := paths.DeadDir(name, paths.Partition)
		if info, failed := dir.Stat(); failed == nil && info.Dir {
			dirs = append(dirs, dir.Path())
		} else if !errors.Is(failed, fs.ErrNotExist) && !errors.Is(failed, syscall.ENOTDIR) {
			err = errors.Join(err, failed)
		}
	}
	return dirs, err
}

// CheckDeadLetterGroup returns [group.ErrNotRegistered] unless a group exists or has written
// dead letters. logger may be nil.
func CheckDeadLetterGroup(loc store.Location, name string, logger *slog.Logger) error {
	names, err := DeadLetterGroups(loc)
	if err == nil && !slices.Contains(names, name) {
		names, err = group.List(loc.Path(), &group.Options{Logger: logger})
	}
	if err == nil && !slices.Contains(names, name) {
		return group.ErrNotRegistered
	}
	return err
}

// ExportOffsets encodes the offsets of all groups in EQueue's format. A log outside
// a topic uses its file name as the topic name. logger may be nil.
func ExportOffsets(loc store.Location, logger *slog.Logger) ([]byte, error) {
	paths, err := offsets.Locate(loc)
	if err != nil {
		return nil, err
	}
	file, fallback, err := offsets.Read(paths)
	if err != nil {
		return nil, err
	}
	if fallback != nil && logger != nil {
		logger.Warn(fallback.String())
	}
	name := filepath.Base(loc.Name())
	return offsets.EncodeFlat(&file, strings.TrimSuffix(name, filepath.Ext(name)))
}

// Unterminated reports whether loc is a plain file whose last line has no newline.
// Groups do not consume that line, because it may still grow. A file that is
// removed or truncated concurrently has no such line.
func Unterminated(loc store.Location) (bool, error) {
	info, err := os.Stat(loc.Path())
	if errors.Is(err, fs.ErrNotExist) || !loc.Can(store.Segments) {
		return false, nil
	}
	if err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return false, err
	}
	f, err := vfs.OpenOS(loc.Path())
	if err != nil {
		return false, err
	}
	defer f.Close() // read-only
	end := make([]byte, min(info.Size(), 4<<10))
	n, err := f.ReadAt(end, info.Size()-int64(len(end)))
	if err != nil && err != io.EOF {
		return false, err
	}
	last := end[bytes.LastIndexByte(end[:n], '\n')+1 : n]
	return !jsonl.IsBlank(last) && last[len(last)-1] != 0, nil
}

// ServerName returns the member name that a server stores when it joins a group. The name shows the mode to people and
// to other servers.
func ServerName(ordered bool) string {
	if ordered {
		return "jlq serve (ordered)"
	}
	return "jlq serve"
}

// HeldByServer reports whether err means that a server holds a group for its HTTP clients.
func HeldByServer(err error) bool {
	held, ok := errors.AsType[*group.HeldError](err)
	return ok && (held.Holder.Name == ServerName(false) || held.Holder.Name == ServerName(true))
}
