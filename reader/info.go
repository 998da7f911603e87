package reader

import (
	"errors"
	"io/fs"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/record/jsonl"
)

// Info describes the files of a log.
type Info struct {
	Bare     bool          // the log is a plain JSON-lines file, not a partition directory
	HasIndex bool          // the last segment or the plain file has a usable index
	BOM      bool          // the first record begins with a byte order mark
	Start    uint64        // first retained offset
	Paths    []string      // the records files, in order
	Segments []SegmentInfo // details of each file in Paths
	Err      error         // first I/O error, other than a missing file
}

// SegmentInfo describes one segment.
type SegmentInfo struct {
	Base       uint64    // offset of its first record
	Records    string    // path of its records file
	Index      string    // path of its index, which may not exist
	Bytes      int64     // size of the records, before any compression
	IndexBytes int64     // size of the index, or 0 if it is missing
	ModTime    time.Time // modification time of the records file
	// LastAppend is when the segment was last appended to, which determines its age. Unlike ModTime, it does not change
	// when an editor saves the records file.
	LastAppend time.Time
	// Count is the number of records in the index, up to its last valid entry. It is 0 if the index is not used.
	Count uint64

	Compressed  bool  // Records is a .jsonl.zst file
	StoredBytes int64 // size of that file; 0 for a plain segment
}

// Info returns a current description of the log's files. Values that depend on a
// missing or unreadable file are zero; Err is set only for an unreadable one.
func (l *Log) Info() Info { return l.source.info() }

func (l *fileSource) info() Info {
	ly, err := l.reload(nil)
	if err != nil {
		ly = l.layout.Load()
	}
	info := Info{Bare: l.isPlain, Start: ly.start}
	info.note(err)
	for i, s := range ly.slots {
		si := l.segmentInfo(s, &info)
		info.Paths = append(info.Paths, si.Records)
		if i+1 < len(ly.slots) {
			si.Count = ly.slots[i+1].Base - s.Base
		}
		info.Segments = append(info.Segments, si)
	}
	if s := ly.last(); s != nil {
		l.inspect(s, &info)
		if seg, err := l.acquire(ly.slots[0]); err == nil {
			defer seg.release()
			head := make([]byte, len(jsonl.BOM))
			n, err := seg.ReadUpTo(head, 0)
			info.BOM = err == nil && string(head[:n]) == jsonl.BOM
		}
	}
	return info
}

// note saves err in i.Err if it is the first I/O error. A missing file does not count.
func (i *Info) note(err error) {
	if _, failed := errors.AsType[*fs.PathError](err); failed && i.Err == nil && !errors.Is(err, fs.ErrNotExist) {
		i.Err = err
	}
}

// segmentInfo describes the segment s from the sizes of its files, and notes any I/O error in info.
func (l *fileSource) segmentInfo(s *slot, info *Info) SegmentInfo {
	si := SegmentInfo{Base: s.Base, Records: s.Records, Index: s.Index}
	st, compressed, err := l.store.StatStored(s.Pair)
	if err == nil && compressed {
		si.Records, si.Compressed, si.StoredBytes = s.Compressed(), true, st.Size
		st, err = l.store.Stat(s.Pair)
	}
	info.note(err)
	if err == nil {
		si.Bytes, si.ModTime = st.Size, st.ModTime
	}
	idx, err := l.store.StatIndex(s.Pair)
	info.note(err)
	if err == nil {
		si.IndexBytes = idx.Size
		si.Count = index.Count(idx.Size)
	}
	si.LastAppend, err = l.store.LastAppend(s.Pair, st, idx)
	info.note(err)
	return si
}

// inspect opens the last segment, s, and corrects its description in info. The size of its index can
// mislead: it may end in invalid entries, and the index next to a plain file may belong to another file.
func (l *fileSource) inspect(s *slot, info *Info) {
	seg, err := l.acquireFresh(s)
	if err != nil {
		info.note(err)
		return
	}
	defer seg.release()
	info.HasIndex = seg.useIndex && seg.Derived == nil
	last := &info.Segments[len(info.Segments)-1]
	if l.pin != nil { // This view keeps reading one open file, although the path may name another by now.
		last.Bytes, err = seg.size()
		info.note(err)
	}
	switch {
	case !seg.useIndex:
		last.Count = 0
	case !l.isPlain && l.live == nil:
		last.Count, err = l.validRecords(seg)
		info.note(err)
	}
}

// Path returns the path with which the log was opened.
func (l *Log) Path() string { return l.path }
