package segment

import (
	"errors"
	"io/fs"

	"example.com/jlq/index"
	"example.com/jlq/internal/vfs"
)

// Store lists, opens, stats and removes the segments of one log. Only code that
// writes segment files (append, roll, recovery and repair) bypasses it, so no
// other code depends on how records are stored. Sizes and positions always count
// the bytes of the JSON lines.
//
// A Store holds no resources and is safe for concurrent use. Methods that are
// given a segment need only FS. Errors about missing files match [fs.ErrNotExist].
type Store struct {
	FS    vfs.FS
	Place Place
}

// Store returns the store of the log at p.
func (p Place) Store(fsys vfs.FS) Store { return Store{fsys, p} }

// Pair returns the file names of the segment with the given base offset.
func (s Store) Pair(base uint64) Pair {
	if s.Place.Bare {
		return BarePair(s.Place.Path)
	}
	return PairAt(s.Place.Path, base)
}

// List returns the segments of a partition in order, including those that lack
// one of their two files. It reads the directory once and ignores other files.
func (s Store) List() ([]Files, error) {
	names, err := s.FS.List(s.Place.Path)
	if err != nil {
		return nil, err
	}
	stem := stemOf(s.Place.Path)
	// The names are sorted, so the files of a segment are adjacent.
	found := make([]Files, 0, len(names)/2)
	for _, name := range names {
		base, ext, ok := ParseName(name)
		if !ok {
			continue
		}
		if n := len(found); n == 0 || found[n-1].Base != base {
			found = append(found, Files{Pair: pairOf(stem, base)})
		}
		f := &found[len(found)-1]
		f.HasRecords = f.HasRecords || ext == recordsExt
		f.HasIndex = f.HasIndex || ext == indexExt
	}
	return found, nil
}

// Pairs returns the segments that have a records file, in order. A plain file is
// one segment.
func (s Store) Pairs() ([]Pair, error) {
	if s.Place.Bare {
		return []Pair{s.Pair(0)}, nil
	}
	found, err := s.List()
	return WithRecords(found), err
}

// Stat returns the size, last append time and identity of a segment's records.
func (s Store) Stat(p Pair) (vfs.Info, error) { return s.FS.Stat(p.Records) }

// Lstat is like Stat but does not follow a symbolic link.
func (s Store) Lstat(p Pair) (vfs.Info, error) { return s.FS.Lstat(p.Records) }

// StatIndex describes a segment's index file.
func (s Store) StatIndex(p Pair) (vfs.Info, error) { return s.FS.Stat(p.Index) }

// OrphanRecords returns the number of records in an index whose records file is
// missing, in a log that starts at offset start. It returns 0 if f shows no loss: a
// crash during a trim leaves an index below start, and one during a roll an empty index.
func (s Store) OrphanRecords(f Files, start uint64) (uint64, error) {
	if f.HasRecords || f.Base < start {
		return 0, nil
	}
	info, err := s.StatIndex(f.Pair)
	if err != nil {
		return 0, ignoreMissing(err)
	}
	return index.Count(info.Size), nil
}

// Open opens a segment for reading. A missing index is not an error.
func (s Store) Open(p Pair) (*Handle, error) {
	h := &Handle{Pair: p}
	var err error
	if h.Rec, h.RecInfo, err = vfs.OpenRegular(s.FS, p.Records); err != nil {
		return nil, err
	}
	if h.Idx, h.IdxInfo, err = s.OpenIndex(p); ignoreMissing(err) != nil {
		return nil, errors.Join(err, h.Rec.Close())
	}
	return h, nil
}

// OpenIndex opens only the index of a segment for reading.
func (s Store) OpenIndex(p Pair) (vfs.File, vfs.Info, error) { return vfs.OpenRegular(s.FS, p.Index) }

// Fresh reports whether h still has the segment's current files open. It does not
// after an index rebuild, an editor's save or a trim.
func (s Store) Fresh(h *Handle) (bool, error) {
	now, err := s.Stat(h.Pair)
	if err != nil || !now.Same(h.RecInfo) {
		return false, ignoreMissing(err)
	}
	now, err = s.StatIndex(h.Pair)
	if errors.Is(err, fs.ErrNotExist) {
		return h.Idx == nil, nil
	}
	return err == nil && h.Idx != nil && now.Same(h.IdxInfo), err
}

// Map maps the files of h into memory. It reports false if they cannot be mapped
// or were replaced; the caller then reads through h.
func (s Store) Map(h *Handle) (idx, rec vfs.Mapping, ok bool) {
	mapper, ok := s.FS.(vfs.Mapper)
	if !ok {
		return idx, rec, false
	}
	// The index comes first, so that every record it describes is mapped too.
	idx, err := mapper.Map(h.Index)
	if err != nil || !idx.Info().Same(h.IdxInfo) {
		return idx, rec, false
	}
	rec, err = mapper.Map(h.Records)
	return idx, rec, err == nil && rec.Info().Same(h.RecInfo)
}

// Remove removes the files of a segment, in an order that is safe to interrupt: no
// listing would find a checksum file alone, and readers ignore an index without
// records. Missing files are not an error.
func (s Store) Remove(f Files) error {
	if err := removeChecksums(s.FS, f.Pair); err != nil {
		return err
	}
	if f.HasRecords {
		if err := ignoreMissing(s.FS.Remove(f.Records)); err != nil {
			return err
		}
	}
	if !f.HasIndex {
		return nil
	}
	return ignoreMissing(s.RemoveIndex(f.Pair))
}

// RemoveIndex removes only the index of a segment.
func (s Store) RemoveIndex(p Pair) error { return s.FS.Remove(p.Index) }
