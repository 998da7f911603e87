package rotation

import (
	"bytes"
	"cmp"
	"path/filepath"
	"slices"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/compress"
)

// Copies finds those files of a rotated log that only repeat records of its other files. It remembers what it has read
// for as long as the files do not change. The zero value is ready for use by one goroutine.
type Copies struct {
	files map[string]*setFile
}

// setFile caches what was read from one file of a rotated set. It is valid while stamp is unchanged.
type setFile struct {
	path  string
	plain string // path without the extension of a compression format
	// name holds what was parsed from the file's name: its number or date, and its naming pattern.
	name  Sibling
	rank  int // the file's index in the set, oldest first
	stamp vfs.Stamp
	// head holds the first bytes of the file, decompressed. They suffice to show that most other files are not copies of
	// it.
	head []byte
	// compared holds the results of comparing this file with others, by the path of the other file.
	compared map[string]comparison
}

// overlap is what a file has in common with another.
type overlap int

const (
	separate  overlap = iota
	edited            // the other file seems to be an edited version of this one
	contained         // the other file begins with all lines of this one, which a program may have written twice
	copied            // like contained, but content and times show that this file is a copy
)

type comparison struct {
	original vfs.Stamp
	overlap  overlap
}

// Finding describes a file whose records may be in another file too.
type Finding struct {
	Omit bool // the file is certainly a copy, and should not be read
	// Notice is the warning for the user. It is nil if the file is only the compressed or decompressed form of another.
	Notice *notice.Notice
}

// Find returns a finding, by path, for each file of set that overlaps another. set lists the files of the log
// at path, oldest first. The file at path itself never gets a finding.
func (c *Copies) Find(fsys vfs.FS, path string, set []string) map[string]Finding {
	if len(set) < 2 {
		return nil
	}
	files := c.examine(fsys, set)
	series, forms := map[string]int{}, map[string][]*setFile{}
	for i, f := range files {
		f.rank = i
		f.name, _ = parseName(path, f.path) // A backup such as app.log.bak does not parse, and gets no tag.
		series[f.name.series]++
		forms[f.plain] = append(forms[f.plain], f)
	}
	for _, f := range files {
		f.name.peers = series[f.name.series]
	}
	found := map[string]Finding{}
	// If a file and its compressed form are equal, keep the uncompressed one, because the archive may be
	// unfinished.
	for _, f := range slices.Backward(files) {
		for _, original := range forms[f.plain] {
			if !found[original.path].Omit && f != original && f.compare(fsys, original, false) >= contained {
				found[f.path] = Finding{Omit: true}
			}
		}
	}
	byHead := slices.SortedFunc(slices.Values(files), func(a, b *setFile) int { return bytes.Compare(a.head, b.head) })
	for _, f := range files {
		if found[f.path].Omit || f.path == path || len(f.head) == 0 {
			continue
		}
		for _, original := range f.possibleOriginals(byHead, c.files[path]) {
			if f == original || found[original.path] != (Finding{}) {
				continue
			}
			if finding, ok := f.judge(fsys, path, original); ok {
				found[f.path] = finding
				break
			}
		}
	}
	return found
}

// possibleOriginals returns the files with which f may overlap, newest first, so that thousands of files need not be
// compared in pairs. They are those that begin as f does, and the log's current file, which may be nil. byHead has all
// files of the set, sorted by their heads.
func (f *setFile) possibleOriginals(byHead []*setFile, current *setFile) (originals []*setFile) {
	start := f.sharedStart(f.mayBeBackup(false))
	first, _ := slices.BinarySearchFunc(byHead, start, func(o *setFile, start []byte) int { return bytes.Compare(o.head, start) })
	for _, o := range byHead[first:] {
		if !bytes.HasPrefix(o.head, start) {
			break
		}
		originals = append(originals, o)
	}
	if current != nil && !slices.Contains(originals, current) {
		originals = append(originals, current)
	}
	slices.SortFunc(originals, func(a, b *setFile) int { return b.rank - a.rank })
	return originals
}

// mayBeBackup reports whether the name of f suggests that a person has made it from another file, which may have been
// edited since. ofCurrent says that the other file is the log's current one.
func (f *setFile) mayBeBackup(ofCurrent bool) bool {
	return f.name.tag == "" || f.name.lone() || f.name.number() < 0 && ofCurrent
}

// sharedStart returns the bytes with which a file must begin to overlap f. If edits is set, it may be an edited version
// of f, and need share only the first line.
func (f *setFile) sharedStart(edits bool) []byte {
	if line := firstLine(f.head); edits && len(line) > 0 {
		return line
	}
	return f.head
}

// judge decides whether to omit f or only to warn, if it shares lines with original, another file of the log at path.
// ok is false if the two do not overlap.
func (f *setFile) judge(fsys vfs.FS, path string, original *setFile) (finding Finding, ok bool) {
	current := original.path == path
	var layout string
	switch overlap := f.compare(fsys, original, f.mayBeBackup(current)); {
	case overlap == separate:
		return finding, false
	case overlap == edited:
		layout = "%s shares many lines with %s; if it is a backup, they are read twice"
	case overlap == copied && (current || f.name.lone()) && f.name.tag != "":
		finding.Omit = true
		layout = "%s is left out as a copy, because %s begins with all its lines"
	default:
		layout = "%[2]s begins with all the lines of %[1]s; if that is a copy, they are read twice"
	}
	finding.Notice = notice.Newf(notice.InputAmbiguous, path, layout, filepath.Base(f.path), filepath.Base(original.path))
	return finding, true
}

