package segment

import (
	"errors"
	"io/fs"
	"syscall"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
)

// Set lists, opens, stats and removes the segments of one log. Only code that
// writes segment files (append, roll, recovery and repair) bypasses it, so no
// other code depends on how records are stored. Sizes and positions always count
// the bytes of the JSON lines. If a segment has both an uncompressed and a compressed
// file, the uncompressed one is used.
//
// A Set holds no resources and is safe for concurrent use. Methods that are given a segment work without the field Local.
// Errors about missing files match [fs.ErrNotExist].
type Set struct {
	FS    vfs.FS
	Local LocalLog
}

// Segments returns the segments of the log.
func (l LocalLog) Segments(fsys vfs.FS) Set { return Set{fsys, l} }

// Pair returns the file names of the segment with the given base offset.
func (s Set) Pair(base uint64) Pair {
	if s.Local.Plain {
		return PlainPair(s.Local.Path)
	}
	return PairAt(s.Local.Path, base)
}

// List returns the segments of a partition in order, including those that lack one of their two files. It reads the
// directory once and ignores other files. It fails with [ErrDownload] if the directory holds objects that were
// downloaded from a bucket. That check is here because every reader and writer calls List.
func (s Set) List() ([]Files, error) {
	names, err := s.FS.List(s.Local.Path)
	if err != nil {
		return nil, err
	}
	if isDownload(names) {
		return nil, &fs.PathError{Op: "open", Path: s.Local.Path, Err: ErrDownload}
	}
	stem := stemOf(s.Local.Path)
	// The names are sorted, so the files of a segment are adjacent.
	found := make([]Files, 0, len(names)/2)
	for _, name := range names {
		file := filename.Classify(name)
		base := file.Base
		if !file.IsSegment() {
			if file.Kind == filename.Conversion && len(found) > 0 && found[len(found)-1].Base == base {
				found[len(found)-1].HasTemp = true
			}
			continue
		}
		if n := len(found); n == 0 || found[n-1].Base != base {
			found = append(found, Files{Pair: pairOf(stem, base)})
		}
		f := &found[len(found)-1]
		f.HasPlain = f.HasPlain || file.Kind == filename.Records
		f.HasCompressed = f.HasCompressed || file.Kind == filename.Compressed
		f.HasIndex = f.HasIndex || file.Kind == filename.Index
	}
	for i := range found {
		f := &found[i]
		if !f.HasPlain && !f.HasCompressed {
			// A listing is not atomic, so during a compression or decompression it can miss both forms of the records
			// file.
			_, compressed, err := s.statEither(f.Pair, s.FS.Lstat)
			if ignoreMissing(err) != nil {
				return nil, err
			}
			f.HasPlain, f.HasCompressed = err == nil && !compressed, err == nil && compressed
		}
		f.HasRecords = f.HasPlain || f.HasCompressed
	}
	return found, nil
}

// isDownload reports whether a directory has the objects of a log in a bucket, and none of the files that only a local
// log has. Such objects look like segments, but may include trimmed records and unfinished uploads.
func isDownload(names []string) bool {
	objects := false
	for _, name := range names {
		switch kind := filename.Classify(name).Kind; kind {
		case filename.Records, filename.Index, filename.Checksums, filename.PartitionMeta:
			return false
		default:
			objects = objects || kind == filename.Compressed || name == filename.Catalog
		}
	}
	return objects
}

// eitherForm calls try for the uncompressed and the compressed records file in turn, until one exists. A concurrent
// compression or decompression can remove a file just before it is tried. Such a conversion creates the other file first,
// so the next try fails only if another whole conversion has run, and a few tries suffice. The error for a missing segment
// names the uncompressed file.
func (s Set) eitherForm(try func(compressed bool) error) error {
	const tries = 5
	for i := 1; ; i++ {
		if err := try(i%2 == 0); !errors.Is(err, fs.ErrNotExist) || s.Local.Plain || i == tries {
			return err
		}
	}
}

