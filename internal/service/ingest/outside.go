package ingest

import (
	"fmt"
	"os"
	"path/filepath"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/partition"
)

// CheckOutside returns an error if f, opened as name, is a file of one of logs.
// Appending a log to itself would never end, and other output would corrupt it.
func CheckOutside(logs []*partition.Partition, name string, f *os.File) error {
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return err
	}
	is := func(path string) bool {
		other, err := os.Stat(path)
		return err == nil && os.SameFile(other, info)
	}
	// A file with one link is in one directory. Knowing which saves a stat of every segment.
	var home os.FileInfo
	if links, err := vfs.OS.Stat(name); err == nil && links.Links == 1 && is(name) {
		if path, err := filepath.EvalSymlinks(name); err == nil {
			home, _ = os.Stat(filepath.Dir(path)) // nil selects the full comparison
		}
	}
	for _, p := range logs {
		if dir, err := os.Stat(p.Path()); err == nil && dir.IsDir() && home != nil && !os.SameFile(dir, home) {
			continue
		}
		inside := is(filepath.Join(p.Path(), filename.Partition))
		for _, pair := range private.Of(p.Log()).Files() {
			inside = inside || is(pair.Records) || is(pair.Index) || is(pair.Compressed())
		}
		// The name identifies compressed segments and audit files.
		inside = inside || filename.Classify(info.Name()).Reserved() && is(filepath.Join(p.Path(), info.Name()))
		if inside {
			return fmt.Errorf("%s: the file is part of the destination log; use a file outside it", name)
		}
	}
	return nil
}
