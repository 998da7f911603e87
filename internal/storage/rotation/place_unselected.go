package rotation

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/base/notice"
)

// This file finds the lines of a selected log that a rotation has moved to a name that is not selected.

// claimUnselected looks for the file of p among files that are not selected, so that its rest is read after a rename.
func (v *survey) claimUnselected(p *Place) {
	dir, _ := filepath.Split(p.Path)
	inUse := p.Gone == 0 && (!p.Finished || p.Unread)
	for _, s := range v.unselectedIn(dir) {
		// A rotation can also compress or copy the file to a name that the user has excluded.
		rotated := inUse && v.excludes(s.Path) && (Holds(s.name(), p.LogName()) || plainName(s.Path) == p.Path)
		if s.Info.Ino != p.Inode && !rotated {
			continue
		}
		v.examine(s)
		// The temporary file of a transfer, such as .app.log.1.Xy12Zw, can get the number of an inode that was just deleted.
		// It is judged by the name that it will get.
		final := *s
		if dir, name := filepath.Split(s.Path); strings.HasPrefix(name, ".") {
			final.Path = dir + strings.TrimSuffix(name[1:], filepath.Ext(name[1:]))
		}
		if !v.differsByName(p, &final) && p.heldBy(s) && v.measure(s, p) {
			v.fileOf[p] = s
			return
		}
	}
}

// adoptExcluded returns new places for the files that a selected log has filled since the last update, and that a rotation
// has given excluded names before any listing found their lines. It must run after the places have moved.
func (v *survey) adoptExcluded(empty map[string]int64) (adopted []*Place) {
	if v.Excludes == nil || v.First {
		return nil
	}
	lastWrite := map[string]int64{} // for each path, the modification time of the file that had it at the last update
	maps.Copy(lastWrite, empty)
	for _, p := range v.old {
		if p.Kind == Lines && p.wasListed {
			lastWrite[p.previous] = p.previousTime
		}
	}
	for _, current := range v.files {
		since, known := lastWrite[current.Path]
		if p := v.placeOf[current]; !known || current.modified() == since || p != nil && !p.isNew {
			continue // The log has not been rotated.
		}
		dir, log := filepath.Split(current.Path)
		for _, s := range v.unselectedIn(dir) {
			if s.modified() <= since || !Holds(s.name(), log) || !v.excludes(s.Path) || v.isBesideOriginal(s) {
				continue
			}
			v.examine(s)
			hasPlace := func(p *Place) bool {
				return p.listed == s || p.Kind == Lines && p.listed == nil && p.heldBy(s) && !p.endsBefore(s)
			}
			switch {
			case s.isEmpty(), slices.ContainsFunc(v.old, hasPlace):
			case s.err != nil:
				v.Notify(notice.New(notice.RecordsMissed, s.Path, fmt.Errorf("records of %s were missed: %w", current.Path, s.err)))
			default:
				p := &Place{RotatedFrom: log, Unread: true, Finished: true, isNew: true}
				p.identify(s)
				p.Gone = time.Now().Unix()
				adopted = append(adopted, p)
			}
		}
	}
	return adopted
}

// isBesideOriginal reports whether s is an archive whose plain file still exists, as it does during a compression.
func (v *survey) isBesideOriginal(s *Sibling) bool {
	if !s.Compressed {
		return false
	}
	_, err := v.FS.Lstat(plainName(s.Path))
	return err == nil
}

// emptyFiles returns the value of Places.empty for this listing.
func (v *survey) emptyFiles() map[string]int64 {
	if v.Excludes == nil {
		return nil
	}
	empty := map[string]int64{}
	for _, s := range v.files {
		if s.Info.Mode.IsRegular() && s.Info.Size == 0 {
			empty[s.Path] = s.modified()
		}
	}
	return empty
}

// unselectedIn returns the regular files that are not selected, in dir and in the excluded directories directly beneath
// it. It leaves out the backups of editors.
func (v *survey) unselectedIn(dir string) []*Sibling {
	files, listed := v.unselected[dir]
	if listed {
		return files
	}
	for dirs := []string{dir}; len(dirs) > 0; dirs = dirs[1:] {
		names, _ := v.FS.List(cmp.Or(dirs[0], ".")) // After a failure, the caller reports its file as gone.
		for _, name := range names {
			path := dirs[0] + name
			if v.byPath[path] != nil || isBackupName(name) {
				continue
			}
			switch info, err := v.FS.Lstat(path); {
			case err != nil:
			case info.Mode.IsRegular():
				files = append(files, &Sibling{Path: path, Info: info, Compressed: plainName(name) != name})
			case info.Mode.IsDir() && dirs[0] == dir && v.excludes(path):
				dirs = append(dirs, path+string(filepath.Separator))
			}
		}
	}
	v.unselected[dir] = files
	return files
}
