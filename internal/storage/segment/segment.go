// Package segment is the mechanism beneath reader, writer and partition: the
// pair of files, how a log's files are found, what partition.json promises,
// how a pair is appended to and recovered, and what a writer shares with the
// readers of its own process. It decides nothing about policy.
//
// # Files
//
// A partition is a directory:
//
//	partition.json                 what was promised, see [Meta]
//	00000000000000000000.jsonl     records, one JSON value a line
//	00000000000000000000.index     big-endian uint64 positions, see package index
//	00000000000000000000.crc       optional checksums, see package checksum
//	00000000000000000000.hashes    leaf hashes of an audit log, see package merkle
//	00000000000000000000.search    optional search index, see package skipindex
//
// The 20 digits are the segment's base offset. A partition that was rolled
// has one pair for each segment; the last is active, the others sealed. A sealed
// segment may have a .jsonl.zst file in place of its .jsonl file, see package seekable.
//
// A bare file is any other JSON-lines file: one segment with base 0, whose
// index, if there is one, lies beside it under its full name plus ".index".
package segment

import (
	"errors"
	"io/fs"
	"math"
	"path/filepath"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
)

// MaxOffset bounds the offsets that files may name. No log comes near it, and
// records that are counted from there do not wrap around.
const MaxOffset = math.MaxInt64

// Pair names the two files of one segment.
type Pair struct {
	Base    uint64
	Records string
	Index   string
}

// PairAt names the segment of the partition directory dir that begins at
// base.
func PairAt(dir string, base uint64) Pair {
	return pairOf(stemOf(dir), base)
}

// BarePair names the two files of a bare file.
func BarePair(records string) Pair {
	return Pair{Records: records, Index: index.Path(records)}
}

// OwnedByPartition reports whether the file at path belongs to a partition. A plain log
// may have the name of an audit file, so those names count only beside partition.json.
func OwnedByPartition(fsys vfs.FS, path string) bool {
	if name := filename.Classify(filepath.Base(path)); name.Owner != filename.OfAudit || !name.Reserved() {
		return name.Reserved()
	}
	_, err := fsys.Lstat(filepath.Join(filepath.Dir(path), filename.Partition))
	return !errors.Is(err, fs.ErrNotExist)
}

// Hashes returns the path of the leaf hashes of an audit log's segment.
func (p Pair) Hashes() string { return p.stem() + filename.HashesExt }
