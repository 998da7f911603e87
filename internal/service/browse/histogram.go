package browse

import (
	"bytes"
	"maps"
	"math"
	"time"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/paging"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/query"
)

// band is a line of the strip.
type band int

const (
	errorBand band = iota // error and fatal
	warnBand
	allBand
	bands
)

type bandCounts [bands]uint64

func (c *bandCounts) add(other *bandCounts) {
	for b, n := range other {
		c[b] += n
	}
}

// maxBuckets gives each cell of the strip so many buckets that they spread evenly.
const maxBuckets = 8192

// maxSamples limits the records whose fields one worker lists.
const maxSamples = 500

// histogram counts records by time and level, as a [query.Aggregator]. Unlike [query.Source.CountBy], it
// needs no width for its buckets, and so no earlier pass to find the range of the times.
type histogram struct {
	total       bandCounts           // the counts of all records, including those without a time
	buckets     map[int64]bandCounts // the key is a time in Unix milliseconds, shifted right by shift bits
	shift       int
	first, last int64 // the earliest and latest time in Unix milliseconds; valid if there are buckets

	// The scan also collects field paths for the completion in the filter prompt. It samples the first record with
	// each distinct sequence of keys.
	fields  fieldSet
	samples int

	timeField jsonl.TimeField
	origin    jsonl.Origin
	structure jsonl.Structure
	sequences jsonl.Sequences
}

func newHistogram(timeField jsonl.TimeField) *histogram {
	h := &histogram{timeField: timeField, buckets: map[int64]bandCounts{}, fields: fieldSet{}}
	h.Reset()
	return h
}

// SetOrigin is called by the query, before the records with that prefix or envelope.
func (h *histogram) SetOrigin(origin jsonl.Origin, _ int) { h.origin = origin }

// Add implements [query.Aggregator].
func (h *histogram) Add(record []byte) {
	counts, at, timed := bandCounts{allBand: 1}, time.Time{}, false
	record = jsonl.SkipBOM(record)
	if h.structure.Check(record) == nil {
		keys := h.sequences.Find(record, &h.structure)
		if keys != nil && keys.Data == nil && h.samples < maxSamples {
			keys.Data = h // marks it as seen
			h.samples++
			h.fields.addOf(abridge(nil, bytes.TrimSpace(record), rowBytes))
		}
		if level, _ := keys.Level(record, &h.structure); level >= jsonl.LevelError {
			counts[errorBand] = 1
		} else if level == jsonl.LevelWarn {
			counts[warnBand] = 1
		}
		var raw []byte
		at, raw, _ = keys.FindTime(record, &h.structure, h.timeField)
		at, timed = h.origin.Rezone(at, raw, h.timeField), raw != nil
	}
	if h.origin.Replaces(record, h.timeField, at, timed) {
		at, timed = h.origin.Time, true
	}
	h.total.add(&counts)
	if timed {
		ms := at.UnixMilli()
		h.first, h.last = min(h.first, ms), max(h.last, ms)
		h.put(ms, counts)
	}
}

// put adds counts to the bucket of a time. It widens the buckets while there are too many.
func (h *histogram) put(ms int64, counts bandCounts) {
	sum := h.buckets[ms>>h.shift]
	sum.add(&counts)
	h.buckets[ms>>h.shift] = sum
	if len(h.buckets) <= maxBuckets {
		return
	}
	narrow, shift := h.buckets, h.shift
	h.buckets = make(map[int64]bandCounts, len(narrow))
	h.shift++
	for key, counts := range narrow {
		h.put(key<<shift, counts)
	}
}

// Merge implements [query.Aggregator].
func (h *histogram) Merge(other *histogram) {
	h.total.add(&other.total)
	h.fields.addAll(other.fields)
	h.first, h.last = min(h.first, other.first), max(h.last, other.last)
	for key, counts := range other.buckets {
		h.put(key<<other.shift, counts)
	}
	other.shift = max(other.shift, h.shift) // it is reused, and wide buckets cost less
}

// Reset implements [query.Aggregator].
func (h *histogram) Reset() {
	h.total, h.first, h.last = bandCounts{}, math.MaxInt64, math.MinInt64
	clear(h.buckets)
	clear(h.fields)
}

// cellOf returns the cell of a time, in a strip of the given width.
func (h *histogram) cellOf(ms int64, width int) int {
	return min(max(int(float64(ms-h.first)/float64(h.last-h.first+1)*float64(width)), 0), width-1)
}

// timeOf returns the time at which a cell starts.
func (h *histogram) timeOf(cell, width int) time.Time {
	return time.UnixMilli(h.first + int64(float64(h.last-h.first+1)*float64(cell)/float64(width))).UTC()
}

// cells returns the counts for a strip of the given width.
func (h *histogram) cells(width int) []bandCounts {
	cells := make([]bandCounts, width)
	for key, counts := range h.buckets {
		cells[h.cellOf(key<<h.shift, width)].add(&counts)
	}
	return cells
}

// survey is the histogram of the records that match the filter. It is computed in the background.
type survey struct {
	*histogram              // nil until the first scan ends
	end        paging.Place // how far the logs have been counted
	asked      bool         // the user has requested the histogram, so it is computed even for a large remote log
	leftOut    uint64       // the number of records that show the pairs of the filter, but are not selected
}

// maxRemoteSurvey is the number of records above which a remote log is surveyed only on request,
// because that downloads all of it.
const maxRemoteSurvey = 100_000

func (m *Model) resetSurvey() {
	m.reset(jobSurvey)
	m.survey = survey{}
}

// surveyWithheld reports whether only the key H starts the survey.
func (m *Model) surveyWithheld() bool {
	if !m.snap.End.Counted() {
		return m.halted[jobCountLines]
	}
	return m.halted[jobSurvey] || m.snap.remote && !m.survey.asked && m.snap.Records() > maxRemoteSurvey
}

// planSurvey adds the records to the histogram that it lacks.
func (m *Model) planSurvey() {
	if !m.snap.End.Counted() || maps.Equal(m.survey.end, m.snap.End) || !m.may(jobSurvey) || m.surveyWithheld() {
		return
	}
	from, label := m.survey.end, ""
	first, chosen := from == nil, *m.selection
	if first {
		from, label = m.snap.Start, "histogram"
	}
	m.start(jobSurvey, label, func(t *task) (Update, error) {
		t.wholeLog = first
		if _, err := t.snap.Restrict(t.ctx, &t.query, from); err != nil {
			return nil, err
		}
		t.query.Workers = max(1, t.query.Workers/2) // the others stay free for keys
		h, _, err := query.Aggregate(t.ctx, t.snap.Source, &t.query, func() *histogram { return newHistogram(timesearch.Range(t.query.Times).TimeField()) })
		if err != nil {
			return nil, err
		}
		others, err := t.findLeftOut(&chosen)
		return func() {
			m.fields.addAll(h.fields)
			m.survey.end = t.snap.End
			if m.survey.histogram == nil {
				m.survey.histogram = h
			} else {
				m.survey.Merge(h)
			}
			m.noteLeftOut(others)
		}, err
	})
}
