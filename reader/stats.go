package reader

import (
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/record/jsonl"
)

// Stats holds the counters of a [Log] since it was opened, and its current resource
// use. Counting is always on. It costs one atomic addition per memory-mapped read.
type Stats struct {
	Blocks uint64 `json:"blocks"` // blocks of records loaded
	Bytes  uint64 `json:"bytes"`  // bytes in those blocks
	Gets   uint64 `json:"gets"`   // point reads

	Disk    Reads `json:"disk"`    // reads of records by system call, including page cache hits
	Mapping Reads `json:"mapping"` // reads of a record or a block from a memory-mapped file
	Tail    Reads `json:"tail"`    // reads from the tail cache of the writer in this process

	TailHeld  int64 `json:"tail_held"`  // current size of the tail cache, in bytes
	TailBound int64 `json:"tail_bound"` // maximum size of the tail cache, in bytes

	Maps      uint64 `json:"maps"`       // times that a segment was mapped
	Opens     uint64 `json:"opens"`      // times that the files of a segment were opened
	Retries   uint64 `json:"retries"`    // reads repeated because the index and the records disagreed
	Restarts  uint64 `json:"restarts"`   // restarts of Follow on a replaced, truncated or rewritten file
	ScanBytes uint64 `json:"scan_bytes"` // bytes read only to count lines

	OpenSegments int   `json:"open_segments"` // segments currently open
	OpenFiles    int   `json:"open_files"`    // their records files and indexes
	Mappings     int   `json:"mappings"`      // segments currently mapped
	MappedBytes  int64 `json:"mapped_bytes"`  // size of their mapped records and indexes

	SegmentCount int `json:"segment_count"` // last known number of segments

	// Segments lists the segments that have been read, in order. Trimmed segments appear
	// only in the totals.
	Segments []SegmentStats `json:"segments"`
}

// Reads counts reads of one kind, and the bytes that they returned.
type Reads struct {
	Reads uint64 `json:"reads"`
	Bytes uint64 `json:"bytes"`
}

func (r *Reads) add(other Reads) {
	r.Reads += other.Reads
	r.Bytes += other.Bytes
}

// SegmentStats holds the size and read counters of one segment.
type SegmentStats struct {
	Base        uint64 `json:"base"`
	Records     uint64 `json:"records"`      // last known number of records
	Bytes       int64  `json:"bytes"`        // last known size of the records file; current for an open or active segment
	Open        bool   `json:"open"`         // the files are currently open
	MappedBytes int64  `json:"mapped_bytes"` // size of the mapped records and index
	Disk        Reads  `json:"disk"`
	Mapping     Reads  `json:"mapping"`
	Tail        Reads  `json:"tail"`
}

// Stats returns the current statistics. Its only I/O is to get the sizes of
// segments.
func (l *Log) Stats() Stats {
	c := &l.stats
	s := Stats{
		Blocks: c.blocks.Load(), Bytes: c.bytes.Load(), Gets: c.gets.Load(),
		Maps: c.maps.Load(), Opens: c.opens.Load(), Retries: c.retries.Load(),
		Restarts: c.restarts.Load(), ScanBytes: c.scanBytes.Load(),
	}
	l.source.addStats(&s)
	return s
}

func (l *fileSource) addStats(s *Stats) {
	l.segmentStats(s)
	if l.live != nil {
		s.TailHeld, s.TailBound = l.live.Tail()
	}
	s.Gets += s.Mapping.Reads
	for _, seg := range openFiles.appendSegments(make([]*openSegment, 0, maxOpen), l.fileSet) {
		s.OpenSegments++
		s.OpenFiles++
		if seg.Idx != nil {
			s.OpenFiles++
		}
	}
}

// segmentStats fills in s.Segments, and the totals of reads and mappings.
func (l *fileSource) segmentStats(s *Stats) {
	gone := &l.stats.gone
	gone.mu.Lock() // Without the lock, a segment that is being removed could count twice or not at all.
	defer gone.mu.Unlock()
	s.Disk, s.Mapping, s.Tail = gone.disk.load(), gone.mapping.load(), gone.tail.load()
	ly := l.layout.Load()
	s.SegmentCount = len(ly.slots)
	s.Segments = make([]SegmentStats, 0, ly.touched())
	for i, slot := range ly.slots {
		if m := slot.mapping.Load(); m != nil {
			s.Mappings++
			s.MappedBytes += m.bytes()
		}
		counts := slot.counts.Load()
		if counts == nil {
			continue
		}
		st := l.slotStats(slot, counts, i+1 == len(ly.slots))
		if i+1 < len(ly.slots) {
			st.Records = ly.slots[i+1].Base - slot.Base
		} else if w := l.live; w != nil {
			st.Records = w.Next() - min(w.Next(), slot.Base)
		}
		s.Segments = append(s.Segments, st)
		s.Disk.add(st.Disk)
		s.Mapping.add(st.Mapping)
		s.Tail.add(st.Tail)
	}
}

// touched returns the number of segments that have been read.
func (ly *layout) touched() (n int) {
	for _, s := range ly.slots {
		if s.counts.Load() != nil {
			n++
		}
	}
	return n
}

