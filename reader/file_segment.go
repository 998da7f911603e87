package reader

import (
	"container/list"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader/internal/linesearch"
)

// openSegment is the open files of a segment and the cached facts about them. It is safe for concurrent use.
type openSegment struct {
	*segment.Handle
	// stored is Handle without the entries of slot.unindexed. It is nil if Handle never includes those.
	stored *segment.Handle
	slot   *slot
	counts *segmentCounts // the read statistics, which the slot keeps after the files are closed

	useIndex     bool          // the index exists and may be used
	isPlain      bool          // this is a plain file, whose index is used entirely or not at all
	count        atomic.Uint64 // the number of records in the index when they were last counted
	checkedCount atomic.Uint64 // the last count whose final index entry was found to exceed the one before
	indexedTo    atomic.Int64  // the position in that final entry
	validCount   atomic.Uint64 // the last count whose final index entry was found to end a line

	// Only a partition uses these fields.
	checksums atomic.Pointer[checksum.Blocks] // the page of checksums that was read last
	kept      keptChecksums
	verified  atomic.Pointer[verifiedSet] // records known to match their checksum; a mapping has its own set
	scanned   atomic.Int64                // the bytes that scans have read since the segment was last mapped
	opened    time.Time                   // when the files were opened
	confirmed atomic.Int64                // the time from opened until they were last checked for an erasure, in nanoseconds

	// Only a plain file uses these fields.
	lines       linesearch.Table // known lines after the end of the index
	matchedSize atomic.Int64     // the last size at which the file still matched its index
	dropping    sync.Mutex       // held while deciding whether to read on without the index
	dropped     atomic.Bool      // the index was found to be wrong, and is no longer used
	miscounts   bool             // the index has the wrong number of lines; guarded by dropping
	// stale means that the index has the wrong number of lines, probably because the file was edited: no NUL byte was
	// found that would point to a crash or a disk fault.
	stale        atomic.Bool
	indexChecked atomic.Pointer[indexCheck] // lets a Get skip the search for a new index; may be nil
	rotated      atomic.Pointer[bool]       // whether the file is an older one of its log; nil until that matters

	// The cache of open files uses these fields.
	used           atomic.Bool   // the segment was read since the last eviction pass
	refs           atomic.Int32  // one reference for the slot, and one for each reader
	owner          *fileSet      // the log that opened the segment; nil once closed; guarded by openFiles.mu
	inLog, inCache *list.Element // the segment's elements in owner.open and openFiles.all
}

// acquire returns the open segment of s, and opens it if necessary. The caller releases it.
func (l *fileSource) acquire(s *slot) (*openSegment, error) {
	if l.ended.Load() {
		return nil, ErrClosed
	}
	if l.pin != nil {
		l.pin.seg.refs.Add(1)
		return l.pin.seg, nil
	}
	if seg := s.retain(); seg != nil {
		return seg, nil
	}
	s.opening.Lock()
	defer s.opening.Unlock()
	if seg := s.retain(); seg != nil {
		return seg, nil
	}
	seg, err := l.openSlot(s)
	if vfs.Exhausted(err) {
		openFiles.evictIdle()
		seg, err = l.openSlot(s)
	}
	if err != nil {
		return nil, err
	}
	return seg, openFiles.add(l.fileSet, seg)
}

// acquireFresh returns the open segment of s, and reopens it if its files were replaced or rewritten.
// The caller releases it.
func (l *fileSource) acquireFresh(s *slot) (*openSegment, error) {
	seg, _, err := l.acquireFreshFor(s, UnknownOffset)
	return seg, err
}

// unknownSize stands for the size of a file that was not examined.
const unknownSize = -1

// acquireFreshFor is acquireFresh for a read of only the record at offset, or for any read if that is UnknownOffset.
// size is the size of the records file on disk if the check has shown it, and otherwise unknownSize.
func (l *fileSource) acquireFreshFor(s *slot, offset uint64) (seg *openSegment, size int64, err error) {
	seg, err = l.acquire(s)
	if err != nil || l.pin != nil {
		return seg, unknownSize, err
	}
	var fresh bool
	size = unknownSize
	if !l.foreign {
		fresh, size, err = l.store.FreshSize(seg.Handle)
	} else if fresh, err = l.plainFresh(seg, offset); errors.Is(err, vfs.ErrGone) {
		err = nil // The file was rewritten, and is reopened below.
	}
	if err == nil && !fresh {
		size = unknownSize
		err = l.replace(seg)
	}
	if err == nil && (fresh || s.seg.Load() == seg) {
		return seg, size, nil
	}
	seg.release()
	if err != nil {
		return nil, unknownSize, err
	}
	seg, err = l.acquire(s)
	return seg, unknownSize, err
}

