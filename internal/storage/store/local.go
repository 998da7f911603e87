package store

import (
	"math"

	"example.com/jlq/internal/base/vfs"
)

// local is the backend for the files of this machine. Its names are paths.
type local struct{ fs vfs.FS }

func (local) Capabilities() Capability { return Segments | Positions | Signing | Retention }

func (local) MaxBytes() int { return math.MaxInt }

func (b local) Stat(name string) (Info, error) {
	info, err := b.fs.Stat(name)
	return Info{Dir: info.Mode.IsDir(), Size: info.Size, ModTime: info.ModTime, Version: info.Ino}, err
}

func (b local) Read(name string, limit int64) ([]byte, error) { return vfs.ReadFile(b.fs, name, limit) }

func (b local) List(dir string) ([]string, error) { return b.fs.List(dir) }
