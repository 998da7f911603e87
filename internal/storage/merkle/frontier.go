package merkle

import (
	"bytes"
	"math/bits"
	"slices"

	"golang.org/x/mod/sumdb/tlog"
)

// HashSource fills dst with consecutive stored hashes of one level of a Merkle tree, starting with hash number index.
// Level 0 holds the hashes of the records. Each hash of a higher level is the root of 256 hashes of the level below.
type HashSource func(level int, index int64, dst []byte) error

// Frontier is the right edge of a tree: the root of one full subtree for each set bit of
// the size, largest first. That is enough to add records and compute the root without
// storing anything. It is not safe for concurrent use.
type Frontier struct {
	next  uint64 // the offset of the next record
	size  int64
	roots []tlog.Hash
}

// LoadFrontier returns the right edge of the Merkle tree of the records of c below offset next. top is the highest stored
// level of the tree to use. LoadFrontier reads every hash of that level, and from each lower level the hashes after the
// last full group of 256. The hashes are not authenticated until [Frontier.Matches] has compared the result with a
// checkpoint.
func LoadFrontier(read HashSource, c *Checkpoint, next uint64, top int) (*Frontier, error) {
	f, size := &Frontier{next: next}, int64(next-c.First)
	buf := make([]byte, tileBytes)
	for level := top; level >= 0; level-- {
		height := level * TileHeight
		for f.size>>height < size>>height {
			hashes := buf[:min(size>>height-f.size>>height, TileWidth)*tlog.HashSize]
			if err := read(level, f.size>>height, hashes); err != nil {
				return nil, err
			}
			for hash := range slices.Chunk(hashes, tlog.HashSize) {
				f.push(tlog.Hash(hash), height, nil)
			}
		}
	}
	return f, nil
}

// TopLevel returns the highest stored level of a tree with the given number of leaves. Level 0 holds the leaves, and
// each hash of a higher level is the root of 256 hashes of the level below.
func TopLevel(size uint64) int { return max(bits.Len64(size)-1, 0) / TileHeight }

// ParseFrontier decodes the result of [Frontier.Bytes]. It returns nil unless the data describes the tree that c signs.
func ParseFrontier(data []byte, c *Checkpoint) *Frontier {
	if len(data) != bits.OnesCount64(uint64(c.Size))*tlog.HashSize {
		return nil
	}
	f := &Frontier{next: c.Next(), size: c.Size}
	for hash := range slices.Chunk(data, tlog.HashSize) {
		f.roots = append(f.roots, tlog.Hash(hash))
	}
	if !f.Matches(c) {
		return nil
	}
	return f
}

// Bytes encodes f by concatenating the root hashes of its full subtrees.
func (f *Frontier) Bytes() (data []byte) {
	for _, root := range f.roots {
		data = append(data, root[:]...)
	}
	return data
}

// Next returns the offset of the next record to add.
func (f *Frontier) Next() uint64 { return f.next }

// Clone returns an independent copy of f.
func (f *Frontier) Clone() *Frontier { return &Frontier{f.next, f.size, slices.Clone(f.roots)} }

// Add hashes the next records. Each line ends in a newline.
func (f *Frontier) Add(lines []byte, erased Erased) { f.add(lines, erased, nil) }

// levels holds concatenated hashes for each stored level of the tree. Level 0 has the hashes of the records, and each
// hash of a higher level is the root of 256 hashes below it.
type levels [64 / TileHeight][]byte

// add hashes the next records, whose lines each end in a newline. If the parameter added is not nil, the new hashes that
// must be stored are appended to it, by level of the tree.
func (f *Frontier) add(lines []byte, erased Erased, added *levels) {
	for line := range bytes.Lines(lines) {
		f.push(erased.Hash(f.next, line[:len(line)-1]), 0, added)
		f.next++
	}
}

// push adds hash, the root of a subtree of 2^height leaves, to f. f.size must be a multiple of 2^height.
func (f *Frontier) push(hash tlog.Hash, height int, added *levels) {
	for h := height; ; h++ {
		if added != nil && h%TileHeight == 0 {
			added[h/TileHeight] = append(added[h/TileHeight], hash[:]...)
		}
		if f.size>>h&1 == 0 {
			break
		}
		last := len(f.roots) - 1
		hash, f.roots = tlog.NodeHash(f.roots[last], hash), f.roots[:last]
	}
	f.roots, f.size = append(f.roots, hash), f.size+1<<height
}

// Matches reports whether f has the size and the root of c.
func (f *Frontier) Matches(c *Checkpoint) bool {
	if f.size != c.Size || f.size == 0 {
		return f.size == c.Size
	}
	root := f.roots[len(f.roots)-1]
	for _, left := range slices.Backward(f.roots[:len(f.roots)-1]) {
		root = tlog.NodeHash(left, root)
	}
	return root == c.Root
}
