package erase

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
)

// miss reports a place that the erasure does not reach.
func (j *job) miss(kind, name string) {
	if u := (Unreached{kind, name}); !slices.Contains(j.unreached, u) {
		j.unreached = append(j.unreached, u)
	}
}

// scrubFiles handles the files beside the segments of the partition and of its dead letters.
func (p *part) scrubFiles(ctx context.Context) error {
	dead, err := p.deadDirs()
	if err != nil {
		return err
	}
	stored, err := erasure.Load(p.location())
	if err != nil {
		return err
	}
	// Earlier erasures count too, because this call may repeat one that was interrupted before its report. The list
	// can be large, and only a log with quarantine files needs it.
	erased := sync.OnceValue(func() *erasure.List {
		return erasure.NewList(append(stored.Entries(), p.entry, erasure.Entry{Records: p.trimmed.offsets})...)
	})
	files, err := p.sortFiles(p.Path, false, erased)
	if err != nil {
		return err
	}
	for _, dir := range dead {
		if err := p.recoverTail(dir, nil); err != nil && !errors.Is(err, partition.ErrNotLog) {
			return err
		}
		more, err := p.sortFiles(dir, true, erased)
		if err != nil {
			return err
		}
		files = append(files, more...)
	}
	if len(files) == 0 {
		return nil
	}
	return p.scrubQuarantines(ctx, files, stored, erased())
}

// deadDirs returns the directories in which groups keep dead letters of the partition. It reports stray files among them.
func (p *part) deadDirs() (dirs []string, err error) {
	groups, err := p.paths.Dead.List()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, name := range groups {
		dir := p.paths.DeadDir(name, p.Number)
		if _, err := dir.Stat(); offsets.CheckName(name) != nil || errors.Is(err, syscall.ENOTDIR) {
			p.miss(KindUnknownFile, p.paths.Dead.Join(name).Path())
		} else if !errors.Is(err, fs.ErrNotExist) {
			dirs = append(dirs, dir.Path())
		}
	}
	return dirs, nil
}

// sortFiles returns the quarantine files in dir that can be edited. It removes or reports the other files there that
// may hold erased bytes. dead says that dir holds dead letters, and erased lists this erasure and all earlier ones.
func (p *part) sortFiles(dir string, dead bool, erased func() *erasure.List) (files []quarantine, err error) {
	names, err := p.fs.List(dir)
	if err != nil {
		return nil, err
	}
	meta, _, err := segment.ReadMeta(p.fs, dir)
	if err != nil {
		return nil, err
	}
	for i, name := range names {
		path := filepath.Join(dir, name)
		n := filename.Classify(name)
		concerns := func(list *erasure.List) bool {
			if dead { // A dead letter can hold a record of any segment.
				return list.Changes(0, math.MaxUint64)
			}
			return list.Changes(n.Base, nextBase(names[i:], n.Base))
		}
		switch {
		case !filename.InLog(name):
			p.miss(KindUnknownFile, path)
		case (n.Kind == filename.Records || n.Kind == filename.Compressed) && n.Base < meta.Start:
			p.miss(KindTrimmedSegment, path)
		case n.Kind == filename.Compressed:
			// If the segment also has an uncompressed file, the search has read only that one.
			err = segment.Set{FS: p.fs}.CompareForms(segment.PairAt(dir, n.Base))
			if errors.Is(err, segment.ErrCopiesDiffer) || errors.Is(err, fs.ErrPermission) {
				p.miss(KindUnknownFile, path)
				err = nil
			}
		case n.Kind == filename.Conversion:
			err = p.removeLeftover(path)
		case n.Kind == filename.Evidence && n.Base < meta.Start:
			// An earlier release has trimmed the segment. The checksums could confirm a guess of a trimmed record.
			err = p.remove(path)
		case n.Kind != filename.Quarantine:
		case !strings.Contains(name, filename.BadExt):
			info, err := p.fs.Lstat(path)
			if err != nil {
				return nil, err
			}
			q := newQuarantine(path, n.Base, dead)
			q.size = info.Size
			q.concerned = concerns(erased()) || (p.trimmed.unknown || p.Where != nil) && n.Base < p.trimmed.start
			files = append(files, q)
		case concerns(erasure.NewList(p.entry)):
			err = p.remove(path)
		case concerns(erased()), len(p.ranges) == 0: // it may hold records that the segment has lost
			p.miss(KindQuarantine, path)
		}
		if err != nil {
			return nil, err
		}
	}
	if p.Execute { // an interrupted call may have removed a file too
		err = p.fs.SyncDir(dir)
	}
	return files, err
}

// nextBase returns the first base offset after base among the sorted names of files.
func nextBase(names []string, base uint64) uint64 {
	for _, name := range names {
		if n := filename.Classify(name); n.IsSegment() && n.Base > base {
			return n.Base
		}
	}
	return math.MaxUint64
}

// removeLeftover removes the output of a conversion, unless that is still running.
func (p *part) removeLeftover(path string) (err error) {
	var locks segment.Locks
	defer func() { err = errors.Join(err, locks.Release()) }()
	stem := strings.TrimSuffix(path, filename.TempExt)
	for _, name := range []string{stem + filename.RecordsExt, stem + filename.CompressedExt, path} {
		if !p.Execute {
			break // a dry run takes no lock
		}
		err := locks.Take(p.fs, name)
		if errors.Is(err, vfs.ErrLocked) || errors.Is(err, segment.ErrReplaced) {
			return nil // the erasure of that segment waits for the conversion
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return p.remove(path)
}

func (p *part) remove(path string) error {
	if p.Execute {
		if err := p.fs.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	p.Removed = append(p.Removed, path)
	return nil
}

// findTopicStrays reports the unknown files in the directory of a topic.
func (j *job) findTopicStrays() error {
	if j.paths.Topic == "" {
		return nil
	}
	names, err := j.paths.Dir.List()
	for _, name := range names {
		n, numbered := offsets.ParsePartition(name)
		member := numbered && n < j.paths.Partitions && !slices.Contains(j.paths.Deleted, n)
		if !member && !filename.InLog(name) {
			j.miss(KindUnknownFile, j.paths.Dir.Join(name).Path())
		}
	}
	return err
}

// findGroupNames reports the offsets file if the name of a group has the text. The name of a deleted group stays in the
// previous version of that file, which is therefore replaced.
func (j *job) findGroupNames() error {
	if j.Text == "" {
		return nil
	}
	file, _, err := offsets.Read(j.paths)
	if err != nil {
		return err
	}
	for name := range file.Groups {
		if mentions(name, j.Text) && !strings.HasPrefix(name, mirrorPrefix) {
			j.miss(KindGroup, j.paths.File)
			j.incomplete = j.incomplete || j.Execute
			return nil
		}
	}
	if !j.Execute {
		return nil
	}
	previous, err := vfs.ReadFile(j.fs, j.paths.Prev(), math.MaxInt32)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil || !mentions(string(previous), j.Text) {
		return err
	}
	return offsets.Settle(j.paths)
}

// mirrorPrefix begins the name of the group that a mirror registers. The rest of that name is a hash.
const mirrorPrefix = "mirror-"

// findMirrors reports the mirrors that have registered a consumer group.
func (j *job) findMirrors() error {
	file, _, err := offsets.Read(j.paths)
	for _, name := range slices.Sorted(maps.Keys(file.Groups)) {
		if strings.HasPrefix(name, mirrorPrefix) {
			j.miss(KindMirror, name)
		}
	}
	return err
}
