package server

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
)

const maxDepth, maxFolders = 8, 10_000

// folder is a directory in which [Options.Discover] finds logs. That of a partition or topic has no entries.
type folder struct {
	path           string
	modified, read time.Time
	isLog          bool
	folders        map[string]*folder
	sets           map[string][]string // the files of each name that may be a log
	examined       map[string][]*logFile
	copies         map[string]*rotation.Copies
	managed        map[string]bool // files with an index or groups, whose offsets refer to that file alone
}

// tree is the folders of a root.
type tree struct {
	sync.Mutex
	top              folder
	leftOut, bounded sync.Once
}

// folder returns the current state of a directory. Its time is too coarse to show every change, so
// a listing is trusted only for as long as the directory had been quiet. The caller holds the lock.
func (t *tree) folder(name string) (f *folder, err error) {
	f = &t.top
	if name != "." && name != "/" {
		if f, err = t.folder(path.Dir(name)); err != nil || f.folders[path.Base(name)] == nil {
			return nil, cmp.Or(err, fs.ErrNotExist)
		}
		f = f.folders[path.Base(name)]
	}
	info, err := os.Lstat(f.path)
	if err != nil || !info.IsDir() {
		return nil, cmp.Or(err, fs.ErrNotExist)
	}
	const clockTick = 20 * time.Millisecond // changes this close together can get the same time
	trustedFor := f.read.Sub(f.modified).Abs() - clockTick
	if info.ModTime().Equal(f.modified) && time.Since(f.read) < trustedFor {
		return f, nil
	}
	now := folder{path: f.path, modified: info.ModTime(), read: time.Now(), folders: map[string]*folder{}, examined: map[string][]*logFile{}, managed: map[string]bool{}}
	kind, err := inspect.DirKind(store.Local(nil, f.path))
	if now.isLog = kind != ""; now.isLog {
		*f = now
		return f, nil
	}
	entries, readErr := os.ReadDir(f.path)
	if cmp.Or(err, readErr) != nil {
		return nil, cmp.Or(err, readErr)
	}
	has := func(name string) bool {
		_, ok := slices.BinarySearchFunc(entries, name, func(e fs.DirEntry, name string) int { return strings.Compare(e.Name(), name) })
		return ok
	}
	var files []string
	for _, entry := range entries {
		switch name := entry.Name(); { // a symbolic link has neither of the types
		case !plainName(name), name == filename.LostAndFound, filepath.Ext(name) == filename.IndexExt:
		case entry.IsDir() && !now.managed[strings.TrimSuffix(name, "."+filename.Dead)]:
			now.folders[name] = cmp.Or(f.folders[name], &folder{path: filepath.Join(f.path, name)})
		case entry.Type().IsRegular():
			files = append(files, name)
			now.managed[name] = has(filename.IndexOf(name)) || has(name+"."+filename.Offsets)
		}
	}
	now.sets = rotation.Sets(files, func(name string) bool { return now.managed[name] || now.folders[name] != nil })
	now.copies = map[string]*rotation.Copies{}
	for name := range now.sets {
		now.copies[name] = cmp.Or(f.copies[name], new(rotation.Copies))
		now.examined[name] = f.examined[name]
	}
	*f = now
	return f, nil
}

// find returns the files of a log. It returns nil for a directory, and for a file that is
// served as it is without discovery.
func (t *tree) find(name string, opts *Options) (*fileSet, error) {
	t.Lock()
	defer t.Unlock()
	const attempts = 5
	for attempt := 1; ; attempt++ {
		set, err := t.findOnce(name, opts)
		if err != errShifted || attempt == attempts {
			return set, err
		}
	}
}

