package query

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
)

// Origin describes where a record came from.
type Origin struct {
	// Name is the value of source(): the pod or service that a tool such as Docker named in a prefix of the line or in
	// an object around the record (an envelope). Otherwise it is the name of the record's file, partition or topic. If
	// several members of a [Union] have the same name, it is the path with which the log was opened.
	Name string
	// Time is the time in the prefix or envelope, in UTC, or zero if there is none. A query
	// uses it for a record that has no time of its own, unless Query.Times names a field.
	// It also shows whether a record's own time without a zone is in UTC.
	Time time.Time
}

// timeField returns the field from which the query takes the time of a record.
func (q *Query) timeField() jsonl.TimeField {
	return jsonl.TimeField{Name: q.Times.Field, Format: q.Times.Format}
}

// timeOf returns the time by which the query selects and merges a record.
func (q *Query) timeOf(rec *Record) (time.Time, bool) {
	return (*jsonl.Origin)(&rec.Origin).TimeOf(rec.Data, q.timeField())
}

// names returns a name for each log that s combines: that of its topic or file, or its path if it was listed or another
// of the logs has the same name. A record gets it as Origin.Name, unless its line names a pod or service.
func (s *Source) names() []string {
	sources := s.sources()
	names, paths := make([]string, len(sources)), map[string]string{}
	shared := map[string]bool{}
	// Comparing the names takes long for the many files of a tree, which are named by their paths anyway.
	if !slices.ContainsFunc(sources, func(s *Source) bool { return !s.listed }) {
		for i, s := range sources {
			names[i] = strings.ToValidUTF8(s.path, "\uFFFD")
		}
		return names
	}
	for i, s := range sources {
		path := s.path
		if base := filepath.Base(path); base == "." || base == ".." {
			if absolute, err := filepath.Abs(vfs.Reach(s.fs, path)); err == nil {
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
		if shared[name] || sources[i].listed {
			name = sources[i].path
		}
		names[i] = strings.ToValidUTF8(name, "\uFFFD")
	}
	return names
}

// lineOrigins holds the names and times that a tool such as Docker added around the lines of a stream, by ascending
// position.
type lineOrigins []frame.Mark

// at returns the origin of the line at position, or nil. It removes the origins of earlier lines from m.
func (m *lineOrigins) at(position int64) *jsonl.Origin {
	for ; len(*m) > 0 && (*m)[0].Position <= position; *m = (*m)[1:] {
		if (*m)[0].Position == position {
			return &(*m)[0].Origin
		}
	}
	return nil
}

// originOf returns the Origin of a record. lineOrigin is the name and time that a tool such as Docker added around the
// record, and may be nil. logName is used if lineOrigin has no name.
func originOf(lineOrigin *jsonl.Origin, logName string) Origin {
	if lineOrigin == nil {
		return Origin{Name: logName}
	}
	return Origin{cmp.Or(lineOrigin.Name, logName), lineOrigin.Time}
}

// setOrigin tells an aggregator that the next records have the same origin as rec, and come from the same log of a
// union. It does nothing for an aggregator without a SetOrigin method. Only this module's aggregators have one.
func setOrigin(to partial, rec *Record) {
	if to, ok := to.(interface{ SetOrigin(jsonl.Origin, int) }); ok {
		to.SetOrigin(jsonl.Origin(rec.Origin), rec.Source)
	}
}

// originAt returns the origin of the record at position, for a read of one record at a time.
func (in *input) originAt(position int64) (Origin, error) {
	if in.source.origins.empty() {
		return originOf(in.origins.at(position), in.name), nil
	}
	lineOrigin, err := in.source.origins.at(position)
	return originOf(lineOrigin, in.name), err
}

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
