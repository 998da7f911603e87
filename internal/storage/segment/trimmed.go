package segment

import (
	"fmt"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
)

// FilesBelow returns the segments, complete or not, that end at or before start.
func FilesBelow(found []Files, start uint64) []Files {
	n := 0
	for n+1 < len(found) && found[n+1].Base <= start {
		n++
	}
	return found[:n]
}

// Dropped returns the segments that a running or interrupted trim is removing.
func (m *Meta) Dropped(found []Files) (dropped []Files) {
	for _, f := range FilesBelow(found, m.Start) {
		if m.Dropping.Contains(f.Base) {
			dropped = append(dropped, f)
		}
	}
	return dropped
}

// Outside describes segments that lie before the start of the log, but are not left from an interrupted trim. They were
// moved elsewhere and restored after the log had been trimmed past them.
type Outside struct {
	Segments int
	Bytes    int64 // the total size of their files
	Start    uint64
}

// FindOutside measures the segments before the start of the log that no trim is removing.
func FindOutside(fsys vfs.FS, m *Meta, found []Files) (a Outside, err error) {
	a.Start = m.Start
	for _, f := range FilesBelow(found, m.Start) {
		if m.Dropping.Contains(f.Base) {
			continue
		}
		a.Segments++
		for _, name := range f.names() {
			info, err := fsys.Lstat(name)
			if ignoreMissing(err) != nil {
				return a, err
			}
			if err == nil {
				a.Bytes += info.Size
			}
		}
	}
	return a, nil
}

// names returns the paths of the files that exist.
func (f *Files) names() (names []string) {
	if f.HasCompressed {
		names = append(names, f.Compressed())
	}
	if f.HasPlain {
		names = append(names, f.Records)
	}
	if f.HasIndex {
		names = append(names, f.Index)
	}
	return names
}

// Text returns a warning for the user. size formats a number of bytes.
func (a Outside) Text(size func(int64) string) string {
	verb := "are"
	if a.Segments == 1 {
		verb = "is"
	}
	return fmt.Sprintf("%s (%s) %s before the start of the log (offset %d) and ignored; to read the records, move the files to a separate directory and run 'jlq cat' on it",
		human.Count(a.Segments, "segment"), size(a.Bytes), verb, a.Start)
}
