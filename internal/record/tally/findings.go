package tally

import (
	"bytes"
	"cmp"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
)

// Findings counts the records that were added to a [Table], and describes those that did not fit its [Options].
type Findings struct {
	Records uint64
	Empty   uint64 // records that are in no group, because the array to count has no elements
	Untimed uint64 // records that are in a group but have no time
	// Unusable has an element for each field of Options.Stats.
	Unusable []Unusable
	// RivalLevels counts the records that have two fields that give different log levels.
	RivalLevels Misfits
	// NotArrays counts values to which a [] was applied although they are neither null nor an array; at most one for each
	// record.
	NotArrays     Misfits
	DistinctTypes filter.Types // the types of the values of the field Options.Distinct
	Expanded      bool         // the elements of an array were counted instead of records
	// Whole is set if some record was counted once, not by the elements of an array. Together with Expanded, it means that
	// the record has a key that is spelled with brackets, such as "tags[]".
	Whole bool
	// Nested is set if Options.Distinct names a field in an array inside the counted record or element. A group can then
	// have more distinct values than its count.
	Nested    bool
	Rivaled   uint64   // records with two time fields that disagree
	Rival     []byte   // the first such record
	Timeless  []byte   // the first record without a time
	Samples   [][]byte // the first records, from which a similar name is suggested if no record has a requested field
	sampled   int      // bytes in Samples
	seenField []bool   // for each field, whether any record had it
	seenAll   bool     // every element of seenField is true
}

// Misfits counts values of the wrong type.
type Misfits struct {
	Count   uint64
	Example string // the start of the first value
}

func (m *Misfits) add(raw []byte) {
	m.Count++
	if m.Example == "" {
		m.Example = human.Excerpt(raw)
	}
}

func (m *Misfits) merge(later Misfits) {
	m.Count, m.Example = m.Count+later.Count, cmp.Or(m.Example, later.Example)
}

// Unusable counts the values of a field that are neither null nor a number that can be summarized.
type Unusable struct {
	WithDigits Misfits // values such as "12ms" or [12], whose quantity the statistics lack
	Others     Misfits // values such as "-" or "n/a", which stand for no quantity
}

func (u *Unusable) add(raw []byte) {
	text := raw
	if bytes.IndexByte(raw, '\\') >= 0 { // The digits of an escape, as in "\u2014", are not those of the value.
		text = jsonl.AppendUnescaped(nil, raw)
	}
	if bytes.ContainsAny(text, "0123456789") {
		u.WithDigits.add(raw)
	} else {
		u.Others.add(raw)
	}
}

// merge adds the findings about later records.
func (f *Findings) merge(other *Findings) {
	f.Records, f.Empty, f.Untimed = f.Records+other.Records, f.Empty+other.Empty, f.Untimed+other.Untimed
	f.Expanded, f.Whole, f.Nested = f.Expanded || other.Expanded, f.Whole || other.Whole, f.Nested || other.Nested
	f.Rivaled += other.Rivaled
	if f.Rival == nil {
		f.Rival = other.Rival
	}
	if f.Timeless == nil {
		f.Timeless = other.Timeless
	}
	f.DistinctTypes |= other.DistinctTypes
	for i, later := range other.Unusable {
		f.Unusable[i].WithDigits.merge(later.WithDigits)
		f.Unusable[i].Others.merge(later.Others)
	}
	f.NotArrays.merge(other.NotArrays)
	f.RivalLevels.merge(other.RivalLevels)
	for i, seen := range other.seenField {
		f.seenField[i] = f.seenField[i] || seen
	}
	for _, record := range other.Samples {
		f.sample(record)
	}
}

func (f *Findings) sample(record []byte) {
	if f.sampled < 16<<10 {
		f.Samples = append(f.Samples, bytes.Clone(record))
		f.sampled += len(record)
	}
}
