package reader

import (
	"math/bits"
	"runtime"
	"sync/atomic"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/checksum"
)

// A scan compares every block that it reads with its checksum. A point read would have to compare 64 KiB
// for one record, so a segment that gets many point reads remembers which records have passed.

// verifiedSet is a cache of the records of a segment that are known to match their checksum. It divides
// the segment into equal ranges of records, each smaller than a checksum block. For each range, one cell
// holds one span of verified records. The set is safe for concurrent use, and a nil set is empty.
type verifiedSet struct {
	cells []atomic.Uint64 // each holds the first record of a span, shifted left by spanBits, plus its length
	shift uint            // a range has 1<<shift records

	// created is when the set was made. rec and idx describe the records file and the index at that time.
	created  time.Time
	rec, idx vfs.Stamp

	// confirmed is the time from created until the files were last checked for changes, in nanoseconds.
	confirmed atomic.Int64

	// checksums holds all checksums of the segment, once random Gets have made that worthwhile. They expire with the set.
	checksums atomic.Pointer[checksum.Blocks]
	jumps     atomic.Int64 // the pages of checksums that Gets have read after a step backward
}

const (
	spanBits = 17 // the bits of a verifiedSet cell that hold a number of records, which is at most checksum.BlockBytes

	// maxCells limits the 8-byte cells of all verifiedSets in the process to 32 MiB, which is enough for 64 GiB of records.
	// Beyond that, sets get fewer cells than they need and forget more, so checksums are compared more often.
	maxCells = 4 << 20

	// maxChecksums limits the checksums of all verifiedSets in the process to 20 MiB, which covers 32 GiB of records.
	// Beyond that, a Get reads a page of them from the file.
	maxChecksums = 512 << 10

	// forgetAfter is the longest life of a verifiedSet. It limits how long a Get can miss a change that leaves
	// the file's times alone, as a failing disk does.
	forgetAfter = time.Minute

	// recheckBytes sets how long the verifiedSet of a growing file lives: one period of recheckAfter for each
	// recheckBytes of the file. A larger set takes more work to refill, but expires less often, so the work per second
	// stays the same.
	recheckBytes = 64 << 20
)

// liveCells and liveChecksums are the total lengths of verifiedSet.cells and verifiedSet.checksums, over all sets that the
// garbage collector has not yet freed.
var liveCells, liveChecksums atomic.Int64

// newVerifiedSet returns an empty set for the files that rec and idx describe.
func newVerifiedSet(rec, idx vfs.Info) *verifiedSet {
	records := max(index.Count(idx.Size), 1)
	perBlock := checksum.BlockBytes / max(uint64(rec.Size)/records, 1)
	v := &verifiedSet{shift: uint(bits.Len64(perBlock / 2)), created: time.Now(), rec: rec.Stamp(), idx: idx.Stamp()}
	n := int64(1) << bits.Len64(records>>v.shift)
	for n > 1 && liveCells.Load()+n > maxCells {
		n /= 2
	}
	v.cells = make([]atomic.Uint64, n)
	liveCells.Add(n)
	runtime.AddCleanup(v, func(n int64) { liveCells.Add(-n) }, n)
	return v
}

func (v *verifiedSet) cell(k uint64) *atomic.Uint64 {
	return &v.cells[k>>v.shift&uint64(len(v.cells)-1)]
}

// has reports whether record k is in the set.
func (v *verifiedSet) has(k uint64) bool {
	if v == nil {
		return false
	}
	span := v.cell(k).Load()
	return k-span>>spanBits < span&(1<<spanBits-1)
}

// add adds the records [from, to) to the set. That may push other records out of it.
func (v *verifiedSet) add(from, to uint64) {
	for from < min(to, 1<<(64-spanBits)) {
		end := min(to, (from>>v.shift+1)<<v.shift)
		old := v.cell(from).Load()
		oldFrom := old >> spanBits
		oldTo := oldFrom + old&(1<<spanBits-1)
		first, next := from, end
		if oldFrom>>v.shift == from>>v.shift && oldFrom <= end && from <= oldTo {
			first, next = min(from, oldFrom), max(end, oldTo)
		}
		v.cell(from).Store(first<<spanBits | (next - first))
		from = end
	}
}

