package partition

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/segment"
)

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

// compressRound is how long a round waits for a compressor, and how long it then keeps
// starting on segments. Retention runs between rounds, so a backlog in this or another
// partition cannot make the log outgrow its limits.
const compressRound = time.Second

// compressors bounds the memory and CPU use of a process with many partitions.
var compressors = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))

// compressSealed runs one round of Options.Compress, and records and logs the outcome.
// It reports whether the round ran out of time, and whether a segment failed or was busy.
// If ctx is canceled, it abandons the current segment.
func (p *Partition) compressSealed(ctx context.Context) (more, retry bool) {
	select {
	case compressors <- struct{}{}:
		defer func() { <-compressors }()
	case <-time.After(compressRound):
		return true, false
	case <-ctx.Done():
		return false, false
	}
	r, deadline := &p.retention, time.Now().Add(compressRound)
	stats := r.compression // rounds are its only writer, and they do not overlap

	var report CompressReport
	pending, err := p.selectSegments(CompressOptions{}, &report)
	if err == nil { // forget segments that were trimmed or compressed since
		stats.Skipped = slices.DeleteFunc(slices.Clone(stats.Skipped), func(s SkippedSegment) bool {
			return !slices.ContainsFunc(pending, func(pair segment.Pair) bool { return pair.Base == s.Base })
		})
	}
	for i := 0; i < len(pending) && err == nil && !more; i++ {
		if slices.ContainsFunc(stats.Skipped, func(s SkippedSegment) bool { return s.Base == pending[i].Base }) {
			continue
		}
		if err = p.convert(ctx, pending[i], false, func(int64) {}, &report); errors.Is(err, ErrLocked) {
			err, retry = nil, true
		} else {
			more = err == nil && i+1 < len(pending) && time.Now().After(deadline)
		}
	}
	if errors.Is(err, context.Canceled) {
		err = nil // finishCompression repeats the conversion
	}
	if report.Segments > 0 && !p.closed.Load() {
		private.Of(p.log).ReleaseStale() // a removed file takes up space while it is open
	}

	for _, s := range report.Skipped {
		p.opts.Logger.Warn("a sealed segment stays uncompressed", "log", p.place.Path, "base", s.Base, "error", s.Reason)
	}
	if err != nil && err.Error() != stats.Error {
		p.opts.Logger.Warn("compression failed and will be retried", "log", p.place.Path, "error", err)
	}
	stats.Segments += uint64(report.Segments)
	stats.Bytes += report.Bytes
	stats.CompressedBytes += report.CompressedBytes
	stats.Skipped, stats.Error = slices.Concat(stats.Skipped, report.Skipped), errorText(err)
	r.mu.Lock()
	r.compression = stats
	r.mu.Unlock()
	return more, retry || err != nil
}

// finishCompression compresses the segments that remain at Close. It runs after the
// writer's lock is released, so it delays neither the last sync nor the next writer.
func (p *Partition) finishCompression() {
	if !p.opts.Compress || !p.retention.started {
		return
	}
	more, _ := p.compressSealed(context.Background())
	if more {
		p.opts.Logger.Info("compressing the remaining sealed segments", "log", p.place.Path)
	}
	for more {
		more, _ = p.compressSealed(context.Background())
	}
}
