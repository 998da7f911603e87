package tally

import (
	"bytes"
	"cmp"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/filter"
)

// Findings describes the records that did not fit the options.
type Findings struct {
	Records       uint64
	Empty         uint64       // records that are in no group, because they have no element to count
	Untimed       uint64       // other records without a time
	Ignored       Misfits      // values of Stats that are neither null nor a usable number
	RivalLevels   Misfits      // records whose level() has a second reading
	NotArrays     Misfits      // for each record, the first value before a [] that is neither null nor an array
	DistinctTypes filter.Types // of the values of Distinct
	Expanded      bool         // elements are counted instead of records
	Whole         bool         // some record is counted as a whole; with Expanded, it has a key with brackets
	Nested        bool         // Distinct lies deeper than what is counted
	Rivaled       uint64       // records whose times disagree
	Rival         []byte       // the first of them
	Timeless      []byte       // the first record without a time
	Samples       [][]byte     // the first records that lack a field
	sampled       int          // bytes in Samples
	seenField     []bool
	seenAll       bool // if set, so is all of seenField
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
	f.Ignored.merge(other.Ignored)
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
