package erase

import (
	"bytes"
	"sort"
	"strconv"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// minFragment is the size of the shortest piece that counts as a fragment of a record wherever it is found, in bytes.
const minFragment = 16

// originals holds some of the records that are about to be erased, and finds their copies in quarantine files.
type originals struct {
	selected *erasure.List // all of those records
	where    *query.Filter // selects further lines, unless it is nil

	records []original // in ascending order
	exact   map[string]bool
	size    int // their approximate memory, in bytes
}

type original struct {
	base     uint64 // of its segment
	position int64
	data     []byte
}

func newOriginals(selected *erasure.List, where *query.Filter) *originals {
	return &originals{selected: selected, where: where, exact: map[string]bool{}}
}

func (o *originals) add(base uint64, rec reader.Record) {
	const overhead = 100
	o.records = append(o.records, original{base, rec.Position, bytes.Clone(rec.Data)})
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
		// The offset precedes the record in a dead letter, so a torn one has it too.
		_, number, _ := bytes.Cut(line, []byte(`"offset":`))
		number, _, _ = bytes.Cut(number, []byte(","))
		offset, err := strconv.ParseUint(string(number), 10, 64)
		whole = err == nil && o.selected.Erased(offset)
		if _, record, ok := bytes.Cut(line, []byte(`"record":`)); ok {
			line = bytes.TrimSuffix(record, []byte("}"))
		}
	case c.file.torn:
		o.blankInPlace(c)
	default:
		whole = o.selected.Erased(c.file.start + c.line)
	}
	if whole || o.isCopy(bytes.TrimSpace(line)) {
		erasure.Fill(c.data, erasure.Blank)
	}
}

// blankInPlace overwrites the bytes of c that were saved from where one of the records is. After a truncation, another
// record has taken that place. So the record must resemble those bytes, or be the blank line that a repair left there.
func (o *originals) blankInPlace(c piece) {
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
		alike := equalBytes(saved, r.data[from-r.position:]) + len(saved) - len(bytes.TrimSpace(saved)) // a crash may leave it half blank
		if jsonl.IsBlank(r.data) || 4*alike >= 3*len(saved) {
			erasure.Fill(saved, erasure.Blank)
		}
	}
}

// isCopy reports whether line matches the filter, or is one of the records, a fragment of one or a damaged version.
func (o *originals) isCopy(line []byte) bool {
	if o.exact[string(line)] {
		return true
	}
	if o.where != nil {
		if match, err := o.where.Match(line); err == nil {
			return match
		}
	}
	// A valid line that differs is another record, however similar it is.
	if len(line) < minFragment || isJSON(line) {
		return false
	}
	for _, r := range o.records {
		record := bytes.TrimSpace(r.data)
		if len(record) < minFragment {
			continue
		}
		n := min(len(line), len(record))
		alike := max(equalBytes(line, record), equalBytes(line[len(line)-n:], record[len(record)-n:]))
		if 10*alike >= 9*n || bytes.Contains(record, line) || bytes.Contains(line, record) {
			return true
		}
	}
	return false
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
