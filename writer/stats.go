package writer

import "slices"

// Stats holds the counters of a writer since it was opened. They are always
// enabled and add less than one percent to the cost of an append.
type Stats struct {
	Records   uint64 `json:"records"`   // records stored
	Bytes     uint64 `json:"bytes"`     // bytes stored, including newlines
	Batches   uint64 `json:"batches"`   // group commits with SyncAlways, otherwise writes
	Published uint64 `json:"published"` // index entries written
	Stalls    uint64 `json:"stalls"`    // appends that blocked because too much data was unsynced

	BatchRecords Histogram `json:"batch_records"` // records per batch
	BatchBytes   Histogram `json:"batch_bytes"`   // bytes per batch
	IndexEntries Histogram `json:"index_entries"` // entries per index write
	Fsync        Histogram `json:"fsync_ns"`      // nanoseconds per sync of the records file
	Group        Histogram `json:"group_ns"`      // nanoseconds per group commit, from its first append (SyncAlways)

	// Segments describes the last 64 segments that this writer sealed, oldest first,
	// followed by the active segment.
	Segments []SegmentStats `json:"segments"`

	Rolls       uint64 `json:"rolls"`                // segments sealed
	RollsPutOff uint64 `json:"rolls_put_off"`        // failed rolls, after which appends continued in the old segment
	RollError   string `json:"roll_error,omitempty"` // error of the last roll, or "" if it succeeded
}

// SegmentStats counts the appends of one writer to one segment.
type SegmentStats struct {
	Base    uint64 `json:"base"` // first offset of the segment
	Records uint64 `json:"records"`
	Bytes   uint64 `json:"bytes"`
	Batches uint64 `json:"batches"`
}

// maxSealed is the number of sealed segments whose statistics are kept.
const maxSealed = 64

// counts holds the counters for Stats. Writer.mu guards them, because an atomic addition would
// double the cost of a record.
type counts struct {
	batchRecords  Histogram
	batchBytes    Histogram
	indexEntries  Histogram
	fsync         Histogram
	group         Histogram
	stalls        uint64
	rolls         uint64
	deferredRolls uint64
	rollError     string

	// before holds the writer's totals at the time when the active segment was started. That segment's statistics
	// are the current totals minus these, so appends need no extra counters.
	before SegmentStats
	sealed []SegmentStats // the most recently sealed segments, oldest first
}

// batch counts one batch.
func (c *counts) batch(records, bytes int) {
	c.batchRecords.observe(uint64(records))
	c.batchBytes.observe(uint64(bytes))
}

// segment returns the statistics of the active segment, which starts at base.
func (c *counts) segment(base uint64) SegmentStats {
	return SegmentStats{
		Base:    base,
		Records: c.batchRecords.Sum - c.before.Records,
		Bytes:   c.batchBytes.Sum - c.before.Bytes,
		Batches: c.batchRecords.Count - c.before.Batches,
	}
}

// seal saves the statistics of the segment at base when it is sealed.
func (c *counts) seal(base uint64) {
	if len(c.sealed) == maxSealed {
		c.sealed = slices.Delete(c.sealed, 0, 1)
	}
	c.sealed = append(c.sealed, c.segment(base))
	c.before = SegmentStats{Records: c.batchRecords.Sum, Bytes: c.batchBytes.Sum, Batches: c.batchRecords.Count}
}

// Stats returns a snapshot of the counters.
func (w *Writer) Stats() Stats {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := &w.stats
	return Stats{
		Records: c.batchRecords.Sum, Bytes: c.batchBytes.Sum, Batches: c.batchRecords.Count,
		Published: c.indexEntries.Sum, Stalls: c.stalls,
		BatchRecords: c.batchRecords, BatchBytes: c.batchBytes, IndexEntries: c.indexEntries,
		Fsync: c.fsync, Group: c.group,
		Rolls: c.rolls, RollsPutOff: c.deferredRolls, RollError: c.rollError,
		Segments: append(slices.Clone(c.sealed), c.segment(w.live.Base())),
	}
}
