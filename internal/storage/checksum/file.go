package checksum

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"slices"

	"example.com/jlq/internal/base/vfs"
)

// pageEntries is the number of checksum entries that are read at once. They cover about 4 MiB of records.
const pageEntries = 64

// File is an open checksum file. It is not safe for concurrent use, and must be closed.
type File struct {
	f       vfs.File // nil if the file does not exist
	entries int64

	// Garbled reports whether the latest read met an invalid entry. An entry of only zeros does not count, because a
	// crash can leave one.
	Garbled bool
}

// Open opens a checksum file for reading. A missing file reads as an empty one.
func Open(fsys vfs.FS, path string) (*File, error) {
	f, info, err := vfs.OpenRegular(fsys, path)
	if errors.Is(err, fs.ErrNotExist) {
		return &File{}, nil
	}
	return &File{f: f, entries: info.Size / entrySize}, err
}

// Create opens a checksum file for appending. If the file is missing, Create makes one with the permissions that fsys
// gives to new files. The caller must hold the writer's lock.
func Create(fsys vfs.FS, path string) (*File, error) {
	f, err := fsys.Open(path, os.O_RDWR|os.O_CREATE, 0)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &File{f: f, entries: info.Size / entrySize}, nil
}

// Close closes the file.
func (f *File) Close() error {
	if f.f == nil {
		return nil
	}
	return f.f.Close()
}

// Sync makes the entries of a file from [Create] durable.
func (f *File) Sync() error { return f.f.Sync() }

// read returns the valid blocks among n entries, starting with entry i.
func (f *File) read(i, n int64) (Blocks, error) {
	if n = min(n, f.entries-i); n <= 0 {
		return nil, nil
	}
	buf := make([]byte, n*entrySize)
	got, err := f.f.ReadAt(buf, i*entrySize)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	blocks, written := decode(buf[:got]), 0
	for entry := range slices.Chunk(buf[:got], entrySize) {
		if !bytes.Equal(entry, zeros[:len(entry)]) {
			written++
		}
	}
	f.Garbled = len(blocks) < written
	return blocks, nil
}

// Last returns the last valid block, or the zero Block if there is none.
// Invalid entries after it are ignored from then on, and Append overwrites them.
func (f *File) Last() (Block, error) {
	for ; f.entries > 0; f.entries-- {
		blocks, err := f.read(f.entries-1, 1)
		if err != nil {
			return Block{}, err
		}
		if len(blocks) > 0 {
			return blocks[0], nil
		}
	}
	return Block{}, nil
}

// Append adds blocks to the file. last must be the result of [File.Last], and that block is extended first if it is not
// full. The records of the blocks must be durable.
func (f *File) Append(last Block, blocks Blocks) error {
	if len(blocks) == 0 {
		return nil
	}
	var tail Blocks
	if f.entries > 0 {
		tail = Blocks{last}
	}
	at := f.entries - int64(len(tail))
	for _, b := range blocks {
		tail.merge(b)
	}
	f.entries = at + int64(len(tail))
	_, err := f.f.WriteAt(tail.Encode(), at*entrySize)
	return err
}

// All returns every valid block.
func (f *File) All() (Blocks, error) { return f.read(0, f.entries) }

// Len returns the number of entries, valid or not.
func (f *File) Len() int64 { return f.entries }

// Refresh makes f see the entries that were appended after it was opened. The file must exist.
func (f *File) Refresh() error {
	info, err := f.f.Stat()
	f.entries = info.Size / entrySize
	return err
}

