package reader

import (
	"cmp"
	"errors"
	"io"
	"io/fs"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

// This file is the layer around a load from files. A first failure proves no damage, because a
// repair, a restore or an editor may have replaced the files. The cursor therefore drops what it has
// cached and makes a careful load. That salvages the valid lines next to the damage, and applies the
// MismatchPolicy. A mismatch therefore reaches the caller only from a careful load. Errors that
// replaced files cannot explain, such as an I/O error or an oversized record, are returned at once.

// retry calls load until it has loaded a block at offset r.next. Each attempt looks first in the writer's cache of
// recent records. After a failure that may come from files having been replaced, retry reopens them and changes to
// careful loads, which keep the valid lines next to any damage. It returns io.EOF at the end of the read.
func (r *partitionCursor) retry(load func(*partitionCursor) error) error {
	careful := false
	for t := (attempts{}); t.another(r.files.layout.Load(), maxAttempts); {
		r.bad = badRange{}
		if done, err := r.loadRecent(); done || err != nil {
			r.releaseIfOverLimit()
			return err
		}
		if err := r.mayRead(); err != nil {
			return err
		}
		err := load(r)
		if err == nil && r.block.n > 0 {
			r.releaseIfOverLimit()
			return nil
		}
		r.block.n = 0
		switch {
		case r.lease.seg == nil:
			// No segment could be opened. Without an error, the list of segments has changed.
		case err == nil:
			err = r.atSegmentEnd()
		case !careful && mayBeStale(err):
			careful = true
			load = (*partitionCursor).nextBlockCarefully
			err = r.reopen(r.next, err)
		default:
			err = r.widenDamage(err, false)
		}
		if err != nil {
			return err
		}
	}
	return r.log.errFilesChanging()
}

// backward loads the block that ends before offset r.next. Each attempt looks first in the writer's cache of recent
// records. After a failure that may come from files having been replaced, backward reopens them and changes to careful
// loads, which keep the valid lines next to any damage.
func (r *partitionCursor) backward() error {
	careful, load := false, r.loadBlockBack
	for t := (attempts{}); t.another(r.files.layout.Load(), maxAttempts); {
		r.bad = badRange{}
		if done, err := r.loadRecentBack(); done || err != nil {
			r.releaseIfOverLimit()
			return err
		}
		if err := r.log.alive(); err != nil || r.next <= r.files.layout.Load().start {
			return cmp.Or(err, io.EOF)
		}
		n, err := r.findSegmentBack()
		if n > 0 {
			err = load(n)
		}
		if err == nil && r.block.n > 0 {
			r.releaseIfOverLimit()
			return nil
		}
		r.block.n = 0
		switch {
		case r.lease.seg == nil || err == nil:
			// No segment could be opened, or the segments or the index changed during the attempt.
		case !careful && mayBeStale(err):
			careful = true
			load = r.loadBlockBackCarefully
			err = r.reopen(r.next-1, err)
		default:
			err = r.widenDamage(err, true)
		}
		if err != nil {
			return err
		}
	}
	return r.log.errFilesChanging()
}

// nextBlockCarefully finds the segment that holds offset r.next, and loads a block from there that ends before the
// first invalid line.
func (r *partitionCursor) nextBlockCarefully() error {
	n, err := r.findSegment()
	if n == 0 || err != nil {
		return err
	}
	return r.loadBlockCarefully(n)
}

// loadBlockCarefully loads up to n records from offset r.next on, after a normal load has failed. It
// stays within one checksum block and one compressed frame, and ends the block before the first
// invalid line. An error therefore concerns the record at r.next.
func (r *fileCursor) loadBlockCarefully(n uint64) error {
	seg := r.lease.seg
	k := r.next - seg.Base
	c, err := r.rereadCoverage(k)
	if err != nil {
		return err
	}
	most, size := r.blockSizeAt(c, k)
	positions, err := r.entriesAhead(k, min(n, most))
	if len(positions) < 2 {
		return err
	}
	positions, c = cutAhead(seg.firstFrame(increasingPrefix(positions)), c, k, size)
	r.decodeAhead(positions)
	if err := r.readLines(positions, c); err != nil {
		return err
	}
	if !r.block.valid() {
		end := r.block.validPrefix()
		if end == 0 {
			return r.mismatchAt(r.next, 0)
		}
		r.block.salvage(0, end)
	}
	if err := r.withinLimit(r.next); err != nil {
		return err
	}
	if err := r.compareChecksum(c, r.next); err != segment.ErrChecksum {
		return err
	}
	return r.applyMismatchPolicy(c, r.next)
}

// loadBlockBackCarefully loads up to n records that end before offset r.next, after a normal load has
// failed. It stays within one checksum block and one compressed frame, and starts the block after the
// last invalid line. An error therefore concerns the record before r.next.
func (r *fileCursor) loadBlockBackCarefully(n uint64) error {
	seg := r.lease.seg
	k := r.next - seg.Base
	c, err := r.rereadCoverage(k - 1)
	if err != nil {
		return err
	}
	most, size := r.blockSizeAt(c, k-1)
	positions, err := r.entriesBehind(k, min(n, most))
	if len(positions) < 2 {
		return err
	}
	positions, c = cutBehind(seg.lastFrame(increasingSuffix(positions)), c, k, size)
	if err := r.readLinesBack(positions, c); err != nil {
		return err
	}
	if !r.block.valid() {
		first := r.block.validSuffix()
		if first == r.block.n {
			return r.mismatchAt(r.next-1, first-1)
		}
		r.block.salvage(first, r.block.n)
	}
	if err := r.withinLimitBack(); err != nil {
		return err
	}
	first := r.next - uint64(r.block.n)
	if err := r.compareChecksum(c, first); err != segment.ErrChecksum {
		return err
	}
	return r.applyMismatchPolicy(c, first)
}

// increasingPrefix returns the leading positions as far as they increase, but at least two. The last
// position determines the size of a read, so it must not be garbage.
func increasingPrefix(positions []int64) []int64 {
	n := 2
	for n < len(positions) && positions[n] > positions[n-1] {
		n++
	}
	return positions[:n]
}

// increasingSuffix returns the trailing positions as far as they increase, but at least two.
func increasingSuffix(positions []int64) []int64 {
	i := len(positions) - 2
	for i > 0 && positions[i-1] < positions[i] {
		i--
	}
	return positions[i:]
}

// dropCaches forgets the cached index entries, the memory mapping of the current segment, and which of its records have
// matched their checksums, so that the retry of a failed read uses the files themselves.
func (r *fileCursor) dropCaches() {
	r.log.stats.retries.Add(1)
	r.window.seg = nil
	r.lease.seg.slot.mapping.Store(nil)
	r.lease.seg.verified.Store(nil)
}

// reopen rereads the list of segments. If the files of the current segment were replaced, it makes the
// next read of offset use the new ones. cause is the error of the failed read, or nil.
func (r *partitionCursor) reopen(offset uint64, cause error) error {
	r.dropCaches()
	if _, err := r.files.reload(nil); err != nil {
		return err
	}
	seg := r.lease.seg
	fresh, err := r.files.store.Fresh(seg.Handle)
	if err != nil || fresh {
		return err
	}
	if cause == segment.ErrChecksum && r.lastRecord.offset == 0 {
		// The mismatch may mean that another log, with other checksums, is now at the path. This cursor has saved no
		// earlier record that would reveal that, so check that the directory is still the same.
		if dir, err := r.log.opts.FS.Stat(r.log.path); err != nil || !dir.Same(r.files.dir) {
			return cmp.Or(err, r.log.errReplaced())
		}
	}
	if seg.slot.seg.Load() == seg {
		if err := r.files.replace(seg); err != nil {
			return err
		}
	}
	if now, _ := r.files.layout.Load().find(offset); now == seg.slot {
		r.releaseSegment()
	}
	return nil
}

// maxAttempts bounds the retries of a read whose files keep changing.
const maxAttempts = 16

// attempts counts the retries of a read. A roll or a trim resets the count. Those cannot keep a read retrying forever,
// because it either catches up or fails with a range error.
type attempts struct {
	n           int    // attempts since the last roll or trim
	start, last uint64 // the first offset of the log and the base of its last segment, at the previous attempt
}

// another counts an attempt, and reports whether the count is still no greater than the argument most. It restarts the
// count if ly, the current list of segments, shows a roll or a trim since the previous attempt.
func (t *attempts) another(ly *layout, most int) bool {
	start, last := ly.start, uint64(0)
	if s := ly.last(); s != nil {
		last = s.Base
	}
	if t.n > 0 && (start > t.start || last > t.last) {
		t.n = 0
	}
	t.n++
	t.start, t.last = start, last
	return t.n <= most
}

// mayBeStale reports whether err may come from reading files that have since been replaced.
func mayBeStale(err error) bool {
	return errors.Is(err, segment.ErrIndexMismatch) || errors.Is(err, segment.ErrChecksum) ||
		errors.Is(err, fs.ErrClosed) || errors.Is(err, vfs.ErrGone) || segment.Undecodable(err) != nil
}
