package partition

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// CompressOptions control [Compress]. The zero value compresses every sealed segment.
type CompressOptions struct {
	// Before, if not nil, selects only the segments whose records are all below
	// this offset.
	Before *uint64

	// Undo restores the uncompressed files, byte for byte. A writer with [Options.Compress] compresses them again.
	Undo bool
}

// CompressReport is the result of [Compress]. Its JSON keys are stable.
type CompressReport struct {
	Segments        int   `json:"segments"`         // segments converted
	Bytes           int64 `json:"bytes"`            // their uncompressed size
	CompressedBytes int64 `json:"compressed_bytes"` // their compressed size
	Unchanged       int   `json:"unchanged"`        // selected segments that already had the requested form
	Excluded        int   `json:"excluded"`         // sealed segments that Before does not select

	Skipped []SkippedSegment `json:"skipped,omitempty"` // oldest first
}

// SkippedSegment is a segment that could not be converted safely.
type SkippedSegment struct {
	Base    uint64 `json:"base"`    // first offset
	Damaged bool   `json:"damaged"` // false for a symbolic link
	Reason  string `json:"reason"`  // for display; the wording may change
}

// Compress converts the sealed segments of the partition at path to
// <base>.jsonl.zst in the seekable zstd format, oldest first. Offsets, indexes,
// checksums and audit proofs do not change. Each new file keeps the modification time
// and mode of the original, and its owner and group as far as the process may set them.
//
// Compress needs neither the writer's lock nor a signing key. It can run beside readers,
// writers, trims, repairs and other calls of Compress, in any process. It waits for a
// segment that one of them has locked. It needs free space for one converted segment.
//
// Compress skips and reports a segment that is damaged, is a symbolic link, or is edited
// meanwhile. Any other failure, or the cancellation of ctx, stops it. The report then
// covers the finished segments. No failure or crash loses a record, and the next call
// continues the work. The error matches [ErrNoSegments] for a plain file.
//
// opts may be nil. Compress uses its Progress, Logger and AllowNetwork.
func Compress(ctx context.Context, path string, opts *Options, how CompressOptions) (report CompressReport, err error) {
	o := opts.withDefaults()
	t, err := locate(store.Resolve(o.FS, path), o)
	if err != nil {
		return report, err
	}
	if t.local.Plain {
		return report, &fs.PathError{Op: "compress", Path: path, Err: ErrNoSegments}
	}
	if err := t.refuseNetwork(); err != nil {
		return report, err
	}
	pending, err := selectSegments(t, how, &report)
	if err != nil {
		return report, err
	}
	if err := t.segments().RefuseAppendOnly("replace", pending...); err != nil {
		return report, fmt.Errorf("nothing was converted in %s: %w", path, err)
	}
	if err := t.segments().RemoveInterrupted(); err != nil {
		return report, err
	}
	var done, total int64
	sizes := make([]int64, len(pending))
	for i, pair := range pending {
		// The sizes serve only to show progress. The conversion reports any error.
		if info, err := t.segments().Stat(pair); err == nil {
			sizes[i] = info.Size
			total += info.Size
		}
	}
	for i, pair := range pending {
		progress := func(n int64) {
			if t.opts.Progress != nil {
				t.opts.Progress(done+min(n, sizes[i]), total)
			}
		}
		err = t.retryWhileLocked(func() error { return convert(ctx, t, pair, how.Undo, progress, &report) })
		if err != nil {
			return report, err
		}
		progress(sizes[i])
		done += sizes[i]
	}
	return report, nil
}

// selectSegments returns the segments to convert, and counts the others in report.
func selectSegments(t *target, how CompressOptions, report *CompressReport) (pending []segment.Pair, err error) {
	meta, err := t.readMeta()
	if _, damaged := errors.AsType[*CorruptError](err); err != nil && (!damaged || !how.Undo) {
		return nil, err
	}
	found, err := t.segments().List()
	switch {
	case err != nil:
		return nil, err
	case meta != nil:
		found = found[len(segment.FilesBelow(found, meta.Start)):]
	case len(found) == 0:
		return nil, &fs.PathError{Op: "compress", Path: t.local.Path, Err: ErrNotLog}
	case !how.Undo:
		return nil, &fs.PathError{Op: "compress", Path: t.local.Path,
			Err: errors.New("partition.json is missing, so it is unknown which segments are sealed; run 'jlq roll' to recreate it")}
	}
	for i, f := range found {
		// Recovery may write to the segment that partition.json names and to any later one, so only
		// earlier segments count as sealed. If a user has replaced partition.json, a segment that
		// does not count as sealed may already be compressed. Undo selects it, to make it writable
		// again.
		sealed := meta != nil && f.Base < meta.Synced.Base && i+1 < len(found)
		switch {
		case !f.HasRecords, !sealed && (!how.Undo || f.HasPlain):
		case how.Before != nil && (i+1 == len(found) || found[i+1].Base > *how.Before):
			report.Excluded++
		case how.Undo && f.HasCompressed, !how.Undo && f.HasPlain:
			pending = append(pending, f.Pair)
		default:
			report.Unchanged++
		}
	}
	if len(pending) == 0 {
		return nil, nil
	}
	// Sync the directory, because the writer may not yet have synced the roll that sealed a pending segment. A power
	// loss could otherwise make a converted segment the active one again.
	return pending, t.opts.FS.SyncDir(t.local.Path)
}