// allChecksums returns the checksums that v has loaded, if any.
func (v *verifiedSet) allChecksums() checksum.Blocks {
	if v == nil || v.checksums.Load() == nil {
		return nil
	}
	return *v.checksums.Load()
}

// countJump counts that a Get has read an earlier page of f, the checksum file. Once such reads have cost about as much as
// reading the whole file, it does that.
func (v *verifiedSet) countJump(f *checksum.File) {
	n := f.Len()
	if v == nil || v.jumps.Add(1) != 2+n/256 || liveChecksums.Load()+n > maxChecksums {
		return
	}
	all, err := f.All()
	if err != nil {
		return // A Get that needs the unreadable part reads its page, and reports the error.
	}
	liveChecksums.Add(n)
	runtime.AddCleanup(v, func(n int64) { liveChecksums.Add(-n) }, n)
	v.checksums.Store(&all)
}

// renewed returns v if it still applies to the files that rec and idx describe, and otherwise an empty set.
func (v *verifiedSet) renewed(rec, idx vfs.Info) *verifiedSet {
	if v == nil {
		return newVerifiedSet(rec, idx)
	}
	recChange, idxChange := v.rec.Compare(rec.Stamp()), v.idx.Compare(idx.Stamp())
	var lifetime time.Duration
	switch {
	case recChange == vfs.Unchanged && idxChange == vfs.Unchanged:
		lifetime = forgetAfter
	case recChange == vfs.Grown && idxChange == vfs.Grown:
		// Appends change the file's times anyway, so an edit would not show. The set therefore expires sooner.
		lifetime = min(forgetAfter, recheckAfter*time.Duration(rec.Size/recheckBytes))
	}
	if age := time.Since(v.created); age < lifetime {
		v.confirmed.Store(int64(age))
		return v
	}
	return newVerifiedSet(rec, idx)
}

// verifiedRecords returns the set of the current segment's records that need no further comparison
// with their checksum. It returns nil if the segment has no set, or if this read must not rely on it.
func (r *fileCursor) verifiedRecords() *verifiedSet {
	seg := r.lease.seg
	if !r.purpose.reusesChecks {
		return nil
	}
	if m := seg.slot.mapping.Load(); m != nil && m.of(seg) {
		return m.verified.Load()
	}
	v := seg.verified.Load()
	if v != nil && time.Since(v.created) > time.Duration(v.confirmed.Load())+recheckAfter {
		return seg.renewVerified()
	}
	return v
}

// renewVerified returns the set of verified records for a segment that is not memory-mapped. It replaces the set
// with an empty one if there is none yet, or if the files may have changed.
func (s *openSegment) renewVerified() (v *verifiedSet) {
	rec, recErr := s.Rec.Stat()
	idx, idxErr := s.Idx.Stat()
	if recErr == nil && idxErr == nil { // After an error there is no set, so every read is checked.
		v = s.verified.Load().renewed(rec, idx)
	}
	s.verified.Store(v)
	return v
}

// addVerified is called after Get has read one of the records [c.from, c.to), which share a checksum or have none. If
// that read has shown that all of them are intact, it adds them to v, the set of records that need no further check. v
// may be nil.
func (r *fileCursor) addVerified(v *verifiedSet, c coverage) {
	if v == nil || c.unknown || r.wrongSize {
		return
	}
	if len(c.sums) == 0 {
		v.add(c.from, min(c.to, r.indexed))
		return
	}
	// The Get has confirmed the index entries of only one record, so check those of the whole checksum block. If one
	// were missing or repeated, later entries would describe whole lines, but the wrong ones.
	if !r.block.verified || r.blockEntries.read(r.lease.seg, c.from, c.to-c.from) != nil {
		return
	}
	positions := increasingPrefix(r.blockEntries.positions)
	if n := len(positions) - 1; uint64(n) == c.to-c.from && positions[0] == c.sums[0].Start && positions[n] == c.sums[0].End {
		v.add(c.from, c.to)
	}
}
