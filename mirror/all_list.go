package mirror

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
)

// entry is one of the logs that Options.All finds in a directory, cluster or bucket prefix.
type entry struct {
	name, copy string // the log's paths beneath the source and the destination, with slashes
	err        error  // why the log cannot be copied, or nil
}

// list returns the logs in and beneath the source, sorted by name. It warns about the other entries.
func (j *job) list() ([]entry, error) {
	logs, skipped, err := j.listIn("", nil)
	if err != nil {
		return nil, err
	}
	for _, name := range skipped {
		j.warnOnce("skipped, because it is not a log", "path", j.from.Join(name).String())
	}
	slices.SortFunc(logs, func(a, b entry) int { return cmp.Compare(a.name, b.name) })

	taken := map[string]int{}
	for _, e := range logs {
		taken[e.copy]++
	}
	for i, e := range logs {
		clash := ""
		if taken[e.copy] > 1 && e.copy != e.name {
			clash = e.copy
		}
		for dir := path.Dir(e.copy); dir != "."; dir = path.Dir(dir) {
			if taken[dir] > 0 {
				clash = dir
			}
		}
		if clash != "" {
			logs[i].err = fmt.Errorf("another log is also copied to %s; rename one, or mirror this one separately", j.to.Join(clash))
		} else if err := offsets.CheckName(e.copy); err != nil && j.to.Can(store.Replication) {
			logs[i].err = fmt.Errorf("%w; rename the log, or mirror it separately", err)
		}
	}
	return logs, nil
}

// listIn returns the logs in and beneath dir, a directory of the source, and the paths of the entries that hold none.
// parents are the directories of the source that lead to dir. It enters neither the destination, nor a symbolic link, nor a
// backup of dir or of a parent, because two such backups would copy each other without end.
func (j *job) listIn(dir string, parents []store.Location) (logs []entry, skipped []string, err error) {
	parents = append(slices.Clip(parents), j.from.Join(dir))
	names, err := j.from.Join(dir).List()
	if err != nil {
		return nil, nil, err
	}
	_, fromFiles := j.from.backend.(directory)
	_, toFiles := j.to.backend.(directory)
	var others, dirs []string
	isSource := map[string]bool{}
	for _, name := range names {
		e := entry{name: path.Join(dir, name)}
		at := j.from.Join(e.name)
		if !fromFiles && (!filepath.IsLocal(name) || name == ".") { // An object's key may contain "..", which must not reach a path.
			skipped = append(skipped, e.name)
			continue
		}
		log, file := true, false
		if source, ok := j.from.backend.(listing); ok {
			log, file, e.err = source.isLog(at)
		}
		if errors.Is(e.err, fs.ErrNotExist) {
			if _, err := j.fs.Lstat(at.Path()); err != nil {
				continue // the entry was removed meanwhile; a broken symbolic link stays an error
			}
		}
		switch {
		case isHousekeeping(name):
			continue
		case log, e.err != nil:
		case file:
			others = append(others, name)
			continue
		case !topicfile.IsCopy(at):
			dirs = append(dirs, name)
			continue
		}
		// A local copy is a directory, and a name such as app.jsonl would denote a plain file. So drop the extension.
		e.copy = e.name
		if file || toFiles && foreign.LinesName(name) {
			e.copy = path.Join(dir, cmp.Or(strings.TrimSuffix(name, filepath.Ext(name)), "_"))
		}
		isSource[name] = true
		logs = append(logs, e)
	}

	for _, name := range others {
		if !isCompanion(name, isSource) {
			skipped = append(skipped, path.Join(dir, name))
		}
	}
	for _, name := range dirs {
		sub := path.Join(dir, name)
		at := j.from.Join(sub)
		if isCompanion(name, isSource) || sameDir(j.to.Location, at) {
			continue
		}
		if fromFiles {
			if info, err := j.fs.Lstat(at.Path()); err == nil && !info.Mode.IsDir() {
				skipped = append(skipped, sub)
				continue
			}
			if slices.ContainsFunc(parents, func(parent store.Location) bool { return mirrorfile.IsBackupOf(at, parent) }) {
				j.warnOnce("skipped, because its "+filename.Mirror+" marks it as a backup of a directory that contains it", "path", at.String())
				continue
			}
		}
		switch found, rest, err := j.listIn(sub, parents); {
		case errors.Is(err, fs.ErrNotExist): // It was removed meanwhile.
		case err != nil:
			logs = append(logs, entry{name: sub, copy: sub, err: err})
		case len(found) == 0:
			skipped = append(skipped, sub)
		default:
			logs = append(logs, found...)
			skipped = append(skipped, rest...)
		}
	}
	return logs, skipped, nil
}

// isHousekeeping reports whether name is an entry that the file system or a mirror keeps in a directory of logs.
func isHousekeeping(name string) bool {
	return name == filename.LostAndFound || name == filename.Mirror || name == filename.Mirror+filename.LockExt
}

// markNested marks a local destination as a backup if it lies within the source, so that other mirrors skip it.
func (j *job) markNested() error {
	dir, err := filepath.Abs(vfs.Reach(j.fs, j.to.Path()))
	if err != nil {
		return err
	}
	if target, err := filepath.EvalSymlinks(dir); err == nil { // Otherwise the path is compared as it is.
		dir = target
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if sameDir(store.Local(j.fs, filepath.Dir(dir)), j.from.Location) {
			return mirrorfile.MarkBackup(j.to.Location, j.from.Location)
		}
	}
	return nil
}

