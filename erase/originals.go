package erase

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"sort"
	"strconv"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// minFragment is the size of the shortest piece that counts as a fragment of a record wherever it is found, in bytes.
const minFragment = 16

// originals holds some of the records that are about to be erased, and finds their copies in quarantine files.
//
// A line in such a file may be the only copy of another record. Neither its position nor its resemblance rules that out:
// edits move lines, a truncation gives their place to later records, and two records may differ in one byte. So a line
// is blanked only if it is identified, and otherwise its file is reported.
type originals struct {
	erased *erasure.List // the records of this erasure and of all earlier ones
	files  []quarantine  // all quarantine files of the partition
	where  *query.Filter // selects further lines, unless it is nil

	records []original // in ascending order
	exact   map[string]bool
	size    int // their approximate memory, in bytes
}

type original struct {
	base     uint64 // of its segment
	offset   uint64
	position int64
	data     []byte
}

func newOriginals(erased *erasure.List, where *query.Filter, files []quarantine) *originals {
	return &originals{erased: erased, files: files, where: where, exact: map[string]bool{}}
}

func (o *originals) add(base uint64, rec reader.Record) {
	const overhead = 100
	o.records = append(o.records, original{base, rec.Offset, rec.Position, bytes.Clone(rec.Data)})
	o.exact[string(bytes.TrimSpace(rec.Data))] = true
	o.size += 2*len(rec.Data) + overhead
}

// blank overwrites what c has of the records.
func (o *originals) blank(c piece) {
	line := bytes.TrimSpace(c.data)
	if len(line) == 0 {
		return
	}
	whole := false
	switch {
	case c.file.dead:
		offset, ok := letterOffset(line)
		whole = ok && o.erased.Erased(offset)
		if _, record, ok := bytes.Cut(line, []byte(`"record":`)); ok {
			line = bytes.TrimSuffix(record, []byte("}"))
		}
	case c.file.torn:
		o.blankInPlace(c)
	default:
		// Another record may have got the offset of the saved line since, unless a repair has left a blank line there.
		offset := c.file.start + c.line
		i := sort.Search(len(o.records), func(i int) bool { return o.records[i].offset >= offset })
		whole = i < len(o.records) && o.records[i].offset == offset && jsonl.IsBlank(o.records[i].data) && len(o.records[i].data) == len(c.data)
	}
	line = bytes.TrimSpace(line)
	if whole || o.isCopy(c.file, line) || o.blankFragments(c.file, line) {
		erasure.Fill(c.data, erasure.Blank)
	}
}

// letterOffset returns the offset of the record in a dead letter. It precedes the record, so a torn letter has it too.
func letterOffset(line []byte) (offset uint64, ok bool) {
	_, number, _ := bytes.Cut(line, []byte(`"offset":`))
	number, _, _ = bytes.Cut(number, []byte(","))
	offset, err := strconv.ParseUint(string(number), 10, 64)
	return offset, err == nil
}

// blankInPlace overwrites the damaged bytes of c that were saved from where one of the records is.
func (o *originals) blankInPlace(c piece) {
	if isJSON(c.data) {
		return // An intact line may be another record that an edit has moved.
	}
	base, start := c.file.base, int64(c.file.start)+c.position
	end := start + int64(len(c.data))
	first := sort.Search(len(o.records), func(i int) bool {
		r := &o.records[i]
		return r.base > base || r.base == base && r.position+int64(len(r.data)) > start
	})
	for _, r := range o.records[first:] {
		if r.base != base || r.position >= end {
			return
		}
		from, to := max(start, r.position), min(end, r.position+int64(len(r.data)))
		saved := c.data[from-start : to-start]
		inside, covers := len(saved) == len(c.data), len(saved) == len(r.data)
		var identified bool
		switch {
		case jsonl.IsBlank(r.data):
			// A repair has replaced the record with this blank line, and saved the old bytes under its position.
			identified = (inside || covers) && !o.savedElsewhere(c.file, from, to)
		case inside && bytes.HasPrefix(r.data[from-r.position:], saved):
			identified = true
		case inside && covers:
			// The record was restored from a copy. A repair that moved a lost record would have left a second file.
			alike := equalBytes(saved, r.data) + len(saved) - len(bytes.TrimSpace(saved)) // a crash may leave it half blank
			identified = 4*alike >= 3*len(saved) && !o.savedElsewhere(c.file, 0, math.MaxInt64)
		}
		if identified {
			erasure.Fill(saved, erasure.Blank)
		}
	}
}

// savedElsewhere reports whether a file other than q was saved from the positions [from, to) of the same segment.
func (o *originals) savedElsewhere(q *quarantine, from, to int64) bool {
	return slices.ContainsFunc(o.files, func(f quarantine) bool {
		return f.torn && !f.dead && f.base == q.base && f.path != q.path && int64(f.start) < to && from < int64(f.start)+f.size
	})
}

// isCopy reports whether line is one of the records, or matches the filter. It marks q, the line's file, as suspect if
// that match is not certain.
func (o *originals) isCopy(q *quarantine, line []byte) bool {
	if o.exact[string(line)] {
		return true
	}
	if o.where == nil {
		return false
	}
	match, err := private.Of(o.where).Compiled().Match(line)
	if _, guessed := errors.AsType[*filter.GuessError](err); guessed {
		q.suspect = true
	}
	return match && err == nil
}

// blankFragments compares a damaged line of q with the records. It reports whether the whole line is a part of one.
// Otherwise it overwrites the records that the line contains, and marks q as suspect if the line only resembles one.
func (o *originals) blankFragments(q *quarantine, line []byte) (whole bool) {
	if len(line) < minFragment || isJSON(line) {
		return false
	}
	similar := false
	for _, r := range o.records {
		record := bytes.TrimSpace(r.data)
		if len(record) < minFragment {
			continue
		}
		if bytes.Contains(record, line) {
			return true
		}
		for i := bytes.Index(line, record); i >= 0; i = bytes.Index(line, record) {
			erasure.Fill(line[i:i+len(record)], erasure.Blank)
		}
		n := min(len(line), len(record))
		alike := max(equalBytes(line, record), equalBytes(line[len(line)-n:], record[len(record)-n:]))
		similar = similar || 10*alike >= 9*n
	}
	q.suspect = q.suspect || similar
	return false
}

// mayRemainIn reports whether c, in which the identified copies are blank, may still hold a part of a selected record.
// An edit can change a line beyond recognition, so that is true of any line from the segment of such a record.
func (o *originals) mayRemainIn(c piece) bool {
	switch {
	case jsonl.IsBlank(c.data):
		return false
	case o.where != nil && !isJSON(c.data):
		return true // The filter cannot test the line, and the log may no longer have its record.
	case c.file.dead:
		_, known := letterOffset(c.data)
		return c.file.concerned && !known
	}
	return c.file.concerned
}

// equalBytes counts the positions at which a and b have the same byte.
func equalBytes(a, b []byte) (n int) {
	for i := range min(len(a), len(b)) {
		if a[i] == b[i] {
			n++
		}
	}
	return n
}
