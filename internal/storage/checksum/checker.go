package checksum

import (
	"errors"
	"io"
	"slices"

	"example.com/jlq/internal/base/vfs"
)

// Checker compares a records file with its checksums, from front to back. It is not safe for concurrent use, and must be
// closed.
//
// An edit that changes the length of one block moves all later blocks. At the first mismatch the Checker therefore calls
// [Locate] for the rest of the file, so that it reports only the edited blocks.
type Checker struct {
	// Changed holds the blocks that the file no longer has intact. It also holds an intact block if text was inserted
	// directly before it, because no checksum covers that text.
	Changed Blocks
	Intact  []Run // where the blocks that were found are now
	Damaged bool  // the checksum file has an invalid entry among those read so far

	file    *File
	records reader
	size    func() (int64, error)

	read      int64   // the number of entries that were read from the checksum file
	queue     Blocks  // the blocks that were read but not yet checked
	positions []int64 // the current position of each block in queue; empty until the first mismatch

	previous        Block // the block that was checked last
	previousChanged bool
	shift           int64 // the number of bytes by which the last unchanged block has moved
	covered         int64 // the total length of the checked blocks, in bytes
	resized         []resize
}

// Run is a range of adjacent intact blocks that have all moved by the same number of bytes.
type Run struct {
	First, Next uint64 // records [First, Next), counted within the segment
	Start, End  int64  // the current positions [Start, End)
}

// resize is a range of changed blocks whose length an edit has changed, so that the blocks after it have moved.
type resize struct {
	Block
	from, to int64 // how many bytes the matching blocks before and after the range have moved
}

// OpenChecker opens the checksum file at path. size returns the current size of the records file, which a running writer
// may still extend.
func OpenChecker(fsys vfs.FS, path string, records io.ReaderAt, size func() (int64, error)) (*Checker, error) {
	f, err := Open(fsys, path)
	if err != nil {
		return nil, err
	}
	entries := f.entries
	if _, err := f.Last(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &Checker{Damaged: f.entries < entries, file: f, records: reader{records: records}, size: size}, nil
}

// Close closes the checksum file.
func (c *Checker) Close() error { return c.file.Close() }

// Uncovered returns how many bytes of a records file of the given size lie in none of the blocks checked so
// far.
func (c *Checker) Uncovered(size int64) int64 { return max(0, size-c.covered-c.shift) }

// Advance checks the remaining blocks that started before position when they were written.
func (c *Checker) Advance(position int64) error {
	for {
		for len(c.queue) == 0 && c.read < c.file.entries {
			if err := c.readPage(); err != nil {
				return err
			}
		}
		if len(c.queue) == 0 || c.queue[0].Start >= position {
			return nil
		}
		b := c.queue[0]
		if len(c.positions) == 0 && !c.records.holds(b, b.Start) {
			if err := c.locateRest(); err != nil {
				return err
			}
		}
		if c.records.err != nil {
			return c.records.err
		}
		at := b.Start
		if len(c.positions) > 0 {
			at, c.positions = c.positions[0], c.positions[1:]
		}
		c.queue = c.queue[1:]
		c.add(b, at)
	}
}

// readPage appends the next entries of the checksum file to the queue.
func (c *Checker) readPage() error {
	count := min(pageEntries, c.file.entries-c.read)
	blocks, err := c.file.read(c.read, count)
	if err != nil {
		return err
	}
	c.Damaged = c.Damaged || int64(len(blocks)) < count
	c.queue = append(c.queue, blocks...)
	c.read += count
	return nil
}

// locateRest queues all remaining blocks, and finds their positions.
func (c *Checker) locateRest() error {
	for c.read < c.file.entries {
		if err := c.readPage(); err != nil {
			return err
		}
	}
	// A writer stores records before their checksums, so a size that is taken now includes all these blocks.
	size, err := c.size()
	if err != nil {
		return err
	}
	// The previous block, which is intact, keeps the search out of the bytes that were checked. It is empty if there is none.
	positions, err := Locate(c.records.records, size, slices.Concat(Blocks{c.previous}, c.queue))
	c.positions = positions[1:]
	return err
}

// add records that the next block, b, is at position, which may be [Missing].
func (c *Checker) add(b Block, position int64) {
	if position != Missing {
		last := len(c.Intact) - 1
		if last >= 0 && c.Intact[last].Next == b.First && c.Intact[last].End == position {
			c.Intact[last].Next, c.Intact[last].End = b.Next, position+b.Len()
		} else {
			c.Intact = append(c.Intact, Run{b.First, b.Next, position, position + b.Len()})
		}
	}

	shift := position - b.Start
	followsInsertion := !c.previousChanged && b.Start == c.previous.End && shift != c.shift
	changed := position == Missing || followsInsertion
	if changed {
		c.Changed = append(c.Changed, b)
	} else {
		if c.previousChanged && shift != c.shift {
			c.resized = append(c.resized, resize{c.changedRange(len(c.Changed) - 1), c.shift, shift})
		}
		c.shift = shift
	}
	c.previous, c.previousChanged = b, changed
	c.covered += b.Len()
}

// Resized returns the range of changed blocks that explains why later records have moved. The records before that range
// have moved by from bytes, and those after it by to bytes. It considers only checked blocks that ended at or before
// position when they were written. It reports false if those explain no such move, or if c is nil.
func (c *Checker) Resized(from, to, position int64) (span Block, ok bool) {
	if c == nil || from == to {
		return span, false
	}
	for _, r := range slices.Backward(c.resized) {
		if r.End > position {
			continue
		}
		if r.to != to {
			break
		}
		span = Block{First: r.First, Start: r.Start, Next: max(span.Next, r.Next), End: max(span.End, r.End)}
		to = r.from
		if to == from {
			return span, true
		}
	}
	return Block{}, false
}

// ChangedFrom returns the first record of the changed range that contains record n. It
// returns 0 if there is no such range or c is nil.
func (c *Checker) ChangedFrom(n uint64) uint64 {
	if c != nil {
		for i, b := range slices.Backward(c.Changed) {
			if b.First <= n && n < b.Next {
				return c.changedRange(i).First
			}
		}
	}
	return 0
}

// changedRange joins Changed[i] with the adjacent changed blocks before it.
func (c *Checker) changedRange(i int) Block {
	b := c.Changed[i]
	for ; i > 0 && c.Changed[i-1].Next == b.First; i-- {
		b.First, b.Start = c.Changed[i-1].First, c.Changed[i-1].Start
	}
	return b
}
