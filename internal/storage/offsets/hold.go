package offsets

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"sync/atomic"

	"example.com/jlq/internal/base/vfs"
)

// Hold records that a group still needs the records from offset Next on.
type Hold struct {
	Group string
	Next  uint64
}

// Holds returns the holds of all groups on a partition, for a caller that is
// about to trim it. It blocks commits and resets until release is called. If no
// group was ever registered, it takes no lock. release is never nil. The log must have
// [store.Segments].
func Holds(p Place, partition int) (holds []Hold, release func() error, err error) {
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
	holds, err = Peek(p, partition)
	if err != nil {
		return nil, release, errors.Join(err, lock.Close())
	}
	return holds, lock.Close, nil
}

// lastPeek is the offsets file that Peek parsed last. The partitions of a topic share
// one file, so parsing it for each would make trimming quadratic. The entry is keyed
// by content and therefore never stale.
var lastPeek atomic.Pointer[state]

// Peek is like [Holds] but takes no lock, so the result may be stale.
func Peek(p Place, partition int) ([]Hold, error) {
	data, err := vfs.ReadFile(p.Dir.FS(), p.File, maxFileBytes)
	if err == nil {
		if last := lastPeek.Load(); last != nil && bytes.Equal(last.data, data) {
			return last.file.Holds(p.Key(partition)), nil
		}
		if f, err := decode(data); err == nil {
			lastPeek.Store(&state{file: f, data: data})
			return f.Holds(p.Key(partition)), nil
		}
	} else if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, vfs.ErrTooLarge) {
		return nil, err
	}
	f, _, err := Read(p) // handles a missing or damaged file
	if err != nil {
		return nil, err
	}
	return f.Holds(p.Key(partition)), nil
}

// Holds returns the hold of each group on the partition with that key.
func (f *File) Holds(key string) (holds []Hold) {
	for _, group := range slices.Sorted(maps.Keys(f.Groups)) {
		// A registered group without an entry has consumed nothing.
		e := f.Groups[group][key]
		holds = append(holds, Hold{Group: group, Next: e.Next})
	}
	return holds
}
