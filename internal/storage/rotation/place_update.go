package rotation

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
)

// keepGone is how long the place of a missing log is kept, because the log may return, as after a mount.
const keepGone = 30 * 24 * time.Hour

// Entry is a file, a partition or a topic that a reader has selected.
type Entry struct {
	Path    string
	Remote  bool // Path is a URL
	Unnamed bool // the file is selected only because it is a rotated or compressed form of another
}

// Update has the parameters of [Places.Update].
type Update struct {
	FS vfs.FS
	// List returns the selected logs. It may be called again if they were being rotated.
	List func() ([]Entry, error)
	// Notify receives the warnings of possible losses.
	Notify func(*notice.Notice)
	// Accepts reports whether the partition or topic at path continues from the cursor of one that is gone.
	Accepts func(path, cursor string) bool

	// First says that the reader is new, and so skips the unnamed files that precede the named ones.
	First bool
	// Earlier, if not nil, is the cursor of one log that the places replace. First must be set too.
	Earlier *Earlier
	// Restart makes a replaced file a new one, with a warning. Otherwise it is not read.
	Restart bool
}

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

// Update lists the logs, finds the place of each, and adds places for new ones. It opens only the files that have changed.
// failures has an error for each log that cannot be read, which matches [ErrReplaced] if it was truncated or rewritten.
func (ps *Places) Update(u Update) (failures []error, _ error) {
	var v *survey
	// A listing during a rotation can miss a file, which would look like a loss.
	for attempt := 0; v == nil || v.unsteady && attempt < 3; attempt++ {
		time.Sleep(time.Duration(attempt) * 10 * time.Millisecond)
		entries, err := u.List()
		if err != nil {
			return nil, err
		}
		v = &survey{Update: u, old: ps.All, unnamed: map[*Sibling]bool{}, placeOf: map[*Sibling]*Place{}, fileOf: map[*Place]*Sibling{}}
		if u.Earlier != nil {
			v.old = u.Earlier.places(entries)
		}
		v.stat(entries)
		v.match()
		for _, s := range v.files {
			if s.content != nil && vfs.Shortage(s.err) {
				return nil, s.err // The file would seem to be gone.
			}
		}
	}
	if err := u.Earlier.check(v); err != nil {
		return nil, err
	}
	ps.All = v.apply()
	return v.failures, nil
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

// apply changes the places as v says, and returns them in the order of the listing, followed by those that are gone.
func (v *survey) apply() (places []*Place) {
	byPath, byName := map[string]*Sibling{}, map[string][]*Sibling{}
	for _, s := range v.files {
		byPath[s.Path] = s
		if len(v.changed) > 0 && s.Info.Size > 0 && s.Info.Mode.IsRegular() {
			byName[s.name()] = append(byName[s.name()], s)
		}
	}
	for _, p := range v.old {
		p.listed, p.isNew = nil, false
		if s := v.fileOf[p]; s != nil {
			v.moveTo(p, s)
		}
	}
	for _, s := range v.files {
		if v.placeOf[s] == nil && s.Info.Mode.IsDir() {
			v.placeOf[s] = &Place{Path: s.Path, listed: s, Unread: true, isNew: true}
		}
	}
	for _, s := range v.changed {
		p := &Place{isNew: true}
		p.identify(s)
		switch {
		case errors.Is(s.err, ErrMoved), s.isEmpty():
			continue
		case s.err != nil && v.First && v.unnamed[s]:
			p.Skip()
		case s.err != nil:
			v.failures = append(v.failures, s.err)
			continue
		default:
			p.Copy = v.isCopy(s, byName)
			p.Unread, p.Name = !p.Copy, logNameOf(s, byPath)
		}
		v.placeOf[s] = p
	}
	gone := v.reportGone(byPath)
	for _, s := range v.files {
		if p := v.placeOf[s]; p != nil {
			places = append(places, p)
		}
	}
	markFinished(places)
	if v.First {
		v.skipOlder(places)
	}
	return append(places, gone...)
}

// moveTo makes p the place of s, which has its content.
func (v *survey) moveTo(p *Place, s *Sibling) {
	selected := v.placeOf[s] == p
	switch {
	case p.IsLog():
		p.Path, p.listed, p.Gone, p.Failed, p.Unread = s.Path, s, 0, nil, true
		return
	case s.content == nil:
		p.listed, p.Gone = s, 0
		return
	case !selected && s.Path == p.Path && Dated(s.name()) == "":
		// The user has left the file out. A date in its name is different: a wildcard that has moved on to the next month
		// must not abandon the end of this one.
		p.Gone, p.Unread = cmp.Or(p.Gone, time.Now().Unix()), false
		p.Close()
		return
	}
	if p.open != nil && (!p.open.opened.Same(s.Info) || p.open.State().Rewritten) {
		p.Close()
	}
	same, grown := p.describes(s.Info), s.Compressed && p.Compressed() && s.Info.Size > p.Size
	p.Name, p.Byte = p.LogName(), p.byteIn(s)
	if !Holds(s.name(), p.Name) {
		p.Name = ""
	}
	p.identify(s)
	switch {
	case same, p.Copy:
	case p.Skipped && grown:
		v.Notify(notice.Newf(notice.RecordsMissed, s.Path, "the file was skipped, and has since grown; any added records were missed"))
	case p.Skipped, p.fit(s) == Short:
		p.Skip()
	case len(s.read(p.Byte, 1)) > 0 || s.err != nil:
		p.Unread, p.Finished = true, false
	}
	if !selected {
		p.Gone = time.Now().Unix()
	}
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

// logNameOf returns the name of the listed log of which s is an older file, or "".
func logNameOf(s *Sibling, byPath map[string]*Sibling) string {
	dir, name := filepath.Split(s.Path)
	log := RotatedFrom(name, func(name string) bool { return byPath[dir+name] != nil })
	if log == "" || Dated(log) != "" || byPath[dir+log].Info.Size > 0 && !s.Compressed && s.modified() > byPath[dir+log].modified() {
		return ""
	}
	return log
}

// familyOf returns the family of the file at path, together with its directory.
func familyOf(path string) string {
	dir, name := filepath.Split(path)
	return dir + Family(name)
}

// reportGone returns the places that are no longer selected, and reports those whose records may be lost. It takes the
// new place from a file that has replaced one in use.
func (v *survey) reportGone(byPath map[string]*Sibling) (gone []*Place) {
	var added, kept map[string]int // the numbers of new files, and of old ones without rotated names, by family
	var lost []string
	for _, p := range v.old {
		s := byPath[p.Path]
		switch {
		case v.fileOf[p] != nil && v.placeOf[v.fileOf[p]] == p, v.fileOf[p] == nil && p.Copy:
			continue
		case p.Gone != 0 && time.Since(time.Unix(p.Gone, 0)) > keepGone:
			continue
		case p.Gone != 0, s != nil && s.content != nil && s.err != nil: // The file that cannot be read may be that of p.
			gone = append(gone, p)
			continue
		case added == nil:
			added, kept = map[string]int{}, map[string]int{}
			for _, s := range v.changed {
				added[familyOf(s.Path)]++
			}
			for _, p := range v.old {
				if p.Name == "" && !p.Copy {
					kept[familyOf(p.Path)]++
				}
			}
		}
		family := familyOf(p.Path)
		others := added[family] // the new files of the family under other names
		if s != nil && s.Info.Size > 0 {
			others--
		}
		var open vfs.Info // A reader that has the file open misses nothing, unless the file was truncated.
		held := p.open != nil && !p.open.State().Rewritten
		if held {
			var err error
			open, err = p.open.Stat()
			held = err == nil && !p.open.State().Rewritten
		}
		done := p.Finished && !p.Unread || p.Skipped
		switch {
		case held && s == nil && others > 0 && open.Links == 0 && !done:
			v.Notify(notice.Newf(notice.RecordsMissed, p.Path, "the file was deleted; if a later one was deleted too before it could be read, records were missed"))
		case held && (s == nil || open.Links > 0 || done):
		case done && (s == nil || kept[family] > 1 || p.Name != ""): // Some programs reuse a few names in turn.
		case s == nil && p.Compressed() && !p.Unread && others == 0: // An archive does not grow.
		case s == nil, others > 0, p.Name != "", v.placeOf[s] != nil && !v.placeOf[s].isNew,
			kept[family] > 1 && Dated(s.name()) == "" && s.content != nil && !p.sameInode(s): // The numbers may have moved on.
			lost = append(lost, p.Path)
		case v.Restart:
			v.Notify(notice.New(notice.RecordsMissed, p.Path, lostByRewrite(p.Path)))
			p.Close()
			continue // The file may get the same lines again.
		default:
			delete(v.placeOf, s)
			v.failures = append(v.failures, fmt.Errorf("%s: %w", p.Path, ErrReplaced))
			p.Close()
			gone = append(gone, p)
			continue
		}
		if !held {
			p.Close()
		}
		p.Gone = time.Now().Unix()
		gone = append(gone, p)
	}
	if len(lost) > 0 {
		text := "the log is gone"
		if len(lost) > 1 {
			text = fmt.Sprintf("this log and %d more are gone", len(lost)-1)
		}
		v.Notify(notice.Newf(notice.RecordsMissed, lost[0], "%s; any records that had not been read were missed", text))
	}
	return gone
}

// dirDatePattern matches a date in the path of a directory.
var dirDatePattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`20\d\d([._/\\T-]?\d\d)+`) })

