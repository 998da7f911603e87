package rotation

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"example.com/jlq/internal/base/vfs"
)

// survey relates the files of one listing to the places. It changes no place, so that it can be repeated.
type survey struct {
	Update
	old     []*Place
	files   []*Sibling          // all listed logs, in order
	unnamed map[*Sibling]bool   // the files whose Entry is Unnamed
	placeOf map[*Sibling]*Place // the place of each file that has one
	fileOf  map[*Place]*Sibling // the reverse
	changed []*Sibling          // the files that have no place so far; their first bytes are read
	// unsteady says that a file moved while it was examined, or that the place of a file in use was not found.
	unsteady bool
	failures []error
}

// stat sets v.files. Of several names of one file, it keeps one, and prefers a name that is not a symbolic link.
func (v *survey) stat(entries []Entry) {
	type identity struct{ dev, ino uint64 }
	seen, links := map[identity]*Sibling{}, map[*Sibling]bool{}
	for _, e := range entries {
		s := &Sibling{Path: e.Path, Compressed: plainName(e.Path) != e.Path, Info: vfs.Info{Mode: fs.ModeDir}}
		if e.Remote {
			v.files = append(v.files, s)
			continue
		}
		info, err := v.FS.Lstat(e.Path)
		isLink := err == nil && info.Mode&fs.ModeSymlink != 0
		if isLink {
			info, err = v.FS.Stat(e.Path)
		}
		s.Info = info
		other := seen[identity{info.Dev, info.Ino}]
		switch {
		case errors.Is(err, fs.ErrNotExist), e.Unnamed && (err != nil || isLink || !info.Mode.IsRegular()):
		case err != nil:
			v.failures = append(v.failures, err)
		case !info.Mode.IsRegular() && !info.Mode.IsDir():
			v.failures = append(v.failures, fmt.Errorf("%s: a cursor cannot continue in a pipe or a device", e.Path))
		case other == nil:
			seen[identity{info.Dev, info.Ino}], v.files = s, append(v.files, s)
			links[s], v.unnamed[s] = isLink, e.Unnamed
		case !e.Unnamed && (v.unnamed[other] || links[other] && !isLink):
			*other, links[other], v.unnamed[other] = *s, isLink, false
		}
	}
}

func (v *survey) pair(s *Sibling, p *Place) { v.placeOf[s], v.fileOf[p] = p, s }

// free returns the places that have no file so far.
func (v *survey) free() []*Place {
	return slices.DeleteFunc(slices.Clone(v.old), func(p *Place) bool { return v.fileOf[p] != nil })
}

// examine reads the first bytes of s.
func (v *survey) examine(s *Sibling) {
	s.attach(v.FS)
	s.head()
	s.err = ignoreEnd(s.err) // A compressed file may be unfinished.
	v.unsteady = v.unsteady || errors.Is(s.err, ErrMoved)
}

// match pairs the files with the places.
func (v *survey) match() {
	byPath := map[string][]*Place{}
	for _, p := range v.old {
		byPath[p.Path] = append(byPath[p.Path], p)
	}
	var copies, logs []*Sibling
	for _, s := range v.files {
		i := slices.IndexFunc(byPath[s.Path], func(p *Place) bool { return p.IsLog() == s.Info.Mode.IsDir() && (p.IsLog() || p.describes(s.Info)) })
		switch {
		case i >= 0:
			v.pair(s, byPath[s.Path][i])
			if v.placeOf[s].Copy {
				copies = append(copies, s)
			}
		case s.Info.Mode.IsDir():
			logs = append(logs, s)
		case s.Info.Size > 0:
			v.examine(s)
			v.changed = append(v.changed, s)
		}
	}
	// An original takes a place before its copy can, whose name is longer.
	slices.SortStableFunc(v.changed, func(a, b *Sibling) int { return len(a.name()) - len(b.name()) })
	v.changed = v.claim(v.changed)

	// A copy takes the place of its original once that is gone.
	missing := map[string]bool{}
	for _, p := range v.free() {
		missing[p.First] = missing[p.First] || !p.Copy && p.Gone == 0
	}
	copies = filter(copies, func(s *Sibling) bool { return missing[v.placeOf[s].First] })
	for _, s := range copies {
		v.examine(s)
	}
	v.claim(copies)

	unlisted := map[string]map[uint64]*Sibling{} // by directory and inode
	for _, p := range v.free() {
		if p.IsLog() {
			if i := slices.IndexFunc(logs, func(s *Sibling) bool { return v.placeOf[s] == nil && v.Accepts(s.Path, p.Cursor) }); i >= 0 {
				v.pair(logs[i], p)
			}
		} else if (p.Gone == 0 || p.Unread) && !p.Copy {
			// The file may have a name that is not selected.
			dir, _ := filepath.Split(p.Path)
			if unlisted[dir] == nil {
				unlisted[dir] = v.unlistedIn(dir)
			}
			if s := unlisted[dir][p.Inode]; s != nil {
				v.examine(s)
				if p.heldBy(s, false) {
					v.fileOf[p] = s
				}
			}
			v.unsteady = v.unsteady || v.fileOf[p] == nil && !p.Finished && p.Gone == 0
		}
	}
}