// busyPoll is the time between attempts to lock a segment.
const busyPoll = 20 * time.Millisecond

// retryWhileLocked calls try until its error no longer matches ErrLocked. try must fail once its context is canceled.
func (t *target) retryWhileLocked(try func() error) error {
	for waited := time.Duration(0); ; waited += busyPoll {
		err := try()
		if !errors.Is(err, ErrLocked) {
			return err
		}
		if waited == time.Second {
			t.opts.Logger.Info("waiting for a locked segment", "log", t.local.Path, "error", err)
		}
		time.Sleep(busyPoll)
	}
}

// convert compresses one segment, or decompresses it if undo is set, and adds the outcome to
// report. It calls progress with a value that rises from 0 to the segment's uncompressed size. The
// error matches ErrLocked if another operation has locked the segment.
func convert(ctx context.Context, t *target, pair segment.Pair, undo bool, progress func(done int64), report *CompressReport) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	var size, verified int64
	passes := int64(3) // compression reads the segment to verify it, to write it and to compare the result
	if undo {
		passes = 2
	}
	c := segment.Conversion{FS: t.opts.FS, Pair: pair, Undo: undo}
	c.Step = func(done int64) error {
		progress((verified + done) / passes)
		return context.Cause(ctx)
	}
	c.Check = func(bytes int64) error {
		size = bytes
		meta, err := checkRetained(t, pair)
		if err != nil || undo {
			return err
		}
		if meta == nil || pair.Base >= meta.Synced.Base {
			return errors.New("partition.json no longer lists the segment as sealed")
		}
		// A damaged segment is not compressed, because damage is easier to inspect and repair in
		// the uncompressed file.
		checker := t.checker()
		checker.Grace = 0
		checker.Progress = func(done, _ int64) {
			verified = done
			progress(done / passes)
		}
		return checker.VerifySealed(ctx, meta, pair)
	}
	compressed, err := c.Run()
	if err != nil {
		// A concurrent trim removes the segment's files one by one, which causes various errors.
		// None of them matters once the segment is no longer part of the log.
		if _, gone := checkRetained(t, pair); gone == errTrimmed {
			if !errors.Is(err, fs.ErrNotExist) {
				return nil
			}
			// Remove the converted copy too. That is safe, because a trim deletes files only after its new start
			// offset is durable. The trim itself misses the copy if it listed the directory while the copy was being
			// renamed, or was run by an earlier version of jlq.
			return t.segments().Remove(segment.Files{Pair: pair, HasRecords: true, HasCompressed: true})
		}
	}
	_, damaged := errors.AsType[*CorruptError](err)
	damaged = damaged || errors.Is(err, segment.ErrEdited) || errors.Is(err, segment.ErrCopiesDiffer)
	switch {
	case damaged || errors.Is(err, segment.ErrSymlink):
		report.Skipped = append(report.Skipped, SkippedSegment{Base: pair.Base, Damaged: damaged, Reason: err.Error()})
	case vfs.IsDiskFull(err):
		return fmt.Errorf("cannot convert segment %d: %w; it is unchanged; free enough space for one converted segment and try again", pair.Base, err)
	case err != nil:
		return fmt.Errorf("cannot convert segment %d: %w", pair.Base, err)
	case compressed == 0:
		report.Unchanged++
	default:
		report.Segments++
		report.Bytes += size
		report.CompressedBytes += compressed
	}
	return nil
}

var errTrimmed = errors.New("the segment was trimmed")

// checkRetained returns errTrimmed if a segment is no longer part of the log. Otherwise
// it returns partition.json, or nil if that is missing or damaged.
func checkRetained(t *target, pair segment.Pair) (*segment.Meta, error) {
	meta, err := t.readMeta()
	if _, damaged := errors.AsType[*CorruptError](err); damaged {
		return nil, nil
	}
	if meta == nil || pair.Base >= meta.Start {
		return meta, err
	}
	// The segment starts below the log's start offset, but is still retained if that offset lies within it.
	found, err := t.segments().List()
	if err != nil {
		return nil, err
	}
	found = found[len(segment.FilesBelow(found, meta.Start)):]
	if len(found) == 0 || found[0].Base != pair.Base {
		return nil, errTrimmed
	}
	return meta, nil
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
