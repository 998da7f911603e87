package partition

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"slices"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/storage/segment"
)

// trimLog is the snapshot of a log from which a trim is planned.
type trimLog struct {
	start, next uint64    // the log has the offsets [start, next)
	segs        []trimSeg // oldest first; the last is the active segment

	// ranges is set for a log on a cluster. Its segs are ranges of records with estimated sizes,
	// and none is active. sizes then holds the measured sizes of its newest records.
	ranges bool
	sizes  sizes
}

// trimSeg is one segment of a trimLog.
type trimSeg struct {
	base       uint64    // the first offset, which names the segment's files
	from, end  uint64    // the retained records are the offsets [from, end)
	bytes      int64     // the uncompressed size of the records
	compressed int64     // the size on disk if the segment is compressed, otherwise 0
	last       time.Time // the time of the last append; zero if unknown
	indexed    uint64    // the number of records in the index if that is complete, otherwise 0
	active     bool      // the writer appends to this segment
	missing    bool      // there is no records file
	// cached means that the fields bytes, compressed, last and indexed come from the trimmer's cache, and may be stale.
	cached bool
}

// snapshot lists the segments of a local log with their offsets, sizes and times. It uses cached
// values for sealed segments.
func (t *trimmer) snapshot() (trimLog, error) {
	active := uint64(math.MaxUint64)
	if t.live != nil {
		active = t.live.Base()
	}
	if err := t.log.Refresh(); err != nil {
		return trimLog{}, err
	}
	found, err := t.segments().List()
	if err != nil {
		return trimLog{}, err
	}
	// Ignore the files of a roll in progress, which may still be undone.
	found = slices.DeleteFunc(found, func(f segment.Files) bool { return f.Base > active })
	start, next, err := t.log.Bounds(context.Background())
	if err != nil {
		return trimLog{}, err
	}
	var orphans []uint64 // the base offsets of missing segments whose index remains
	for _, f := range found {
		if n, err := t.segments().OrphanRecords(f, start); err != nil {
			return trimLog{}, err
		} else if n > 0 {
			orphans = append(orphans, f.Base)
		}
	}
	log := segmentsFrom(start, next, segment.WithRecords(found))
	for i := range log.segs {
		s := &log.segs[i]
		at, _ := segment.FindBase(found, s.base)
		v, _ := t.statCache.Load(s.base)
		if known, ok := v.(trimSeg); ok && !s.active && found[at].HasPlain == (known.compressed == 0) {
			s.compressed = known.compressed
			s.bytes = known.bytes
			s.last = known.last
			s.indexed = known.indexed
			s.cached = true
		} else if err := t.statSegment(s); err != nil {
			return trimLog{}, err
		}
	}
	return log.withMissing(orphans), nil
}

// segmentsFrom builds a trimLog from file names alone: each segment ends where the
// next one begins, and the last ends at next.
func segmentsFrom(start, next uint64, pairs []segment.Pair) trimLog {
	pairs = segment.Retained(pairs, start)
	log := trimLog{start: start, next: next}
	for i, pair := range pairs {
		s := trimSeg{base: pair.Base, from: max(pair.Base, start), end: next, active: i == len(pairs)-1}
		if !s.active {
			s.end = pairs[i+1].Base
		}
		log.segs = append(log.segs, s)
	}
	return log
}

// withMissing returns l with a missing segment for each range of offsets that no file holds.
// Otherwise the range would count as part of the previous segment, and would be dropped unreported
// and by that segment's age. orphans has the sorted base offsets of segments of which only the
// index remains, and a range is split at each of them.
func (l trimLog) withMissing(orphans []uint64) trimLog {
	untilOrphan := func(from, end uint64) uint64 {
		if i, _ := slices.BinarySearch(orphans, from+1); i < len(orphans) {
			return min(end, orphans[i])
		}
		return end
	}
	all := make([]trimSeg, 0, len(l.segs))
	covered := l.start
	for _, s := range l.segs {
		for covered < s.from {
			gap := trimSeg{base: covered, from: covered, end: untilOrphan(covered, s.from), missing: true}
			all = append(all, gap)
			covered = gap.end
		}
		switch {
		case s.active:
		case s.indexed > 0:
			s.end = min(s.end, s.base+s.indexed)
		default:
			s.end = untilOrphan(s.base, s.end)
		}
		if s.end > s.from || s.active { // omit a segment that ends at or below the start of the log
			all = append(all, s)
			covered = s.end
		}
	}
	l.segs = all
	return l
}

// statSegment sets the sizes, time and record count of s from its files, and caches them if s is
// sealed. If the records file does not exist, it sets s.missing.
func (t *trimmer) statSegment(s *trimSeg) error {
	pair := t.segments().Pair(s.base)
	info, compressed, err := t.segments().StatStored(pair)
	s.compressed = 0
	if err == nil && compressed {
		s.compressed = info.Size
		info, err = t.segments().Stat(pair)
	}
	if err != nil {
		t.statCache.Delete(s.base)
		s.missing = errors.Is(err, fs.ErrNotExist)
		return ignoreMissing(err)
	}
	idx, err := t.segments().StatIndex(pair)
	if ignoreMissing(err) != nil {
		return err
	}
	s.bytes = info.Size
	s.indexed = 0
	s.last, err = t.segments().LastAppend(pair, info, idx)
	if err != nil || s.active {
		return err
	}
	n := index.Count(idx.Size)
	complete := n == 0 || s.base+n == s.end
	if !complete {
		complete, err = t.segments().IndexCovers(pair, n, s.bytes)
		if err != nil {
			return err
		}
	}
	if complete {
		s.indexed = n
	}
	// A read-only partition caches nothing: a segment that looks sealed to it
	// grows again if the writer's roll fails.
	if t.live != nil {
		t.statCache.Store(s.base, *s)
	}
	return nil
}
