//go:build !linux

package workload

import (
	"errors"
	"io/fs"
)

// Evict fails with an error that matches [errors.ErrUnsupported]. Only on Linux does jlq evict a file from the page cache.
func Evict(path string) error {
	return &fs.PathError{Op: "evict", Path: path, Err: errors.ErrUnsupported}
}

func evictAndProbe(path string) (cached, size int64, err error) { return 0, 0, Evict(path) }