func (s Set) statEither(p Pair, stat func(string) (vfs.Info, error)) (info vfs.Info, compressed bool, err error) {
	err = s.eitherForm(func(z bool) (err error) {
		compressed = z
		if compressed {
			info, err = stat(p.Compressed())
		} else {
			info, err = stat(p.Records)
		}
		return err
	})
	return info, compressed, err
}

// Pairs returns the segments that have a records file, in order. A plain file is
// one segment.
func (s Set) Pairs() ([]Pair, error) {
	if s.Local.Plain {
		return []Pair{s.Pair(0)}, nil
	}
	found, err := s.List()
	return WithRecords(found), err
}

// Stat returns the size, modification time and identity of a segment's records.
// The size is that of the uncompressed lines, so Stat must open a compressed segment. Compression or decompression
// changes the identity.
func (s Set) Stat(p Pair) (vfs.Info, error) {
	info, compressed, err := s.StatStored(p)
	if err != nil || !compressed {
		return info, err
	}
	h, err := s.Open(p)
	if err != nil {
		return vfs.Info{}, err
	}
	return h.RecInfo, h.Close()
}

// StatStored describes the file that holds a segment's records, with its size on disk.
func (s Set) StatStored(p Pair) (info vfs.Info, compressed bool, err error) {
	return s.statEither(p, s.FS.Stat)
}

// StatActive is like Stat for a segment that cannot be compressed yet. It is cheaper if
// the segment does not exist.
func (s Set) StatActive(p Pair) (vfs.Info, error) { return s.FS.Stat(p.Records) }

// Lstat is like StatStored but does not follow a symbolic link.
func (s Set) Lstat(p Pair) (vfs.Info, error) {
	info, _, err := s.statEither(p, s.FS.Lstat)
	return info, err
}

// StatIndex describes a segment's index file.
func (s Set) StatIndex(p Pair) (vfs.Info, error) { return s.FS.Stat(p.Index) }

// NeedsRecount reports whether the index of a plain file may cover lines that are blank or misencoded. The builder of
// the index marks that with an empty file, unless the name of that file would be too long.
func (s Set) NeedsRecount(p Pair) (bool, error) {
	marked, err := exists(s.FS, p.Index+filename.RecountExt)
	if errors.Is(err, syscall.ENAMETOOLONG) {
		return true, nil
	}
	return marked, err
}

