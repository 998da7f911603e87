package vfs_test

import (
	"io/fs"
	"os"
	"runtime"
	"testing"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
)

// onWindows are the answers that it may give where they are not those of
// the others. Nothing in jlq tells these apart.
var onWindows = func() map[string][]string {
	if runtime.GOOS != "windows" {
		return nil
	}
	const refused, absent = "permission denied", "file does not exist"
	return map[string][]string{
		"create in a file":               {absent},
		"cut what is only read":          {refused},
		"write what is only read":        {refused},
		"read what is only written":      {refused},
		"rename a directory over a file": {absent, refused, "ok"},
		"rename a directory into itself": {refused},
		"list a file":                    {absent},
		"sync a file as a directory":     {absent},
	}
}()

// posixNames are the tests in which the name of an open file is taken away
// or given to another.
var posixNames = map[string]bool{
	"a removed file is still read":     true,
	"rename over a file":               true,
	"lock what replaced a locked file": true,
}

// permOf is what becomes of permissions: Windows knows only those of the owner
// to write, and the in-memory file system is the same everywhere.
func permOf(fsys vfs.FS, perm fs.FileMode) fs.FileMode {
	if _, mem := fsys.(*vfstest.Mem); mem || runtime.GOOS != "windows" {
		return perm
	}
	if perm.IsDir() {
		return perm | 0o777
	}
	return perm | 0o666
}

// linkOrSkip creates a symbolic link, or skips the test on a system that cannot. Windows needs
// a privilege for it, and Wine 8 reports a success without creating the link.
func linkOrSkip(t *testing.T, target, link string) {
	err := os.Symlink(target, link)
	if err == nil {
		_, err = os.Readlink(link)
	}
	if err != nil {
		t.Skip("no symbolic links here:", err)
	}
}
