package offsets

import (
	"errors"
	"fmt"
	"io/fs"

	"example.com/jlq/internal/base/vfs"
)

// Fallback reports that offsets.json or its journal was unusable, and the previous version was
// read instead. Records committed since that version are delivered again.
type Fallback struct {
	File string // the unusable file
	Prev string // the previous version
	Bad  string // where File was quarantined; "" if it was not moved
	Err  error  // why File is unusable
}

// String returns a one-line warning.
func (f *Fallback) String() string {
	moved := ""
	if f.Bad != "" {
		moved = "; moved it to " + f.Bad
	}
	return fmt.Sprintf("%s: %v%s; using the previous version, %s", f.File, f.Err, moved, f.Prev)
}

func (lockAndRename) read(p Paths) (File, *Fallback, error) {
	s, err := load(p.Dir.FS(), p)
	return s.file, s.fallback, err
}

// state is the committed offsets as they were loaded from offsets.json, or from its previous version.
type state struct {
	file     File
	fallback *Fallback
	data     []byte      // the bytes of offsets.json; nil unless it is usable
	journal  journalFile // the journal, whose valid lines are already applied to file
}

// load reads offsets.json and its journal, or the previous version if that file is unusable. If the file seems
// lost, load reads again: another process may have been creating it for the first time.
func load(fsys vfs.FS, p Paths) (state, error) {
	s, err := loadOnce(fsys, p)
	if s.fallback != nil && errors.Is(s.fallback.Err, errNoFile) || errors.Is(err, errNoFile) {
		return loadOnce(fsys, p)
	}
	return s, err
}

func loadOnce(fsys vfs.FS, p Paths) (state, error) {
	journal, err := readJournal(fsys, p)
	if err != nil {
		return state{}, err
	}
	f, data, bad, err := readVersion(fsys, p.File)
	if err != nil {
		return state{}, err
	}
	if bad == nil {
		journal.replay(data, &f)
		return state{file: f, data: data, journal: journal}, nil
	}
	prev, _, badPrev, err := readVersion(fsys, p.Prev())
	switch {
	case err != nil:
		return state{}, err
	case badPrev == nil:
		return state{file: prev, fallback: &Fallback{File: p.File, Prev: p.Prev(), Err: bad}, journal: journal}, nil
	case errors.Is(bad, errNoFile) && errors.Is(badPrev, errNoFile):
		// Both files are missing. That is normal for a log that never had a group. But a group is stored in offsets.json
		// before it gets a directory, so if the groups directory exists, the offsets were lost.
		if _, err := fsys.Lstat(p.Groups.Path()); errors.Is(err, fs.ErrNotExist) {
			return state{file: emptyFile(), journal: journal}, nil
		} else if err != nil {
			return state{}, err
		}
	}
	return state{}, &fs.PathError{Op: "open", Path: p.File, Err: fmt.Errorf(
		"%w: %w; %s: %w; restore one of them, or remove both and %s to delete all groups",
		ErrDamaged, bad, p.Prev(), badPrev, p.Groups)}
}

var errNoFile = errors.New("the file is missing")

// readVersion reads offsets.json or its previous version. The result bad reports that the file is missing or damaged.
// The result err reports that its state is unknown, because it is unreadable or has a newer format.
func readVersion(fsys vfs.FS, path string) (f File, data []byte, bad, err error) {
	data, err = vfs.ReadFile(fsys, path, maxFileBytes)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return f, nil, errNoFile, nil
	case errors.Is(err, vfs.ErrTooLarge):
		return f, nil, err, nil
	case err != nil:
		return f, nil, nil, err
	case len(data) == 0:
		return f, nil, errors.New("the file is empty"), nil
	}
	f, bad = decode(data)
	if errors.Is(bad, ErrNewerFormat) {
		return f, nil, nil, &fs.PathError{Op: "open", Path: path, Err: bad}
	}
	return f, data, bad, nil
}
