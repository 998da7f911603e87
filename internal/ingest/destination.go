package ingest

import (
	"fmt"
	"math"
	"os"
	"path/filepath"

	"example.com/jlq/internal/segment"
	"example.com/jlq/internal/vfs"
	"example.com/jlq/partition"
)

// Reopen opens an existing partition directory for writing. It takes the sync mode,
// validation and record limit from the last writer instead of opts, so that a roll
// or trim does not change the guarantees recorded in partition.json. It ignores the
// stored settings, so nothing is dropped or compressed in the background.
func Reopen(path string, opts partition.Options) (*partition.Partition, error) {
	place, err := segment.Locate(vfs.OS, path)
	if err != nil {
		return nil, err
	}
	if place.Bare {
		return nil, fmt.Errorf("%s: %w", path, partition.ErrNoSegments)
	}
	meta, known, err := segment.ReadMeta(vfs.OS, path)
	if err != nil {
		return nil, err
	}
	if known {
		opts.MaxRecordBytes = int(min(meta.Batch-1, math.MaxInt))
		if opts.Sync, err = partition.ParseSync(meta.Sync); err != nil {
			return nil, err
		}
		if opts.Validate, err = partition.ParseValidate(meta.Validate); err != nil {
			return nil, err
		}
	}
	opts.Override = partition.AllSettings
	return partition.Open(path, &opts)
}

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
		inside := is(filepath.Join(p.Path(), segment.MetaName))
		for _, pair := range p.Log().Files() {
			inside = inside || is(pair.Records) || is(pair.Index)
		}
		if inside {
			return fmt.Errorf("%s: the file is part of the destination log; use a file outside it", name)
		}
	}
	return nil
}