// slotStats returns the statistics of one segment. If the segment is not open, it uses the last known size. It asks the
// file system only if none is known, or if this is the last segment, which may have grown.
func (l *fileSource) slotStats(s *slot, c *segmentCounts, last bool) SegmentStats {
	st := SegmentStats{Base: s.Base, Disk: c.disk.load(), Tail: c.tail.load()}
	if m := c.mapped.Load(); m != nil {
		st.Mapping = m.load()
	}
	if m := s.mapping.Load(); m != nil {
		st.MappedBytes = m.bytes()
	}
	if seg := s.seg.Load(); seg != nil {
		st.Open = true
		st.Records = seg.count.Load()
		if size, err := seg.size(); err == nil {
			c.size.Store(size)
		}
	} else if last || c.size.Load() == 0 {
		if info, err := l.store.Stat(s.Pair); err == nil {
			c.size.Store(info.Size)
		}
	}
	st.Bytes = c.size.Load()
	return st
}

// counters holds the statistics of a whole log. Reads of records are counted for each segment instead.
type counters struct {
	blocks, bytes, gets, maps, opens, retries, restarts, scanBytes atomic.Uint64

	// gone holds the read counts of the segments that were removed.
	gone struct {
		mu                  sync.Mutex // held while segments are removed from the log, and while their counts are added up
		disk, mapping, tail readCount
	}
}

// retire adds the counts of a removed segment to the totals. It may miss a read in progress. The
// caller holds gone.mu.
func (c *counters) retire(s *slot) {
	counts := s.counts.Load()
	if counts == nil {
		return
	}
	c.gone.disk.add(counts.disk.load())
	c.gone.tail.add(counts.tail.load())
	if m := counts.mapped.Load(); m != nil {
		c.gone.mapping.add(m.load())
	}
}

// readCount is the atomic form of Reads.
type readCount struct{ reads, bytes atomic.Uint64 }

func (c *readCount) count(bytes int) { c.add(Reads{1, uint64(bytes)}) }

func (c *readCount) add(r Reads) {
	c.reads.Add(r.Reads)
	c.bytes.Add(r.Bytes)
}

func (c *readCount) load() Reads { return Reads{c.reads.Load(), c.bytes.Load()} }

// segmentCounts holds the counts of one segment. It is allocated on the segment's first read, because most segments of
// a large log are never read.
type segmentCounts struct {
	disk, tail readCount
	mapped     atomic.Pointer[mappedCount] // nil if the segment was never mapped
	size       atomic.Int64                // last known size of the records file
}

// mappedCount counts reads from mappings. Many processors make these reads at once, and each is
// faster than the transfer of a shared cache line. The count is therefore sharded by offset, and
// packs reads and bytes into one word.
type mappedCount struct {
	shards [16]struct {
		n atomic.Uint64 // reads in the upper 28 bits, bytes in the lower 36
		_ [56]byte
	}
	full readCount // the counts that were moved out of the shards before they could overflow
}

const (
	// shardBits is the number of low bits in which a shard, one 64-bit counter of a mappedCount, counts bytes. The
	// other bits count reads.
	shardBits = 36
	// shardFull holds the top bit of both counts. A shard is emptied when either bit is set, which
	// leaves half of its range for concurrent additions.
	shardFull = 1<<63 | 1<<(shardBits-1)
)

func (m *mappedCount) count(offset uint64, bytes int) {
	shard := &m.shards[offset%uint64(len(m.shards))].n
	if shard.Add(1<<shardBits|uint64(bytes))&shardFull != 0 {
		m.full.add(shardReads(shard.Swap(0)))
	}
}

func shardReads(n uint64) Reads { return Reads{n >> shardBits, n & (1<<shardBits - 1)} }

// load returns the total count. It may miss the part that is just being moved from one of m.shards to m.full.
func (m *mappedCount) load() Reads {
	r := m.full.load()
	for i := range m.shards {
		r.add(shardReads(m.shards[i].n.Load()))
	}
	return r
}

// loadOrNew returns the value of p, which it allocates on the first call.
func loadOrNew[T any](p *atomic.Pointer[T]) *T {
	if p.Load() == nil {
		p.CompareAndSwap(nil, new(T))
	}
	return p.Load()
}

// Info describes the files of a log.
type Info struct {
	Plain    bool          // the log is a plain JSON-lines file, not a partition directory
	HasIndex bool          // the last segment or the plain file has a usable index
	BOM      bool          // the first record begins with a byte order mark
	Start    uint64        // first retained offset
	Paths    []string      // the records files, in order
	Segments []SegmentInfo // details of each file in Paths
	Err      error         // first I/O error, other than a missing file
}

// SegmentInfo describes one segment.
type SegmentInfo struct {
	Base       uint64 // offset of its first record
	Records    string // path of its records file
	Index      string // path of its index, which may not exist
	Bytes      int64  // size of the records, before any compression
	IndexBytes int64  // size of the index, or 0 if it is missing
	// LastAppend is when the segment was last appended to, which determines its age. It does not change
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
	info := Info{Plain: l.isPlain, Start: ly.start}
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
		l.inspectLast(s, &info)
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
		si.Bytes = st.Size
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

// inspectLast opens the last segment, s, and corrects its description in info. The size of its index can
// mislead: it may end in invalid entries, and the index next to a plain file may belong to another file.
func (l *fileSource) inspectLast(s *slot, info *Info) {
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
