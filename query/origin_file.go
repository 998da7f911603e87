package query

import (
	"encoding/binary"
	"fmt"
	"os"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
)

// originFile stores the origins (source names and times) of the records of a stream that was copied to a temporary
// file. It keeps them on disk, in pages, and finds them by the positions of their records. One goroutine at a time may
// add and flush, while others read.
type originFile struct {
	dir  string
	file *os.File // nil until a record has an origin

	page originPage // the page that is being written
	buf  []byte     // the encoded origins of that page

	used    atomic.Bool // at least one page was written
	mu      sync.Mutex  // guards the fields below
	pages   []originPage
	cached  int // 1 + the index of the page that origins holds, or 0 for none
	origins lineOrigins
}

// originPage locates a run of encoded origins in an originFile.
type originPage struct {
	first    int64 // the position, in the stream's temporary copy, of the first record that the page describes
	from, to int64 // the byte range of the page in the file of origins
}

var originPageBytes = 16 << 10

// add stores the origin of a record that follows all earlier ones.
func (f *originFile) add(position int64, o Origin) (err error) {
	if f.file == nil {
		f.file, err = os.CreateTemp(f.dir, "origins")
		if err != nil {
			return err
		}
	}
	if len(f.buf) == 0 {
		f.page = originPage{first: position, from: f.page.to}
	}
	for _, n := range [...]int64{position, o.Time.Unix(), int64(o.Time.Nanosecond()), int64(len(o.Name))} {
		f.buf = binary.AppendVarint(f.buf, n)
	}
	f.buf = append(f.buf, o.Name...)
	if len(f.buf) < originPageBytes {
		return nil
	}
	return f.flush()
}

// flush writes the current page, which makes its origins visible to readers.
func (f *originFile) flush() error {
	if len(f.buf) == 0 {
		return nil
	}
	if _, err := f.file.Write(f.buf); err != nil {
		return err
	}
	f.page.to = f.page.from + int64(len(f.buf))
	f.buf = f.buf[:0]
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pages = append(f.pages, f.page)
	f.used.Store(true)
	return nil
}

func (f *originFile) empty() bool { return f == nil || !f.used.Load() }

func (f *originFile) close() error {
	if f.file == nil {
		return nil
	}
	return f.file.Close()
}

// at returns the origin of the record at position, or nil if it has none.
func (f *originFile) at(position int64) (*jsonl.Origin, error) {
	if f.empty() {
		return nil, nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	n := sort.Search(len(f.pages), func(i int) bool { return f.pages[i].first > position })
	if n == 0 {
		return nil, nil
	}
	if page := f.pages[n-1]; f.cached != n {
		data := make([]byte, page.to-page.from)
		if _, err := f.file.ReadAt(data, page.from); err != nil {
			return nil, fmt.Errorf("cannot read a temporary file: %w", err)
		}
		next := func() int64 {
			n, size := binary.Varint(data)
			data = data[size:]
			return n
		}
		f.cached, f.origins = n, make(lineOrigins, 0, len(f.origins)) // Allocate a new slice, because callers may still point into the old slice.
		for len(data) > 0 {
			at, seconds, nanos, size := next(), next(), next(), next()
			f.origins = append(f.origins, frame.Mark{Position: at, Origin: jsonl.Origin{Name: string(data[:size]), Time: time.Unix(seconds, nanos).UTC()}})
			data = data[size:]
		}
	}
	rest := f.origins[sort.Search(len(f.origins), func(i int) bool { return f.origins[i].Position >= position }):]
	return rest.at(position), nil
}