// claim gives files the free places whose content they have, and returns the files that get none.
func (v *survey) claim(files []*Sibling) []*Sibling {
	if len(files) == 0 {
		return nil
	}
	// The keys go from the strongest claim to the weakest, because files can begin alike.
	for round, key := range []func(p *Place) string{
		func(p *Place) string { return strconv.FormatUint(p.Inode, 10) },
		func(p *Place) string { return plainName(p.Path) },
		func(p *Place) string { return p.First },
		func(p *Place) string { return p.First },
	} {
		free := v.free()
		slices.SortStableFunc(free, func(a, b *Place) int { return cmp.Or(cmp.Compare(b.Byte, a.Byte), cmp.Compare(b.Modified, a.Modified)) })
		byKey := map[string][]*Place{}
		for _, p := range free {
			byKey[key(p)] = append(byKey[key(p)], p)
		}
		files = filter(files, func(s *Sibling) bool {
			var now Place
			now.identify(s)
			for _, p := range byKey[key(&now)] {
				if v.fileOf[p] == nil && !p.IsLog() && p.heldBy(s, round == 3) {
					delete(v.fileOf, v.placeOf[s])
					v.pair(s, p)
					return false
				}
			}
			return true
		})
	}
	return files
}

// heldBy reports whether s has the lines that were read. With orShort, it may be a copy that lacks the last of them,
// because they were written while a rotation copied or compressed the file.
func (p *Place) heldBy(s *Sibling, orShort bool) bool {
	compressed := s.Compressed && plainName(s.Path) == p.Path
	switch {
	case p.describes(s.Info):
		return p.Head == "" || s.err != nil || p.matches(s)
	case p.Copy:
		return compressed && p.matches(s)
	case !orShort:
		return p.matches(s) && p.fit(s) == Fits
	}
	copied := slices.Contains(originalNames(s.name()), filepath.Base(p.Path)) && s.modified() <= p.Modified
	return (compressed || copied) && (p.matches(s) || p.beginsWith(s)) && p.fit(s) != Differs && s.err == nil
}

// unlistedIn returns the regular files in dir that are not selected, by inode. It leaves out the backups of editors.
func (v *survey) unlistedIn(dir string) map[uint64]*Sibling {
	listed, found := map[string]bool{}, map[uint64]*Sibling{}
	for _, s := range v.files {
		listed[s.Path] = true
	}
	names, _ := v.FS.List(cmp.Or(dir, ".")) // After a failure, the caller reports its file as gone.
	for _, name := range names {
		if listed[dir+name] || slices.ContainsFunc(backupSuffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) }) {
			continue
		}
		if info, err := v.FS.Lstat(dir + name); err == nil && info.Mode.IsRegular() {
			found[info.Ino] = &Sibling{Path: dir + name, Info: info, Compressed: plainName(name) != name}
		}
	}
	return found
}

// isCopy reports whether a listed file has all the lines of s, and the names show that s was made from it. Such a file
// is being compressed or rotated, or is a backup. Files with other names are separate logs, even if they begin alike.
func (v *survey) isCopy(s *Sibling, byName map[string][]*Sibling) bool {
	var originals []*Sibling
	for _, name := range originalNames(s.name()) {
		originals = append(originals, byName[name]...)
	}
	var own Place
	own.identify(s)
	for _, o := range originals {
		if p := v.placeOf[o]; p == nil || p.Copy || p.First != own.First && len(firstLine(s.head())) > 0 {
			continue
		}
		original := *o
		v.examine(&original)
		// A file that is older than the other one is no copy: the program has written the same lines again.
		if s.created != 0 && s.created < original.created {
			continue
		}
		// An archive may still be growing, and comparing all of it at each listing would stall a follower.
		if s.Compressed {
			if _, all := common(s, &original); all {
				s.err = ignoreEnd(s.err)
				return true
			}
		} else if copied, err := IsCopy(v.FS, s.Path, o.Path); err == nil && copied {
			return true
		}
	}
	return false
}

// originalNames returns the names of the files from which a rotation, a compression or a backup could have made one with
// the given name.
func originalNames(name string) (names []string) {
	plain := plainName(name)
	if plain == name {
		names = []string{name + ".gz", name + ".zst", name + ".xz", name + ".bz2"}
	}
	for i := 1; i < len(name); i++ {
		if strings.IndexByte("._-~", name[i]) < 0 {
			continue
		}
		names = append(names, name[:i])
		if infixed := name[:i] + filepath.Ext(plain); i < len(plain) && infixed != name[:i] && Holds(name, infixed) {
			names = append(names, infixed)
		}
	}
	return names
}
