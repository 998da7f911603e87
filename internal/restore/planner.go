package restore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"slices"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
)

var newline = []byte{'\n'}

// planner plans and applies the restore of one segment. It moves through the records once, and keeps, replaces or
// leaves each run of them. Records are counted within the segment.
type planner struct {
	*restorer
	pair segment.Pair
	err  error // the first I/O error, after which the results of reads are meaningless
	local

	sums        checksum.Blocks
	index       *index.Cursor // nil if there is no index
	indexFile   vfs.File
	indexed     uint64 // the number of records for which the index is plausible
	quarantined segment.Quarantined
	originals   map[uint64]bool // the hashes of the erased records as the copy has them; nil until they are needed

	count     uint64 // the number of records that the segment must have; the last one may have more
	synced    int64  // the size that the last segment must have
	following uint64 // the base of the next segment, or noNext

	k       uint64 // the next record
	at, out int64  // its position in the file, and its position after the restore

	spool      spool // the new bytes
	hunks      []hunk
	left       []leftRange
	broken     bool            // damage is left, so the positions of later records are unknown
	overruled  checksum.Blocks // blocks that match their checksum, and still change
	renewed    checksum.Blocks // new checksums of blocks whose erasure was interrupted
	wrongIndex bool
	wrongSums  bool // restored records lack a checksum, or a block is not where its checksum says
}

// hunk replaces the bytes [start, end) of the file with the records [first, next).
type hunk struct {
	first, next uint64
	start, end  int64
	from, size  int64 // where the spool has the new bytes
	evidence    string
	moves       bool // some of the new bytes come from the file itself
}

// leftRange holds records that are not restored. If next is not above first, their number is unknown.
type leftRange struct {
	first, next uint64
	reason      string
	gap         bool // they are blank lines from an earlier repair
}

func (p *planner) fail(err error) {
	if p.err == nil {
		p.err = err
	}
}

// open opens those files of the segment that exist.
func (p *planner) open() (err error) {
	if _, exists := segment.FindBase(p.files, p.pair.Base); exists {
		if err := p.local.open(p.ctx, p.Set, p.pair); err != nil {
			return err
		}
	}
	p.sums, err = checksum.ReadAll(p.FS, p.pair.Checksums())
	if err != nil {
		return err
	}
	p.quarantined, err = segment.ListQuarantined(p.FS, p.pair)
	if err != nil {
		return err
	}
	p.indexFile, _, err = p.OpenIndex(p.pair)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	p.index = index.NewCursor(p.indexFile)
	return nil
}

func (p *planner) close() error {
	if p.indexFile != nil {
		p.indexFile.Close() // It was only read.
	}
	return errors.Join(p.local.close(), p.spool.close())
}

// entry returns the position of record k according to the index, or -1.
func (p *planner) entry(k uint64) int64 {
	if p.index == nil {
		return -1
	}
	position, err := p.index.At(k)
	if err != nil {
		if !errors.Is(err, io.EOF) {
			p.fail(err)
		}
		return -1
	}
	return max(int64(position), -1)
}

// measure finds out how many records the segment must have, and where the next one begins. It reports false if the
// segment must be left alone.
func (p *planner) measure() bool {
	for end := p.entry(0); end >= 0 && (p.indexed > 0 || end == 0); p.indexed++ {
		start := end
		if end = p.entry(p.indexed + 1); end <= start || end-start > int64(p.MaxLine)+1 {
			break
		}
	}
	var ordered checksum.Blocks
	var last checksum.Block
	for _, b := range p.sums {
		if b.First >= last.Next && b.Start >= last.End {
			ordered, last = append(ordered, b), b
		}
		if b.Next <= p.indexed && p.entry(b.Next) != b.End {
			p.indexed = 0 // The checksums are the better evidence, because each entry has its own.
		}
	}
	p.sums, p.count = ordered, max(p.indexed, last.Next)

	base := p.pair.Base
	p.following = noNext
	i, exists := segment.FindBase(p.files, base)
	if next, _ := segment.FindBase(p.files, base+1); next < len(p.files) {
		p.following = p.files[next].Base
	}
	// If the index describes the whole file, any records between its end and the next file are in a missing segment.
	whole := p.indexed > 0 && p.indexed == p.count && p.entry(p.count) >= p.size
	held := max(p.count, 1)
	if !whole && base+p.count < p.following {
		held = max(held, p.countLines(0, p.size))
	}
	if j, _ := slices.BinarySearch(p.traces, base+held); j < len(p.traces) {
		p.following = min(p.following, p.traces[j])
	}
	switch {
	case p.following == noNext:
		if p.meta != nil && p.meta.Synced.Base == base {
			p.synced = p.meta.Synced.Position
		}
		if p.signed != nil && p.signed.head.Next() > base {
			p.count = max(p.count, p.signed.head.Next()-base)
		}
	case base+last.Next > p.following, whole && base+p.count > p.following:
		p.leave(0, p.count, fmt.Sprintf("segment %d begins among them, so nothing from there on was checked", p.following))
		p.following = noNext
		return false
	case whole && base+p.count < p.following:
		p.following = base + p.count
	default:
		p.count = p.following - base
		p.indexed = min(p.indexed, p.count)
	}
	if exists && p.files[i].HasPlain && p.files[i].HasCompressed {
		return false // Either file may be the intact one. The repair that follows compares them.
	}
	return true
}

