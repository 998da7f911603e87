package restore

import (
	"math"
	"slices"

	"example.com/jlq/internal/storage/segment"
)

// noNext stands for the base of the segment after the last one.
const noNext = math.MaxUint64

// clues holds what the files of a log say about the length of one segment. Any of those files may be damaged or missing.
type clues struct {
	base     uint64
	size     int64  // the size of the records file
	lines    uint64 // the number of its lines if needLines reports true, and otherwise 0
	summed   uint64 // the number of records up to the end of the last checksum block
	indexed  uint64 // the number of records for which the index is plausible
	indexEnd int64  // the position after those records, according to the index

	nextFile   uint64           // the base of the next segment that has a records file, or noNext
	namedBases []uint64         // the bases that any file names, ascending; some may be stale
	watermark  segment.Boundary // the durable watermark; zero if it is unknown
	signedNext uint64           // the offset after the last signed record; 0 if there is none
}

// indexIsComplete reports whether the index covers all checksum blocks, and all bytes of the records file.
func (c clues) indexIsComplete() bool {
	return c.indexed > 0 && c.indexed >= c.summed && c.indexEnd >= c.size
}

// needLines reports whether the records file may hold records of which the index and the checksums know nothing.
func (c clues) needLines() bool {
	return !c.indexIsComplete() && c.base+max(c.indexed, c.summed) < c.nextFile
}

// countsAgree reports whether the index and the checksums end with the same record.
func (c clues) countsAgree() bool { return c.indexed > 0 && c.indexed == c.summed }

// mostRecords returns the greatest number of records that any file of the segment shows.
func (c clues) mostRecords() uint64 { return max(c.indexed, c.summed, c.lines) }

// extent says which records belong to a segment.
type extent struct {
	records  uint64 // the number of records that it must have; the last segment may have more
	indexed  uint64 // the number of those for which the index is plausible
	durable  int64  // the size that it must have according to the durable watermark; 0 unless it is the last segment
	nextBase uint64 // the base of the next segment, which may be missing, or noNext
	overlaps bool   // the next segment begins among its records, so one of the two is misplaced
}

// measure works out the extent of a segment.
func measure(c clues) extent {
	e := extent{records: max(c.indexed, c.summed), indexed: c.indexed, nextBase: c.nextFile}
	// A base without a records file marks a missing segment. It is stale if it lies among the records of this one.
	if i, _ := slices.BinarySearch(c.namedBases, c.base+max(c.mostRecords(), 1)); i < len(c.namedBases) {
		e.nextBase = min(e.nextBase, c.namedBases[i])
	}
	if e.nextBase == noNext {
		if c.watermark.Base == c.base {
			e.durable = c.watermark.Position
		}
		if c.signedNext > c.base {
			e.records = max(e.records, c.signedNext-c.base)
		}
		return e
	}
	room := e.nextBase - c.base
	// An index that has lost its end can still reach beyond a file from which a line was deleted.
	indexEndsSegment := c.indexIsComplete() && (c.countsAgree() || c.indexEnd == c.size)
	switch {
	case c.summed > room, c.indexIsComplete() && c.indexed > room:
		e.overlaps = true
	case indexEndsSegment:
		e.nextBase = c.base + c.indexed // Any records between there and the next known base are in a missing segment.
	default:
		e.records = room
		e.indexed = min(c.indexed, room)
	}
	return e
}
