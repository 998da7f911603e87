package ingest

import (
	"bytes"
	"slices"
	"sync/atomic"

	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/partition"
)

// decoder converts an input to UTF-8 lines. The read-ahead goroutine calls Read.
type decoder struct {
	r       *frame.Reader
	format  atomic.Pointer[frame.Format]
	stamped atomic.Bool // a prefix or envelope had a time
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
func (d *decoder) reframed() bool {
	kind := d.format.Load().Kind
	return kind == frame.Values || kind == frame.Array || kind == frame.CRI || kind.Envelope()
}

// untimed counts the objects among items that lose their only time with their prefix.
func (d *decoder) untimed(items []item) (n uint64) {
	if !d.stamped.Load() || d.format.Load().Kind.Envelope() {
		return 0
	}
	for _, it := range items {
		if _, timed := jsonl.Time(it.data, ""); !timed && bytes.HasPrefix(it.data, []byte("{")) && jsonl.Complete(it.data) {
			n++
		}
	}
	return n
}

// Lines splits data into records, which alias it. It drops a leading byte order mark and the
// blank lines at the end.
func Lines(data []byte) [][]byte {
	records := bytes.Split(jsonl.SkipBOM(data), newline)
	for len(records) > 0 && isBlank(records[len(records)-1]) {
		records = records[:len(records)-1]
	}
	return records
}

func isBlank(line []byte) bool { return len(bytes.TrimLeft(line, " \t\r")) == 0 }

// maxBlankBytes bounds the blank lines that are held back. More of them are invalid records.
const maxBlankBytes = batchBytes

// blankLines holds back invalid blank lines until a record follows them, because they
// are not an error at the end of an input.
type blankLines struct {
	validate partition.Validate
	held     []item
	size     int
}

// filter returns the items that are now known not to be trailing blank lines.
func (b *blankLines) filter(items []item) []item {
	n := len(items)
	for ; n > 0; n-- {
		if it := &items[n-1]; it.err != nil || !isBlank(it.data) || b.validate.Check(it.data, 0) == nil {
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