// read returns the bytes [start, end) of the file, as far as it has them.
func (p *planner) read(start, end int64) []byte {
	data := make([]byte, max(min(end, p.size)-start, 0))
	if len(data) > 0 {
		_, err := io.ReadFull(io.NewSectionReader(&p.local, start, int64(len(data))), data)
		p.fail(err)
	}
	return data
}

// lines yields the lines in the bytes [start, end) of r. A line is nil if it is too long or has no newline.
func (p *planner) lines(r io.ReaderAt, start, end int64) iter.Seq2[segment.Line, []byte] {
	return func(yield func(segment.Line, []byte) bool) {
		var line []byte
		for scanner := segment.NewScanner(r, start, end, p.MaxLine); ; {
			l, err := scanner.Next()
			if err != nil {
				if err != io.EOF {
					p.fail(err)
				}
				return
			}
			if line = append(append(line[:0], l.Data...), '\n'); !l.Whole || l.Data == nil {
				line = nil
			}
			if !yield(l, line) {
				return
			}
		}
	}
}

// countLines returns the number of lines in the bytes [start, end) of the file.
func (p *planner) countLines(start, end int64) (n uint64) {
	for range p.lines(&p.local, start, end) {
		n++
	}
	return n
}

// skipLines returns the position after n more lines of the file, or end if there are fewer.
func (p *planner) skipLines(n uint64, end int64) int64 {
	for l := range p.lines(&p.local, p.at, end) {
		if n == 0 {
			return l.Start
		}
		n--
	}
	return end
}

// keep accepts the next lines of the file as they are.
func (p *planner) keep(lines []byte) {
	for line := range bytes.Lines(lines) {
		p.pass(len(line))
	}
	p.at += int64(len(lines))
}

// pass moves past a record of the restored segment, and compares its index entry.
func (p *planner) pass(size int) {
	p.k, p.out = p.k+1, p.out+int64(size)
	p.wrongIndex = p.wrongIndex || p.k > p.indexed || p.entry(p.k) != p.out
}

// replace replaces the bytes of the file up to h.end with those that h locates in the spool. It sets the other fields of
// h, and narrows it to the lines that differ.
func (p *planner) replace(h hunk) {
	h.first, h.start = p.k, p.at
	p.at = h.end
	end := h.from + h.size
	differs := false
	for l, line := range p.lines(&p.spool, h.from, end) {
		p.pass(len(line))
		size := int64(len(line))
		if !differs && h.start+size <= h.end && bytes.Equal(line, p.read(h.start, h.start+size)) {
			h.first, h.start, h.from = p.k, h.start+size, l.End
		} else {
			differs = true
		}
	}
	// The lines after the last one that differs are compared with the end of the replaced bytes.
	h.next, h.size = h.first, 0
	k := h.first
	for l, line := range p.lines(&p.spool, h.from, end) {
		k++
		if at := h.end - (end - l.Start); at < h.start || !bytes.Equal(line, p.read(at, at+int64(len(line)))) {
			h.next, h.size = k, l.End-h.from
		}
	}
	h.end -= end - h.from - h.size
	if h.size > 0 || h.end > h.start {
		p.hunks = append(p.hunks, h)
	}
}

// leave notes that the records [first, next) stay damaged.
func (p *planner) leave(first, next uint64, reason string) {
	p.broken = true
	p.note(leftRange{first: first, next: next, reason: reason})
}

func (p *planner) note(r leftRange) {
	if n := len(p.left) - 1; n >= 0 && r.next > r.first && p.left[n].next == r.first && p.left[n].reason == r.reason && p.left[n].gap == r.gap {
		p.left[n].next = r.next
		return
	}
	p.left = append(p.left, r)
}

// reportLeft adds the records that stay damaged to the result.
func (p *planner) reportLeft() {
	for _, r := range p.left {
		first, last := p.pair.Base+r.first, p.pair.Base+r.next-1
		records := fmt.Sprintf("records %d to %d", first, last)
		if r.next <= r.first {
			records = fmt.Sprintf("the records from %d on", first)
		} else if first == last {
			records = fmt.Sprintf("record %d", first)
		}
		if r.gap {
			p.Gaps = append(p.Gaps, fmt.Sprintf("%s: %s, whose loss an earlier repair has accepted: %s", p.path(), records, r.reason))
		} else {
			p.Left = append(p.Left, fmt.Sprintf("%s: %s: %s", p.path(), records, r.reason))
		}
	}
}

func (p *planner) path() string {
	if p.handle != nil {
		return p.handle.Path()
	}
	return p.pair.Records
}

// proceeds reports the progress, and whether the plan can go on.
func (p *planner) proceeds() bool {
	if p.Progress != nil {
		p.Progress(min(p.done+p.at, p.total), p.total)
	}
	p.fail(context.Cause(p.ctx))
	return p.err == nil
}