// markFinished notes which files were followed by a new one of their family.
func markFinished(places []*Place) {
	// Some programs start a directory for each day.
	familyOf := func(path string) string { return dirDatePattern().ReplaceAllString(familyOf(path), "") }
	newest := map[string]*Place{}
	for _, p := range places {
		if p.isNew && p.Name == "" && !p.Copy && !p.IsLog() {
			family := familyOf(p.Path)
			if q := newest[family]; q == nil || cmp.Or(byCompressionAndAge(p.listed, q.listed), CompareNames(p.Path, q.Path)) > 0 {
				newest[family] = p
			}
		}
	}
	for _, p := range places {
		if len(newest) > 0 && !p.Finished && !p.IsLog() {
			q := newest[familyOf(p.Path)]
			p.Finished = q != nil && q != p && (p.Modified <= q.Modified || p.Compressed() || p.Name != "")
		}
	}
}

// skipOlder skips the files that a new reader has not asked for, or that its earlier cursor had passed.
func (v *survey) skipOlder(places []*Place) {
	decided := v.Earlier.skipPassed(v, places)
	begun := map[string]bool{} // the families of which a named file has been passed
	if !slices.Contains(slices.Collect(maps.Values(v.unnamed)), true) {
		return
	}
	for _, p := range sorted(v.FS, places, false) {
		family := familyOf(p.Path)
		begun[family] = begun[family] || !v.unnamed[p.listed]
		if !begun[family] && p.isNew && p.Unread && !decided[p] {
			p.Skip()
			p.Finished = true
		}
	}
}