// OrphanRecords returns the number of records in an index whose records file is
// missing, in a log that starts at offset start. It returns 0 if no records were lost. That is so for an index below
// start, which a crash during a trim leaves, and for an empty index, which a crash during a roll leaves.
func (s Set) OrphanRecords(f Files, start uint64) (uint64, error) {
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
func (s Set) Open(p Pair) (h *Handle, err error) {
	err = s.eitherForm(func(compressed bool) (err error) {
		if compressed {
			h, err = s.OpenCompressed(p)
		} else {
			h, err = s.open(p, p.Records)
		}
		return err
	})
	return h, err
}

func (s Set) open(p Pair, records string) (*Handle, error) {
	h := &Handle{Pair: p}
	var err error
	h.Rec, h.RecInfo, err = vfs.OpenRegular(s.FS, records)
	if err != nil {
		return nil, err
	}
	h.Idx, h.IdxInfo, err = s.OpenIndex(p)
	if ignoreMissing(err) != nil {
		return nil, errors.Join(err, h.Rec.Close())
	}
	return h, nil
}

// OpenIndex opens only the index of a segment for reading.
func (s Set) OpenIndex(p Pair) (vfs.File, vfs.Info, error) { return vfs.OpenRegular(s.FS, p.Index) }

// Fresh reports whether h still has the segment's current files open. It reports false after an index rebuild,
// an editor's save, a compression, a decompression or a trim.
func (s Set) Fresh(h *Handle) (bool, error) {
	fresh, _, err := s.FreshSize(h)
	return fresh, err
}

// FreshSize is like [Set.Fresh]. If h is fresh, it also returns the size in bytes that its records file has on disk.
func (s Set) FreshSize(h *Handle) (fresh bool, size int64, err error) {
	now, _, err := s.StatStored(h.Pair)
	if h.IsCompressed && (h.Derived != nil || h.Underived != nil) {
		now, err = s.FS.Stat(h.Path()) // A shorter plain file may lie beside it.
	}
	if err != nil || !now.Same(h.RecInfo) {
		return false, 0, ignoreMissing(err)
	}
	if h.Derived != nil && !h.IsCompressed && !now.Unchanged(h.RecInfo) {
		return false, 0, nil // A derived index does not grow with its records.
	}
	fresh, err = s.FreshIndex(h)
	return fresh, now.Size, err
}

// FreshIndex is like [Set.Fresh], but examines only the index.
func (s Set) FreshIndex(h *Handle) (bool, error) {
	now, err := s.StatIndex(h.Pair)
	if errors.Is(err, fs.ErrNotExist) {
		return h.Idx == nil || h.Derived != nil, nil
	}
	return err == nil && h.Idx != nil && now.Same(h.IdxInfo), err
}

// Map maps the files of h into memory. It reports false if they cannot be mapped
// or were replaced; the caller then reads through h.
func (s Set) Map(h *Handle) (idx, rec vfs.Mapping, ok bool) {
	mapper, ok := s.FS.(vfs.Mapper)
	if !ok || h.IsCompressed || h.Derived != nil {
		return idx, rec, false
	}
	// Map the index first, so that the mapping of the records includes every record that it lists.
	idx, err := mapper.Map(h.Index)
	if err != nil || !idx.Info().Same(h.IdxInfo) {
		return idx, rec, false
	}
	rec, err = mapper.Map(h.Records)
	return idx, rec, err == nil && rec.Info().Same(h.RecInfo)
}

// Remove removes the files of a segment, in an order that is safe to interrupt. The checksums and the search index go
// first, because [Set.List] would not find them alone. The index goes last, because readers ignore an index without
// records. Remove leaves the hashes of an audit log. Missing files are not an error.
func (s Set) Remove(f Files) error {
	// Remove the temporary file first, so that a running [Conversion] cannot bring the records back.
	if f.HasTemp {
		if err := ignoreMissing(s.FS.Remove(f.temp())); err != nil {
			return err
		}
		f.HasCompressed = true // The conversion may have just finished.
	}
	if err := s.RemoveOptional(f.Pair); err != nil {
		return err
	}
	if f.HasRecords {
		// If the uncompressed file is missing, it may have been compressed after f was listed.
		err := s.FS.Remove(f.Records)
		if err == nil && f.HasCompressed || errors.Is(err, fs.ErrNotExist) {
			err = s.removeCompressed(f.Pair)
		}
		if ignoreMissing(err) != nil {
			return err
		}
	}
	if !f.HasIndex {
		return nil
	}
	return ignoreMissing(s.FS.Remove(f.Index))
}

// RemoveOptional removes the checksums, the evidence of lost records and the search index of a segment, which stays
// readable without them. Missing files are not an error.
func (s Set) RemoveOptional(p Pair) error {
	return errors.Join(removeChecksums(s.FS, p), removeIfExists(s.FS, p.Search()))
}

// RemoveRemains removes what [Set.Remove] has left of the segments that begin within dropped: the hash files of an audit
// log, and temporary files. It also removes the temporary files of segments that were trimmed earlier. The caller holds
// the writer's lock, which excludes the repair, restore or recovery that writes such files.
func (s Set) RemoveRemains(dropped Span) error {
	names, err := s.FS.List(s.Local.Path)
	for _, name := range names {
		switch file := filename.Classify(name); {
		case file.Kind == filename.Hashes && dropped.Contains(file.Base):
			err = errors.Join(err, ignoreMissing(s.FS.Remove(s.Pair(file.Base).Hashes())))
		case isTemp(name, file) && file.Base < dropped.To:
			err = errors.Join(err, s.removeTemp(name))
		}
	}
	return err
}