// addParents creates the directories of a local destination that lead to name, the path of a log beneath it.
func (j *job) addParents(name string) error {
	dir := path.Dir(name)
	if dir == "." {
		return nil
	}
	if err := j.addParents(dir); err != nil {
		return err
	}
	parent := newEndpoint(j.to.Join(dir))
	if log, _, _ := parent.backend.(listing).isLog(parent.Location); log { // Any error recurs when it is created.
		return fmt.Errorf("%s: %w: it is a log, so it cannot contain another; move it away", parent, fs.ErrInvalid)
	}
	return parent.backend.(directory).addRoot()
}

// refuseStalePlain returns an error if the destination does not exist yet and a plain file has the same name plus an
// extension, such as app.jsonl beside app. A restore would otherwise leave that file stale, while its consumers keep
// reading it.
func (f *files) refuseStalePlain() error {
	if _, err := f.Stat(); !errors.Is(err, fs.ErrNotExist) {
		return nil // opening the log reports any error
	}
	for _, ext := range []string{filename.RecordsExt, ".ndjson", filename.LegacyRecordsExt, ".log"} {
		file := store.Local(f.FS(), f.Path()+ext)
		if log, _, err := f.isLog(file); log && err == nil {
			return fmt.Errorf("%s: %w: mirror cannot update a plain file; move it away to get the log as the directory %s", file, fs.ErrInvalid, f)
		}
	}
	return nil
}

// isCompanion reports whether name is a file that jlq keeps beside one of the logs, such as its index or its groups'
// offsets.
func isCompanion(name string, logs map[string]bool) bool {
	for i := range len(name) {
		// The index of app.jsonl is app.index or app.jsonl.index.
		if name[i] != '.' || !logs[name[:i]] && !logs[name[:i]+filename.RecordsExt] {
			continue
		}
		if filename.Classify(name[i+1:]).Owner == filename.OfGroups {
			return true
		}
		if n := filename.Classify(string(filename.AppendBase(nil, 0)) + name[i:]); n.Role != filename.Unknown && n.Role != filename.Data {
			return true
		}
	}
	return false
}

// isLog recognizes the same logs as 'jlq serve', except that it follows a symbolic link and includes damaged topics.
func (*files) isLog(at store.Location) (log, file bool, err error) {
	info, err := at.FS().Stat(at.Path())
	switch {
	case err != nil:
		return false, false, err
	case info.Mode.IsDir():
		names, err := at.List()
		return slices.ContainsFunc(names, func(name string) bool {
			n := filename.Classify(name)
			return n.IsSegment() || n.Kind == filename.PartitionMeta || n.Kind == filename.TopicMeta || name == filename.TopicLock || name == filename.Catalog
		}), false, err
	case foreign.LinesName(at.Path()):
		return true, true, nil
	case !info.Mode.IsRegular() || filepath.Ext(at.Path()) != ".log":
		return false, true, nil
	}
	f, _, err := vfs.OpenRegular(at.FS(), at.Path())
	if err != nil {
		return false, true, err
	}
	defer f.Close() // it was only read
	start, err := io.ReadAll(io.NewSectionReader(f, 0, 512))
	start = bytes.TrimSpace(jsonl.SkipBOM(start))
	return len(start) == 0 || start[0] == '{', true, err
}

func (*objects) isLog(at store.Location) (log, file bool, err error) {
	log, err = exists(at)
	return log, false, err
}

// holdsLogs reports whether e is a cluster, or a directory or bucket prefix that contains logs and is not itself a log.
func (e endpoint) holdsLogs() bool {
	dir, ok := e.backend.(listing)
	if !ok {
		return e.Name() == ""
	}
	if log, _, err := dir.isLog(e.Location); log || err != nil {
		return false // opening the log reports the error
	}
	names, _ := e.List() // what cannot be listed, such as a file, holds no logs
	return slices.ContainsFunc(names, func(name string) bool {
		log, _, _ := dir.isLog(e.Join(name))
		return log
	})
}

// sameDir reports whether a and b are known to be the same directory, prefix or cluster.
func sameDir(a, b store.Location) bool {
	x, errA := a.FS().Stat(a.Path()) // this fails for a URL, which only its text identifies
	y, errB := b.FS().Stat(b.Path())
	return a.Path() == b.Path() || errA == nil && errB == nil && x.Same(y)
}

// checkDirs refuses the source and the destination of a job with Options.All if either is a single log, or if they are
// the same.
func (j *job) checkDirs() error {
	if err := j.checkGroupsOption(); err != nil {
		return err
	}
	for _, e := range []endpoint{j.from, j.to} {
		single := e.Name() != ""
		if dir, ok := e.backend.(listing); ok {
			log, file, err := dir.isLog(e.Location)
			if err != nil && (!errors.Is(err, fs.ErrNotExist) || e.Path() == j.from.Path()) { // only the source must exist
				return err
			}
			single = log || file
		}
		if single {
			return fmt.Errorf("%s: %w: it does not hold several logs; omit --all to copy one log", e, fs.ErrInvalid)
		}
	}
	if sameDir(j.from.Location, j.to.Location) {
		return fmt.Errorf("%w: %s and %s are the same; specify another destination", fs.ErrInvalid, j.from, j.to)
	}
	return nil
}
