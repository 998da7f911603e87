package reader

import (
	"io"
	"iter"
	"sort"
)

// Backward yields the records before offset before, last first. An offset past the
// high watermark, such as [UnknownOffset], starts at the end of the log.
//
// In a plain file, lines that the index does not cover are counted to find their
// offsets. If that means more than 64 MiB and before is UnknownOffset, nothing is
// counted and the records have UnknownOffset.
func (l *Log) Backward(before uint64) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		r := l.borrow()
		defer r.recycle()
		r.recordsBack(r.cursor.startBack(before), yield)
	}
}

// recordsBack yields the preceding records, last first. err is the result of
// positioning the reader.
func (r *Reader) recordsBack(err error, yield func(Record, error) bool) {
	for err == nil {
		var rec Record
		if rec, err = r.prev(); err != nil {
			err = r.skipOrFailBack(err)
		} else if !yield(rec, nil) {
			return
		}
	}
	if err != io.EOF {
		yield(Record{}, err)
	}
}

// prev is Next for reading backwards.
func (r *Reader) prev() (Record, error) {
	r.poisonLine(r.i)
	if r.i == 0 {
		if err := r.fillBack(); err != nil {
			return Record{}, err
		}
	}
	r.i--
	r.next -= r.step
	return Record{r.next, r.block.positions[r.i], r.block.data(r.i)}, nil
}

func (r *Reader) startBack(before uint64) error {
	_, next, err := r.log.source.watermark()
	if r.next = min(before, next); err == nil && before > next {
		err = r.log.reportEnd(r.log.truncated())
	}
	return err
}

func (r *plainCursor) startBack(before uint64) error {
	if err := r.seekBefore(before); err != nil {
		return err
	}
	size, err := r.lease.seg.size()
	r.end, r.bounded = size, true
	if err == nil && r.step == 0 && r.line.unterminated {
		err = r.loadLastLine(r.line.pos)
	}
	return err
}

// fillBack reads the block that ends before r.next.
func (r *Reader) fillBack() error {
	r.endBlock()
	r.bad = badRange{}
	err := r.cursor.backward()
	if err == nil {
		r.i = r.block.n
		r.countBlock()
	}
	return err
}

func (r *segmentCursor) backward() error {
	final := false
	for t := (attempts{}); t.another(r.files.layout.Load(), maxAttempts); {
		r.bad = badRange{}
		if done, err := r.loadRecentBack(); done || err != nil {
			r.makeRoom()
			return err
		}
		if err := r.readyBack(); err != nil {
			return err
		}
		if r.lease.seg == nil {
			continue
		}
		err := r.loadBack(final)
		if err == nil && r.block.n > 0 {
			r.makeRoom()
			return nil
		}
		if !final && mayBeStale(err) {
			final, err = true, r.reopen(r.next-1)
		} else if err != nil {
			err = r.widenDamage(err, true)
		}
		if err != nil {
			return err
		}
	}
	return r.log.errFilesChanging()
}

// readyBack opens the segment of the previous record, or returns io.EOF.
func (r *segmentCursor) readyBack() error {
	if err := r.log.alive(); err != nil {
		return err
	}
	if r.next <= r.files.layout.Load().start {
		return io.EOF
	}
	if seg := r.lease.seg; seg != nil && r.next == seg.Base {
		r.releaseSegment()
	}
	if r.lease.seg != nil {
		return nil
	}
	return r.enterAt(r.next - 1)
}

// loadBack reads the block that ends before r.next.
func (r *segmentCursor) loadBack(final bool) error {
	n, live, err := r.visibleBack(r.lease.seg, r.next-r.lease.seg.Base)
	if err != nil {
		return err
	}
	return r.loadIndexedBack(n, live, final)
}

// loadIndexedBack is loadIndexed for the records before r.next.
func (r *fileCursor) loadIndexedBack(n uint64, live, final bool) (err error) {
	seg, n := r.lease.seg, min(n, blockEntries)
	var positions []int64
	if live {
		positions, err = r.livePositions(r.next-n, n)
	} else {
		positions, err = r.window.behind(seg, r.next-seg.Base, n)
	}
	if err != nil {
		return r.markDamaged(r.indexError(seg, r.next-1, err))
	}
	if uint64(len(positions)) < 2 {
		return nil
	}
	if final {
		positions = seg.lastFrame(increasingSuffix(positions))
	}
	return r.readBlockBack(seg, positions[fitBack(positions):], final)
}

// visibleBack is like visible for the records before record k of seg.
func (r *segmentCursor) visibleBack(seg *openSegment, k uint64) (n uint64, live bool, err error) {
	if w := r.log.live; w != nil && w.Base() == seg.Base {
		if published := w.Published() - seg.Base; k > published {
			return k - published, true, nil
		}
		return k, false, nil
	}
	if k <= r.indexed {
		return k, false, nil
	}
	count, err := seg.recount()
	if err != nil {
		return 0, false, err
	}
	if r.indexed = min(count, r.segEnd-seg.Base); k > r.indexed {
		return 0, false, r.markLost(r.gapError(seg, count, seg.Base+count), k-r.indexed)
	}
	return k, false, nil
}

// increasingSuffix returns the last increasing run of positions, but at least one record.
func increasingSuffix(positions []int64) []int64 {
	i := len(positions) - 2
	for i > 0 && positions[i-1] < positions[i] {
		i--
	}
	return positions[i:]
}

// fitBack returns the index of the first position of the last records that fit in a block.
func fitBack(positions []int64) int {
	n := len(positions) - 1
	return min(n-1, sort.Search(n, func(i int) bool { return positions[n]-positions[i] <= blockBytes }))
}

// readBlockBack reads the records between positions, the last of which is r.next-1.
func (r *fileCursor) readBlockBack(seg *openSegment, positions []int64, final bool) error {
	n := len(positions) - 1
	if positions[n]-positions[0] > blockBytes || positions[n] <= positions[0] {
		positions, n = positions[n-1:], 1
		if err := r.checkLength(seg, r.next-1, positions[0], positions[1]); err != nil {
			return err
		}
	}
	r.block = block{positions: positions, noNUL: r.log.opts.RejectNUL}
	if err := r.readBytes(seg, positions[0], positions[n]); err != nil {
		return err
	}
	r.block.n = n
	if !r.block.valid() {
		first := r.block.validSuffix()
		if !final || first == n {
			return r.mismatchAt(seg, r.next-1, n-1)
		}
		r.block.positions, r.block.n = positions[first:], n-first
	}
	return r.withinLimitBack()
}

// withinLimitBack drops the last oversized record of the block and all before it.
func (r *fileCursor) withinLimitBack() error {
	limit := r.files.recordLimit()
	if limit >= blockBytes {
		return nil
	}
	positions := r.block.positions
	for i := r.block.n - 1; i >= 0; i-- {
		length := positions[i+1] - 1 - positions[i]
		if length <= limit {
			continue
		}
		n := r.block.n
		r.block.positions, r.block.n = positions[i+1:], n-1-i
		if r.block.n == 0 {
			return r.checkLimit(r.lease.seg.Path(), r.next-r.step, positions[i], length)
		}
		return nil
	}
	return nil
}
