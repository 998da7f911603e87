package merkle

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/store"
)

// PartHashes is the most hashes in one file of [Parts]. They take 64 KiB, which is far below
// the default max_payload of NATS.
const PartHashes = 2048

// maxWrites is the number of files that [Parts.Write] replaces at once.
const maxWrites = 16

// Parts stores the Merkle tree of a log whose backend has no segments. Such a backend can drop any number of the oldest
// records without notice, so the hashes of all records are kept. A tile is a group of 256 hashes, and its root is one
// hash of the next level. The files are:
//
//	audit.edge-OFFSET  the leaves of the tile at OFFSET
//	audit.tilesN.K     the hashes of level N, from number 2,048*K on
//
// Each file is replaced whole. A new record rewrites only its tile's file of at most 8 KiB,
// unless it completes the tile. Parts is safe for concurrent use.
type Parts struct {
	Dir   store.Location
	First uint64 // the offset of leaf 0

	// Fill, if not nil, supplies the earlier hashes that a file turns out to lack when later ones are written
	// to it.
	Fill HashSource
}

// file returns the file that holds hash number index of a level, the hash's byte position in it, and the size in bytes
// that the file has when it is full.
func (p Parts) file(level int, index int64) (file store.Location, position, size int) {
	if level == 0 {
		within := index % TileWidth
		return p.Dir.Join(fmt.Sprint(filename.EdgePrefix, p.First+uint64(index-within))), int(within) * tlog.HashSize, tileBytes
	}
	file = p.Dir.Join(fmt.Sprintf("%s%d.%d", filename.TilesPrefix, level, index/PartHashes))
	return file, int(index%PartHashes) * tlog.HashSize, PartHashes * tlog.HashSize
}

// lost returns the error that reports missing hashes, with the remedy.
func (p Parts) lost() error {
	return mismatch(p.Dir.String(), "the hashes of the dropped records are lost, so the other records cannot be verified; "+
		"'jlq mirror ORIGINAL %s' stores the hashes again if the original has them; 'jlq cat %[1]s' prints the records without verifying them",
		human.ShellQuote(p.Dir.String()))
}

// Read fills dst with consecutive hashes of one level of the tree, starting with number index. They must all lie in one
// file. If the hashes are not stored, the error matches [ErrMismatch].
func (p Parts) Read(level int, index int64, dst []byte) error {
	file, position, size := p.file(level, index)
	data, err := file.Read(int64(size))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if len(data) < position+len(dst) {
		return p.lost()
	}
	copy(dst, data[position:])
	return nil
}

// Write durably stores consecutive hashes in one level of the Merkle tree, starting with hash number index. All other
// hashes are kept. After an error, each file has either its old or its new content. If the first file lacks the hashes
// before index, the error matches [ErrMismatch].
func (p Parts) Write(level int, index int64, hashes []byte) error {
	return p.eachFile(level, index, index+int64(len(hashes)/tlog.HashSize), func(from, to int64) error {
		return p.update(level, to, hashes[(from-index)*tlog.HashSize:(to-index)*tlog.HashSize])
	})
}

// Renew rewrites, with unchanged content, the files that hold the hashes [from, to) of one level of the Merkle tree. If
// a file lacks some of those hashes, the error matches [ErrMismatch].
func (p Parts) Renew(level int, from, to int64) error {
	return p.eachFile(level, from, to, func(_, to int64) error { return p.update(level, to, nil) })
}

// eachFile splits the hashes [from, to) of a level into one range for each file that holds them, and calls do with each
// range. Up to maxWrites calls run concurrently.
func (p Parts) eachFile(level int, from, to int64, do func(from, to int64) error) error {
	for from < to {
		var errs [maxWrites]error
		var running sync.WaitGroup
		for i := 0; i < maxWrites && from < to; i++ {
			_, position, size := p.file(level, from)
			first, end := from, min(to, from+int64((size-position)/tlog.HashSize))
			running.Go(func() { errs[i] = do(first, end) })
			from = end
		}
		running.Wait()
		if err := cmp.Or(errs[:]...); err != nil {
			return err
		}
	}
	return nil
}

// update stores hashes in one file of a level, so that the last of them is hash number end-1. If the file lacks earlier
// hashes, update takes them from p.Fill, or fails if that is nil.
func (p Parts) update(level int, end int64, hashes []byte) error {
	file, last, _ := p.file(level, end-1)
	size := last + tlog.HashSize
	position := size - len(hashes)
	return file.Update(0, func(old []byte) ([]byte, error) {
		data := make([]byte, max(len(old), size))
		copy(data, old)
		copy(data[position:], hashes)
		if len(old) >= position {
			return data, nil
		}
		if p.Fill == nil {
			return nil, p.lost()
		}
		whole := len(old) - len(old)%tlog.HashSize
		return data, p.Fill(level, end-int64((size-whole)/tlog.HashSize), data[whole:position])
	})
}

// Add adds the records in lines to the Merkle tree whose right edge is f, and durably stores the new hashes. It writes
// the lowest level first, so a stored hash shows that those beneath it are stored too. Discard f after an error.
func (p Parts) Add(f *Frontier, lines []byte, erased Erased) error {
	size := f.size
	var added levels
	f.add(lines, erased, &added)
	return p.writeLevels(size, &added)
}

// AddAbove is like [Parts.Add], but takes the concatenated hashes of the records, and stores only the levels above
// them. The caller has stored the records' hashes elsewhere.
func (p Parts) AddAbove(f *Frontier, leaves []byte) error {
	size := f.size
	var added levels
	for leaf := range slices.Chunk(leaves, tlog.HashSize) {
		f.push(tlog.Hash(leaf), 0, &added)
		f.next++
		added[0] = added[0][:0]
	}
	return p.writeLevels(size, &added)
}

// writeLevels stores the hashes that were added to the tree. size is the number of leaves that the tree had before.
func (p Parts) writeLevels(size int64, added *levels) error {
	for level, hashes := range added {
		if err := p.Write(level, size>>(level*TileHeight), hashes); err != nil {
			return err
		}
	}
	return nil
}

// CheckTrimAt checks that a log without segments can still be verified after a trim. The parameter from is the log's
// first offset now, and start is its first offset after the trim. It returns nil if the trim is safe, or if dir is not
// an audit log. Otherwise the error matches [ErrMismatch] and names the remedy.
func CheckTrimAt(dir store.Location, from, start uint64) error {
	c, err := CheckpointAt(dir)
	switch {
	case errors.Is(err, ErrNotAudit), err == nil && start <= from:
		return nil
	case err != nil:
		return err
	case start > c.Next():
		return mismatch(dir.String(), "the records from offset %d on are not signed yet; run the mirror that copies this log", c.Next())
	}
	err = CheckTrim(Parts{Dir: dir, First: c.First}.Read, dir.String(), c, from, start)
	if errors.Is(err, ErrMismatch) {
		return mismatch(dir.String(), "the hashes of the records below offset %d are missing or damaged; run 'jlq mirror ORIGINAL %s' to store them",
			start, human.ShellQuote(dir.String()))
	}
	return err
}
