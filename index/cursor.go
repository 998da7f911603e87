package index

import (
	"errors"
	"io"
)

// The number of entries in the first and in the largest read of a Cursor.
const (
	minPage = 64
	maxPage = 4096
)

// Cursor reads index entries through a buffer. Its reads start small and grow to
// 32 KiB while access is sequential, forwards or backwards. A Cursor is not safe
// for concurrent use and does not need to be closed.
type Cursor struct {
	r     io.ReaderAt
	first uint64 // number of the first entry in page
	page  []byte
}

// NewCursor returns a Cursor for the index in r.
func NewCursor(r io.ReaderAt) *Cursor { return &Cursor{r: r} }

// At returns entry i as it is stored. The value is not validated: a damaged index
// can hold any number. If the index ends before entry i, the error wraps [io.EOF].
func (c *Cursor) At(i uint64) (uint64, error) {
	if i-c.first >= uint64(len(c.page)/EntrySize) {
		if err := c.load(i); err != nil {
			return 0, readError(i, err)
		}
	}
	return raw(c.page, i-c.first), nil
}

// load reads a page that contains entry i.
func (c *Cursor) load(i uint64) error {
	if i >= maxEntries-maxPage {
		return io.EOF
	}
	held := uint64(len(c.page) / EntrySize)
	n := min(max(2*held, minPage), maxPage)
	// The page includes the neighbours of i, because callers read entries in pairs.
	first := i - min(i, 1)
	switch i {
	case c.first + held:
	case c.first - 1:
		first = i - min(i, n-2)
	default:
		n = minPage
	}
	if uint64(cap(c.page)) < n*EntrySize {
		c.page = make([]byte, n*EntrySize)
	}
	got, err := c.r.ReadAt(c.page[:n*EntrySize], int64(first)*EntrySize)
	if err != nil && !errors.Is(err, io.EOF) {
		c.page = c.page[:0]
		return err
	}
	c.first, c.page = first, c.page[:got]
	if i-first >= uint64(got/EntrySize) {
		return io.EOF
	}
	return nil
}
