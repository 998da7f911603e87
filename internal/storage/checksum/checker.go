package checksum

import (
	"errors"
	"hash/crc32"
	"io"
	"slices"

	"example.com/jlq/internal/base/vfs"
)

// Checker compares a records file with its checksums, from front to back.
//
// An edit that changes the length of one block moves all later blocks. After a
// mismatch the Checker therefore also tries other positions, so that it reports
// the edited block and not the rest of the file.
type Checker struct {
	Changed Blocks // the blocks that do not match
	Damaged bool   // the checksum file has an invalid entry among those read so far

	file    *File
	records io.ReaderAt
	locate  func(n uint64) (int64, error)
	growth  int64 // the number of bytes by which the records file extends past the last block

	read    int64  // the number of entries that were read from the checksum file
	queue   Blocks // blocks read but not yet checked
	covered int64  // the total length of the checked blocks, in bytes
	end     int64  // the position at which the previous block ended when it was written
	shift   int64  // the number of bytes by which the last matching block has moved
	search  bool   // the previous block did not match, so the next one may have moved
	buf     []byte
	resized []resize
}

// resize is a range of changed blocks that moved the matching blocks after it.
type resize struct {
	Block
	from, to int64 // how many bytes the matching blocks before and after the range have moved
}

// OpenChecker opens the checksum file at path for a records file of the given size.
// locate returns the position of record n according to the index, or -1.
func OpenChecker(fsys vfs.FS, path string, records io.ReaderAt, size int64, locate func(n uint64) (int64, error)) (*Checker, error) {
	f, err := Open(fsys, path)
	if err != nil {
		return nil, err
	}
	entries := f.entries
	last, err := f.Last()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &Checker{Damaged: f.entries < entries, file: f, records: records, locate: locate, growth: size - last.End}, nil
}

// Close closes the checksum file.
func (c *Checker) Close() error { return c.file.Close() }

// Uncovered returns how many bytes of a records file of the given size lie in none of the blocks checked so
// far.
func (c *Checker) Uncovered(size int64) int64 { return max(0, size-c.covered-c.shift) }

// Advance checks the remaining blocks that start before position.
func (c *Checker) Advance(position int64) (err error) {
	for {
		for ; len(c.queue) == 0 && c.read < c.file.entries; c.read += pageEntries {
			c.queue, err = c.file.read(c.read, pageEntries)
			if err != nil {
				return err
			}
			c.Damaged = c.Damaged || int64(len(c.queue)) < min(pageEntries, c.file.entries-c.read)
		}
		if len(c.queue) == 0 || c.queue[0].Start >= position {
			return nil
		}
		b := c.queue[0]
		shift := c.shift
		found, err := c.find(b)
		if err != nil {
			return err
		}
		if !found {
			c.Changed = append(c.Changed, b)
		} else if c.search && c.shift != shift {
			c.resized = append(c.resized, resize{c.changedRange(len(c.Changed) - 1), shift, c.shift})
		}
		c.queue = c.queue[1:]
		c.end = b.End
		c.search = !found
		c.covered += b.Len()
	}
}

// Resized looks for edits that changed the length of blocks, and so moved later records. The argument from is how many
// bytes the records before those edits have moved, and the argument to is how many the records after them have moved. It
// returns the range that contains the edits. It reports false if c is nil, or if the blocks checked so far show no such
// edits before position.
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

// find reports whether the records file contains the block, at its original position or a shifted one. If b was written
// directly after a block that matched, find looks only directly after that block. Otherwise text that was inserted
// between the two would go undetected.
func (c *Checker) find(b Block) (bool, error) {
	starts := []int64{b.Start + c.shift}
	if c.search || b.Start != c.end {
		indexed, err := c.locate(b.First)
		if err != nil {
			return false, err
		}
		starts = append(starts, b.Start, indexed, b.Start+c.growth)
	}
	if need := min(b.Len(), 2*BlockBytes); int64(len(c.buf)) < need {
		c.buf = make([]byte, need)
	}
	for i, start := range starts {
		if start < 0 || slices.Contains(starts[:i], start) {
			continue
		}
		sum := crc32.New(castagnoli)
		n, err := io.CopyBuffer(sum, io.NewSectionReader(c.records, start, b.Len()), c.buf)
		if err != nil {
			return false, err
		}
		if n == b.Len() && sum.Sum32() == b.CRC {
			c.shift = start - b.Start
			return true, nil
		}
	}
	return false, nil
}
