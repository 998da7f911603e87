// Package discover finds the logs beneath a directory, for 'jlq serve --discover' and --recursive.
//
// A [Tree] decides which files are logs, and which of them form one rotated log. A [Search] applies
// that to the arguments of a command, and can follow the logs while they come and go. [Glob] expands a
// wildcard, [Relatives] adds the files into which its matches were rotated, and an [Exclusion] leaves files out.
package discover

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
	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/listed"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/internal/storage/store"
)

const maxDepth, maxFolders = 8, 10_000

// ErrShifted reports that a file was renamed or replaced after it was listed.
var ErrShifted = errors.New("the log is being rotated or replaced")

// Options configures a [Tree].
type Options struct {
	Secrets []string // the paths of files that are never logs

	// ManagedApart lists a file that has an index or consumer groups as a separate log, never as part of a rotated log. Set
	// it if records are numbered across the files of a rotated log: the offsets that the index and the groups store count
	// from the start of their own file, and would not match.
	ManagedApart bool

	// The remaining fields accept more files as logs. Commands set them. The server does not, because it shows the
	// files to other people.
	datasets bool // accept extensions in upper case, and a .json file with several records
	// input is another way of delimiting records. It is tried on a file that does not look like a log when read in the
	// detected way.
	input frame.Kind

	// known, if not nil, reports whether the file at a path is known to be a log, so that it need not be opened. The caller
	// then finds the copies and the order of the files itself.
	known func(path string) bool

	// once says that the tree is listed only once, by one goroutine, so that nothing needs a stamp. files, which may be
	// nil, keeps the logs open for the command's query.
	once  bool
	files *listed.Files

	output *Output // the file that the command prints to, which is never a log; may be nil

	exclusion *Exclusion // the files and directories that are treated as absent; may be nil
}

// Tree remembers what it has found beneath a directory. It is safe for concurrent use.
type Tree struct {
	opts Options
	mu   sync.Mutex
	top  folder
}

// NewTree returns the tree of dir. It follows no symbolic links.
func NewTree(dir string, opts Options) *Tree { return &Tree{opts: opts, top: folder{path: dir}} }

// folder is the cached listing of one directory. If the directory is a partition or topic, isLog is set and
// its entries are not listed.
type folder struct {
	path           string
	prefix         string // path as the start of the path of an entry
	modified, read time.Time
	isLog          bool
	attended       map[string]bool // the files for which [listed.Entries.Alone] is false
	folders        map[string]*folder
	links          []string
	known          []string            // the names of the files that Options.known accepts, which are in no set
	sets           map[string][]string // the names of the files of each possible log, including rotated ones, by the log's name
	examined       map[string][]*File
	copies         map[string]*rotation.Copies
	managed        map[string]bool           // whether each file has an index or consumer groups
	ranks          map[string]map[string]int // the order of each log's files, by their paths
}

// Log is a log that was found beneath a directory, with its rotated files.
type Log struct {
	Name  string // the path relative to the searched directory, with slashes
	Path  string // the path of the log's directory or current file; a rotation may have removed that file
	Whole bool   // the log is opened by Path alone and Files is empty, as for a partition or topic

	Files  []*File          // oldest first; only the current one may be empty
	Others []*File          // files with this log's name that are left out, because they are not JSON logs or cannot be read
	Copies []string         // the paths of the files that are left out because another file has their records
	Doubts []*notice.Notice // warnings about files that may be copies of each other
}

// HasRecords reports whether any of the files is a log that is not empty.
func (l *Log) HasRecords() bool {
	return slices.ContainsFunc(l.Files, func(f *File) bool { return f.IsLog })
}

