package reader

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/store"
)

// erasureCache holds the list of a log's erasures. The list is read only when a blank line, a mismatch or a differing
// check needs an explanation.
type erasureCache struct {
	list atomic.Pointer[erasure.List] // the list that was read last

	mu   sync.Mutex // serializes the reading, so that an older list never replaces a newer one
	file store.Info // describes the file of list

	unlisted atomic.Pointer[time.Time] // when a backend's list last failed to explain a blank line
}

// Erasures returns the current list of the log's erasures, which is nil if there are none. Each call examines the file,
// and reads it if it has changed. For a single line, [privateLog.Erased] is cheaper.
func (l *privateLog) Erasures() (*erasure.List, error) {
	if l.Local().Plain {
		return nil, nil
	}
	c := &l.erasures
	c.mu.Lock()
	defer c.mu.Unlock()
	// An erasure changes the size of the list, so a coarse time and a reused inode do not hide it.
	file, err := l.loc.Join(filename.Erasures).Stat()
	var list *erasure.List
	switch {
	case errors.Is(err, fs.ErrNotExist):
		file = store.Info{}
	case err != nil:
		return nil, err
	case file.Unchanged(c.file):
		return c.list.Load(), nil
	default:
		if list, err = erasure.Load(l.loc); err != nil {
			return nil, err
		}
	}
	c.file = file
	c.list.Store(list)
	return list, nil
}

// Erased reports whether line, which was read at offset and has no newline, is an erased record. It does no I/O unless
// the line is blank and not yet known to be listed, so a scan can call it for every line.
func (l *privateLog) Erased(offset uint64, line []byte) (bool, error) {
	if !erasure.IsBlank(line) {
		return false, nil
	}
	c := &l.erasures
	if c.list.Load().Erased(offset) {
		return true, nil
	}
	// A copy on a backend may have many blank lines and no list. A request for each would take too long.
	if at := c.unlisted.Load(); at != nil && time.Since(*at) < recheckAfter {
		return false, nil
	}
	list, err := l.Erasures()
	if list.Erased(offset) || err != nil {
		return err == nil, err
	}
	if l.Remote() != nil {
		now := time.Now()
		c.unlisted.Store(&now)
	}
	return false, nil
}

// mayBeErased reports whether line may be an erased record, or one that is being overwritten from either end.
func mayBeErased(line []byte) bool {
	return len(line) > 0 && (line[0] == erasure.Blank || line[len(line)-1] == erasure.Blank)
}

// findErased returns the number of the first line from line i on that may be erased, or b.n if there is none.
func (b *block) findErased(i int) int {
	if b.json {
		return b.n
	}
	for i < b.n && !mayBeErased(b.data(i)) {
		i++
	}
	return i
}

// WithoutErased returns a view of l whose [Log.Blocks] and [Log.Pieces] omit erased records, so that a block need not
// start where the previous one ended.
func (l *privateLog) WithoutErased() *Log {
	v := *(*Log)(l)
	v.isView, v.opts.omitErased = true, true
	return l.source.view(v)
}

// takeUnerased returns the lines of the block up to its next erased record, which may be none. It advances past them
// and that record.
func (r *Reader) takeUnerased() (Lines, error) {
	b := &r.block
	for i := b.findErased(r.i); i < b.n; i = b.findErased(i + 1) {
		erased, err := (*privateLog)(r.log).Erased(r.next+uint64(i-r.i), b.data(i))
		if err != nil {
			return Lines{}, err
		}
		if erased {
			lines := Lines{First: r.next, Count: i - r.i, Data: b.lines(r.i)[:b.positions[i]-b.positions[r.i]], Changed: b.changed}
			r.next += uint64(lines.Count) + 1
			r.i = i + 1
			return lines, nil
		}
	}
	return r.takeBlock(), nil
}

