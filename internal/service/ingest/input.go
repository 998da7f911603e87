package ingest

import (
	"bytes"
	"slices"
	"sync/atomic"

	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/partition"
)

// decoder converts an input to UTF-8 lines. One goroutine calls Read while another inspects the atomic fields.
type decoder struct {
	r       *frame.Reader
	format  atomic.Pointer[frame.Format]
	stamped atomic.Bool // some line had a timestamp outside its record, in text that a tool such as Docker added
}

func (d *decoder) Read(p []byte) (int, error) {
	n, err := d.r.Read(p)
	if slices.ContainsFunc(d.r.Marks(nil, 0), func(m frame.Mark) bool { return !m.Time.IsZero() }) {
		d.stamped.Store(true)
	}
	if f := d.r.Format(); f != *d.format.Load() {
		d.format.Store(new(f))
	}
	return n, err
}

// reframed reports whether the lines that Read returns differ in number from those of the input.
func (d *decoder) reframed() bool { return d.format.Load().Kind.Renumbers() }

// untimed counts the objects among items that have no timestamp of their own, if the input has timestamps in
// line prefixes. Those prefixes are not stored.
func (d *decoder) untimed(items []item) (n uint64) {
	if !d.stamped.Load() || d.format.Load().Kind.Envelope() {
		return 0
	}
	for _, it := range items {
		if _, timed := jsonl.Time(it.data, jsonl.TimeField{}); !timed && bytes.HasPrefix(it.data, []byte("{")) && jsonl.Complete(it.data) {
			n++
		}
	}
	return n
}

// Lines splits data into records, which alias it, and returns their line numbers, counted from 0. It drops a byte order
// mark at the start of any line. It also drops blank lines, but with keepBlank only those after the last record.
func Lines(data []byte, keepBlank bool) (records [][]byte, numbers []int) {
	most := bytes.Count(data, newline) + 1
	records, numbers = make([][]byte, 0, most), make([]int, 0, most)
	n := 0
	for line := range bytes.Lines(data) {
		line = jsonl.SkipBOM(line)
		if keepBlank || !jsonl.IsBlank(line) {
			records = append(records, slices.Clip(bytes.TrimSuffix(line, newline)))
			numbers = append(numbers, n)
		}
		n++
	}
	for len(records) > 0 && jsonl.IsBlank(records[len(records)-1]) {
		records = records[:len(records)-1]
	}
	return records, numbers[:len(records)]
}

// blankUnder returns the function that recognizes a blank line in the validation mode v. In the mode Frame, only
// an empty line is blank, because white space is stored as a record.
func blankUnder(v partition.Validate) func(line []byte) bool {
	if v == partition.Frame {
		return func(line []byte) bool { return len(line) == 0 }
	}
	return jsonl.IsBlank
}

// maxBlankBytes bounds the blank lines that are held back. Beyond it, they are passed on as if a record followed.
const maxBlankBytes = batchBytes

// blankLines holds back blank lines until a record follows them, because blank lines at the end of an input get
// neither an error nor an acknowledgment.
type blankLines struct {
	is   func(line []byte) bool
	held []item
	size int
}

// filter returns the items that are now known not to be trailing blank lines.
func (b *blankLines) filter(items []item) []item {
	n := len(items)
	for ; n > 0; n-- {
		if it := &items[n-1]; it.err != nil || !b.is(it.data) {
			break
		}
	}
	ready := items[:n]
	if len(b.held) > 0 && (n > 0 || b.size > maxBlankBytes) {
		ready, b.held, b.size = append(b.held, ready...), nil, 0
	}
	for _, it := range items[n:] {
		it.raw = bytes.Clone(it.raw)
		it.data = it.raw[:len(it.data)]
		b.held, b.size = append(b.held, it), b.size+len(it.raw)
	}
	return ready
}
