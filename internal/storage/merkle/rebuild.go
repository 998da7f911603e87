package merkle

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"iter"
	"maps"
	"os"
	"slices"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
)

// ErrRoot means that the records, with the stored hashes of the trimmed ones, do not
// lead to the root of a checkpoint.
var ErrRoot = errors.New("the records do not lead to the signed root")

// rebuildBytes is the most bytes of hashes that a [Rebuild] keeps in memory for one level of the tree.
const rebuildBytes = 256 * tileBytes

// Rebuild derives the hash files of a partition from its records. The caller holds the
// writer's lock.
type Rebuild struct {
	FS   vfs.FS
	Dir  string
	Perm fs.FileMode // 0 means the log's mode
	Head *Checkpoint
	// Start is the first offset of the log. It is at least Head.First and at most Head.Next().
	Start  uint64
	Bases  []uint64                    // the first offsets of the retained segments, ascending
	Leaves iter.Seq2[tlog.Hash, error] // the hashes of the records from Start on; each method iterates them once
}

// HashFile is the part of a file of hashes that a [Rebuild] can derive.
type HashFile struct {
	Path            string
	Offset, Records uint64 // the first offset and the number of the records that those hashes cover

	level    int
	origin   int64 // the index, within its level of the tree, of the file's first hash
	from, to int64 // the indexes [from, to), within that level, of the hashes that can be derived
}

// Damaged returns the files whose hashes are wrong or missing. It changes nothing. The
// error matches [ErrRoot] if the records are not the signed ones, and [ErrMismatch] if
// hashes of trimmed records are missing.
func (r *Rebuild) Damaged() (damaged []HashFile, err error) {
	tree, err := OpenTree(r.FS, r.Dir, r.Head)
	if err != nil {
		return nil, err
	}
	files, err := r.files(tree)
	if err != nil {
		return nil, err
	}
	var stored []byte
	wrong := map[string]bool{}
	err = r.derive(tree, files, func(f HashFile, entry int64, hashes []byte) error {
		stored = slices.Grow(stored[:0], len(hashes))[:len(hashes)]
		n, err := tree.readFile(f.Path, uint64(entry), stored)
		if !bytes.Equal(stored[:n], hashes) {
			wrong[f.Path] = true
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(files, func(f HashFile) bool { return !wrong[f.Path] }), nil
}

// Replace durably corrects files, which [Rebuild.Damaged] returned. It reads the records
// again, and replaces nothing unless they still lead to the root: otherwise the old
// hashes are the only evidence of which record changed.
//
// The effect of a power loss before each step:
//
//	write and sync each NAME.tmp   no file has changed; the next rebuild replaces NAME.tmp
//	rename each                    each file is as it was, or complete
//	sync the directory             the same
func (r *Rebuild) Replace(files []HashFile) (err error) {
	if len(files) == 0 {
		return nil
	}
	tree, err := OpenTree(r.FS, r.Dir, r.Head)
	if err != nil {
		return err
	}
	removeTemps := func() (err error) {
		for _, f := range files {
			if e := r.FS.Remove(f.Path + filename.TempExt); !errors.Is(e, fs.ErrNotExist) {
				err = errors.Join(err, e)
			}
		}
		return err
	}
	if err := removeTemps(); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, removeTemps())
		}
	}()
	withTemp := func(f HashFile, use func(vfs.File) error) error {
		temp, err := inherit(r.FS, r.Dir).Open(f.Path+filename.TempExt, os.O_RDWR|os.O_CREATE, r.Perm)
		if err != nil {
			return err
		}
		return errors.Join(use(temp), temp.Close())
	}

	// Start each temporary file as a copy of the old file. That keeps the hashes that cannot be derived, such as those of
	// a later checkpoint.
	for _, f := range files {
		old, info, err := vfs.OpenRegular(r.FS, f.Path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return err
		}
		err = withTemp(f, func(temp vfs.File) error {
			_, err := io.Copy(io.NewOffsetWriter(temp, 0), io.NewSectionReader(old, 0, info.Size))
			return err
		})
		if err := errors.Join(err, old.Close()); err != nil {
			return err
		}
	}
	err = r.derive(tree, files, func(f HashFile, entry int64, hashes []byte) error {
		return withTemp(f, func(temp vfs.File) error {
			_, err := temp.WriteAt(hashes, entry*tlog.HashSize)
			return err
		})
	})
	if err != nil {
		return err
	}
	for _, f := range files {
		if err := withTemp(f, vfs.File.Sync); err != nil {
			return err
		}
		if err := r.FS.Rename(f.Path+filename.TempExt, f.Path); err != nil {
			return err
		}
	}
	return r.FS.SyncDir(r.Dir)
}

