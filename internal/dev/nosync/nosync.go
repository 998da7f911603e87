// Package nosync provides the real file system without its syncs, for tests that need real files.
//
// A sync takes 5 to 20 ms on a Mac, and a test that never loses power cannot tell whether it happened.
// To test what survives a crash, use package vfstest.
package nosync

import (
	"io/fs"
	"os"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/dev/testplan"
)

// FS is [vfs.OS], except that it makes nothing durable. It suits the code that builds a fixture.
//
// The product does not recognize FS as the operating system. With it, followers poll, writers do not watch for
// editors, relative paths follow the working directory, and new files do not take the owner of their log.
var FS = newFS()

func newFS() vfs.FS {
	s := fileSystem{vfs.OS, vfs.OS.(vfs.Networker), vfs.OS.(vfs.Gauge)}
	if mapper, ok := vfs.OS.(vfs.Mapper); ok {
		return mappingFileSystem{s, mapper}
	}
	return s
}

// BelowCI returns [FS] at the default level, and [vfs.OS] at higher levels and under the race detector.
// It suits the code under test, which every commit then still runs as users do.
func BelowCI() vfs.FS {
	if testplan.Race || testplan.Runs(testplan.CI) {
		return vfs.OS
	}
	return FS
}

type fileSystem struct {
	vfs.FS
	vfs.Networker
	vfs.Gauge
}

type mappingFileSystem struct {
	fileSystem
	vfs.Mapper
}

func (s fileSystem) Open(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := s.FS.Open(name, flag, perm)
	if err != nil {
		return nil, err
	}
	if labeler, ok := f.(vfs.Labeler); ok {
		return labeledFile{file{f}, labeler}, nil
	}
	return file{f}, nil
}

// SyncDir still fails if the directory is missing.
func (s fileSystem) SyncDir(dir string) error {
	_, err := s.Stat(dir)
	return err
}

type file struct{ vfs.File }

// Sync still fails if the file is closed.
func (f file) Sync() error {
	_, err := f.Stat()
	return err
}

func (f file) SyncModTime(t time.Time) error { return os.Chtimes(f.Name(), t, t) }

// labeledFile keeps the labels of a real file, so that a fixture has the same metadata as any other log.
type labeledFile struct {
	file
	vfs.Labeler
}