// replace opens the files that are now at the paths of seg, and makes later reads of that segment use them. If the
// records file is missing, as it is while an editor saves it, seg stays in use.
func (l *fileSource) replace(seg *openSegment) error {
	s := seg.slot
	s.opening.Lock()
	defer s.opening.Unlock()
	if s.seg.Load() != seg {
		return nil // Another goroutine has replaced it already.
	}
	now, err := l.openSlot(s)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if now.RecInfo.Same(seg.RecInfo) && now.Idx != nil && seg.Idx != nil && now.IdxInfo.Same(seg.IdxInfo) {
		l.logger.Info("file was truncated or rewritten; reopening it", "path", s.Records)
	} else if !now.IsCompressed && !seg.IsCompressed {
		l.logger.Info("files were replaced; reading the new ones", "path", s.Records)
	}
	if err := openFiles.add(l.fileSet, now); err != nil {
		return err
	}
	now.release()
	return nil
}

// openSlot opens the files that are currently at the paths of s.
func (l *fileSource) openSlot(s *slot) (*openSegment, error) {
	h, err := l.openHandle(s)
	if l.isPlain && errors.Is(err, fs.ErrPermission) {
		// A plain file can be read without its index, so try that. If it is the records that may not
		// be read, this fails again.
		denied := err
		if h, err = l.store.Open(segment.Pair{Records: s.Records}); err == nil {
			l.notify(Notice{Code: notice.IndexIgnored, Err: fmt.Errorf("%s: index cannot be read; reading the file without it: %w", s.Index, denied)})
		}
	}
	if err != nil {
		return nil, err
	}
	l.stats.opens.Add(1)
	s.misses.Add(missesPerOpen)
	seg := &openSegment{Handle: h, slot: s, counts: loadOrNew(&s.counts), isPlain: l.isPlain, opened: time.Now()}
	if !l.isPlain && l.live == nil && !l.opts.asStored && h.Idx != nil && h.Derived == nil && !h.IsCompressed {
		seg.stored, seg.Handle = h, h.Extended(&s.unindexed)
	}
	seg.counts.size.Store(h.RecInfo.Size)
	if err := l.checkIndex(seg); err != nil {
		return nil, errors.Join(err, h.Close())
	}
	if h.Derived != nil && seg.indexedTo.Load() < h.RecInfo.Size {
		l.notify(*notice.Newf(notice.LinesUnindexed, h.Path(), "ignoring the last line, which has no newline; the copy may be incomplete"))
	}
	return seg, nil
}

// openHandle opens the files of s. A partition's segment whose index file is missing gets a derived index, unless this
// process appends to it.
func (l *fileSource) openHandle(s *slot) (*segment.Handle, error) {
	if l.isPlain || l.live != nil && s.Base >= l.live.Base() {
		return l.store.Open(s.Pair)
	}
	h, err := l.store.OpenDerived(l.ctx, s.Pair, s.derived.Load())
	if err == nil {
		s.derived.Store(h.Derived)
	}
	return h, err
}

// retain returns the open files of the segment that s stands for, or nil if they are not open. It adds a reference to
// them, which the caller must release.
func (s *slot) retain() *openSegment {
	for seg := s.seg.Load(); seg != nil; seg = s.seg.Load() {
		if n := seg.refs.Load(); n > 0 && seg.refs.CompareAndSwap(n, n+1) {
			seg.used.Store(true)
			return seg
		}
	}
	return nil
}

// release drops one reference to s, which may be nil, and closes its files after the last one.
func (s *openSegment) release() {
	if s != nil && s.refs.Add(-1) == 0 {
		_ = openFiles.close(s) // The files were only read, so an error loses nothing.
	}
}

// lease is a Reader's reference to an open segment. It is allocated separately so that a
// cleanup can release it after the Reader has been collected.
type lease struct{ seg *openSegment }

// set replaces the referenced segment with seg, which may be nil.
func (l *lease) set(seg *openSegment) {
	l.seg.release()
	l.seg = seg
}

// Close closes the files.
func (s *openSegment) Close() error { return errors.Join(s.Handle.Close(), s.kept.set(nil)) }

// size returns the current size of the records file.
func (s *openSegment) size() (int64, error) {
	info, err := s.Rec.Stat()
	return info.Size, err
}

// ReadUpTo reads the records file at position at, and adds the read to the statistics. A short read at
// the end of the file is not an error.
func (s *openSegment) ReadUpTo(p []byte, at int64) (int, error) {
	n, err := s.Rec.ReadAt(p, at)
	s.counts.disk.count(n)
	return n, ignoreEOF(err)
}

// corrupt returns a CorruptError for the records that start at offset and lie in the bytes [position, end).
// end is 0 if unknown.
func (s *openSegment) corrupt(offset uint64, position, end int64, err error) error {
	return &segment.CorruptError{Path: s.Path(), Offset: offset, Position: position, End: max(end, 0), Err: err}
}

