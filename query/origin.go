package query

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"sort"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
)

// Origin describes where a record came from.
type Origin struct {
	// Name is the value of source(): the pod or service that the record's prefix or envelope
	// names, or else the name of its file, partition or topic. If several members of a
	// [Union] have the same name, it is the path with which the log was opened.
	Name string
	// Time is the time in the prefix or envelope, in UTC, or zero if there is none. A query
	// uses it for a record that has no time of its own, unless Query.Times names a field.
	Time time.Time
}

// timeOf returns the time by which the query selects and merges a record.
func (r *run) timeOf(rec *Record) (time.Time, bool) {
	return (*jsonl.Origin)(&rec.Origin).TimeOf(rec.Data, r.Times.Field)
}

// names returns the source() of each member of s, for records without a prefix or envelope.
func (s *Source) names() []string {
	sources := s.sources()
	names, paths := make([]string, len(sources)), map[string]string{}
	shared := map[string]bool{}
	for i, s := range sources {
		path := s.path
		if base := filepath.Base(path); base == "." || base == ".." {
			if absolute, err := filepath.Abs(path); err == nil {
				path = absolute
			}
		}
		name := cmp.Or(s.log.ID.Topic, filepath.Base(path))
		if s.topic != nil {
			name = s.topic.Meta().Name
		}
		other, seen := paths[name]
		names[i], paths[name], shared[name] = name, path, shared[name] || seen && other != path
	}
	for i, name := range names {
		if shared[name] {
			name = sources[i].path
		}
		names[i] = strings.ToValidUTF8(name, "\uFFFD")
	}
	return names
}

// marks holds the origins of consecutive lines of a stream, in ascending order.
type marks []frame.Mark

// at returns the origin of the line at position, or nil. It drops those of earlier lines.
func (m *marks) at(position int64) *jsonl.Origin {
	for ; len(*m) > 0 && (*m)[0].Position <= position; *m = (*m)[1:] {
		if (*m)[0].Position == position {
			return &(*m)[0].Origin
		}
	}
	return nil
}

// originOf completes the origin that a prefix or envelope gave to a record, if any.
func originOf(marked *jsonl.Origin, logName string) Origin {
	if marked == nil {
		return Origin{Name: logName}
	}
	return Origin{cmp.Or(marked.Name, logName), marked.Time}
}

// setOrigin describes the next records to an aggregator of this module that needs it.
func setOrigin(to partial, rec *Record) {
	if to, ok := to.(interface{ SetOrigin(jsonl.Origin, int) }); ok {
		to.SetOrigin(jsonl.Origin(rec.Origin), rec.Source)
	}
}

// originAt returns the origin of a record that is read by itself.
func (in *input) originAt(position int64) (Origin, error) {
	if in.source.origins == nil {
		return originOf(in.marks.at(position), in.name), nil
	}
	marked, err := in.source.origins.at(position)
	return originOf(marked, in.name), err
}

// originFile keeps the origins of a spooled stream on disk, in pages, and finds them by the
// positions of their records. After flush, at is safe for concurrent use.
type originFile struct {
	dir   string
	file  *os.File // nil until a record has an origin
	pages []originPage

	buf    []byte // the page that is being written
	mu     sync.Mutex
	cached int // 1 + the index of the page in marks
	marks  marks
}

type originPage struct {
	first    int64 // the position of its first record
	from, to int64 // in the file
}

var originPageBytes = 16 << 10

// add stores the origin of a record that follows all earlier ones.
func (f *originFile) add(position int64, o Origin) (err error) {
	if f.file == nil {
		if f.file, err = os.CreateTemp(f.dir, "origins"); err != nil {
			return err
		}
	}
	if len(f.buf) == 0 {
		page := originPage{first: position}
		if n := len(f.pages); n > 0 {
			page.from = f.pages[n-1].to
		}
		f.pages = append(f.pages, page)
	}
	for _, n := range [...]int64{position, o.Time.Unix(), int64(o.Time.Nanosecond()), int64(len(o.Name))} {
		f.buf = binary.AppendVarint(f.buf, n)
	}
	if f.buf = append(f.buf, o.Name...); len(f.buf) < originPageBytes {
		return nil
	}
	return f.flush()
}

func (f *originFile) flush() error {
	if len(f.buf) == 0 {
		return nil
	}
	page := &f.pages[len(f.pages)-1]
	page.to = page.from + int64(len(f.buf))
	_, err := f.file.Write(f.buf)
	f.buf = f.buf[:0]
	return err
}

func (f *originFile) close() error {
	if f.file == nil {
		return nil
	}
	return f.file.Close()
}

// at returns the origin of the record at position, or nil if it has none.
func (f *originFile) at(position int64) (*jsonl.Origin, error) {
	n := sort.Search(len(f.pages), func(i int) bool { return f.pages[i].first > position })
	if n == 0 {
		return nil, nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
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
		f.cached, f.marks = n, make(marks, 0, len(f.marks)) // callers may still use the old ones
		for len(data) > 0 {
			at, seconds, nanos, size := next(), next(), next(), next()
			f.marks = append(f.marks, frame.Mark{Position: at, Origin: jsonl.Origin{Name: string(data[:size]), Time: time.Unix(seconds, nanos).UTC()}})
			data = data[size:]
		}
	}
	rest := f.marks[sort.Search(len(f.marks), func(i int) bool { return f.marks[i].Position >= position }):]
	return rest.at(position), nil
}