// erasedError returns an error that matches [ErrErased] if line, the record at offset, is erased.
func (l *Log) erasedError(offset uint64, line []byte) error {
	if erased, err := (*privateLog)(l).Erased(offset, line); !erased {
		return err
	}
	var details string
	for _, e := range l.erasures.list.Load().Entries() {
		if len(e.Within(offset, offset+1).Records) > 0 {
			details = " " + e.When()
			break
		}
	}
	return fmt.Errorf("%s: offset %d: %w%s", l.displayName(), offset, ErrErased, details)
}

// Reads must stay correct while another process erases records, and after that process was killed. An erasure lists its
// entry, then renews the checksums, and then changes the records. Package erasure has the crash table.

// finishErasure handles r.block, the lines that start at the given offset, when they do not match sum. It reports
// whether an erasure explains that, and has then applied the erasure to the lines.
//
// It reads in the reverse of the order in which an erasure writes: the records, their checksum, and the list. The
// checksum therefore includes every change of the records, and some leading entries of the list give that checksum.
func (r *fileCursor) finishErasure(sum checksum.Block, offset uint64) (bool, error) {
	seg, log, b := r.lease.seg, (*privateLog)(r.log), &r.block
	first, next := seg.Base+sum.First, seg.Base+sum.Next
	// The mismatch itself is reported if the list is unreadable.
	if list, _ := log.Erasures(); !list.Changes(first, next) || b.positions[0] < sum.Start || b.positions[b.n] > sum.End {
		return false, nil
	}
	lines := make([]byte, sum.Len())
	if n, err := seg.ReadUpTo(lines, sum.Start); n < len(lines) {
		return false, onlyIOError(err)
	}
	start, end := b.positions[0]-sum.Start, b.positions[b.n]-sum.Start
	if uint64(bytes.Count(lines[:start], newline)) != offset-first || bytes.Count(lines[start:end], newline) != b.n {
		return false, nil
	}
	c, err := r.rereadCoverage(sum.First)
	if err != nil || len(c.sums) == 0 {
		return false, err
	}
	list, err := log.Erasures()
	if err != nil {
		return false, err
	}
	var applied []erasure.Entry
	for _, e := range list.Entries() {
		if e = e.Within(first, next); e.Empty() {
			continue
		}
		applied = append(applied, e)
		erasure.NewList(applied...).Apply(first, lines)
		if c.sums[0].Matches(lines) {
			if !r.log.opts.showUnerased || list.Pending() != nil {
				copy(b.lines(0), lines[start:end])
			}
			return true, nil
		}
	}
	return false, nil
}

// finishUnchecked completes any half-erased lines in r.block, which starts at the given offset and is not compared with
// a checksum. Only a record with a space at either end makes it read the list.
func (r *fileCursor) finishUnchecked(offset uint64) (err error) {
	b, loaded := &r.block, false
	var list *erasure.List
	for i := b.findErased(0); i < b.n; i = b.findErased(i + 1) {
		if erasure.IsBlank(b.data(i)) {
			continue
		}
		if !loaded {
			loaded = true
			if list, err = (*privateLog)(r.log).Erasures(); err != nil {
				return err
			}
		}
		list.Apply(offset+uint64(i), b.data(i))
	}
	return nil
}

// leaveErased releases the current segment if an erasure has replaced its file, as it does with a compressed one. The
// open file would still give the old records. A segment is checked at most once in the time recheckAfter.
func (r *partitionCursor) leaveErased() error {
	seg := r.lease.seg
	age := time.Since(seg.opened)
	if age < time.Duration(seg.confirmed.Load())+recheckAfter {
		return nil
	}
	// After an error the open file stays in use, and the next read checks again.
	if fresh, err := r.files.store.Fresh(seg.Handle); fresh || err != nil {
		if fresh {
			seg.confirmed.Store(int64(age))
		}
		return nil
	}
	list, err := (*privateLog)(r.log).Erasures()
	if !list.Changes(seg.Base, r.segEnd) {
		seg.confirmed.Store(int64(age))
		return err
	}
	if err := r.files.replace(seg); err != nil || seg.slot.seg.Load() != seg {
		r.releaseSegment()
		return err
	}
	return nil
}
