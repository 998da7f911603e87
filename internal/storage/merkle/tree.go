package merkle

import (
	"errors"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
)

// The Merkle tree is stored in tiles, which are subtrees of height 8. The roots of one level's tiles are the leaves of
// the next level's tiles.
const (
	TileHeight = 8
	TileWidth  = 1 << TileHeight // hashes in a full tile
	tileBytes  = TileWidth * tlog.HashSize
)

// TileRoot returns the root of concatenated hashes, whose number is a power of two.
func TileRoot(hashes []byte) tlog.Hash {
	if len(hashes) == tlog.HashSize {
		return tlog.Hash(hashes)
	}
	half := len(hashes) / 2
	return tlog.NodeHash(TileRoot(hashes[:half]), TileRoot(hashes[half:]))
}

// Tree reads the stored hashes that a checkpoint covers. It holds no open files and
// is safe for concurrent use. Errors about missing or wrong hashes match [ErrMismatch].
type Tree struct {
	fs           vfs.FS
	dir          string
	head         *Checkpoint
	bases, edges []uint64 // the first offsets of the BASE.hashes files and of the audit.edge-OFFSET files
}

// OpenTree lists the hash files of a partition. The caller must have read the checkpoint c beforehand, so that the
// listing includes every file that c covers.
func OpenTree(fsys vfs.FS, dir string, c *Checkpoint) (*Tree, error) {
	names, err := fsys.List(dir)
	if err != nil {
		return nil, err
	}
	t := &Tree{fs: fsys, dir: dir, head: c}
	for _, name := range names {
		if digits, ok := strings.CutPrefix(name, filename.EdgePrefix); ok {
			if offset, err := strconv.ParseUint(digits, 10, 63); err == nil {
				t.edges = append(t.edges, offset)
			}
		} else if file := filename.Classify(name); file.Kind == filename.Hashes {
			t.bases = append(t.bases, file.Base)
		}
	}
	return t, nil
}

// Read fills dst with consecutive hashes of a stored level of the tree, starting at index. Level 0 holds the hashes of
// the records. The hashes are not authenticated.
func (t *Tree) Read(level int, index int64, dst []byte) error {
	if len(dst) == 0 {
		return nil
	}
	if level > 0 {
		path := tilesPath(t.dir, level)
		n, err := t.readFile(path, uint64(index), dst)
		if err == nil && n < len(dst) {
			return blameHashes(mismatch(path, "the file is truncated"))
		}
		return blameHashes(required(path, err))
	}
	for {
		err := t.readLeaves(t.head.First+uint64(index), dst)
		if !errors.Is(err, ErrMismatch) {
			return err
		}
		// A concurrent trim may have moved the leaves to an audit.edge file. List the files again, and retry if they
		// changed.
		now, listErr := OpenTree(t.fs, t.dir, t.head)
		if listErr != nil {
			return listErr
		}
		trimmed := len(t.bases) > 0 && !slices.Contains(now.bases, t.bases[0])
		if !trimmed && slices.Equal(now.edges, t.edges) {
			return blameHashes(err)
		}
		t = now
	}
}

// readLeaves fills dst with the stored hashes of the records from offset on.
func (t *Tree) readLeaves(offset uint64, dst []byte) error {
	for len(dst) > 0 {
		n, err := 0, error(nil)
		if tile := t.tileStart(offset); slices.Contains(t.edges, tile) {
			n, err = t.readFile(edgePath(t.dir, tile), offset-tile, dst)
			err = required(edgePath(t.dir, tile), err)
		}
		if next, _ := slices.BinarySearch(t.bases, offset+1); err == nil && n == 0 && next > 0 {
			base, count := t.bases[next-1], uint64(len(dst)/tlog.HashSize)
			if next < len(t.bases) {
				count = min(count, t.bases[next]-offset)
			}
			n, err = t.readFile(leavesPath(t.dir, base), offset-base, dst[:count*tlog.HashSize])
			err = required(leavesPath(t.dir, base), err)
		}
		if err != nil {
			return err
		}
		if n == 0 {
			return mismatch(t.dir, "the hash of record %d is missing from its segment's %s file", offset, filename.HashesExt)
		}
		offset, dst = offset+uint64(n/tlog.HashSize), dst[n:]
	}
	return nil
}

