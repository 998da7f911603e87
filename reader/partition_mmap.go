package reader

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"runtime"
	"sync/atomic"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

// This file is the shortcut through memory mappings.
//
// A mapping speeds up point reads and repeated scans. It needs no descriptor, so it belongs
// to the slot and outlasts the open files. A point read therefore reopens no file, even among
// thousands of segments.
//
// A segment is mapped after enough reads without a mapping, because two system calls are
// cheaper than two mappings for a single lookup. A mapping ends where the file ended, so a growing
// file is mapped again after enough reads have missed it. That threshold grows with the file,
// because reads must fault in the pages of a new mapping one by one.

// mapping is an immutable mapping of both files of a segment. The garbage collector unmaps it
// when no read refers to it.
type mapping struct {
	idx, rec vfs.Mapping
	count    uint64 // the number of records that the mapped index lists
	limit    int64  // the size in bytes of the largest record that may be read
	reads    *mappedCount
	trusted  atomic.Bool // the files were at their paths less than recheckAfter ago
	// used is set if the mapping was used since the last periodic check, which frees the mappings that were not.
	used     atomic.Bool
	verified atomic.Pointer[verifiedSet] // the records that are known to match their checksum
	files    *segment.Handle             // identifies the mapped files; may be closed
}

const (
	// A miss is a read of one record that no mapping could serve. A segment is mapped after missesBeforeMap of them.
	// Opening it counts as missesPerOpen, because that costs as much as several reads. To replace a
	// mapping takes one more miss for each bytesPerMiss of its size.
	missesBeforeMap = 16
	missesPerOpen   = 4
	bytesPerMiss    = 1 << 20

	// recheckAfter is how long reads of single records may fail to notice that a mapped file was changed, replaced or removed.
	recheckAfter = time.Second

	// maxMappings limits the mapped segments of the process. Each takes two of the 65,530
	// mappings that Linux allows by default, and the Go runtime aborts if it gets none.
	maxMappings = 16_000

	// keepMappings reports whether a mapping stays after its files are closed. On a 32-bit system, that
	// could exhaust the address space.
	keepMappings = bits.UintSize == 64
)

// liveMappings counts the mappings that the garbage collector has not yet freed.
var liveMappings atomic.Int64

// of reports whether m maps the files of seg.
func (m *mapping) of(seg *openSegment) bool {
	return m.files == seg.Handle || m.files.RecInfo.Same(seg.RecInfo) && seg.Idx != nil && m.files.IdxInfo.Same(seg.IdxInfo)
}

// getMapped copies record k of the segment s from its mapping into dst. If the record is not mapped, is
// not known to match its checksum or fails validation, ok is false, and the caller reads the files.
func (l *fileSource) getMapped(s *slot, dst []byte, k uint64) (data []byte, ok bool) {
	m := s.mapping.Load()
	if m == nil || !m.trusted.Load() && !l.recheck(s, m) || k >= m.count {
		return nil, false
	}
	checks := l.opts.OnMismatch != MismatchIgnore
	if checks && !m.verified.Load().has(k) {
		return nil, false
	}
	data, ok = m.get(dst, k, checks || l.opts.RejectNUL)
	if ok {
		m.reads.count(k, len(data))
	}
	return data, ok
}

// recheck reports whether the files of the mapping m are still at their paths. If so, reads may use m without this
// check for the duration recheckAfter. Otherwise recheck removes m from the segment s.
func (l *fileSource) recheck(s *slot, m *mapping) bool {
	rec, _, recErr := l.store.StatStored(s.Pair)
	idx, idxErr := l.store.StatIndex(s.Pair)
	if recErr == nil && idxErr == nil && rec.Same(m.files.RecInfo) && idx.Same(m.files.IdxInfo) {
		m.verified.Store(m.verified.Load().renewed(rec, idx))
		m.trust()
		return true
	}
	s.mapping.CompareAndSwap(m, nil)
	if seg := s.seg.Load(); seg != nil {
		l.releaseIfStale(seg)
	}
	return false
}

// trust lets reads use m for the duration recheckAfter without checking that its files are still at their paths. A
// timer then clears m.trusted, so that a read need not consult the clock.
func (m *mapping) trust() {
	m.used.Store(true)
	if !m.trusted.Swap(true) {
		time.AfterFunc(recheckAfter, func() { m.trusted.Store(false) })
	}
}

// get copies record k into dst. Another program may change or truncate the mapped files, so get validates
// the copy. With noNUL, a record with a NUL byte is not valid. The handler for page faults is set up once
// for both files, because that costs more than a read.
//
// For a valid record, no branch depends on the position of a byte, as it would in a search for
// the newline. The processor can therefore start the next call while this one waits for memory.
func (m *mapping) get(dst []byte, k uint64, noNUL bool) (data []byte, ok bool) {
	fault := false
	dst, ok = m.copyLine(dst, k, &fault)
	if !ok || fault {
		return nil, false
	}
	last := len(dst) - 1
	data = dst[:last]
	if dst[last] != '\n' || bytes.IndexByte(data, '\n') >= 0 || noNUL && bytes.IndexByte(data, 0) >= 0 {
		return nil, false
	}
	return data, !mayBeErased(data) // The read from the files asks the list of erasures.
}

