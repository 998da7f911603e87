package merkle

import (
	"slices"

	"golang.org/x/mod/sumdb/tlog"
)

// Trusted reads the stored hashes of a checkpoint, and returns only those that lead to its root. It reads them in tiles,
// which are subtrees of 256 hashes. Damage to a tile affects only the hashes in and beneath it. Trusted remembers the
// latest tiles of each level, so reads in ascending order are cheap. It is not safe for concurrent use. Errors about
// missing or wrong hashes match [ErrMismatch].
type Trusted struct {
	read HashSource
	path string
	head *Checkpoint

	full, last [64 / TileHeight]*tile // by level: the latest full tile, and the incomplete one
}

// tile holds up to 256 consecutive hashes of one level of the tree, and the roots of their complete subtrees.
type tile struct {
	number int64
	rows   [TileHeight + 1][]tlog.Hash // by height within the tile
	err    error                       // why the tile cannot be trusted, or nil
}

// Trust returns a reader that authenticates the hashes from read against the checkpoint c. path names the log
// in errors.
func Trust(read HashSource, path string, c *Checkpoint) *Trusted {
	return &Trusted{read: read, path: path, head: c}
}

// ReadHashes implements [tlog.HashReader].
func (t *Trusted) ReadHashes(indexes []int64) ([]tlog.Hash, error) {
	hashes := make([]tlog.Hash, len(indexes))
	for i, index := range indexes {
		var err error
		hashes[i], err = t.Hash(tlog.SplitStoredHashIndex(index))
		if err != nil {
			return nil, err
		}
	}
	return hashes, nil
}

// Hash returns the root of subtree n of the given height, which the checkpoint must cover.
// The leaves have height 0.
func (t *Trusted) Hash(height int, n int64) (tlog.Hash, error) {
	level, row := height/TileHeight, height%TileHeight
	number := n >> (TileHeight - row)
	var found *tile
	if number == t.head.Size>>((level+1)*TileHeight) {
		found = t.lastTile(level)
	} else {
		found = t.fullTile(level, number)
	}
	if found.err != nil {
		return tlog.Hash{}, found.err
	}
	return found.rows[row][n%(TileWidth>>row)], nil
}

// fullTile loads a tile of 256 hashes, and authenticates it against its root, which is a hash of the level above.
func (t *Trusted) fullTile(level int, number int64) *tile {
	if cached := t.full[level]; cached != nil && cached.number == number {
		return cached
	}
	loaded := &tile{number: number}
	var want tlog.Hash
	want, loaded.err = t.Hash((level+1)*TileHeight, number)
	if loaded.err == nil {
		loaded = t.load(level, number, TileWidth)
	}
	if loaded.err == nil && loaded.rows[TileHeight][0] != want {
		loaded.err = wrongHashes(t.path)
	}
	t.full[level] = loaded
	return loaded
}

// lastTile loads and authenticates a level's incomplete tile: the hashes after its last full group of 256. The incomplete
// tiles of all levels above 0 are checked together, against the checkpoint's TileRoot. That of level 0 is checked against
// its Root.
func (t *Trusted) lastTile(level int) *tile {
	if t.last[level] != nil {
		return t.last[level]
	}
	from, to, size, want := 1, len(t.last), t.head.Size-t.head.Size%TileWidth, t.head.TileRoot
	if level == 0 {
		from, to, size, want = 0, 1, t.head.Size, t.head.Root
	}
	for l := from; l < to; l++ {
		count := t.head.Size >> (l * TileHeight)
		t.last[l] = t.load(l, count/TileWidth, count%TileWidth)
	}
	root, err := tlog.TreeHash(size, t) // TreeHash reads from the tiles that were just cached in t.last.
	if err == nil && root != want {
		err = wrongHashes(t.path)
	}
	for _, loaded := range t.last[from:to] {
		loaded.err = err
	}
	return t.last[level]
}

// load reads width hashes of a level, starting with hash number*TileWidth, without authenticating them.
func (t *Trusted) load(level int, number, width int64) *tile {
	loaded, data := &tile{number: number}, make([]byte, width*tlog.HashSize)
	if width == 0 {
		return loaded
	}
	loaded.err = t.read(level, number*TileWidth, data)
	for hash := range slices.Chunk(data, tlog.HashSize) {
		loaded.rows[0] = append(loaded.rows[0], tlog.Hash(hash))
	}
	for row := range TileHeight {
		for below := loaded.rows[row]; len(below) >= 2; below = below[2:] {
			loaded.rows[row+1] = append(loaded.rows[row+1], tlog.NodeHash(below[0], below[1]))
		}
	}
	return loaded
}
