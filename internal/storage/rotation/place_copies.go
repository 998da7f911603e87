package rotation

import (
	"bytes"
	"cmp"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"example.com/jlq/internal/record/frame"
)

// releaseCopies takes the place from each copy whose original has lost its lines, so that the copy is examined again. That
// original was truncated after the copy was made. Its place has stayed, or has passed to a later file, only because that
// begins as before.
func (v *survey) releaseCopies() {
	changed := map[string][]*Sibling{} // the originals that have changed, by their first lines
	for _, s := range v.files {
		if p := v.placeOf[s]; p != nil && p.Kind == Lines && s.content != nil {
			changed[p.First] = append(changed[p.First], s)
		}
	}
	for _, s := range v.files {
		p := v.placeOf[s]
		if p == nil || p.Kind != Copy {
			continue
		}
		lacksCopy := func(o *Sibling) bool {
			original := v.placeOf[o]
			if !slices.Contains(originalNames(filepath.Base(p.Path)), filepath.Base(original.Path)) {
				return false
			}
			own := *s
			v.examine(&own)
			if p.Compressed() { // The end of its text is costly to reach, so only the beginning is compared.
				_, all := common(&own, o)
				shrunk := !o.Compressed && o.Info.Size < original.Size
				return shrunk || !all && ignoreEnd(own.err) == nil && o.err == nil
			}
			end := p.Size - own.hole
			n := min(end, checkBytes)
			return !bytes.Equal(own.read(end-n, n), o.read(end-n, n)) && own.err == nil && o.err == nil
		}
		if slices.ContainsFunc(changed[p.First], lacksCopy) {
			delete(v.placeOf, s)
			delete(v.fileOf, p)
			v.examine(s)
			v.changed = append(v.changed, s)
		}
	}
}

// findCopies compares each file without a place with the listed files from which its name shows that it may have been
// made, as by a compression, a rotation or a backup. If one of two such files has all the lines of the other, only one of
// them is read. Files with other names are separate logs, even if they begin alike.
func (v *survey) findCopies() {
	if len(v.changed) == 0 {
		return
	}
	type original struct {
		*Sibling
		place *Place
	}
	byName := map[string][]original{}
	for _, s := range v.files {
		if p := v.placeOf[s]; p != nil && (p.Kind == Lines || p.Kind == Skipped) {
			byName[s.name()] = append(byName[s.name()], original{s, p})
		}
	}
	undecided := map[*Sibling]bool{}
	for _, s := range v.changed {
		own := new(Place)
		own.identify(s)
		dir, _ := filepath.Split(s.Path)
		for _, name := range originalNames(s.name()) {
			for _, o := range byName[name] {
				// A rotation can move a file to another directory, but not to one that has its own log of that name.
				from, _ := filepath.Split(o.Path)
				otherLog := from != dir && (v.taken[dir+plainName(name)] && plainName(name) != plainName(s.name()) || differInDate(from, dir))
				beginsAlike := o.place.First == own.First || len(firstLine(s.head())) == 0
				if s.err != nil || v.copies[s] || v.copies[o.Sibling] || undecided[s] || otherLog || !beginsAlike {
					continue
				}
				switch v.relate(s, *o.Sibling, o.place) {
				case copyOfOriginal:
					v.copies[s] = true
				case longerThanOriginal:
					v.handOver(o.Sibling, s)
				case stillGrowing:
					undecided[s] = true
				}
			}
		}
		if !v.copies[s] && !undecided[s] && s.err == nil {
			byName[s.name()] = append(byName[s.name()], original{s, own})
		}
	}
	v.changed = slices.DeleteFunc(v.changed, func(s *Sibling) bool { return v.placeOf[s] != nil || undecided[s] })
}

// relation says how the text of a file compares with that of the original from which it may have been made.
type relation int

const (
	unrelated          relation = iota
	copyOfOriginal              // the original begins with all of it
	longerThanOriginal          // it begins with all of the original, which is an earlier state of it
	stillGrowing                // it begins like the original, and a later listing must decide
)

// relate compares s with o, the file of p. If o has changed meanwhile, it sets s.err.
func (v *survey) relate(s *Sibling, o Sibling, p *Place) relation {
	v.examine(&o)
	// A file that is older than the other one is no copy: the program has written the same lines again.
	if o.created <= o.modified() && cmp.Or(s.created, s.modified()) < o.created {
		return unrelated
	}
	shared, copied := common(s, &o)
	s.err = ignoreEnd(s.err)
	if copied && len(shared) == compareBytes {
		// Comparing all of a growing archive at each listing would stall a follower.
		if v.Follow && s.Compressed && time.Since(s.Info.ModTime).Abs() < QuietFor {
			return stillGrowing
		}
		var err error
		copied, err = restMatches(v.FS, s, &o)
		if s.Compressed && errors.Is(err, frame.ErrMalformed) {
			return copyOfOriginal // The archive is damaged, and has nothing else to give.
		}
		s.err = cmp.Or(s.err, err)
	}
	switch {
	case copied:
		return copyOfOriginal
	case s.err == nil && p.Kind == Lines && v.isEarlierState(&o, s):
		return longerThanOriginal
	}
	v.examine(&o)
	if errors.Is(o.err, ErrMoved) || o.err == nil && !p.matches(&o) {
		s.err = moved(s.Path)
	}
	return unrelated
}

// isEarlierState reports whether o is only the beginning of s, and was not written after s. A transfer that deletes nothing
// leaves such a file beside its archive.
func (v *survey) isEarlierState(o, s *Sibling) bool {
	if o.Compressed || o.modified() > s.modified() {
		return false
	}
	shared, all := common(o, s)
	s.err = ignoreEnd(s.err)
	var err error
	if all && len(shared) == compareBytes {
		all, err = restMatches(v.FS, o, s)
	}
	if !all || len(shared) == 0 || cmp.Or(err, o.err, s.err) != nil {
		return false
	}
	// A rotation may have copied a live file, and then truncated it during the comparison.
	now, err := v.FS.Stat(o.Path)
	return err == nil && now.Same(o.Info) && now.Size == o.Info.Size && now.ModTime.Equal(o.Info.ModTime)
}

// handOver makes o a copy of s, and gives s the place of o, if it has one.
func (v *survey) handOver(o, s *Sibling) {
	if p := v.placeOf[o]; p != nil {
		if v.placeOf[s] != nil || !v.measure(s, p) {
			return
		}
		delete(v.placeOf, o)
		v.pair(s, p)
		v.examine(o)
		v.changed = append(v.changed, o)
	}
	v.copies[o] = true
	v.implied[s] = v.implied[s] && v.implied[o]
}
