package restore

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"iter"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/lost"
	"example.com/jlq/internal/storage/segment"
)

var newline = []byte{'\n'}

// survey answers questions about one segment, from its files and from the copy. It changes no file, and has no current
// position. Its methods number the records from the start of the segment, and call that number k.
type survey struct {
	*restorer
	extent
	pair  segment.Pair
	clues clues // what the extent was derived from
	err   error // the first error, after which all answers are meaningless

	file        recordsFile
	twoForms    bool            // the records file exists both compressed and uncompressed
	sums        checksum.Blocks // ascending and disjoint
	index       *index.Cursor   // nil if there is no index
	indexFile   vfs.File
	quarantined segment.Quarantined
	compared    *comparison     // the copy against the evidence of lost records; nil until it is needed
	changed     []lost.Block    // the blocks in which the checksums of a repair hide a changed record
	originals   map[uint64]bool // the hashes of the erased records as the copy has them; nil until they are needed
}

// open opens those files of the segment that exist, and measures it. The caller closes s even after an error.
func (s *survey) open() error {
	if i, exists := segment.FindBase(s.files, s.pair.Base); exists {
		s.twoForms = s.files[i].HasPlain && s.files[i].HasCompressed
		if err := s.file.open(s.ctx, s.Set, s.pair); err != nil {
			return err
		}
	}
	sums, err := checksum.ReadAll(s.FS, s.pair.Checksums())
	if err != nil {
		return err
	}
	s.quarantined, err = segment.ListQuarantined(s.FS, s.pair)
	if err != nil {
		return err
	}
	s.indexFile, _, err = s.OpenIndex(s.pair)
	if err == nil {
		s.index = index.NewCursor(s.indexFile)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	c := clues{base: s.pair.Base, size: s.file.size, nextFile: noNext, namedBases: s.namedBases}
	var last checksum.Block
	for _, b := range sums {
		if b.First >= last.Next && b.Start >= last.End {
			s.sums = append(s.sums, b)
			last = b
		}
	}
	c.summed = last.Next
	c.indexed = s.countIndexed(sums)
	c.indexEnd = s.entry(c.indexed)
	if i, _ := segment.FindBase(s.files, s.pair.Base+1); i < len(s.files) {
		c.nextFile = s.files[i].Base
	}
	if s.meta != nil {
		c.watermark = s.meta.Synced
	}
	if s.signed != nil {
		c.signedNext = s.signed.head.Next()
	}
	if c.needLines() {
		c.lines = s.countLines(0, s.file.size)
	}
	s.clues, s.extent = c, measure(c)
	return s.err
}

func (s *survey) close() error {
	if s.indexFile != nil {
		s.indexFile.Close() // It was only read.
	}
	return s.file.close()
}

// fail remembers err, unless there was an earlier error. err may be nil.
func (s *survey) fail(err error) {
	if s.err == nil {
		s.err = err
	}
}

// path returns the path of the records file, even if it is missing.
func (s *survey) path() string {
	if s.file.missing() {
		return s.pair.Records
	}
	return s.file.handle.Path()
}

// entry returns the position of record k according to the index, or -1.
func (s *survey) entry(k uint64) int64 {
	if s.index == nil {
		return -1
	}
	position, err := s.index.At(k)
	if err != nil {
		if !errors.Is(err, io.EOF) {
			s.fail(err)
		}
		return -1
	}
	return max(int64(position), -1)
}

// countIndexed returns the number of records before the first one to which the index gives an impossible length. It
// returns 0 if the index contradicts one of the blocks in sums, because their entries have a CRC and its own do not.
func (s *survey) countIndexed(sums checksum.Blocks) (n uint64) {
	if s.entry(0) != 0 {
		return 0
	}
	for start := int64(0); ; n++ {
		end := s.entry(n + 1)
		if end <= start || end-start > int64(s.MaxLine)+1 {
			break
		}
		start = end
	}
	for _, b := range sums {
		if b.Next <= n && s.entry(b.Next) != b.End {
			return 0
		}
	}
	return n
}

// read returns the bytes [start, end) of the records file, as far as it has them.
func (s *survey) read(start, end int64) []byte {
	data := make([]byte, max(min(end, s.file.size)-start, 0))
	if len(data) > 0 {
		_, err := io.ReadFull(io.NewSectionReader(&s.file, start, int64(len(data))), data)
		s.fail(err)
	}
	return data
}

// holds reports whether the records file has data at position, and before the position end.
func (s *survey) holds(data []byte, position, end int64) bool {
	after := position + int64(len(data))
	return after <= end && bytes.Equal(data, s.read(position, after))
}

// followsNUL reports whether the byte before position is NUL, and position is at most end. NUL bytes stand for lost
// disk blocks or frames, which move nothing, so a record that began at position still does.
func (s *survey) followsNUL(position, end int64) bool { return s.holds([]byte{0}, position-1, end) }

// lines yields the place and the content of each line in the bytes [start, end) of the records file. The content includes
// the newline, and is valid until the next line. It is nil if the line is too long or has no newline.
func (s *survey) lines(start, end int64) iter.Seq2[segment.Line, []byte] {
	return s.scan(&s.file, start, end, s.MaxLine)
}

// scan is like [survey.lines] for the bytes of r, and for lines of at most limit bytes.
func (s *survey) scan(r io.ReaderAt, start, end int64, limit int) iter.Seq2[segment.Line, []byte] {
	return func(yield func(segment.Line, []byte) bool) {
		var line []byte
		for scanner := segment.NewScanner(r, start, end, limit); ; {
			l, err := scanner.Next()
			if err != nil {
				if err != io.EOF {
					s.fail(err)
				}
				return
			}
			line = append(append(line[:0], l.Data...), '\n')
			if !l.Whole || l.Data == nil {
				line = nil
			}
			if !yield(l, line) {
				return
			}
		}
	}
}

// countLines returns the number of lines in the bytes [start, end) of the records file.
func (s *survey) countLines(start, end int64) (n uint64) {
	for range s.lines(start, end) {
		n++
	}
	return n
}

// afterLines returns the position after the first n lines in the bytes [start, end) of the records file, or end if
// there are fewer.
func (s *survey) afterLines(n uint64, start, end int64) int64 {
	for l := range s.lines(start, end) {
		if n == 0 {
			return l.Start
		}
		n--
	}
	return end
}

// uncheckedCopy returns record k exactly as the copy stores it, or nil. It ignores the copy's checksums, so the caller
// must confirm the result. It reads ahead up to the record limit.
func (s *survey) uncheckedCopy(k, limit uint64) []byte {
	line, err := s.source.unchecked.line(s.pair.Base+k, s.pair.Base+limit)
	s.fail(err)
	return line
}

// readAhead is how many records are requested from the copy at once if it is unknown how many are needed.
const readAhead = 1 << 16

// checkedCopy returns record k of the copy with the log's erasures applied. It returns nil if the copy lacks that
// record, has erased more of it, or has a checksum that it fails. It reads ahead up to the record limit, if that is above k.
func (s *survey) checkedCopy(k, limit uint64) []byte {
	if k >= limit {
		limit = k + readAhead
	}
	return s.checkedCopyAt(s.pair.Base+k, s.pair.Base+limit)
}

// checkedCopyAt is like checkedCopy, but takes offsets in the log, which may lie in other segments.
func (s *survey) checkedCopyAt(offset, limit uint64) []byte {
	line, err := s.source.checked.line(offset, limit)
	s.fail(err)
	if line == nil || s.withheld(offset, line) {
		return nil
	}
	return s.erased(offset, line)
}