// copyLine copies line k including its last byte, which should be a newline. ok reports that its index
// entries are plausible and that a newline precedes it. copyLine sets *fault if a mapped file was truncated.
func (m *mapping) copyLine(dst []byte, k uint64, fault *bool) (line []byte, ok bool) {
	defer vfs.Unguard(vfs.Guard(), fault)
	dst = grown(dst, 2*index.EntrySize)
	if _, err := m.idx.Copy(dst, int64(k)*index.EntrySize); err != nil {
		return nil, false
	}
	start, end := binary.BigEndian.Uint64(dst), binary.BigEndian.Uint64(dst[index.EntrySize:])
	if start >= end || end > uint64(m.rec.Len()) || end-start-1 > uint64(m.limit) {
		return nil, false
	}
	n := int(end - start)
	dst = grown(dst, n)
	if _, err := m.rec.Copy(dst, int64(start)); err != nil {
		return nil, false
	}
	return dst, start == 0 || m.rec.At(int64(start)-1) == '\n'
}

// countMiss counts a read of the single record k that used the files instead of a memory mapping. It maps the segment
// after enough such reads.
func (l *fileSource) countMiss(seg *openSegment, k uint64) {
	if !seg.useIndex || l.foreign {
		return
	}
	due := int64(missesBeforeMap)
	if m := seg.slot.mapping.Load(); m != nil {
		if k < m.count {
			return // A new mapping would not help: m has the record, and the files were read only to check it.
		}
		due += m.bytes() / bytesPerMiss
	}
	if seg.slot.misses.Add(1) < due {
		return
	}
	if l.mayMap(seg) {
		l.remap(seg)
	}
	if seg.slot.mapping.Load() == nil && seg.verified.Load() == nil {
		seg.renewVerified()
	}
}

// mayMap reports whether seg may be mapped. A plain file that another program writes may be
// replaced at any time, and a read from a mapping would not notice.
func (l *fileSource) mayMap(seg *openSegment) bool {
	return seg.useIndex && !l.foreign && !seg.IsCompressed && !l.opts.unmapped
}

// remap maps the current contents of seg. If that fails, reads continue to use the files.
func (l *fileSource) remap(seg *openSegment) {
	s := seg.slot
	if !s.opening.TryLock() {
		return
	}
	defer s.opening.Unlock()
	s.misses.Store(0)
	seg.scanned.Store(0)
	if s.seg.Load() != seg || liveMappings.Load() >= maxMappings {
		return
	}
	idx, rec, ok := l.store.Map(seg.Handle)
	if !ok {
		return
	}
	l.stats.maps.Add(1)
	m := &mapping{
		idx: idx, rec: rec, count: index.Count(idx.Len()), files: seg.Handle,
		limit: l.recordLimit(), reads: loadOrNew(&seg.counts.mapped),
	}
	var verified *verifiedSet
	if old := s.mapping.Load(); old != nil {
		verified = old.verified.Load()
	}
	m.verified.Store(verified.renewed(rec.Info(), idx.Info()))
	liveMappings.Add(1)
	runtime.AddCleanup(m, func(n *atomic.Int64) { n.Add(-1) }, &liveMappings)
	m.trust()
	s.mapping.Store(m)
	l.sweeper.start(l.root)
}

// bytes returns the size of both mapped files.
func (m *mapping) bytes() int64 { return m.idx.Len() + m.rec.Len() }

// Most of a scan's time goes to the kernel finding and copying pages. Copying from a
// mapping takes half as long, and concurrent readers do not contend. But faulting in
// a new mapping costs more than reading, so a file is mapped only after scans have
// read more bytes than it holds.
//
// A page fault blocks a Go processor, whereas a system call releases it. Large
// files, which may not be in memory, are therefore never scanned through a mapping.
//
// Mapped data is validated like any other. The reader falls back to the file if
// validation fails, the mapping is too short, or the file was truncated.

// scanMapped is the size limit for scanning a records file through a memory mapping.
const scanMapped = 1 << 30

// readRecords fills p from position at of the records file. It uses the mapping if possible, and otherwise the file.
func (r *fileCursor) readRecords(seg *openSegment, p []byte, at int64) (int, error) {
	if m := seg.slot.mapping.Load(); m != nil && m.of(seg) && m.read(p, at) {
		return len(p), nil
	}
	n, err := seg.ReadUpTo(p, at)
	if r.purpose.expectsMore && err == nil && !r.files.opts.unmappedScans {
		r.files.mapScanned(seg, n-1) // The first byte of p belongs to the previous block, and is not counted twice.
	}
	return n, err
}

// read fills p from position at of the mapped records file, and reports whether it succeeded.
func (m *mapping) read(p []byte, at int64) bool {
	if size := m.rec.Len(); at+int64(len(p)) > size || size > scanMapped {
		return false
	}
	if _, err := m.rec.ReadAt(p, at); err != nil {
		return false
	}
	m.reads.count(uint64(at/blockBytes), len(p))
	return true
}

// mapScanned adds to the count of bytes of seg that were scanned without a memory mapping. It maps the segment once the
// count exceeds the segment's size, which shows that the segment is being scanned a second time.
func (l *fileSource) mapScanned(seg *openSegment, bytes int) {
	if seg.scanned.Add(int64(bytes)) <= max(seg.RecInfo.Size, bytesPerMiss) || !l.mayMap(seg) {
		return
	}
	if size, err := seg.size(); err == nil && size <= scanMapped && seg.scanned.Load() > size {
		l.remap(seg)
	}
}
