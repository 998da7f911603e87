// Package segment implements the files beneath reader, writer and partition. It finds a log's
// segments, appends to them, recovers them after a crash, and shares a writer's recent
// records with readers in the same process. Its callers decide policy.
//
// # Files
//
// A partition is a directory:
//
//	partition.json                 modes and durable watermark, see [Meta]
//	00000000000000000000.jsonl     records, one JSON value a line
//	00000000000000000000.index     big-endian uint64 positions, see package index
//	00000000000000000000.crc       optional checksums, see package checksum
//	00000000000000000000.hashes    leaf hashes of an audit log, see package merkle
//	00000000000000000000.search    optional search index, see package skipindex
//
// The 20 digits are the segment's base offset. The last segment is active, and the others are
// sealed. A sealed segment may have a .jsonl.zst file in place of its .jsonl file; see
// package seekable. Package filename lists all names.
//
// A plain file is any other JSON-lines file. It is one segment
// with base 0, and its optional index is beside it; see [index.Path].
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

// MaxOffset is the largest offset that a file may name. It leaves room to count records from
// there without overflow.
const MaxOffset = math.MaxInt64

// Pair names the two files of one segment.
type Pair struct {
	Base    uint64
	Records string
	Index   string
}

// PairAt returns the paths of the segment with the given base in the partition dir.
func PairAt(dir string, base uint64) Pair {
	return pairOf(stemOf(dir), base)
}

// PlainPair returns the paths of a plain file and its index.
func PlainPair(records string) Pair {
	return Pair{Records: records, Index: index.Path(records)}
}

// OwnedByPartition reports whether the file at path belongs to a partition. A user's plain file may be named like one
// of an audit log's files, so those names count only beside partition.json.
func OwnedByPartition(fsys vfs.FS, path string) bool {
	if name := filename.Classify(filepath.Base(path)); name.Owner != filename.OfAudit || !name.Reserved() {
		return name.Reserved()
	}
	_, err := fsys.Lstat(filepath.Join(filepath.Dir(path), filename.Partition))
	return !errors.Is(err, fs.ErrNotExist)
}

// Hashes returns the path of the leaf hashes of an audit log's segment.
func (p Pair) Hashes() string { return p.stem() + filename.HashesExt }
