package partition

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"example.com/jlq/reader"
	"example.com/jlq/writer"
)

// Stats is a snapshot of a partition's offsets and of this process's activity
// since it opened the log. Counters never decrease, and resource figures are
// current values. The JSON keys are stable. For the contents of the files, see
// [reader.Log.Info] or run 'jlq stat'.
type Stats struct {
	Start   uint64 `json:"start"`   // first retained offset
	Next    uint64 `json:"next"`    // offset of the next append
	Durable uint64 `json:"durable"` // the durable watermark: records below it survive a power loss

	Read    reader.Stats `json:"read"`
	Written writer.Stats `json:"written"` // zero for a read-only partition

	Retention RetentionStats `json:"retention"` // zero for a read-only partition

	Compression CompressionStats `json:"compression,omitzero"`  // zero without Options.Compress
	SearchIndex SearchIndexStats `json:"search_index,omitzero"` // zero without Options.SearchIndex
}

// RetentionStats counts the work of [Options.Retention] and of explicit trims since
// the partition was opened.
type RetentionStats struct {
	Rounds   uint64 `json:"rounds"`          // retention checks and trims
	Segments uint64 `json:"segments"`        // segments dropped; 0 on a cluster
	Records  uint64 `json:"records"`         // records dropped
	Bytes    int64  `json:"bytes"`           // bytes of records dropped; an estimate if the log has no segments, as on a cluster
	Held     []Hold `json:"held,omitempty"`  // consumers for which the last round kept segments
	Lost     uint64 `json:"lost,omitempty"`  // records dropped although a consumer needed them
	Error    string `json:"error,omitempty"` // error of the last round, if any
}

// CompressionStats counts the work of [Options.Compress] since the partition was opened.
type CompressionStats struct {
	Segments        uint64 `json:"segments"`         // segments compressed
	Bytes           int64  `json:"bytes"`            // their uncompressed size
	CompressedBytes int64  `json:"compressed_bytes"` // their compressed size
	Error           string `json:"error,omitempty"`  // error of the last round, if any

	// Skipped lists the segments that stay uncompressed. They are tried again by the
	// next [Open], or by [Compress].
	Skipped []SkippedSegment `json:"skipped,omitempty"`
}

// SearchIndexStats counts the work of [Options.SearchIndex] since the partition was opened.
type SearchIndexStats struct {
	Records uint64 `json:"records"`         // records added to the search index
	Error   string `json:"error,omitempty"` // error of the last update of the search index, if any
}

// Histogram counts values in power-of-two buckets. See [writer.Histogram].
type Histogram = writer.Histogram

// Stats returns the current statistics, which are always collected. It costs one
// [Partition.Bounds] and a size check of the open files, so it can be called
// every second.
func (p *Partition) Stats() Stats {
	s := Stats{Durable: p.Durable(), Read: p.log.Stats(), Written: p.appender.Stats()}
	p.stats.mu.Lock()
	s.Retention = p.stats.retention
	s.Compression = p.stats.compression
	s.SearchIndex = p.stats.search
	p.stats.mu.Unlock()
	s.Start, s.Next = p.Bounds()
	return s
}

// jobStats holds the counters that trims and background jobs update, and [Partition.Stats] reads.
type jobStats struct {
	mu          sync.Mutex // guards the other fields
	retention   RetentionStats
	compression CompressionStats
	search      SearchIndexStats
}

// countTrim adds a trim to the statistics.
func (s *jobStats) countTrim(plan *TrimPlan, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.retention.Rounds++
	s.retention.Held = plan.Held
	s.retention.Error = errorText(err)
	if !plan.Done {
		return
	}
	segments, records, bytes := plan.Dropped()
	if !plan.Ranges {
		s.retention.Segments += uint64(segments)
	}
	s.retention.Records += records
	s.retention.Bytes += bytes
	lost := uint64(0)
	for _, l := range plan.Lost {
		lost = max(lost, l.Records) // each consumer's lost range ends at the new start, so the largest includes the others
	}
	s.retention.Lost += lost
}