// folder returns the current state of a directory. Its time is too coarse to show every change, so
// a listing is trusted only for as long as the directory had been quiet. The caller holds the lock.
func (t *Tree) folder(name string) (f *folder, err error) {
	f = &t.top
	if name != "." && name != "/" {
		if f, err = t.folder(path.Dir(name)); err != nil || f.folders[path.Base(name)] == nil {
			return nil, cmp.Or(err, fs.ErrNotExist)
		}
		f = f.folders[path.Base(name)]
	}
	if t.opts.once && !f.modified.IsZero() {
		return f, nil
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
	now := folder{path: f.path, modified: info.ModTime(), read: time.Now(), folders: map[string]*folder{}, examined: map[string][]*File{}, managed: map[string]bool{}, ranks: map[string]map[string]int{}}
	now.prefix = strings.TrimSuffix(filepath.Join(f.path, "x"), "x")
	entries, isLog, err := t.entriesOf(f.path)
	if err != nil {
		return nil, err
	}
	now.isLog = isLog
	if now.isLog {
		*f = now
		return f, nil
	}
	now.attended = map[string]bool{}
	has := entries.Has
	mayBeOwn := func(name string) bool { // it saves a system call for most files
		plain, _ := filename.Beside(name)
		return plain != "" || has(strings.TrimSuffix(name, filename.LockExt)+filename.LockExt)
	}
	var files []string
	for i, entry := range entries {
		switch name := entry.Name(); {
		case t.excludes(f, name):
		case t.opts.known != nil && entry.Type().IsRegular() && t.opts.known(filepath.Join(f.path, name)):
			now.known = append(now.known, name)
		case !PlainName(name), name == filename.LostAndFound, filepath.Ext(name) == filename.IndexExt:
		case filename.IsDesktop(name) && !entry.IsDir():
		case entries.Alone(i):
			files = append(files, name)
		case mayBeOwn(name) && IsOwnFile(filepath.Join(f.path, name)):
		case entry.Type()&fs.ModeSymlink != 0:
			now.links = append(now.links, filepath.Join(f.path, name))
		case entry.IsDir() && !now.managed[strings.TrimSuffix(name, "."+filename.Dead)]:
			now.folders[name] = cmp.Or(f.folders[name], &folder{path: filepath.Join(f.path, name)})
		case entry.Type().IsRegular():
			files, now.attended[name] = append(files, name), true
			now.managed[name] = has(filename.IndexOf(name)) || has(name+"."+filename.Offsets)
		}
	}
	now.sets = t.sets(&now, files)
	now.copies = map[string]*rotation.Copies{}
	for name, members := range now.sets {
		if len(members) > 1 {
			now.copies[name] = cmp.Or(f.copies[name], new(rotation.Copies))
		}
		if known := f.examined[name]; known != nil {
			now.examined[name] = known
		}
	}
	*f = now
	return f, nil
}

// entriesOf lists a directory, unless it is a partition or a topic.
func (t *Tree) entriesOf(dir string) (entries listed.Entries, isLog bool, err error) {
	// A server asks for each request, and must not list the many files of a partition.
	if t.opts.once {
		entries, err = os.ReadDir(dir)
		if err == nil && !slices.ContainsFunc(entries, mayBePartOfLog) {
			return entries, false, nil
		}
	}
	kind, err := inspect.DirKind(store.Local(nil, dir))
	if kind != "" {
		return nil, true, nil
	}
	if err == nil {
		entries, err = os.ReadDir(dir)
	}
	return entries, false, err
}

// mayBePartOfLog reports whether an entry may make its directory a partition or a topic.
func mayBePartOfLog(e fs.DirEntry) bool {
	name := e.Name()
	isFirstPartition := name == "0"
	return isFirstPartition || name == filename.Topic || name == filename.Partition || listed.MayBeSegment(name)
}

// excludes reports whether the exclusion leaves out an entry of f.
func (t *Tree) excludes(f *folder, name string) bool {
	return t.opts.exclusion != nil && t.opts.exclusion.Excludes(filepath.Join(f.path, name))
}

// sets divides the sorted names of the files in f into logs.
func (t *Tree) sets(f *folder, names []string) map[string][]string {
	return rotation.Sets(names, func(name string) bool { return t.opts.ManagedApart && f.managed[name] || f.folders[name] != nil })
}

// IsFolder reports whether a name is that of a directory that is not a log itself.
func (t *Tree) IsFolder(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	f, err := t.folder(name)
	return err == nil && !f.isLog
}

// Find returns the directory or the files with a name. The error matches fs.ErrNotExist if there are none.
func (t *Tree) Find(name string) (*Log, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f, err := t.folder(path.Dir(name))
	if err != nil {
		return nil, err
	}
	return t.findIn(f, name, nil)
}

// findIn is Find in a folder that was just listed. examined holds the results of [Tree.examine] for the files that this
// listing has for the log, or is nil. The caller holds the lock.
func (t *Tree) findIn(f *folder, name string, examined []*File) (*Log, error) {
	const attempts = 5
	for attempt := 1; ; attempt++ {
		log, err := t.findOnce(f, name, examined)
		if err != ErrShifted || attempt == attempts {
			return log, err
		}
		examined = nil
		f.modified = time.Time{} // so that the directory is listed again
		if f, err = t.folder(path.Dir(name)); err != nil {
			return nil, err
		}
	}
}

// findOnce returns ErrShifted if a rotation may have hidden a file.
func (t *Tree) findOnce(f *folder, name string, examined []*File) (*Log, error) {
	base := path.Base(name)
	log := &Log{Name: name, Path: f.prefix + base}
	managed := f.managed[base] && LogName(base)
	switch {
	case f.folders[base] != nil, managed && t.opts.ManagedApart:
		log.Whole = true
		return log, nil
	case f.sets[base] == nil:
		return nil, fs.ErrNotExist
	}
	var files []*File
	var logs []string
	for i, member := range f.sets[base] {
		var file *File
		if examined != nil {
			file = examined[i]
		} else {
			file = t.examine(f, member, base, f.examined[base])
		}
		if file == nil {
			continue
		}
		if managed && member == base && file.Err == nil {
			file.IsLog = true
		}
		if file.IsLog {
			logs = append(logs, file.Path)
		}
		files = append(files, file)
	}
	if !t.opts.once {
		f.examined[base] = files
	}
	if t.opts.known != nil {
		logs = nil
	}
	// Only logs are compared, so that a notice reveals nothing about any other file.
	var copies map[string]rotation.Finding
	if len(logs) > 1 {
		copies = f.copies[base].Find(t.opts.files.FS(), log.Path, logs)
	}
	if t.shifted(f, base, files) {
		return nil, ErrShifted
	}
	for _, file := range files {
		if doubt := copies[file.Path].Notice; doubt != nil {
			log.Doubts = append(log.Doubts, doubt)
		}
		switch {
		case copies[file.Path].Omit:
			log.Copies = append(log.Copies, file.Path)
		case file.IsLog, file.Empty && file.Path == log.Path:
			log.Files = append(log.Files, file)
		case !file.Empty:
			log.Others = append(log.Others, file)
		}
	}
	if len(logs) > 1 && len(f.ranks[base]) != len(logs) {
		f.ranks[base] = map[string]int{}
		rotation.Order(t.opts.files.FS(), logs)
		for i, path := range logs {
			f.ranks[base][path] = i
		}
	}
	// The last file stays last if it may still grow. A server assumes so even without a current file.
	older := log.Files
	if len(older) > 0 && (log.current() != nil || !t.opts.datasets) {
		older = older[:len(older)-1]
	}
	slices.SortStableFunc(older, func(a, b *File) int { return f.ranks[base][a.Path] - f.ranks[base][b.Path] })
	return log, nil
}

// examine judges the file with the given name in f, which belongs to the log called base. known holds the earlier results
// for that log. It returns nil for the command's own output. It needs no lock if f is a copy.
func (t *Tree) examine(f *folder, name, base string, known []*File) *File {
	if t.opts.datasets {
		base = strings.ToLower(base)
	}
	path, named := f.prefix+name, LogName(base) || LogName(strings.TrimSuffix(base, filepath.Ext(base)))
	switch {
	case t.opts.once && !f.attended[name]:
		return examineOnce(path, named, t.opts)
	case t.opts.output.LeavesOut(path):
		return nil
	}
	file := Examine(path, named, known, t.opts)
	file.alone = !f.attended[name]
	return file
}

// shifted reports whether a set no longer has the files that were listed for it.
func (t *Tree) shifted(f *folder, base string, files []*File) bool {
	if slices.ContainsFunc(files, func(file *File) bool { return errors.Is(file.Err, fs.ErrNotExist) || file.Err == ErrShifted }) {
		return true
	}
	if len(files) == 1 {
		return false
	}
	if info, err := os.Lstat(f.path); err != nil || info.ModTime().Equal(f.modified) {
		return false
	}
	names, err := store.Local(nil, f.path).List()
	names = slices.DeleteFunc(names, func(name string) bool {
		_, known := slices.BinarySearch(f.known, name)
		return known || t.excludes(f, name)
	})
	slices.Sort(names)
	return err != nil || !slices.Equal(t.sets(f, names)[base], f.sets[base])
}

// Listing is the result of searching a directory tree for logs.
type Listing struct {
	Logs       []*Log           // sorted by name; it includes entries whose files were all left out
	Unreadable map[string]error // the error for each directory or log that could not be listed, by path
	Links      []string         // the paths of symbolic links, which are not followed
	// Beyond is the first directory that was not searched, because it is too deep or there are too many directories. It is
	// "" if there is none.
	Beyond string
}

// List searches the tree. It fails only if the top directory cannot be read.
func (t *Tree) List() (*Listing, error) {
	l := &Listing{Unreadable: map[string]error{}}
	t.mu.Lock()
	top := t.top.path
	t.mu.Unlock()
	note := func(name string, err error) {
		if !errors.Is(err, fs.ErrNotExist) {
			l.Unreadable[filepath.Join(top, name)] = err
		}
	}
	var byFolder [][]candidate
	ahead := 0 // how many directories of the queue listAhead has seen
	for queue, visited := []string{"."}, 0; len(queue) > 0; queue = queue[1:] {
		if t.opts.once && ahead == 0 {
			ahead = len(queue)
			t.listAhead(queue[:min(ahead, maxFolders-visited)])
		}
		ahead--
		dir := queue[0]
		if visited == maxFolders || strings.Count(dir, "/") == maxDepth {
			l.Beyond = filepath.Join(top, dir)
			break
		}
		t.mu.Lock()
		f, err := t.folder(dir)
		now := &listedFolder{folder: *cmp.Or(f, &folder{}), name: dir, live: f} // its sets and folders do not change
		found := make([]candidate, 0, len(now.sets))
		for base, members := range now.sets {
			found = append(found, candidate{base: base, dir: now, members: members, known: now.examined[base]})
		}
		byFolder = append(byFolder, found)
		t.mu.Unlock()
		switch {
		case err != nil && visited == 0:
			return nil, err
		case err != nil:
			note(dir, err)
		case now.isLog && t.opts.output.LeavesOut(filepath.Clean(now.path)):
		case now.isLog:
			l.Logs = append(l.Logs, &Log{Name: dir, Path: filepath.Clean(now.path), Whole: true})
		default:
			visited++
		}
		l.Links = append(l.Links, now.links...)
		for _, name := range slices.Sorted(maps.Keys(now.folders)) {
			queue = append(queue, path.Join(dir, name))
		}
		for _, name := range now.known {
			file := &File{Path: filepath.Join(now.path, name), IsLog: true}
			l.Logs = append(l.Logs, &Log{Name: path.Join(dir, name), Path: file.Path, Files: []*File{file}})
		}
	}
	candidates := slices.Concat(byFolder...)
	l.Logs = slices.Grow(l.Logs, len(candidates))
	// A server takes one log after another under the lock instead, so that concurrent requests share the results.
	if t.opts.datasets {
		t.examineAll(candidates)
	}
	for _, c := range candidates {
		name := path.Join(c.dir.name, c.base)
		t.mu.Lock()
		if !c.dir.live.read.Equal(c.dir.read) { // The directory was listed again, and the log may have other files now.
			c.examined = nil
		}
		log, err := t.findIn(c.dir.live, name, c.examined)
		t.mu.Unlock()
		if err != nil {
			note(name, err)
		} else {
			l.Logs = append(l.Logs, log)
		}
	}
	slices.SortFunc(l.Logs, func(a, b *Log) int { return strings.Compare(a.Name, b.Name) })
	return l, nil
}

// listAhead lists directories of the same depth on several goroutines, so that [Tree.folder] finds them listed. It leaves
// any error to that call. Options.once must be set: each call then changes only its own folder, and needs no lock.
func (t *Tree) listAhead(dirs []string) {
	inorder.All(vfs.Workers(), len(dirs), func(i int) { _, _ = t.folder(dirs[i]) })
}

// listedFolder is a copy of a folder, as one listing shows it.
type listedFolder struct {
	folder
	name string  // the path relative to the searched directory, with slashes
	live *folder // the original, which may be listed again
}

// candidate is a possible log, as one listing of its directory shows it.
type candidate struct {
	base     string // the name of the log in dir
	dir      *listedFolder
	members  []string // the names of its files
	known    []*File  // the earlier results for the log
	examined []*File  // the result of [Tree.examine] for each of members; nil until they are examined
}

// examineAll examines the files of all candidates, several at once. It needs no lock.
func (t *Tree) examineAll(candidates []candidate) {
	type member struct {
		of    *candidate
		index int
	}
	members := make([]member, 0, len(candidates))
	for n := range candidates {
		c := &candidates[n]
		c.examined = make([]*File, len(c.members))
		for i := range c.members {
			members = append(members, member{c, i})
		}
	}
	t.opts.files.Expect(len(members))
	inorder.All(vfs.Workers(), len(members), func(n int) {
		c, i := members[n].of, members[n].index
		c.examined[i] = t.examine(&c.dir.folder, c.members[i], c.base, c.known)
	})
}
