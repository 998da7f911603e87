package vfs

import (
	"errors"
	"io/fs"
	"time"
)

// TimestampTick bounds the granularity of file times. A file that changed more recently than
// this can change again without getting a new time. Tests lower it.
var TimestampTick = 2 * time.Second

// Stamp answers whether a file has changed, without reading it. Take the stamp before reading
// the file. The zero Stamp describes a missing file.
//
// Stamps that are not [Stamp.Recent] may also be compared with ==, or printed into a hash.
type Stamp struct {
	dev, ino          uint64
	size              int64
	modified, changed int64
	recent            bool
}

// Stamp returns the stamp of a file that has just been examined.
func (i Info) Stamp() Stamp {
	recent := time.Since(i.ChangeTime) < TimestampTick
	return Stamp{i.Dev, i.Ino, i.Size, i.ModTime.UnixNano(), i.ChangeTime.UnixNano(), recent}
}

// StampFile returns the stamp of the named file or directory, which may be missing.
func StampFile(fsys FS, name string) (Stamp, error) {
	info, err := fsys.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return Stamp{}, nil
	} else if err != nil {
		return Stamp{}, err
	}
	return info.Stamp(), nil
}

// Recent reports whether the stamp was taken within [TimestampTick] of a change, so that it may miss the next one.
func (s Stamp) Recent() bool { return s.recent }

// Change says what happened to a file between two stamps.
type Change uint8

const (
	// Replaced means that the file is another one, or has changed without growing. A change of
	// its name or permissions looks like an edit whose time was set back, so it counts too.
	Replaced Change = iota
	// Grown means that the same file is longer. Only its content can show that it was not rewritten.
	Grown
	// TooRecent means that no change shows, but the earlier stamp is [Stamp.Recent].
	TooRecent
	// Unchanged means that the file has the same content, or is still missing.
	Unchanged
)

// Compare returns what has happened between s and a later stamp.
func (s Stamp) Compare(now Stamp) Change {
	switch {
	case s.dev != now.dev || s.ino != now.ino || s.size > now.size:
		return Replaced
	case s.size < now.size:
		return Grown
	case s.modified != now.modified || s.changed != now.changed:
		return Replaced
	case s.recent:
		return TooRecent
	}
	return Unchanged
}
