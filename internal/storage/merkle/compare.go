package merkle

import (
	"bytes"
	"errors"
	"iter"
	"slices"

	"golang.org/x/mod/sumdb/tlog"
)

// FirstChanged compares the records [from, end) with the hashes that are stored for them. The log may end before its
// checkpoint, as a truncated copy does. The first difference lies among the n records that start at offset; n is 0 if
// there is none. Records without a stored hash are not compared. leaves yields the hashes of the records from offset
// start on, and start ≤ from ≤ end ≤ the end of the checkpoint.
func (t *Tree) FirstChanged(leaves iter.Seq2[tlog.Hash, error], start, from, end uint64) (offset, n uint64, err error) {
	var tile []byte
	next, first := start, max(start, t.tileStart(from))
	for leaf, err := range leaves {
		if err != nil || next == end {
			return 0, 0, err
		}
		next++
		if next <= first {
			continue
		}
		if tile = append(tile, leaf[:]...); next == end || next == t.tileStart(next) {
			if offset, n, err = t.compareTile(first, tile); n > 0 || err != nil {
				return offset, n, err
			}
			tile, first = tile[:0], next
		}
	}
	return 0, 0, nil
}

// compareTile compares leaves, the hashes of the records from offset first on, with the stored hashes. The records lie
// within one tile, a subtree of 256 records. The first difference lies among the n records that start at offset; n is 0
// if there is none.
func (t *Tree) compareTile(first uint64, leaves []byte) (offset, n uint64, err error) {
	// Use stored leaves for the tile's other records, so that its root can be compared.
	base := t.tileStart(first)
	tile := make([]byte, (min(base+TileWidth, t.head.Next())-base)*tlog.HashSize)
	before := int(first-base) * tlog.HashSize
	after := before + copy(tile[before:], leaves)
	err = t.readLeaves(base, tile[:before])
	if err == nil {
		err = t.readLeaves(base+uint64(after/tlog.HashSize), tile[after:])
	}
	var same bool
	if err == nil {
		same, err = t.isTile(base, tile)
	}
	if same || err != nil && !errors.Is(err, ErrMismatch) {
		return 0, 0, err
	}
	if err == nil {
		n = uint64(len(leaves) / tlog.HashSize)
	}

	stored := slices.Clone(leaves) // A hash that is not stored keeps this value, and so compares equal.
	if err := t.readLeaves(first, stored); err != nil && !errors.Is(err, ErrMismatch) {
		return 0, 0, err
	}
	for i := 0; i < len(leaves); i += tlog.HashSize {
		if !bytes.Equal(stored[i:i+tlog.HashSize], leaves[i:i+tlog.HashSize]) {
			return first + uint64(i/tlog.HashSize), 1, nil
		}
	}
	return first, n, nil
}

// isTile reports whether leaves are the correct record hashes of the tile, a subtree of 256 records, that starts at
// offset base. A full tile is compared with its stored root. The log's last tile may have fewer records, and then has no
// stored root. In that case isTile computes the root of the whole tree and compares it with the checkpoint.
func (t *Tree) isTile(base uint64, leaves []byte) (bool, error) {
	if len(leaves) == tileBytes {
		var root tlog.Hash
		err := t.Read(1, int64(base-t.head.First)/TileWidth, root[:])
		return err == nil && root == TileRoot(leaves), err
	}
	f, err := LoadFrontier(t.Read, t.head, base, TopLevel(base-t.head.First))
	if err != nil {
		return false, err
	}
	for leaf := range slices.Chunk(leaves, tlog.HashSize) {
		f.push(tlog.Hash(leaf), 0, nil)
	}
	return f.Matches(t.head), nil
}
