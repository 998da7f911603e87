package offsets

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"sync/atomic"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/position"
)

// Hold records that a group still needs the records from offset Next on.
type Hold struct {
	Group string
	Next  uint64
	Log   position.ID // the ID of the log to which Next refers; "" if unknown
	Check string      // the short hash of the record before Next; "" if unknown
}

// From returns the first offset that the group still needs. resume compares the group's position with the log.
// If the log was replaced or restored since the commit, the group needs all of it.
func (h Hold) From(resume func(context.Context, position.Position) (position.Result, error)) (uint64, error) {
	if h.Next == 0 || h.Log == "" && h.Check == "" {
		return h.Next, nil
	}
	result, err := resume(context.Background(), position.Position{Log: h.Log, Offset: h.Next, Check: h.Check})
	if result.Diverged() {
		return min(h.Next, result.Now.Start), err
	}
	return h.Next, err
}

// Holds returns the offset from which each group still needs the records of a partition, for a caller that is about to
// trim it. It blocks commits and resets until release is called. If no group was ever registered, it takes no lock.
// release is never nil. The log must have [store.Segments].
func Holds(p Paths, partition int) (holds []Hold, release func() error, err error) {
	release = func() error { return nil }
	for _, path := range []string{p.File, p.Prev(), p.Groups.Path()} {
		if _, err = p.Dir.FS().Lstat(path); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, release, nil
	} else if err != nil {
		return nil, release, err
	}
	lock, err := takeLock(p.inherit(), p, 0)
	if err != nil {
		return nil, release, err
	}
	if err = settleJournal(p); err == nil {
		holds, err = Peek(p, partition)
	}
	if err != nil {
		return nil, release, errors.Join(err, lock.Close())
	}
	return holds, lock.Close, nil
}

// settleJournal moves the journal's commits into offsets.json before a trim relies on them. Otherwise a power
// loss, or a reader that ignores the journal, could move a group back to trimmed records. The caller holds the
// lock of offsets.json.
func settleJournal(p Paths) error {
	fsys := p.inherit()
	if _, err := fsys.Lstat(p.Journal()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	s, err := load(fsys, p)
	if err != nil || s.fallback != nil || s.data == nil { // A damaged or missing file is left for the next commit to replace.
		return err
	}
	// A full disk must not stop the trim that would free space. If offsets.json cannot be written, make the commits
	// durable in the journal instead.
	if err = save(fsys, p, &s, 0); vfs.IsDiskFull(err) {
		return syncJournal(fsys, p)
	}
	return err
}

// lastPeek caches the offsets file that Peek parsed last. The partitions of a topic share one file, so parsing it for
// each would make trimming quadratic. The cache is used only if the file's bytes are the same, so it is never stale.
var lastPeek atomic.Pointer[state]

// Peek returns the offset from which each group needs the records of a partition. It takes no lock, so the
// result may be stale.
func Peek(p Paths, partition int) (_ []Hold, err error) {
	var journal journalFile
	if _, local := p.protocol.(lockAndRename); local {
		if journal, err = readJournal(p.Dir.FS(), p); err != nil {
			return nil, err
		}
	}
	data, err := p.Dir.Join(filepath.Base(p.File)).Read(maxFileBytes)
	if err == nil {
		if last := lastPeek.Load(); last != nil && bytes.Equal(last.data, data) {
			return last.holds(journal, p.Key(partition)), nil
		}
		if f, err := decode(data); err == nil {
			s := &state{file: f, data: data}
			lastPeek.Store(s)
			return s.holds(journal, p.Key(partition)), nil
		}
	} else if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, vfs.ErrTooLarge) {
		return nil, err
	}
	f, _, err := Read(p) // Read falls back to the previous version of a missing or damaged file.
	if err != nil {
		return nil, err
	}
	return f.Holds(p.Key(partition)), nil
}

// holds returns the offset from which each group needs the partition with that key, with the journal's commits applied.
// It does not change s.
func (s *state) holds(journal journalFile, key string) []Hold {
	var part File
	for group, entries := range s.file.Groups {
		part.Set(group, key, entries[key])
	}
	journal.replay(s.data, &part)
	return part.Holds(key)
}

// ErrNewHold reports that a group was registered or moved back while a trim was planned.
var ErrNewHold = errors.New("a consumer group needs records that the trim would drop")

// Announce records that the partition at p, which ends at offset next, is about to be trimmed to offset start.
// It protects groups from the trim in a backend that has compare-and-swap instead of file locks. known holds
// the offset of each group when the trim was planned. If a group now needs other records below start, Announce
// changes nothing and returns [ErrNewHold].
//
// Every later update of the offsets file sees the announcement in [File.Trims], so it can avoid the offsets below
// start. An announcement does not prove that the records are gone.
func Announce(p Paths, start, next uint64, known map[string]uint64) error {
	key := p.Key(p.Partition)
	check := func(f *File) error {
		for _, h := range f.Holds(key) {
			if planned, ok := known[h.Group]; h.Next < start && (!ok || h.Next < planned) {
				return ErrNewHold
			}
		}
		return nil
	}
	_, err := Update(p, 0, func(f *File) error {
		if err := check(f); err != nil {
			return err
		}
		if f.Trims == nil {
			f.Trims = map[string]uint64{}
		}
		// Keep a higher offset, which a concurrent trim has announced. But replace one that is past the end of the log,
		// because it belongs to an earlier log of the same name.
		if old := f.Trims[key]; old < start || old > next {
			f.Trims[key] = start
		}
		return nil
	})
	if err == nil || errors.Is(err, ErrNewHold) {
		return err
	}
	// The announcement could not be stored, but full storage must not stop the trim that would free space. So only check
	// that no group needs the records now. A group that is moved back during this trim is not protected, and reports the
	// records that it has lost.
	f, _, err := Read(p)
	if err != nil {
		return err
	}
	return check(&f)
}

// Holds returns the offset from which each group still needs the records of a partition. key names the partition, as in
// "orders-1".
func (f *File) Holds(key string) (holds []Hold) {
	for _, group := range slices.Sorted(maps.Keys(f.Groups)) {
		// A registered group without an entry has consumed nothing.
		e := f.Groups[group][key]
		holds = append(holds, Hold{Group: group, Next: e.Next, Log: e.Log, Check: e.Check})
	}
	return holds
}
