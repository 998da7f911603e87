package audit

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/storage/merkle"
)

const (
	tileBytes  = merkle.TileWidth * tlog.HashSize
	tileLevels = 64 / merkle.TileHeight
)

// tileFloor returns the number of leaves in the full tiles of a tree.
func tileFloor(size int64) int64 { return size - size%merkle.TileWidth }

// frontier is the right edge of a tree, which is enough to extend it and to compute its
// root. A copy is a snapshot.
type frontier struct {
	size int64         // the number of leaves
	last [64]tlog.Hash // the last complete subtree of each height
}

// add appends concatenated hashes of a tile level.
func (f *frontier) add(level int, hashes []byte) {
	for next := range slices.Chunk(hashes, tlog.HashSize) {
		hash, height := tlog.Hash(next), level*merkle.TileHeight
		for ; f.size>>height&1 == 1; height++ {
			f.last[height], hash = hash, tlog.NodeHash(f.last[height], hash)
		}
		f.last[height] = hash
		f.size += 1 << (level * merkle.TileHeight)
	}
}

// root returns the root that the tree would have with more leaves.
func (f frontier) root(leaves []byte) (tlog.Hash, error) {
	f.add(0, leaves)
	return tlog.TreeHash(f.size, tlog.HashReaderFunc(func(indexes []int64) (hashes []tlog.Hash, _ error) {
		for _, index := range indexes {
			height, _ := tlog.SplitStoredHashIndex(index)
			hashes = append(hashes, f.last[height])
		}
		return hashes, nil
	}))
}

// rebuiltTree is the Merkle tree of the lines that are in the segment files. Its root alone decides
// whether they are what was signed. Stored hashes substitute for records that are gone, and otherwise
// serve only to locate a difference.
//
// A tile is a subtree of 256 leaves. Stored hashes of level 0 are leaves, those of level 1 are the
// roots of tiles, and so on.
type rebuiltTree struct {
	ctx    context.Context
	head   *merkle.Checkpoint
	stored merkle.HashSource

	trimmed frontier // the tree of the full tiles before the start of the log
	tiles   frontier // the tree of all full tiles so far
	tail    []byte   // the leaf hashes after the last full tile

	matchesTiles bool // the tree starts with the full tiles that were signed
	matches      bool // the whole tree is the one that was signed

	differs    map[int]int64 // for each level, the first leaf under the first stored hash that differs from the computed one
	suspect    []byte        // the computed leaves of the first tile whose stored root differs
	unreadable error         // describes the first stored hash that is missing
	buf        []byte
}

// build runs scan and compares the roots with the checkpoint. It stops at the first
// missing record. The error matches ErrMismatch if hashes of trimmed records are missing.
func (t *rebuiltTree) build(scan *scanner) error {
	t.differs = map[int]int64{}
	start := int64(scan.want.From - t.head.First)
	if err := t.eachStored(1, 0, start, func(roots []byte) error { return t.addTiles(roots, nil) }); err != nil {
		return err
	}
	t.trimmed = t.tiles
	scan.rest.leaves = make([]byte, (start-t.tiles.size)*tlog.HashSize)
	if err := t.stored(0, t.tiles.size, scan.rest.leaves); err != nil {
		return err
	}

	type result struct {
		*chunk
		roots []byte
	}
	leaves := func(yield func(*chunk) bool) { scan.run(t.ctx, yield) }
	work := func(_ context.Context, c *chunk, r *result) { *r = result{c, appendTileRoots(r.roots[:0], c.leaves)} }
	for r := range inorder.EachN(t.ctx, 0, leaves, work) {
		if err := t.addTiles(r.roots, r.leaves); err != nil {
			return err
		}
		chunks.Put(r.chunk)
	}
	if err := cmp.Or(context.Cause(t.ctx), scan.err); err != nil {
		return err
	}

	// The records before a gap can be verified only with the rest of their tile.
	rest := scan.rest.leaves
	size := t.tiles.size + int64(len(rest)/tlog.HashSize)
	filler := make([]byte, (min(tileFloor(size+merkle.TileWidth-1), t.head.Size)-size)*tlog.HashSize)
	if err := t.stored(0, size, filler); err == nil {
		rest = append(rest, filler...)
	} else if !errors.Is(err, ErrMismatch) {
		return err
	}
	if err := t.addTiles(appendTileRoots(nil, rest), rest); err != nil {
		return err
	}
	t.tail = rest[len(rest)-len(rest)%tileBytes:]
	if t.tiles.size != tileFloor(t.head.Size) {
		return nil
	}
	tileRoot, tileErr := t.tiles.root(nil)
	root, err := t.tiles.root(t.tail)
	t.matchesTiles = t.tiles.size == 0 || tileRoot == t.head.TileRoot
	t.matches = t.matchesTiles && t.size() == t.head.Size && root == t.head.Root
	return cmp.Or(tileErr, err)
}

// size returns the number of leaves.
func (t *rebuiltTree) size() int64 { return t.tiles.size + int64(len(t.tail)/tlog.HashSize) }

// agreed returns the size of the largest tree whose stored hashes all equal the computed ones.
func (t *rebuiltTree) agreed() int64 {
	size := t.size()
	for level, leaf := range t.differs {
		size = min(size, leaf+1<<(level*merkle.TileHeight)-1)
	}
	return size
}

// appendTileRoots appends the root of each full tile in leaves.
func appendTileRoots(roots, leaves []byte) []byte {
	for ; len(leaves) >= tileBytes; leaves = leaves[tileBytes:] {
		root := merkle.TileRoot(leaves[:tileBytes])
		roots = append(roots, root[:]...)
	}
	return roots
}

