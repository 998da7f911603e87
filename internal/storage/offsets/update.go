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

func (lockAndRename) update(p Place, perm fs.FileMode, change func(*File) error) (fallback *Fallback, err error) {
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
	if fallback = s.fallback; fallback == nil {
		fallback = s.journal.ignored(p, &s.file)
	}
	if err := change(&s.file); err != nil {
		return fallback, err
	}
	return fallback, save(fsys, p, &s, perm)
}

// save stores the new version, after it has quarantined an unusable one. It ends the journal.
func save(fsys vfs.FS, p Place, s *state, perm fs.FileMode) error {
	data, err := encode(&s.file)
	if err != nil {
		return fmt.Errorf("%s: %w", p.File, err)
	}
	switch {
	case s.fallback != nil:
		if err := quarantine(fsys, p, s.fallback); err != nil {
			return err
		}
		// .prev is the only usable version until this returns, so it is not replaced.
		err = vfs.ReplaceFile(fsys, p.File, data, perm)
	case s.data == nil && s.file.empty(): // the log may be deleted, and its directory used for a new one
	case bytes.Equal(data, s.data):
		// Its writer may have been killed, or have failed, before the sync. Until then, a power
		// loss can bring back the version that needs the journal.
		if err := fsys.SyncDir(p.Dir.Path()); err != nil || !s.journal.exists {
			return err
		}
		if err := s.journal.remove(fsys, p); err != nil {
			return err
		}
		return fsys.SyncDir(p.Dir.Path()) // the version stays, so a journal that came back would be valid
	default:
		err = vfs.ReplaceKeep(fsys, p.File, p.Prev(), data, perm)
	}
	if err != nil {
		return err
	}
	return s.journal.remove(fsys, p) // if a power loss brings it back, it is stale
}

// quarantine moves the unusable file to a free name. After a crash before the new version is
// stored, the file is missing, so readers still fall back to the previous version.
func quarantine(fsys vfs.FS, p Place, f *Fallback) error {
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

func (lockAndRename) settle(p Place) (err error) {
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
	// An equal copy can stay. A hard link would be damaged together with the current version.
	prev, err := fsys.Lstat(p.Prev())
	if err == nil && !prev.Same(now) && prev.Size == int64(len(s.data)) {
		if old, err := vfs.ReadFile(fsys, p.Prev(), maxFileBytes); err != nil || bytes.Equal(old, s.data) {
			return err
		}
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return vfs.ReplaceFile(fsys, p.Prev(), s.data, 0)
}
