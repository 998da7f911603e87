package mirrorfile

import (
	"iter"
	"path/filepath"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
)

// Limits records who set each limit of a log. The keys of its maps are flag names, and values are written as
// flags take them.
type Limits struct {
	// Checked is where the log was when a mirror last listed every one of its limits in Own or Inert.
	Checked Place `json:"checked,omitzero"`
	// Own holds the limits that 'jlq config' has set. A mirror applies only these.
	Own map[string]Claim `json:"own,omitempty"`
	// Inert holds the values that were copied, or may have been. A limit has two while a mirror replaces it.
	Inert map[string][]string `json:"inert,omitempty"`
	// Doubtful tells for each limit in Inert whether a user may have set it. Release 0.8.0 does not record that.
	Doubtful map[string]bool `json:"doubtful,omitempty"`
}

// Claim is a value, such as that of a limit, and the log for which it was stored.
type Claim struct {
	Value string `json:"value"`
	Place
}

// Place identifies the directory of a log or topic. A copy of a log's files includes its ledger, and must not inherit
// the claims in it.
type Place struct {
	Path  string `json:"path"`
	Inode uint64 `json:"inode"`
}

// PlaceOf returns the place of a directory. It is zero on a cluster, whose files nobody copies.
func PlaceOf(loc store.Location) (Place, error) {
	if !loc.Can(store.Segments) {
		return Place{}, nil
	}
	fsys, dir := loc.FS(), loc.Path()
	info, err := fsys.Stat(dir)
	if err != nil {
		return Place{}, err
	}
	path, err := filepath.Abs(vfs.Reach(fsys, dir))
	return Place{Path: path, Inode: info.Ino}, err
}

// Is reports whether p and q are the same log. The inode survives a rename or another mount point. The path survives
// a new disk, or a file system that does not keep its inode numbers.
func (p Place) Is(q Place) bool { return p.Path == q.Path || p.Inode != 0 && p.Inode == q.Inode }

// Each returns the limits among mask that c has, with their values.
func Each(c settings.Values, mask settings.Mask) iter.Seq2[settings.Mask, string] {
	return func(yield func(settings.Mask, string) bool) {
		for s := settings.Mask(1); s <= settings.Limits; s <<= 1 {
			if value := c.Get(s & mask & settings.Limits); value != "" && !yield(s, value) {
				return
			}
		}
	}
}

// Owned returns the limits of c that a user is known to have set in the log at here.
func (l *Limits) Owned(c settings.Values, here Place) (own settings.Mask) {
	for s, value := range Each(c, settings.Limits) {
		if claim := l.Own[s.String()]; claim.Value == value && claim.Is(here) {
			own |= s
		}
	}
	return own
}

// Claimed returns the limits of c that a user is known to have set, in this log or in one whose files it copies.
func (l *Limits) Claimed(c settings.Values) (claimed settings.Mask) {
	for s, value := range Each(c, settings.Limits) {
		if l.Own[s.String()].Value == value {
			claimed |= s
		}
	}
	return claimed
}

// Claim records that a user set the limit s to value in the log at here.
func (l *Limits) Claim(s settings.Mask, value string, here Place) {
	if l.Own == nil {
		l.Own = map[string]Claim{}
	}
	l.Own[s.String()] = Claim{value, here}
	delete(l.Inert, s.String())
	delete(l.Doubtful, s.String())
}

// AddInert records that a mirror must not apply the limit s while it has this value, and whether a user may have
// set it.
func (l *Limits) AddInert(s settings.Mask, value string, doubtful bool) {
	if l.Inert == nil {
		l.Inert = map[string][]string{}
	}
	if l.Doubtful == nil {
		l.Doubtful = map[string]bool{}
	}
	l.Doubtful[s.String()] = doubtful
	if name := s.String(); !slices.Contains(l.Inert[name], value) {
		l.Inert[name] = append(l.Inert[name], value)
	}
}

// Inert returns those limits of c, the settings of d, by which neither a mirror nor a trim drops records.
func (d Destination) Inert(c settings.Values) (inert settings.Mask) {
	if d.role == Original {
		return 0
	}
	// No mirror opens a writer with limits on a cluster, so none lists those that a user stored before the first copy.
	// There, a limit applies unless it is known to be copied.
	all := d.paths.Dir.Can(store.Segments) || d.ledger.Has(filename.Config, Digest(c))
	for s, value := range Each(c, ^d.ledger.Limits.Owned(c, d.here)) {
		if all || slices.Contains(d.ledger.Limits.Inert[s.String()], value) {
			inert |= s
		}
	}
	return inert
}

// Unapplied is [Destination.Inert] for the log at loc. It is for advice, and returns none after an error.
func Unapplied(loc store.Location, c settings.Values) settings.Mask {
	d, _ := Find(loc)
	return d.Inert(c)
}

// Confirm notes that a user has stored the settings given in the log at loc, which changed its settings from before to
// after. The limits among them become the log's own. The result has those that were not its own before. Confirm does
// nothing unless the log is a mirror's destination.
func Confirm(loc store.Location, given settings.Mask, before, after settings.Values) (confirmed settings.Mask, err error) {
	if given&settings.Limits == 0 {
		return 0, nil
	}
	d, err := Find(loc)
	if d.role == Original {
		return 0, err
	}
	err = Update(d.paths, func(l *Ledger) {
		owned := l.Limits.Owned(before, d.here)
		if !loc.Can(store.Segments) { // The digest of the settings will no longer show that the other limits are copied.
			for s, value := range Each(before, d.Inert(before)) {
				l.Limits.AddInert(s, value, false)
			}
		}
		for s := range Each(before, given) {
			delete(l.Limits.Own, s.String())
			delete(l.Limits.Inert, s.String())
			delete(l.Limits.Doubtful, s.String())
		}
		for s, value := range Each(after, given) {
			l.Limits.Claim(s, value, d.here)
			confirmed |= s &^ owned
		}
	})
	return confirmed, err
}