// addTiles extends the tree by the tiles that have the given roots, and compares the
// stored hashes of every level. leaves is nil for trimmed tiles.
func (t *rebuiltTree) addTiles(roots, leaves []byte) error {
	if err := t.compare(0, t.tiles.size, leaves); err != nil {
		return err
	}
	if err := t.compare(1, t.tiles.size, roots); err != nil {
		return err
	}
	for root := range slices.Chunk(roots, tlog.HashSize) {
		tile := leaves[:min(len(leaves), tileBytes)]
		leaves = leaves[len(tile):]
		if leaf, ok := t.differs[1]; ok && leaf == t.tiles.size {
			t.suspect = slices.Clone(tile)
		}
		t.tiles.add(1, root)
		for height := 2 * merkle.TileHeight; t.tiles.size%(1<<height) == 0; height += merkle.TileHeight {
			if err := t.compare(height/merkle.TileHeight, t.tiles.size-1<<height, t.tiles.last[height][:]); err != nil {
				return err
			}
		}
	}
	return nil
}

// compare notes the first difference between the stored hashes of a level and the computed
// ones, which start above the given leaf.
func (t *rebuiltTree) compare(level int, leaf int64, hashes []byte) error {
	if _, found := t.differs[level]; found {
		return nil
	}
	height := level * merkle.TileHeight
	t.buf = slices.Grow(t.buf[:0], len(hashes))[:len(hashes)]
	clear(t.buf) // the hashes before a missing one are still compared
	if err := t.stored(level, leaf>>height, t.buf); errors.Is(err, ErrMismatch) {
		t.unreadable = cmp.Or(t.unreadable, err)
	} else if err != nil {
		return err
	}
	if !bytes.Equal(hashes, t.buf) {
		t.differs[level] = leaf + equalHashes(hashes, t.buf)<<height
	}
	return nil
}

// equalHashes counts the leading hashes that a and b have in common.
func equalHashes(a, b []byte) int64 {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return int64(n / tlog.HashSize)
}

// eachStored passes a level's stored hashes above the leaves [from, to) to use, in batches.
func (t *rebuiltTree) eachStored(level int, from, to int64, use func(hashes []byte) error) error {
	from, to = from>>(level*merkle.TileHeight), to>>(level*merkle.TileHeight)
	for buf := make([]byte, tileBytes); from < to; from += merkle.TileWidth {
		hashes := buf[:min(to-from, merkle.TileWidth)*tlog.HashSize]
		if err := context.Cause(t.ctx); err != nil {
			return err
		}
		if err := t.stored(level, from, hashes); err != nil {
			return err
		}
		if err := use(hashes); err != nil {
			return err
		}
	}
	return nil
}

// span returns the signed offsets under the hash of a level that starts at leaf.
func (t *rebuiltTree) span(level int, leaf int64) Range {
	from := t.head.First + uint64(leaf)
	return Range{from, min(from+1<<(level*merkle.TileHeight), t.head.Next())}
}

// firstDifference returns the narrowest range that provably contains the first leaf that
// is wrong or absent. exact means that its signed hash is known. If the tree matches, the
// range is empty and at its end.
func (t *rebuiltTree) firstDifference() (suspect Range, exact bool, err error) {
	if t.matches {
		return t.span(0, t.head.Size), false, nil
	}
	if t.matchesTiles {
		return t.searchTile(t.tiles.size, t.tail, t.tiles, t.head.Root)
	}
	// Each level of stored hashes that leads to the signed root narrows the range. The
	// leaves come last, because they take longest and are needed only if level 1 is damaged.
	suspect = Range{t.head.First, t.head.First + uint64(tileFloor(t.head.Size))}
	for level := tileLevels - 1; level >= 0; level-- {
		if ok, err := t.authentic(level); err != nil {
			return suspect, false, err
		} else if !ok {
			continue
		}
		height := level * merkle.TileHeight
		leaf, found := t.differs[level]
		if !found || leaf >= t.tiles.size {
			leaf, found = t.tiles.size>>height<<height, false
		}
		switch {
		case level == 1 && found:
			var root tlog.Hash
			if err := t.stored(1, leaf>>height, root[:]); err != nil {
				return suspect, false, err
			}
			return t.searchTile(leaf, t.suspect, frontier{}, root)
		case level <= 1 && !found:
			return t.span(1, leaf), false, nil
		}
		suspect, exact = t.span(level, leaf), level == 0
	}
	return suspect, exact, nil
}

// authentic reports whether the stored hashes of a level lead to the signed root of the
// full tiles. Lower levels supply the tiles that this level does not cover yet.
func (t *rebuiltTree) authentic(level int) (bool, error) {
	var f frontier
	if level == 0 {
		f = t.trimmed
	}
	for size := tileFloor(t.head.Size); f.size < size; level-- {
		err := t.eachStored(level, f.size, size, func(hashes []byte) error {
			f.add(level, hashes)
			return nil
		})
		if errors.Is(err, ErrMismatch) {
			return false, nil
		} else if err != nil {
			return false, err
		}
	}
	root, err := f.root(nil)
	return root == t.head.TileRoot, err
}

// searchTile is firstDifference within the tile at leaf, whose computed leaves are given.
// Its stored leaves are authentic if they extend before to the root want.
func (t *rebuiltTree) searchTile(leaf int64, computed []byte, before frontier, want tlog.Hash) (Range, bool, error) {
	tile := t.span(1, leaf)
	stored := make([]byte, tile.Len()*tlog.HashSize)
	if err := t.stored(0, leaf, stored); errors.Is(err, ErrMismatch) {
		return tile, false, nil
	} else if err != nil {
		return tile, false, err
	}
	if root, err := before.root(stored); err != nil || root != want {
		return tile, false, err
	}
	return t.span(0, leaf+equalHashes(computed, stored)), true, nil
}
