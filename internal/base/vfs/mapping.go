//go:build linux || darwin

package vfs

import (
	"errors"
	"io/fs"
	"runtime"

	"golang.org/x/exp/mmap"
)

// mapTries limits the retries while a file is being replaced.
const mapTries = 4

var errReplaced = errors.New("file was replaced while it was being mapped")

var _ Mapper = osFS{}

// mapping is a mapped file. r is never closed. Its finalizer unmaps the file, which cannot happen
// while a read keeps the mapping reachable.
type mapping struct {
	r    *mmap.ReaderAt
	name string
	info Info
}

// Map implements [Mapper]. Package mmap opens by name, so the result is accepted only if the name
// refers to the same file before and after.
func (o osFS) Map(name string) (Mapping, error) {
	for range mapTries {
		before, err := o.Stat(name)
		if err != nil {
			return nil, withOp(err, "map")
		}
		if !before.Mode.IsRegular() {
			return nil, &fs.PathError{Op: "map", Path: name, Err: ErrNotRegular}
		}
		path := o.wd.reach(name)
		r, err := mmap.Open(path)
		if err != nil {
			if pe, ok := errors.AsType[*fs.PathError](err); ok {
				err = pe.Err
			}
			return nil, &fs.PathError{Op: "map", Path: name, Err: err}
		}
		after, err := OS.Stat(path)
		if err == nil && after.Same(before) {
			return &mapping{r, name, after}, nil
		}
		r.Close()
	}
	return nil, &fs.PathError{Op: "map", Path: name, Err: errReplaced}
}

// ReadAt implements [Mapping].
func (m *mapping) ReadAt(p []byte, off int64) (n int, err error) {
	var fault bool
	n, err = m.guardedCopy(p, off, &fault)
	if fault {
		return 0, &fs.PathError{Op: "read", Path: m.name, Err: ErrMapFault}
	}
	return n, err
}

func (m *mapping) guardedCopy(p []byte, off int64, fault *bool) (int, error) {
	defer Unguard(Guard(), fault)
	return m.Copy(p, off)
}

// Copy implements [Mapping].
func (m *mapping) Copy(p []byte, off int64) (int, error) {
	n, err := m.r.ReadAt(p, off)
	runtime.KeepAlive(m) // otherwise the finalizer could unmap during the copy
	return n, err
}

// At implements [Mapping].
func (m *mapping) At(off int64) byte {
	b := m.r.At(int(off))
	runtime.KeepAlive(m)
	return b
}

func (m *mapping) Len() int64 { return int64(m.r.Len()) }

func (m *mapping) Info() Info { return m.info }
