package partition

import (
	"fmt"
	"strings"
	"time"

	"example.com/jlq/reader"
)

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
		line("dropped", "%d segments, %d records, %d bytes%s%s", r.Segments, r.Records, r.Bytes, heldText(r.Held), reasonText(r.Error))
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

// heldText lists the consumers that keep segments from being trimmed, each with the first offset that it needs.
func heldText(holds []Hold) string {
	text := ""
	for _, h := range holds {
		text += fmt.Sprintf(", held by %s at %d", h.Name, h.Offset)
	}
	return text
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
