package partition

import (
	"sync"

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

// jobStats holds the counters that trims and background jobs update, and [Partition.Stats] reads.
type jobStats struct {
	mu          sync.Mutex // guards the other fields
	retention   RetentionStats
	compression CompressionStats
	search      SearchIndexStats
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