// The index defines the end of a log, but a power loss can leave zeros or garbage
// after its last entry, or entries whose lines are missing. Trailing entries that do
// not increase are not records, and no read sees them. Other invalid trailing
// entries are unreadable records: a scan that reaches them fails, Bounds
// excludes them, and CheckEnd reports them.

// recount returns the current number of records in the index, without any garbage at its end.
func (s *openSegment) recount() (uint64, error) {
	if !s.useIndex || s.dropped.Load() {
		return 0, nil
	}
	n, err := s.Published()
	if err == nil && n > 0 && !s.isPlain && n != s.checkedCount.Load() {
		// The index has changed in size, so validate its new last entry. checkedCount avoids repeating that.
		var end int64
		if _, end, err = index.Span(s.Idx, n-1); err == nil {
			s.indexedTo.Store(end)
			s.checkedCount.Store(n)
		} else if !isIOError(err) {
			s.checkedCount.Store(0)
			s.indexedTo.Store(0)
			n, err = s.withoutGarbage(n)
		}
	}
	if err != nil {
		return 0, err
	}
	s.count.Store(n)
	return n, nil
}

// withoutGarbage returns how many records to use of an index that lists n, but whose last entry is invalid. It counts up
// to the last entry that is greater than the one before. If that entry is not the end of a line, the whole index is
// suspect and readers must get errors, so it leaves out only the trailing entries that are zero.
func (s *openSegment) withoutGarbage(n uint64) (uint64, error) {
	entries := index.NewCursor(s.Idx)
	m, err := s.findLast(entries, 0, n, func(_, start, end uint64) (bool, error) { return start < end && end <= math.MaxInt64, nil })
	if err != nil {
		return 0, err
	}
	end, err := entries.At(m)
	if err != nil {
		return 0, ignoreEOF(err)
	}
	if ok, err := s.lineEnds(end); ok || err != nil {
		return m, err
	}
	return s.findLast(entries, 0, n, func(_, _, end uint64) (bool, error) { return end != 0, nil })
}

// lineEnds reports whether position is 0 or directly follows a newline.
func (s *openSegment) lineEnds(position uint64) (bool, error) {
	if position == 0 || position > math.MaxInt64 {
		return position == 0, nil
	}
	var b [1]byte
	n, err := s.ReadUpTo(b[:], int64(position)-1)
	return n == 1 && b[0] == '\n', err
}

// indexEnd returns the last index entry, which is the position at which the indexed records end.
func (s *openSegment) indexEnd() (int64, error) {
	n, err := s.recount()
	if err != nil || n == 0 {
		return 0, err
	}
	return index.Entry(s.Idx, n)
}

// fileCache tracks open segments and evicts idle ones with the clock algorithm, both
// per log and per process. Segments are reference counted, so one that is
// evicted, trimmed or replaced stays readable until its last reader releases it.
type fileCache struct {
	limit int          // the number of segments to keep open
	count atomic.Int64 // all.Len(), readable without mu

	mu  sync.Mutex // guards all, and the list of open segments of each log; never held during I/O
	all list.List  // every *openSegment of the process, in the order in which eviction examines them
}

// openFiles is shared by all logs, because the system limits open files per process.
var openFiles = fileCache{limit: cacheLimit(vfs.OpenLimit())}

const (
	// maxOpen is the number of segments that one log keeps open, unless more are in use.
	maxOpen = 16

	// maxSweep is the most segments that one eviction pass examines.
	maxSweep = 64
)

// cacheLimit returns how many segments to keep open. files is the process's limit on open files, or 0 if that is
// unknown. A segment has up to three open files, so the segments use under half of that limit, and leave the rest to
// writers and locks.
func cacheLimit(files int) int {
	if files == 0 {
		return 128
	}
	return min(max(files/8, 4), 4096)
}

func (c *fileCache) overLimit() bool { return c.count.Load() > int64(c.limit) }

// hasSpare reports whether there are enough file descriptors for a segment to keep its checksum file open too.
func (c *fileCache) hasSpare() bool { return c.limit >= maxOpen && !c.overLimit() }

// add installs a newly opened segment in its slot, replacing any other, and evicts idle segments. The
// caller must hold seg.slot.opening. On success the caller has a reference to seg. On failure seg is closed.
func (c *fileCache) add(l *fileSet, seg *openSegment) error {
	seg.refs.Store(2) // One reference is the slot's, and one is the caller's.
	seg.used.Store(true)
	c.mu.Lock()
	if l.root.ended.Load() {
		c.mu.Unlock()
		return errors.Join(ErrClosed, seg.Close())
	}
	seg.owner, seg.inLog, seg.inCache = l, l.open.PushBack(seg), c.all.PushBack(seg)
	c.count.Add(1)
	c.mu.Unlock()
	if m := seg.slot.mapping.Load(); m != nil && !m.of(seg) {
		seg.slot.mapping.Store(nil)
	}
	seg.slot.seg.Swap(seg).release()
	c.evict(&l.open, maxOpen, maxSweep)
	c.evict(&c.all, c.limit, maxSweep)
	return nil
}