// String formats s for display, one subject per line. It omits write, retention,
// compression and search index figures that are all zero.
func (s Stats) String() string {
	var b strings.Builder
	line := func(name, format string, args ...any) {
		fmt.Fprintf(&b, "%-9s %s\n", name, fmt.Sprintf(format, args...))
	}
	line("offsets", "%d to %d (next), durable below %d", s.Start, s.Next, s.Durable)
	w := s.Written
	if w.Batches > 0 {
		line("appended", "%d records, %d bytes in %d batches (records: %s)", w.Records, w.Bytes, w.Batches, numbersText(w.BatchRecords))
		line("index", "%d entries in %d writes (entries: %s)", w.Published, w.IndexEntries.Count, numbersText(w.IndexEntries))
	}
	if w.Fsync.Count > 0 {
		line("fsyncs", "%d (%s)", w.Fsync.Count, latencyText(w.Fsync))
	}
	if w.Group.Count > 0 {
		line("groups", "%d (%s)", w.Group.Count, latencyText(w.Group))
	}
	if w.Stalls > 0 {
		line("stalls", "%d", w.Stalls)
	}
	if w.Rolls+w.RollsPutOff > 0 {
		line("rolls", "%d, deferred %d%s", w.Rolls, w.RollsPutOff, reasonText(w.RollError))
	}
	if r := s.Retention; r.Rounds+r.Segments > 0 {
		held := ""
		for _, h := range r.Held {
			held += fmt.Sprintf(", held by %s at %d", h.Name, h.Offset)
		}
		line("dropped", "%d segments, %d records, %d bytes%s%s", r.Segments, r.Records, r.Bytes, held, reasonText(r.Error))
	}
	if c := s.Compression; c.Segments > 0 || len(c.Skipped) > 0 || c.Error != "" {
		line("compress", "%d segments, %d bytes to %d, skipped %d%s", c.Segments, c.Bytes, c.CompressedBytes, len(c.Skipped), reasonText(c.Error))
	}
	if x := s.SearchIndex; x != (SearchIndexStats{}) {
		line("search", "%d records indexed%s", x.Records, reasonText(x.Error))
	}
	r := s.Read
	line("read", "%d bytes in %d blocks, %d point reads", r.Bytes, r.Blocks, r.Gets)
	line("from", "disk %s, mappings %s, tail %s", readsText(r.Disk), readsText(r.Mapping), readsText(r.Tail))
	if r.TailBound > 0 {
		line("tail", "%d of at most %d bytes in memory", r.TailHeld, r.TailBound)
	}
	line("open", "%d of %d segments (%d files), %d mapped (%d bytes)", r.OpenSegments, r.SegmentCount, r.OpenFiles, r.Mappings, r.MappedBytes)
	return b.String()
}

// reasonText formats an optional reason.
func reasonText(reason string) string {
	if reason == "" {
		return ""
	}
	return ": " + reason
}

// numbersText summarizes a histogram of counts.
func numbersText(h Histogram) string {
	return fmt.Sprintf("mean %.1f, p50 ≤ %d, p99 ≤ %d, max %d", h.Mean(), h.Quantile(0.5), h.Quantile(0.99), h.Max)
}

// latencyText summarizes a histogram of nanoseconds.
func latencyText(h Histogram) string {
	round := func(ns uint64) time.Duration {
		d := time.Duration(ns)
		if d < time.Millisecond {
			return d.Round(time.Microsecond)
		}
		return d.Round(10 * time.Microsecond)
	}
	return fmt.Sprintf("mean %v, p50 ≤ %v, p99 ≤ %v, max %v",
		round(uint64(h.Mean())), round(h.Quantile(0.5)), round(h.Quantile(0.99)), round(h.Max))
}

func readsText(r reader.Reads) string {
	return fmt.Sprintf("%d reads of %d bytes", r.Reads, r.Bytes)
}
