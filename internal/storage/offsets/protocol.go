package offsets

import (
	"errors"
	"fmt"
	"io/fs"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/store"
)

// protocol reads and replaces the offsets file in a way that is safe against concurrent updates. There is one
// for local files, and one for backends with compare-and-swap.
type protocol interface {
	read(p Paths) (File, *Fallback, error)
	update(p Paths, perm fs.FileMode, change func(*File) error) (*Fallback, error)
	settle(p Paths) error
}

// Read reads the offsets file without locking or writing. If the file never
// existed, the result has no groups. The [Fallback] is non-nil if the previous
// version was used. Errors name the file, and match [ErrDamaged] if both
// versions are unusable.
func Read(p Paths) (File, *Fallback, error) { return p.protocol.read(p) }

// Update applies change to the offsets file, durably and under its lock. If
// change returns an error, Update returns it and writes nothing. An unchanged
// file is not rewritten, and an empty one is not created. New files get the
// permission perm, or that of the log if perm is 0.
//
// After any other error the file holds the old version, with one exception. If the
// directory sync or a later step failed, it holds the new version, which a power loss may
// revert. On a backend that uses compare-and-swap instead of a lock, change may be called again, even on its own
// result, and after an error the file may hold either version.
func Update(p Paths, perm fs.FileMode, change func(*File) error) (*Fallback, error) {
	return p.protocol.update(p, perm, change)
}

// Shrink is like [Update], for a change that must succeed so that retention can free space. If the disk is full and no
// spare file is free, it removes the previous version of offsets.json for its block. A crash can then leave offsets.json
// without that fallback until the next update.
func Shrink(p Paths, perm fs.FileMode, change func(*File) error) error {
	fallback, err := Update(p, perm, change)
	if !vfs.IsDiskFull(err) || fallback != nil || !p.Dir.Can(store.Segments) {
		return err
	}
	if removeErr := p.Dir.FS().Remove(p.Prev()); removeErr != nil {
		return errors.Join(err, unlessOptional(removeErr))
	}
	_, err = Update(p, perm, change)
	return err
}

// Settle copies offsets.json over its previous version, offsets.json.prev. A group member calls it after its last commit,
// so that later damage to offsets.json does not lose that commit. It changes nothing if offsets.json is unusable.
func Settle(p Paths) error { return p.protocol.settle(p) }

// lockAndRename is the protocol for local files. An update takes a file lock, renames a new version over
// offsets.json, and keeps the previous version as a fallback.
type lockAndRename struct{}

// compareAndSwap is the protocol for a backend that itself updates a small file atomically. It takes no lock, and keeps
// no previous version of the offsets file.
type compareAndSwap struct{}

func (compareAndSwap) settle(Paths) error { return nil }

func (compareAndSwap) read(p Paths) (File, *Fallback, error) {
	file := p.Dir.Join(filename.Offsets)
	data, err := file.Read(maxFileBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return File{}, nil, err
	}
	f, err := decodeOnlyVersion(data)
	return f, nil, file.Error("read", err)
}

func (compareAndSwap) update(p Paths, perm fs.FileMode, change func(*File) error) (*Fallback, error) {
	file := p.Dir.Join(filename.Offsets)
	limit := file.MaxBytes()
	errEmpty := errors.New("nothing to store")
	err := file.Update(perm, func(old []byte) ([]byte, error) {
		// Before creating the file, check that the log still exists. Otherwise a later log of the same name would inherit
		// the groups.
		if old == nil {
			if _, err := p.Dir.Stat(); err != nil {
				return nil, err
			}
		}
		f, err := decodeOnlyVersion(old)
		if err != nil {
			return nil, file.Error("read", err)
		}
		if err := change(&f); err != nil {
			return nil, err
		}
		// Create no file without entries. It could hide that the real file was lost, and a mirror would then see a log
		// without groups.
		if old == nil && f.empty() {
			return nil, errEmpty
		}
		// Discard the entries' Progress fields until the file fits, so that they never make a commit fail. Each
		// acknowledged range or nack count in them is a pair of numbers, which takes up to 42 bytes.
		for pairs := maxFilePairs; ; pairs = min(pairs/2, limit/42) {
			f.limitProgress(pairs)
			if data, err := encode(&f); err != nil || len(data) <= limit || pairs == 0 {
				return data, err
			}
		}
	})
	if err == errEmpty {
		err = nil
	}
	return nil, err
}

// decodeOnlyVersion decodes a file that has no fallback. data is nil if it does not exist.
func decodeOnlyVersion(data []byte) (File, error) {
	if data == nil {
		return emptyFile(), nil
	}
	f, err := decode(data)
	if err != nil && !errors.Is(err, ErrNewerFormat) {
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return f, err
}