// evict closes idle segments while the list clock holds more than limit segments. Each of its steps examines the first
// segment and moves it to the back. A segment is idle if no reader holds it and it was not used since it was last
// examined.
func (c *fileCache) evict(clock *list.List, limit, steps int) {
	for range steps {
		c.mu.Lock()
		if clock.Len() <= limit {
			c.mu.Unlock()
			return
		}
		seg := clock.Front().Value.(*openSegment)
		clock.MoveToBack(clock.Front())
		c.mu.Unlock()
		if !seg.used.Swap(false) && seg.refs.Load() == 1 && seg.slot.seg.CompareAndSwap(seg, nil) {
			if !keepMappings {
				seg.slot.mapping.Store(nil)
			}
			seg.release()
		}
	}
}

// evictIdle closes every segment that no reader holds. That takes two passes, because evict spares a recently used
// segment once, and only clears its used flag.
func (c *fileCache) evictIdle() { c.evict(&c.all, 0, 2*int(c.count.Load())) }

// close closes seg unless it is closed already, even if it is in use.
func (c *fileCache) close(seg *openSegment) error {
	c.mu.Lock()
	if seg.owner == nil {
		c.mu.Unlock()
		return nil
	}
	seg.owner.open.Remove(seg.inLog)
	c.all.Remove(seg.inCache)
	c.count.Add(-1)
	seg.owner = nil
	c.mu.Unlock()
	return seg.Close()
}

// appendSegments appends the open segments of l to open. That includes those that were evicted or
// replaced, but that a reader still holds.
func (c *fileCache) appendSegments(open []*openSegment, l *fileSet) []*openSegment {
	c.mu.Lock()
	defer c.mu.Unlock()
	for e := l.open.Front(); e != nil; e = e.Next() {
		open = append(open, e.Value.(*openSegment))
	}
	return open
}

// sweepInterval is how long the file cache may keep a deleted segment file open. No read
// notices that another process has compressed a segment, because the open file stays
// readable, but its disk space is not freed until it is closed.
const sweepInterval = time.Minute

// sweeper periodically frees the memory mappings that a log no longer reads, and closes deleted or replaced files.
type sweeper struct {
	mu    sync.Mutex // held during a sweep, so that Close waits for it
	timer *time.Timer
}

// start begins to release the unused memory mappings and stale files of l periodically, unless that has already begun.
func (s *sweeper) start(l *fileSource) {
	if !s.mu.TryLock() {
		return // Whoever holds the lock is starting the sweeps, sweeping, or closing the log, so no start is needed.
	}
	defer s.mu.Unlock()
	if s.timer != nil || l.ended.Load() {
		return
	}
	s.timer = time.AfterFunc(sweepInterval, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !l.ended.Load() {
			l.releaseIdle()
			l.releaseStale()
			s.timer.Reset(sweepInterval)
		}
	})
}

func (s *sweeper) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer != nil {
		s.timer.Stop()
	}
}

// releaseIdle drops the memory mappings of segments that are not open and were not read since releaseIdle last ran.
func (l *fileSource) releaseIdle() {
	for _, s := range l.layout.Load().slots {
		if m := s.mapping.Load(); m != nil && !m.used.Swap(false) && s.seg.Load() == nil {
			s.mapping.CompareAndSwap(m, nil)
		}
	}
}

// releaseStale drops the mappings of files that were replaced, compressed, decompressed or removed, and
// closes such files of sealed segments. A Reader in such a segment keeps it open until it moves on.
func (l *fileSource) releaseStale() {
	for _, s := range l.layout.Load().slots {
		if m := s.mapping.Load(); m != nil {
			if fresh, err := l.store.Fresh(m.files); !fresh || err != nil {
				s.mapping.CompareAndSwap(m, nil)
			}
		}
	}
	for _, seg := range openFiles.appendSegments(nil, l.fileSet) {
		l.releaseIfStale(seg)
	}
}

// releaseIfStale closes a sealed segment whose files are no longer at their paths.
func (l *fileSource) releaseIfStale(seg *openSegment) {
	if seg.slot == l.layout.Load().last() {
		return
	}
	// After an error the file stays open, and the next sweep tries again.
	if fresh, err := l.store.Fresh(seg.Handle); err == nil && !fresh && seg.slot.seg.CompareAndSwap(seg, nil) {
		seg.release()
	}
}
