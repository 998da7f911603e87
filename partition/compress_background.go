package partition

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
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

// compressRound limits one round of background compression. A round waits at most this long for a place in
// compressorSlots, and then keeps starting new segments for this long. Retention runs between rounds, so a backlog in
// this or another partition cannot make the log outgrow its limits.
const compressRound = time.Second

// compressorSlots is a semaphore that limits how many partitions of this process compress at once,
// to bound the use of memory and CPU.
var compressorSlots = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))

// compressor implements [Options.Compress]. The retention loop calls it, and Close does after that
// loop has ended, so its rounds never overlap.
type compressor struct {
	*target
	log    *reader.Log  // the partition's reader, which may have a replaced file open
	closed *atomic.Bool // the partition is closed or closing
	stats  *jobStats
}

// round compresses sealed segments for about compressRound, and records and logs the outcome. It sets the result more
// if it ran out of time, and retry if a segment failed or was locked. If ctx is canceled, it abandons the current
// segment.
func (c *compressor) round(ctx context.Context) (more, retry bool) {
	select {
	case compressorSlots <- struct{}{}:
		defer func() { <-compressorSlots }()
	case <-time.After(compressRound):
		return true, false
	case <-ctx.Done():
		return false, false
	}
	deadline := time.Now().Add(compressRound)
	// Reading the statistics needs no lock, because only rounds change them, and rounds never
	// overlap.
	stats := c.stats.compression

	var report CompressReport
	pending, err := selectSegments(c.target, CompressOptions{}, &report)
	if err == nil {
		// Forget the skipped segments that have since been trimmed or compressed.
		stats.Skipped = slices.DeleteFunc(slices.Clone(stats.Skipped), func(s SkippedSegment) bool {
			return !slices.ContainsFunc(pending, func(pair segment.Pair) bool { return pair.Base == s.Base })
		})
	}
	for i := 0; i < len(pending) && err == nil && !more; i++ {
		if slices.ContainsFunc(stats.Skipped, func(s SkippedSegment) bool { return s.Base == pending[i].Base }) {
			continue
		}
		err = convert(ctx, c.target, pending[i], false, func(int64) {}, &report)
		if errors.Is(err, ErrLocked) {
			err = nil
			retry = true
		} else {
			more = err == nil && i+1 < len(pending) && time.Now().After(deadline)
		}
	}
	if errors.Is(err, context.Canceled) {
		err = nil // Close canceled the round, and repeats the conversion itself
	}
	if report.Segments > 0 && !c.closed.Load() {
		// Close the uncompressed files, which take up disk space for as long as they are open.
		private.Of(c.log).ReleaseStale()
	}

	for _, s := range report.Skipped {
		c.opts.Logger.Warn("a sealed segment stays uncompressed", "log", c.local.Path, "base", s.Base, "error", s.Reason)
	}
	if err != nil && err.Error() != stats.Error {
		c.opts.Logger.Warn("compression failed and will be retried", "log", c.local.Path, "error", err)
	}
	stats.Segments += uint64(report.Segments)
	stats.Bytes += report.Bytes
	stats.CompressedBytes += report.CompressedBytes
	stats.Skipped = slices.Concat(stats.Skipped, report.Skipped)
	stats.Error = errorText(err)
	c.stats.mu.Lock()
	c.stats.compression = stats
	c.stats.mu.Unlock()
	return more, retry || err != nil
}

// finish compresses the sealed segments that are still uncompressed when the partition is closed. It runs after the
// writer's lock is released, so it delays neither the last sync nor the next writer.
func (c *compressor) finish() {
	more, _ := c.round(context.Background())
	if more {
		c.opts.Logger.Info("compressing the remaining sealed segments", "log", c.local.Path)
	}
	for more {
		more, _ = c.round(context.Background())
	}
}