// tileStart returns the offset of the first record in the tile, a subtree of 256 records, that contains offset.
func (t *Tree) tileStart(offset uint64) uint64 { return offset - (offset-t.head.First)%TileWidth }

// readFile reads whole hashes until dst is full or the file ends, and returns their
// length in bytes.
func (t *Tree) readFile(path string, index uint64, dst []byte) (int, error) {
	f, _, err := vfs.OpenRegular(t.fs, path)
	if err != nil {
		return 0, err
	}
	n, err := f.ReadAt(dst, int64(min(index, maxSize))*tlog.HashSize)
	if err == io.EOF {
		err = nil
	}
	return n - n%tlog.HashSize, errors.Join(err, f.Close())
}

// ReadHashes implements [tlog.HashReader]. It authenticates the hashes against the
// root of the checkpoint.
func (t *Tree) ReadHashes(indexes []int64) ([]tlog.Hash, error) {
	return Trust(t.Read, t.dir, t.head).ReadHashes(indexes)
}

func wrongHashes(dir string) error {
	return blameHashes(mismatch(dir, "the stored hashes do not match the checkpoint"))
}

// CheckTrim authenticates the stored hashes that will represent the records [from, start) once
// those are trimmed. They cannot be rebuilt after that. It writes nothing.
func (t *Tree) CheckTrim(from, start uint64) error {
	return CheckTrim(t.Read, t.dir, t.head, from, start)
}

// CheckRoot checks that the stored hashes lead to the root of c. It reads only the hashes of each level that follow the
// last full group of 256. path names the log in errors.
func CheckRoot(read HashSource, path string, c *Checkpoint) error {
	f, err := LoadFrontier(read, c, c.Next(), TopLevel(uint64(c.Size)))
	if err == nil && !f.Matches(c) {
		return wrongHashes(path)
	}
	return err
}

// CheckTrim authenticates the stored hashes that will represent the records [from, start) once those are
// trimmed. read supplies the hashes of the checkpoint c, and path names the log in errors.
func CheckTrim(read HashSource, path string, c *Checkpoint, from, start uint64) error {
	if start <= c.First {
		return nil
	}
	// Hashes are grouped in tiles of 256. CheckRoot authenticates the last, incomplete tile of each level. The loop then
	// compares each full tile that is needed with its root in the level above.
	if err := CheckRoot(read, path, c); err != nil {
		return err
	}
	first, last := int64(max(from, c.First)-c.First), int64(start-1-c.First)
	tile := make([]byte, tileBytes)
	for level := range TopLevel(uint64(c.Size)) {
		height := (level + 1) * TileHeight
		n := first >> height
		if level == 0 {
			n = (last + 1) >> height // Leaves are kept only for the tile in which the log will start.
		}
		for ; n <= last>>height && n < c.Size>>height; n++ {
			if err := read(level, n*TileWidth, tile); err != nil {
				return err
			}
			var root tlog.Hash
			if err := read(level+1, n, root[:]); err != nil {
				return err
			}
			if TileRoot(tile) != root {
				return wrongHashes(path)
			}
		}
	}
	return nil
}

// SaveEdge prepares a trim to offset start, which may fall inside a tile, a subtree of 256 records. It durably copies
// that tile's hashes below start to an audit.edge file, because proofs of the tile's remaining records need them. The
// caller holds the writer's lock.
func (t *Tree) SaveEdge(start uint64, perm fs.FileMode) error {
	if start <= t.head.First || t.tileStart(start) == start {
		return nil
	}
	from := t.tileStart(start)
	leaves := make([]byte, (start-from)*tlog.HashSize)
	if err := t.readLeaves(from, leaves); err != nil {
		return blameHashes(err)
	}
	return vfs.ReplaceFile(inherit(t.fs, t.dir), edgePath(t.dir, from), leaves, perm)
}

// RemoveEdges removes each audit.edge file whose 256 records all lie below start, so that no proof needs its hashes.
// start must be the log's durable start offset.
func (t *Tree) RemoveEdges(start uint64) error {
	var errs []error
	for _, from := range t.edges {
		if from+TileWidth <= start {
			errs = append(errs, t.fs.Remove(edgePath(t.dir, from)))
		}
	}
	return errors.Join(errs...)
}
