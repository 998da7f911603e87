package rotation

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"example.com/jlq/internal/base/vfs"
)

// survey relates the files of one listing to the places. It changes no place, so that it can be repeated.
type survey struct {
	Update
	old     []*Place
	oldAt   map[string][]*Place // the same by path
	files   []*Sibling          // all listed logs, in order
	byPath  map[string]*Sibling // the same by path
	taken   map[string]bool     // their paths without the extensions of compression formats
	implied map[*Sibling]bool   // the files whose Entry is Implied
	placeOf map[*Sibling]*Place // the place of each file that has one
	fileOf  map[*Place]*Sibling // the reverse
	changed []*Sibling          // the files that have no place so far; their first bytes are read
	rests   map[*Sibling]rest   // for each changed file that has a place
	copies  map[*Sibling]bool   // the changed files whose lines another file has
	moving  map[string]bool     // the directories in which a file moved while it was examined
	// unsure holds the places in use that have no file, perhaps only because a rotation has hidden it.
	unsure map[*Place]bool
	// displaced has the results of [survey.displacedBeside], by family. It is nil until the first call.
	displaced map[string][]*Place
	// unselected has the results of [survey.unselectedIn], by directory.
	unselected map[string][]*Sibling
	failures   []error
}

// rest says what a file has beyond the position of its place.
type rest int

const (
	noRest rest = iota
	hasRest
	endsEarly // the file is a copy that lacks the last lines that were read
)

func newSurvey(u Update, old []*Place, entries []Entry) *survey {
	v := &survey{
		Update: u, old: old, byPath: map[string]*Sibling{}, taken: map[string]bool{}, implied: map[*Sibling]bool{},
		placeOf: map[*Sibling]*Place{}, fileOf: map[*Place]*Sibling{}, rests: map[*Sibling]rest{}, copies: map[*Sibling]bool{},
		moving: map[string]bool{}, unsure: map[*Place]bool{}, unselected: map[string][]*Sibling{}, oldAt: map[string][]*Place{},
	}
	v.stat(entries)
	for _, s := range v.files {
		v.byPath[s.Path], v.taken[plainName(s.Path)] = s, true
	}
	for _, p := range old {
		v.oldAt[p.Path] = append(v.oldAt[p.Path], p)
	}
	v.match()
	v.confirmHeads()
	v.findCopies()
	for _, s := range v.changed {
		if errors.Is(s.err, ErrMoved) {
			v.moving[filepath.Dir(s.Path)] = true
		}
	}
	return v
}

// stat sets v.files. Of several names of one file, it keeps one, and prefers a name that is not a symbolic link.
func (v *survey) stat(entries []Entry) {
	type identity struct{ dev, ino uint64 }
	seen := map[identity]*Sibling{}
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
		s.Info, s.IsLink = info, isLink
		other := seen[identity{info.Dev, info.Ino}]
		switch {
		case errors.Is(err, fs.ErrNotExist) && !isLink:
			v.moving[filepath.Dir(e.Path)] = true
		case errors.Is(err, fs.ErrNotExist), e.Implied && (err != nil || isLink || !info.Mode.IsRegular()):
		case err != nil:
			v.failures = append(v.failures, err)
		case !info.Mode.IsRegular() && !info.Mode.IsDir():
			v.failures = append(v.failures, fmt.Errorf("%s: a cursor cannot continue in a pipe or a device", e.Path))
		case other == nil:
			seen[identity{info.Dev, info.Ino}], v.files = s, append(v.files, s)
			v.implied[s] = e.Implied
		case !e.Implied && (v.implied[other] || other.IsLink && !isLink):
			*other, v.implied[other] = *s, false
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
}

// confirmHeads reads the first bytes again of each file that has the path of a place, but has got no place. If they have
// changed, the file counts as moved. It was truncated between two reads, and a new place with its old beginning would
// never be found again.
func (v *survey) confirmHeads() {
	for _, p := range v.old {
		s := v.byPath[p.Path]
		if s == nil || v.placeOf[s] != nil || s.content == nil || s.Compressed || s.err != nil {
			continue
		}
		if head := s.head(); len(head) > 0 && !bytes.Equal(s.read(0, int64(len(head))), head) {
			s.err = cmp.Or(s.err, moved(s.Path))
		}
	}
}

// measure notes what s has beyond the position of p. It reports false if s has moved meanwhile.
func (v *survey) measure(s *Sibling, p *Place) bool {
	if p.Kind == Lines && !p.describes(s.Info) {
		switch fit, more := p.compare(s); {
		case fit == Short:
			v.rests[s] = endsEarly
		case more || s.err != nil:
			v.rests[s] = hasRest
		}
	}
	return !errors.Is(s.err, ErrMoved)
}

// isSetAside reports whether the user has excluded the file of p, whose place then stays as it is. That does not apply to
// a file that a rotation has given an excluded name, because it became gone at that moment.
func (v *survey) isSetAside(p *Place) bool { return p.Gone == 0 && v.excludes(p.Path) }