// findOnce returns errShifted if a rotation may have hidden a file. The caller holds the lock.
func (t *tree) findOnce(name string, opts *Options) (*fileSet, error) {
	f, err := t.folder(path.Dir(name))
	base := path.Base(name)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return nil, err
	case err != nil, f.folders[base] == nil && f.sets[base] == nil:
		return nil, noLog(name)
	case f.folders[base] != nil, f.managed[base] && logFileName(base):
		return nil, nil
	}
	named := logFileName(base) || logFileName(strings.TrimSuffix(base, filepath.Ext(base)))
	var files []*logFile
	for _, member := range f.sets[base] {
		files = append(files, examine(filepath.Join(f.path, member), named, f.examined[base], opts))
	}
	f.examined[base] = files
	distinct, warnings := f.withoutCopies(base, files)
	if len(files) > 1 {
		info, err := os.Lstat(f.path)
		vanished := slices.ContainsFunc(files, func(file *logFile) bool { return errors.Is(file.err, fs.ErrNotExist) || file.err == errShifted })
		if vanished || err == nil && !info.ModTime().Equal(f.modified) && !f.lists(base) {
			f.modified = time.Time{} // so that the next attempt lists the directory again
			return nil, errShifted
		}
	}
	set, err := newFileSet(name, filepath.Join(f.path, base), distinct, warnings)
	onePlainFile := set != nil && !set.copied && len(warnings) == 0 || len(files) == 1 && files[0].empty
	if name == base && logFileName(base) && onePlainFile {
		return nil, nil
	}
	return set, err
}

// withoutCopies drops the files of a set that add no record. It compares only logs, so that a
// warning reveals nothing about a file that is not served.
func (f *folder) withoutCopies(base string, files []*logFile) (distinct []*logFile, warnings []query.Event) {
	var logs []string
	for _, file := range files {
		if file.isLog {
			logs = append(logs, file.path)
		}
	}
	copies := f.copies[base].Find(store.Local(nil, f.path).FS(), filepath.Join(f.path, base), logs)
	for _, file := range files {
		if !copies[file.path].Omit {
			distinct = append(distinct, file)
		}
		if doubt := copies[file.path].Notice; doubt != nil {
			warnings = append(warnings, warningEvent(doubt.Code, "%w", errors.Unwrap(doubt.Err))) // without the path
		}
	}
	return distinct, warnings
}

// lists reports whether a new listing of the directory gives a set the same files.
func (f *folder) lists(base string) bool {
	names, err := store.Local(nil, f.path).List()
	slices.Sort(names)
	apart := func(name string) bool { return f.managed[name] || f.folders[name] != nil }
	return err == nil && slices.Equal(rotation.Sets(names, apart)[base], f.sets[base])
}

// list returns the names that may be logs.
func (t *tree) list(opts *Options) (names []string, _ error) {
	leftOut := 0
	for queue, visited := []string{"."}, 0; len(queue) > 0; queue = queue[1:] {
		if visited == maxFolders || strings.Count(queue[0], "/") == maxDepth {
			t.bounded.Do(func() {
				opts.Logger.Warn("the directories are too many or too deep to list; pass the others as arguments", "first", filepath.Join(t.top.path, queue[0]))
			})
			break
		}
		t.Lock()
		f, err := t.folder(queue[0])
		now := *cmp.Or(f, &folder{}) // its sets and folders do not change
		t.Unlock()
		switch {
		case err != nil && visited == 0:
			return nil, err
		case err != nil:
			leftOut++
		case now.isLog:
			names = append(names, queue[0])
		default:
			visited++
		}
		for _, name := range slices.Sorted(maps.Keys(now.folders)) {
			queue = append(queue, path.Join(queue[0], name))
		}
		for base, files := range now.sets {
			if _, err := t.find(path.Join(queue[0], base), opts); err == nil {
				names = append(names, path.Join(queue[0], base))
			} else {
				leftOut += len(files)
			}
		}
	}
	if leftOut > 0 {
		t.leftOut.Do(func() {
			opts.Logger.Info("left out files that are not JSON logs or cannot be read", "in", t.top.path, "count", leftOut)
		})
	}
	return names, nil
}

// isFolder reports whether a name is that of a directory that contains logs.
func (c *catalog) isFolder(name string) bool {
	r, local := c.resolve(name + "/")
	if r.tree == nil || local == "" {
		return local == ""
	}
	r.tree.Lock()
	defer r.tree.Unlock()
	f, err := r.tree.folder(strings.TrimSuffix(local, "/"))
	return err == nil && !f.isLog
}
