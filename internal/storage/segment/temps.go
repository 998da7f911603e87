package segment

import (
	"errors"
	"path/filepath"
	"strings"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
)

// RemoveTemps durably removes the temporary files that interrupted operations have left of the segments for whose base
// selects reports true. Those files can hold records. It does nothing for a plain file, beside which such a name may be
// a user's.
//
// The caller holds the writer's lock, or else the lock of the erasures if it selects only sealed segments. Either excludes
// a restore. RemoveTemps itself takes the locks of each segment, which exclude a conversion, a rewrite and the repair of
// that segment. It passes over a segment that is locked. If nothing else fails, the error then matches [vfs.ErrLocked].
//
// Nothing reads a temporary file, so a crash at any step leaves only files that the next call removes.
func (s Set) RemoveTemps(selects func(base uint64) bool) error {
	if s.Local.Plain {
		return nil
	}
	names, err := s.FS.List(s.Local.Path)
	if err != nil {
		return err
	}
	var busy error
	removed := false
	for _, name := range names {
		file := filename.Classify(name)
		if !isTemp(name, file) || !selects(file.Base) {
			continue
		}
		var locks Locks
		_, err := lockCopies(s.FS, s.Pair(file.Base), &locks)
		if errors.Is(err, vfs.ErrLocked) {
			busy, err = err, nil
		} else if err == nil {
			removed, err = true, s.removeTemp(name)
		}
		if err := errors.Join(err, locks.Release()); err != nil {
			return err
		}
	}
	if removed {
		if err := s.FS.SyncDir(s.Local.Path); err != nil {
			return err
		}
	}
	return busy
}

// isTemp reports whether name, which file describes, is the temporary name of one of a segment's files.
func isTemp(name string, file filename.Name) bool {
	return file.HasBase && file.Owner == filename.OfSegment && file.InPartition() && strings.HasPrefix(filepath.Ext(name), filename.TempExt)
}

// removeTemp removes the temporary file with the given name. It keeps anything but a regular file, since jlq did not
// create that.
func (s Set) removeTemp(name string) error {
	path := filepath.Join(s.Local.Path, name)
	info, err := s.FS.Lstat(path)
	if err == nil && info.Mode.IsRegular() {
		err = s.FS.Remove(path)
	}
	return ignoreMissing(err)
}
