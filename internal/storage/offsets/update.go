package offsets

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
)

// maxBad limits the search for a free name for a quarantined file.
const maxBad = 10_000

func (lockAndRename) update(p Paths, perm fs.FileMode, change func(*File) error) (fallback *Fallback, err error) {
	fsys := p.inherit()
	lock, err := takeLock(fsys, p, perm)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	s, err := load(fsys, p)
	if err != nil {
		return nil, err
	}
	fallback = s.fallback
	if fallback == nil {
		fallback = s.journal.ignored(p, &s.file)
	}
	if err := change(&s.file); err != nil {
		return fallback, err
	}
	return fallback, save(fsys, p, &s, perm)
}

// save stores s.file as offsets.json, and removes the journal. It first quarantines an unusable offsets.json.
func save(fsys vfs.FS, p Paths, s *state, perm fs.FileMode) error {
	data, err := encode(&s.file)
	if err != nil {
		return fmt.Errorf("%s: %w", p.File, err)
	}
	switch {
	case s.fallback != nil:
		if err := quarantine(fsys, p, s.fallback); err != nil {
			return err
		}
		// The .prev file is the only usable version until this write is complete, so it is not replaced.
		err = vfs.ReplaceFile(fsys, p.File, data, perm)
	// There is no file and nothing to store. Create none, because the log may have been deleted and its directory reused.
	case s.data == nil && s.file.empty():
	case bytes.Equal(bytes.TrimSpace(data), bytes.TrimSpace(s.data)): // A version written on a full disk is padded.
		// offsets.json needs no rewrite, but sync the directory before removing the journal. The file's writer may have
		// failed before that sync, and a power loss could then bring back the older version, which needs the journal.
		if err := fsys.SyncDir(p.Dir.Path()); err != nil || !s.journal.exists {
			return err
		}
		if err := s.journal.remove(fsys, p); err != nil {
			return err
		}
		// Make the removal durable. offsets.json has not changed, so the journal would be valid again if a power loss
		// brought it back.
		return fsys.SyncDir(p.Dir.Path())
	default:
		err = replace(fsys, p, data, perm)
	}
	if err != nil {
		return err
	}
	// The removal needs no sync: if a power loss brings the journal back, it does not match the new file.
	return s.journal.remove(fsys, p)
}

// quarantine moves an unusable offsets file to a free name. If a crash follows before a new file is stored, the offsets
// file is missing, so readers still fall back to its previous version, the .prev file.
func quarantine(fsys vfs.FS, p Paths, f *Fallback) error {
	if errors.Is(f.Err, errNoFile) {
		return nil
	}
	base := p.File + filename.BadExt
	name := base
	for n := 1; n <= maxBad; n++ {
		_, err := fsys.Lstat(name)
		if errors.Is(err, fs.ErrNotExist) {
			if err = fsys.Rename(p.File, name); err == nil {
				f.Bad = name
			}
			return err
		}
		if err != nil {
			return err
		}
		name = fmt.Sprintf("%s-%d", base, n)
	}
	return &fs.PathError{Op: "rename", Path: base, Err: fs.ErrExist}
}

func (lockAndRename) settle(p Paths) (err error) {
	fsys := p.inherit()
	lock, err := takeLock(fsys, p, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	s, err := load(fsys, p)
	if err != nil || s.data == nil {
		return err
	}
	now, err := fsys.Lstat(p.File)
	if err != nil {
		return err
	}
	// Do nothing if the .prev file is already an equal copy. If it is only a hard link to offsets.json, replace it,
	// because damage to one would affect both.
	prev, err := fsys.Lstat(p.Prev())
	if err == nil && !prev.Same(now) && prev.Size == int64(len(s.data)) {
		if old, err := vfs.ReadFile(fsys, p.Prev(), maxFileBytes); err != nil || bytes.Equal(old, s.data) {
			return err
		}
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err = vfs.ReplaceFile(fsys, p.Prev(), s.data, 0); vfs.IsDiskFull(err) {
		return nil // The commits are durable, and the previous version remains a valid fallback.
	}
	return err
}