// files lists the hash files that may be read to make a proof, to append to the log or to verify it.
func (r *Rebuild) files(tree *Tree) (files []HashFile, err error) {
	first, size, edge := r.Head.First, r.Head.Size, tree.tileStart(r.Start)
	addLeaves := func(path string, base, end uint64) {
		if from, to := max(base, edge), min(end, r.Head.Next()); from < to {
			files = append(files, HashFile{Path: path, Offset: from, Records: to - from,
				origin: int64(base - first), from: int64(from - first), to: int64(to - first)})
		}
	}
	// An edge file keeps the hashes of trimmed records. After an interrupted trim, or in a copy of a live log,
	// it can reach past the start of the log. Its hashes then take precedence over those of the segments.
	ends := map[uint64]uint64{edge: r.Start}
	for _, base := range tree.edges {
		info, err := r.FS.Stat(edgePath(r.Dir, base))
		if err != nil {
			return nil, err
		}
		ends[base] = max(ends[base], base+uint64(info.Size/tlog.HashSize))
	}
	for _, base := range slices.Sorted(maps.Keys(ends)) {
		addLeaves(edgePath(r.Dir, base), base, ends[base])
	}
	for i, base := range r.Bases {
		end := r.Head.Next()
		if i+1 < len(r.Bases) {
			end = r.Bases[i+1]
		}
		addLeaves(leavesPath(r.Dir, base), base, end)
	}
	for level := 1; size>>(level*TileHeight) > 0; level++ {
		n := size >> (level * TileHeight)
		files = append(files, HashFile{Path: tilesPath(r.Dir, level), Offset: first, Records: uint64(n << (level * TileHeight)), level: level, to: n})
	}
	return files, nil
}

// derive recomputes the Merkle tree from the records. For each of files, it calls use with runs of the hashes that
// belong in that file. entry is the index in the file of a run's first hash. The hashes are authentic only if derive
// returns nil.
func (r *Rebuild) derive(tree *Tree, files []HashFile, use func(f HashFile, entry int64, hashes []byte) error) error {
	s, start := new(Signer), int64(r.Start-r.Head.First)
	first := [len(s.levels)]int64{start - start%TileWidth} // index of each level's first hash in memory
	flush := func() error {
		for _, f := range files {
			hashes, at := s.levels[f.level], first[f.level]
			if from, to := max(f.from, at), min(f.to, at+int64(len(hashes)/tlog.HashSize)); from < to {
				if err := use(f, from-f.origin, hashes[(from-at)*tlog.HashSize:(to-at)*tlog.HashSize]); err != nil {
					return err
				}
			}
		}
		for level, hashes := range s.levels {
			first[level] += int64(len(hashes) / tileBytes * TileWidth)
		}
		s.dropFullTiles()
		return nil
	}
	add := func(level int, hash tlog.Hash) error {
		s.push(level, hash)
		if len(s.levels[level]) < rebuildBytes {
			return nil
		}
		return flush()
	}

	// Trimmed records cannot be hashed again, so use their stored hashes: one root for each full tile of 256 records, and
	// then the leaves of the remaining ones.
	buf := make([]byte, tileBytes)
	for tile := int64(0); tile < start/TileWidth; tile += TileWidth {
		roots := buf[:min(start/TileWidth-tile, TileWidth)*tlog.HashSize]
		if err := tree.Read(1, tile, roots); err != nil {
			return err
		}
		for root := range slices.Chunk(roots, tlog.HashSize) {
			if err := add(1, tlog.Hash(root)); err != nil {
				return err
			}
		}
	}
	s.levels[0] = buf[:start%TileWidth*tlog.HashSize]
	if err := tree.Read(0, first[0], s.levels[0]); err != nil {
		return err
	}

	size := start
	for leaf, err := range r.Leaves {
		if err != nil {
			return err
		}
		if size == r.Head.Size {
			break
		}
		if err := add(0, leaf); err != nil {
			return err
		}
		size++
	}
	if size < r.Head.Size {
		return ErrRoot
	}
	if err := flush(); err != nil {
		return err
	}
	if root, err := s.root(size); err != nil || root != r.Head.Root {
		return cmp.Or(err, ErrRoot)
	}
	return nil
}