// Page returns a few consecutive blocks around record n. They include the last block that ends at or before n
// and the first that ends after it, if those exist. If long is set, Page reads further ahead, which suits a
// scan.
func (f *File) Page(n uint64, long bool) (page Blocks, err error) {
	size := int64(pageEntries)
	if long {
		size *= 8
	}
	i, err := f.search(n)
	// If search met a damaged entry, i can be far before record n. Read on until a block ends after n.
	for ; err == nil && i < f.entries && (len(page) == 0 || page[len(page)-1].Next <= n); i += size {
		var blocks Blocks
		// Retry if an entry is invalid, because a read during a write can return a mix of the old and the new entry.
		for range 3 {
			if blocks, err = f.read(i, size); err != nil || int64(len(blocks)) == min(size, f.entries-i) {
				break
			}
		}
		page = slices.Insert(blocks, 0, page[max(len(page)-1, 0):]...)
	}
	return page, err
}

// search returns the number of an entry whose block ends at or shortly before record n. It returns 0 if it
// finds none.
func (f *File) search(n uint64) (int64, error) {
	low, high := int64(0), f.entries
	// This binary search tries guesses before midpoints. The first guess is near the end of the file, where readers
	// that follow the log are. That entry gives the average number of records in a block, from which two more guesses
	// can usually enclose the wanted entry.
	last := high - 2
	guesses := []int64{last}
	for high-low > pageEntries/2 {
		mid := low + (high-low)/2
		if i := slices.IndexFunc(guesses, func(guess int64) bool { return low < guess && guess < high }); i >= 0 {
			mid = guesses[i]
		}
		blocks, err := f.read(mid, 1)
		if err != nil {
			return 0, err
		}
		if len(blocks) > 0 && blocks[0].Next <= n {
			low = mid
		} else {
			high = mid
		}
		if high == last && mid == last && len(blocks) > 0 {
			guess := int64(float64(n) / float64(blocks[0].Next) * float64(last))
			guesses = []int64{guess - pageEntries/4, guess + pageEntries/4}
		}
	}
	return low, nil
}

// ReadAll returns the valid blocks of a checksum file. A missing file has none.
func ReadAll(fsys vfs.FS, path string) (Blocks, error) {
	f, err := Open(fsys, path)
	if err != nil {
		return nil, err
	}
	defer f.Close() // it was only read
	return f.All()
}

// ReadRange is like [ReadAll], but reads little more than the blocks of the records [from, to).
func ReadRange(fsys vfs.FS, path string, from, to uint64) (blocks Blocks, err error) {
	f, err := Open(fsys, path)
	if err != nil {
		return nil, err
	}
	defer f.Close() // it was only read
	first, err := f.search(from)
	if err != nil {
		return nil, err
	}
	last, err := f.search(to)
	// The first read usually suffices. It ends too early if the search has met a damaged entry.
	size := max(last-first, 0) + pageEntries
	for i := first; err == nil && i < f.entries && (len(blocks) == 0 || blocks[len(blocks)-1].Next < to); i += size {
		var more Blocks
		more, err = f.read(i, size)
		blocks = slices.Insert(more, 0, blocks...)
	}
	return blocks, err
}

// Renew stores new checksums for existing blocks, and syncs the file. The blocks must be in ascending order, and each
// replaces the entry with the same positions. Renew writes in place, so it needs no free space, and a crash leaves each
// entry old, new or invalid. The segment must be sealed, and the caller must have locked it.
func Renew(fsys vfs.FS, path string, blocks Blocks) (err error) {
	if len(blocks) == 0 {
		return nil
	}
	data, err := vfs.ReadFile(fsys, path, math.MaxInt32)
	if err != nil {
		return err
	}
	f, err := fsys.Open(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	for at := 0; at+entrySize <= len(data) && len(blocks) > 0; at += entrySize {
		old := decode(data[at : at+entrySize])
		if len(old) == 0 || old[0].Start != blocks[0].Start || old[0].End != blocks[0].End {
			continue
		}
		if _, err := f.WriteAt(blocks[:1].Encode(), int64(at)); err != nil {
			return err
		}
		blocks = blocks[1:]
	}
	if len(blocks) > 0 {
		return &fs.PathError{Op: "write", Path: path, Err: errors.New("another program changed the checksums; try again")}
	}
	return f.Sync()
}
