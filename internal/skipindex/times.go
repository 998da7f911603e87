package skipindex

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"math"
	"slices"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/reader"
)

// This file builds the blocks that have times but no words, which a partition keeps by default. Such a block has one
// empty bucket and zero probes. Every release reads that as a filter that may hold any word.

const (
	// minTimesBlocks is the size of a partition, in blocks, below which it gets no times. A scan takes only milliseconds.
	minTimesBlocks = 16

	// MinBudget is the [TimesOptions.Budget] that suffices when a partition has just become large enough to get times.
	MinBudget = (minTimesBlocks + 4) * BlockBytes

	// maxUntimed is the number of lines without a time at the start of a block after which the rest is not examined.
	// Finding that a record has no time costs much more than reading one.
	maxUntimed = 64
)

// TimesOptions configures [UpdateTimes].
type TimesOptions struct {
	// Budget, if positive, limits the update to this many bytes of records, and the next update continues from there. The
	// segments that lie wholly before Fresh get at most MinBudget of it. Such an update does not examine every segment, so
	// it may miss an older file that is stale or damaged.
	Budget int64

	// Fresh, if not nil, is the offset from which the records have just been written. Those are not compared with the log's
	// checksums.
	Fresh *uint64

	// These fields are as in [Options].
	Only       func(base uint64) bool
	Workers    int
	BlockBytes int
	FS         vfs.FS
}

// UpdateTimes adds blocks without words to the search index of a partition, starting with the newest segment, and
// rebuilds those that are stale or damaged. It leaves out a small partition, tiny segments, and the short block at the end.
// It keeps all words, and so does not touch a file with words that would have to be rebuilt.
//
// It never waits for another update, but fails for that segment. A segment that fails does not stop the others. If ctx
// ends, UpdateTimes keeps the blocks that are done.
func UpdateTimes(ctx context.Context, log *reader.Log, opts TimesOptions) error {
	if private.Of(log).Local().Plain {
		return nil
	}
	u := newUpdater(ctx, log, Options{WholeBlocks: true, Workers: opts.Workers, BlockBytes: opts.BlockBytes, FS: opts.FS})
	u.times = &opts
	files, err := filesOf(u.FS, log)
	if err != nil || !hasBytes(files, minTimesBlocks*int64(u.BlockBytes)) {
		return err
	}
	u.TimeField = TimeField(u.FS, log)
	names, err := u.FS.List(log.Path())
	if err != nil {
		return err
	}
	stored := make(map[uint64]bool)
	for _, name := range names {
		if file := filename.Classify(name); file.Kind == filename.Search {
			stored[file.Base] = true
		}
	}
	caughtUp := false // An update with a budget has passed the new records, and met a complete segment.
	for i, r := range slices.Backward(files) {
		// Updates work backward, so the segment at which the last one stopped follows a segment without times, or is the first.
		if caughtUp && i > 0 && stored[r.Base] && stored[files[i-1].Base] {
			continue
		}
		// Scanning a tiny segment is as fast as opening a second file.
		least := int64(u.BlockBytes) / 16
		if r.next == noNext {
			least = int64(u.BlockBytes)
		}
		if opts.Only != nil && !opts.Only(r.Base) || !hasBytes([]recordsFile{r}, least) {
			continue
		}
		if opts.Budget > 0 && opts.Fresh != nil && r.next <= *opts.Fresh {
			opts.Budget = min(opts.Budget, u.spent+MinBudget)
		}
		if u.allowance() < int64(u.BlockBytes) {
			break
		}
		before := u.report.Added
		failed := u.updateFile(&r)
		if ctx.Err() != nil {
			err = context.Cause(ctx)
			break
		}
		err = cmp.Or(err, unlessMissing(failed)) // A missing segment was trimmed.
		complete := r.next != noNext && u.report.Added == before
		caughtUp = caughtUp || opts.Budget > 0 && complete && (opts.Fresh == nil || r.Base <= *opts.Fresh)
	}
	return cmp.Or(err, removeSegments(u.FS, log, true))
}

// hasBytes reports whether the records of files have at least n bytes. A file that cannot be examined counts as empty.
func hasBytes(files []recordsFile, n int64) bool {
	for i := len(files) - 1; i >= 0 && n > 0; i-- {
		if info, err := files[i].store.Stat(files[i].Pair); err == nil {
			n -= info.Size
		}
	}
	return n <= 0
}

// allowance returns how many more bytes of records the update may index.
func (u *updater) allowance() int64 {
	if u.times == nil || u.times.Budget <= 0 {
		return math.MaxInt64
	}
	return u.times.Budget - u.spent
}

// isFresh reports whether the records from an offset on have just been written.
func (u *updater) isFresh(from uint64) bool {
	return u.times != nil && u.times.Fresh != nil && from >= *u.times.Fresh
}

// indexTimes is like index, but neither splits the lines into words nor validates them.
func (c *chunk) indexTimes(times *jsonl.TimeReader) {
	c.buckets, c.probes, c.filter = 1, 0, append(c.filter[:0], make([]byte, bucketBytes)...)
	c.Flags |= Invalid
	for line := range bytes.Lines(c.lines) {
		line = line[:len(line)-1]
		c.Longest = max(c.Longest, int64(len(line)))
		if c.Flags&Timed == 0 && c.To >= maxUntimed {
			c.Flags |= Opaque
		} else {
			c.addLine(times, line, c.To == 0)
		}
		c.To++
	}
}

// TimesOnly reports that b was stored without words.
func (b *Block) TimesOnly() bool { return b.buckets > 0 && b.probes == 0 }

// requested reports whether a user asked for file, the search index of r. Otherwise it is only a cache of times, whose
// faults need nobody's attention. In a partition, the only evidence is an intact first block that has words.
func (r *recordsFile) requested(file io.ReaderAt) bool {
	if r.store.Local.Plain {
		return true
	}
	p := make([]byte, entryBytes)
	return readFull(file, p, headerBytes) == nil && sealed(p, 0) && p[probesAt] > 0
}

// RequestedBytes returns the size of the search index files of a local log, without those that have only times or cannot
// be read.
func RequestedBytes(fsys vfs.FS, log *reader.Log) (size int64) {
	store := private.Of(log).Local().Segments(fsys)
	for _, pair := range private.Of(log).Files() {
		file, info, err := vfs.OpenRegular(fsys, pair.Search())
		if err != nil {
			continue
		}
		requested := (&recordsFile{Pair: pair, store: store}).requested(file)
		if file.Close() == nil && requested {
			size += info.Size
		}
	}
	return size
}