// examine describes the regular files among the paths in set. It omits those that it cannot read, because the caller
// reports that error when it reads them itself.
func (c *Copies) examine(fsys vfs.FS, set []string) (files []*setFile) {
	known := c.files
	c.files = map[string]*setFile{}
	for _, path := range set {
		info, err := fsys.Stat(path)
		if err != nil || !info.Mode.IsRegular() {
			continue
		}
		f := known[path]
		if f == nil || f.stamp.Compare(info.Stamp()) != vfs.Unchanged {
			stamp := info.Stamp()
			s, err := describeNamed(fsys, path)
			if ignoreEnd(err) != nil {
				continue
			}
			f = &setFile{path: path, plain: plainName(path), stamp: stamp, head: s.head(), compared: map[string]comparison{}}
		}
		c.files[path] = f
		files = append(files, f)
	}
	return files
}

// compare returns what f has in common with original. Only if edits is set does it check whether one is an edited
// version of the other.
func (f *setFile) compare(fsys vfs.FS, original *setFile, edits bool) overlap {
	if !bytes.HasPrefix(original.head, f.sharedStart(edits)) {
		return separate
	}
	last := f.compared[original.path]
	if change := last.original.Compare(original.stamp); change == vfs.Unchanged || change == vfs.Grown && last.overlap != separate {
		return last.overlap
	}
	isCopy, err := IsCopy(fsys, f.path, original.path)
	s, errCopy := describeNamed(fsys, f.path)
	o, errOriginal := describeNamed(fsys, original.path)
	if cmp.Or(err, ignoreEnd(errCopy), ignoreEnd(errOriginal)) != nil {
		return separate // The caller then reads both files, and reports the error.
	}
	result := separate
	switch {
	case isCopy && !repetitive(o) && (f.name.lone() && original.name.tag != "" || copiedLater(s, o, f.name.lone())):
		result = copied
	case isCopy:
		result = contained
	case edits && isVersion(s, o):
		result = edited
	}
	f.compared[original.path] = comparison{original.stamp, result}
	return result
}

// copiedLater reports whether a person seems to have made s as a copy of the file current, which begins with the content
// of s. One sign is that current has not changed since s was written. If a rotation program had made the copy, it would
// have truncated current afterwards. lone is set if s has a date in its name, and no other file has the same naming
// pattern.
func copiedLater(s, current *Sibling, lone bool) bool {
	untouched := s.modified() > current.modified() && lineCount(s.head()) > 1
	return (&listing{current: current}).copiesCurrent(s) && (lone || untouched || isVersion(s, current))
}

// Backups returns the backups of log, such as log.bak, that are among the sorted names.
func Backups(log string, names []string) (backups []string) {
	for _, suffix := range backupSuffixes {
		if _, ok := slices.BinarySearch(names, log+suffix); ok {
			backups = append(backups, log+suffix)
		}
	}
	return backups
}

// KeptOriginal compares an archive with the file of its plain name, as 'gzip -k app.log' leaves them. It returns a finding,
// by path, for the one that has no lines of its own, or a warning if that is in doubt. It returns nil if they are separate
// files, or if either cannot be read.
func KeptOriginal(fsys vfs.FS, archive string) map[string]Finding {
	plain := plainName(archive)
	files := new(Copies).examine(fsys, []string{archive, plain})
	if len(files) < 2 || len(files[0].head) == 0 || len(files[1].head) == 0 {
		return nil
	}
	// Either file may be the longer one, because a transfer can leave an earlier state of a file beside its archive.
	for i, f := range files {
		other := files[1-i]
		if f.compare(fsys, other, true) >= contained && f.isOtherForm(fsys, other) {
			return map[string]Finding{f.path: {Omit: true}}
		}
	}
	for i, f := range files {
		if finding, ok := f.judge(fsys, plain, files[1-i]); ok {
			return map[string]Finding{archive: finding}
		}
	}
	return nil
}

// isOtherForm reports whether f is the compressed or decompressed form of other, which begins with all its lines. The
// alternative is that a program has written the same header to a new file. Two of three signs must speak against that:
// the files are equal, f has several lines, and the uncompressed file was not begun after the archive was written.
func (f *setFile) isOtherForm(fsys vfs.FS, other *setFile) bool {
	isPlain, compressed := f.path == f.plain, f
	if isPlain {
		compressed = other
	}
	archive, errArchive := describeNamed(fsys, compressed.path)
	plain, errPlain := describeNamed(fsys, f.plain)
	if cmp.Or(ignoreEnd(errArchive), ignoreEnd(errPlain)) != nil {
		return false
	}
	if isPlain && plain.modified() > archive.modified() {
		return false // A program may still be writing the file, so it is not the one to leave out.
	}
	equal, several := other.compare(fsys, f, true) >= contained, lineCount(f.head) > 1
	begunLater := plain.created <= plain.modified() && archive.modified() < plain.created
	return equal && several || (equal || several) && !begunLater
}

// plainName returns a name without the extension of a compression format.
func plainName(name string) string { return compress.PlainName(name) }
