package tally

import (
	"bytes"
	"fmt"
	"slices"

	"example.com/jlq/internal/record/filter"
)

// batchSize is the number of keys, numbers or values that fills a batch.
const batchSize = 256

// batch holds the fields of the latest records in arrays, until Flush adds each array to the table.
// Its rows are numbered from 1. Row 0 is the last row of the previous batch, because the values
// of one record can fill several batches.
type batch struct {
	keys    []byte   // the group keys of the rows, concatenated
	ends    []int    // the end of each row's key in keys
	matches []uint32 // the rows that match the filter Options.Share

	// numbers are the numbers to summarize, and values are the values to count as distinct. Each element has a field named
	// group, which holds a row number until Flush.
	numbers []pendingNumber
	values  []pendingValue

	groups [1 + batchSize]uint32 // the group of each row; set by Flush
}

func (b *batch) reset() {
	b.keys, b.ends, b.matches = b.keys[:0], b.ends[:0], b.matches[:0]
	b.numbers, b.values = b.numbers[:0], b.values[:0]
}

// Add counts a record, which must be valid JSON. If Options.By names fields inside an array, Add counts each
// element instead. Options.Stats and Options.Distinct may name fields in more deeply nested arrays, and then
// all their values are added.
func (t *Table) Add(record []byte) {
	if err := t.AddLine(record, true); err != nil {
		t.fail(fmt.Errorf("a record is not valid JSON: %w", err))
	}
}

// AddLine is like Add, but validates the line unless checked is set. It does not count a line
// for which it returns an error.
func (t *Table) AddLine(line []byte, checked bool) error {
	if t.failed {
		return nil
	}
	matches := false
	values, err := t.fields.Find(line, checked)
	if err == nil && t.opts.Share != nil {
		matches, err = t.share.Match(line, true, &t.notes)
	}
	if err != nil {
		return err
	}
	lacksTime := t.clock.Every > 0 && !t.findBucket(line)

	counted := 0 // the array depth of the elements that are counted; 0 counts whole records
	for _, depth := range t.fields.Depths[:len(t.opts.By)] {
		counted = max(counted, depth)
	}
	grouped := counted == 0
	t.extract(values, 0, counted, matches)
	t.fields.Walk(func(depth int) {
		grouped = grouped || depth == counted
		t.extract(values, depth, counted, matches)
	})

	t.Records++
	t.Expanded, t.Whole = t.Expanded || counted > 0, t.Whole || counted == 0
	if !grouped {
		t.Empty++
	} else if lacksTime {
		t.Untimed++
	}
	if t.fields.RivalLevel {
		t.RivalLevels.add(line)
	}
	if t.fields.NotArray != nil {
		t.NotArrays.add(t.fields.NotArray)
	}
	t.seenAll = t.seenAll || !slices.Contains(t.seenField, false)
	if !t.seenAll {
		t.sample(line)
	}
	return nil
}

// findBucket sets t.bucket to the time bucket of record, which t.fields must have read. It reports whether
// the record has a time.
func (t *Table) findBucket(record []byte) bool {
	at, ok, rivaled := t.fields.Time(record, t.opts.TimeField)
	if !ok {
		if t.Timeless == nil {
			t.Timeless = bytes.Clone(record)
		}
		t.bucket = append(t.bucket[:0], untimed)
		return false
	}
	if rivaled {
		t.Rivaled++
		if t.Rival == nil {
			t.Rival = bytes.Clone(record)
		}
	}
	t.bucket = appendBucket(t.bucket[:0], t.clock.Start(at))
	return true
}

// extract adds to the batch the field values of a record, if depth is 0, or of an array element at that depth. It
// starts a new row only if depth equals counted. matches says whether the record matches Options.Share.
func (t *Table) extract(values [][]byte, depth, counted int, matches bool) {
	if !t.seenAll {
		for i, value := range values {
			t.seenField[i] = t.seenField[i] || value != nil
		}
	}
	if t.failed {
		return
	}
	b, by, depths := &t.batch, len(t.opts.By), t.fields.Depths
	if depth == counted {
		keys := append(b.keys, t.bucket...)
		for _, value := range values[:by] {
			keys = append(appendCanonical(keys, value, &t.number), 0)
		}
		b.keys = keys
		b.ends = append(b.ends, len(keys))
		if matches {
			b.matches = append(b.matches, uint32(len(b.ends)))
		}
	}
	row := uint32(len(b.ends))
	for field := range t.opts.Stats {
		value := values[by+field]
		if depth != max(counted, depths[by+field]) || isNull(value) {
			continue
		}
		if n, ok := parseNumber(value, &t.number); ok {
			b.numbers = append(b.numbers, pendingNumber{n, row, uint32(field)})
		} else {
			t.Unusable[field].add(value)
		}
	}
	if last := len(values) - 1; t.opts.Distinct != "" && depth == max(counted, depths[last]) && !isNull(values[last]) {
		t.value = appendCanonical(t.value[:0], values[last], &t.number)
		t.DistinctTypes |= filter.SpellingOf(t.value)
		t.Nested = t.Nested || depth > counted
		b.values = append(b.values, pendingValue{fingerprintOf(t.value), row})
	}
	const maxKeyBytes = 16 << 10
	if max(len(b.ends), len(b.numbers), len(b.values)) >= batchSize || len(b.keys) > maxKeyBytes {
		t.Flush()
	}
}

func isNull(raw []byte) bool { return raw == nil || raw[0] == 'n' }

// Flush adds the batched records of earlier calls of Add to their groups. It calls Options.Abort if they
// exceed a limit.
func (t *Table) Flush() {
	b, known, start := &t.batch, t.n, 0
	for i, end := range b.ends {
		b.groups[1+i] = t.add(b.keys[start:end], 1)
		start = end
	}
	t.chargeGroups(known)
	for _, row := range b.matches {
		t.details.at(b.groups[row]).Matches++
	}
	for i := range b.numbers {
		p := &b.numbers[i]
		p.group = b.groups[p.group]
		if t.entry(p.group).count <= smallGroup && len(t.pending) < maxPending {
			t.pending = append(t.pending, *p)
		} else {
			t.addNumber(p)
		}
	}
	for _, p := range b.values {
		t.postpone(b.groups[p.group], p.fingerprint)
	}
	b.groups[0] = b.groups[len(b.ends)]
	b.reset()
}
