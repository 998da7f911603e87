package timesearch

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/jsonl"
)

// This file decides whether records without a usable time could change an answer.

// Kind says what a line tells about its time.
type Kind uint8

// These are the kinds of line. A line whose kind is greater than Number has no time, and takes that of the
// line before it.
const (
	Dated    Kind = iota // a timestamp
	Day                  // only a date, and a bound of the query falls within that day
	Rivaled              // a timestamp that disagrees with another one in the same record
	Number               // only an implausible number, such as a duration, or an unset time
	Unused               // a time that is unreadable or ambiguous
	Timeless             // an object that states no time
	Text                 // not an object
	blank
)

// KindOf classifies a line, given the results of [jsonl.Origin.ReadTime] for it.
func KindOf(line []byte, field string, t time.Time, timed, rivaled bool) Kind {
	if rivaled {
		return Rivaled
	}
	if timed && jsonl.Plausible(t) {
		return Dated
	}
	if timed {
		_, raw := jsonl.FindTime(line, field)
		raw = bytes.Trim(raw, `"`)
		date := t.Year() != 1970 && bytes.HasPrefix(raw, strconv.AppendInt(nil, int64(t.Year()), 10)) // A number such as 19850412 spells a date.
		if _, err := strconv.ParseFloat(string(raw), 64); err == nil && !date || t.IsZero() {
			return Number
		}
		return Dated
	}
	switch line = bytes.TrimSpace(jsonl.SkipBOM(line)); {
	case len(line) == 0:
		return blank
	case line[0] != '{' || line[len(line)-1] != '}':
		return Text
	case jsonl.HasUnusedTime(line, field):
		return Unused
	}
	return Timeless
}

// group counts the lines of one kind, and keeps one as an example: the first that is not harmless, or else the first. key
// is that line's offset or byte position.
type group struct {
	n, key   uint64
	harmless uint64 // the number of lines whose time cannot change the result, because the query rejects them anyway
	line     []byte // the example; nil if it must be read from the log at key
}

// matters reports whether the time of any line of g can change the result.
func (g *group) matters() bool { return g.n > g.harmless }

func (g *group) add(more group) {
	if g.n == 0 || !g.matters() && more.matters() {
		g.key, g.line = more.key, more.line
	}
	g.n += more.n
	g.harmless += more.harmless
}

// Harmless reports whether the time of a line cannot change a query's result, because the query rejects the line for
// another reason. It must be safe for concurrent use. A nil Harmless is false for every line.
type Harmless func(kind Kind, line []byte) bool

func (h Harmless) holds(kind Kind, line []byte) bool {
	return h != nil && kind > Dated && kind < blank && h(kind, line)
}

// census counts lines by their kind.
type census [blank]group

// Tally counts the lines of one log, in order, to find out whether those without a time could change a query's result.
// The query's bounds divide time into intervals, such as before, in and after a range. A line's side is the number of its
// interval. Lines without a time are harmless if the timestamps before and after them have the same side.
type Tally struct {
	Harmless Harmless // Add uses it to excuse lines

	side int // the side of the last timestamp
	// all counts every line. run counts the lines after the latest timestamp. open counts the earlier lines without a
	// time that lay between two timestamps with different sides.
	all, run, open census
	inRun          bool // run is not empty
	// calendar is set if a bound of the query is a plausible date. Times that are small numbers then count as unusable,
	// even if the log has no others.
	calendar bool
	// A search index flags each block that has a line without a usable time. mixed counts all lines of those blocks,
	// and unread counts how many of these lines the search did not read.
	mixed, unread uint64
}

// NewTally returns a tally for a query with the given time bounds, of which any may be zero. The bounds divide time
// into intervals, such as before, in and after a range. side is the number of the interval in which the log starts.
func NewTally(side int, bounds ...time.Time) *Tally {
	return &Tally{side: side, calendar: slices.ContainsFunc(bounds, jsonl.Plausible)}
}

// Add counts the next line, and copies it if it may serve as an example. side is the number of the interval, between the
// query's bounds, in which the line's time falls. It is ignored for a line without a time.
func (t *Tally) Add(kind Kind, side int, line []byte) {
	g := group{n: 1}
	if t.Harmless.holds(kind, line) {
		g.harmless = 1
	} else if kind > Dated && kind <= Number && !t.all[kind].matters() || kind > Number && kind < blank && !t.run[kind].matters() && !t.open[kind].matters() {
		g.line = bytes.Clone(line)
	}
	t.add(kind, side, g)
}

func (t *Tally) add(kind Kind, side int, g group) {
	if kind == blank {
		return
	}
	t.all[kind].add(g)
	if kind > Number {
		t.run[kind].add(g)
		t.inRun = true
	} else {
		t.Reach(side)
	}
}

// Reach tells t that the read has reached a timestamp or the end of the log. The query's bounds divide time into
// intervals, and side is the number of the interval that was reached. If the previous timestamp was in another interval,
// any lines without a time since then could belong to either, so they could affect the result.
func (t *Tally) Reach(side int) {
	if t.inRun {
		for kind := Unused; kind < blank && side != t.side; kind++ {
			t.open[kind].add(t.run[kind])
		}
		t.run, t.inRun = census{}, false
	}
	t.side = side
}

// Doubt describes the records of a log that have no usable time.
type Doubt struct {
	Records, Of uint64 // the number of such records, and of all nonblank lines that were seen
	Rivaled     uint64 // the number of records with conflicting times, which Records does not include
	Sampled     bool   // only a part of the log was seen
	// Matters reports that such records could change the query's result. Kind and Example then describe one of them.
	Matters bool
	Kind    Kind
	Example []byte

	key uint64 // the offset or byte position of Example
}

// Doubt summarizes the lines without a usable time among those counted so far. If no line has a time, d.Matters is false,
// because the search then fails with an error and needs no warning.
func (t *Tally) Doubt() (d Doubt) {
	all := t.all
	for _, g := range all {
		d.Of += g.n
	}
	d.Rivaled = all[Rivaled].n
	timed := all[Dated].n + all[Day].n + d.Rivaled + all[Number].n
	if timed == all[Number].n && !t.calendar {
		all[Number] = group{} // All times are small numbers, so the log probably counts from its own start.
	}
	d.Records = d.Of - timed + all[Number].n
	// A few objects without a time are assumed to have the time of their neighbors, so they matter only next to a bound
	// of the query. If there are more, they are probably the records of another program, and all of them matter.
	const handful = 5
	timeless := float64(all[Timeless].n) * float64(t.mixed+1) / float64(t.mixed-t.unread+1)
	if timeless <= float64(min(timed, max(handful, (d.Of+t.unread)/100))) {
		all[Timeless] = t.open[Timeless]
	}
	all[Text] = t.open[Text]
	for _, kind := range [...]Kind{Rivaled, Unused, Number, Timeless, Text, Day} {
		if g := all[kind]; g.matters() && timed > 0 {
			d.Matters, d.Kind, d.Example, d.key = true, kind, g.line, g.key
			break
		}
	}
	return d
}

// Describe returns a message for the user. If d.Of, the number of lines seen, is 0, the message gives no count.
func (d Doubt) Describe(field string) error {
	if d.Kind == Day {
		_, raw := jsonl.FindTime(d.Example, field)
		return fmt.Errorf("some records have only a date, such as %s, and the range divides that day, so the result may be wrong; "+
			"they count as midnight, so select whole days, and filter on any field that has the time of day", human.Excerpt(raw))
	}
	count, effect := "some records", "; each is treated like the record before it"
	if d.Kind == Rivaled {
		d.Records = d.Rivaled
	}
	if d.Sampled {
		count = fmt.Sprintf("%d of a sample of %d records", d.Records, d.Of)
	} else if d.Of > 0 {
		count = fmt.Sprintf("%d of %d records", d.Records, d.Of)
	}
	if d.Kind == Rivaled {
		return notice.Errorf("times disagree in %s, so the result may be wrong; for example, %w", count, jsonl.ExplainRival(d.Example, field))
	} else if d.Kind == Number {
		effect = ""
	}
	return notice.Errorf("no usable time in %s, so the result may be wrong%s; %w", count, effect, explain(d.Example, field, d.Records < d.Of/2))
}

// Explain quotes a line that has no usable time, and says why and what to do. The text is safe
// to print on a terminal.
func Explain(line []byte, field string) error { return explain(line, field, false) }

// explain implements [Explain]. minority says that most other records of the log have a usable time, so that reading the
// time from another field would be wrong for them.
func explain(line []byte, field string, minority bool) error {
	example := human.Excerpt(bytes.TrimSpace(jsonl.SkipBOM(line)))
	switch t, raw := jsonl.FindTime(line, field); KindOf(line, field, t, raw != nil, false) {
	case Number:
		advice := notice.Remedyf("%s to name the timestamp field", notice.Use(notice.Option("time-field", "FIELD")))
		if layout := jsonl.DigitsLayout(raw); layout != "" {
			advice = notice.Remedyf("if it spells a date, add %s", notice.Option("time-layout", layout))
		} else if field != "" {
			advice = notice.Remedyf("the named field does not seem to hold a date")
		}
		return notice.Advise(fmt.Errorf("for example, %s has only %s, which is read as %s", example, human.Excerpt(raw), formatTime(t)), advice)
	case Dated: // Only a trim or an erasure doubts such a time.
		return fmt.Errorf("for example, %s has the time of a clock that was never set", example)
	case Text:
		return fmt.Errorf("for example, this line is not a JSON object: %s", example)
	}
	why := jsonl.ExplainNoTime(line, field)
	if minority && why.OtherField {
		why.Remedy = notice.Remedyf("%s, with a filter for those records, because the others have their time elsewhere", why.Remedy)
	}
	return notice.Errorf("for example, %s: %w", example, why.Err())
}

// sampleDoubt looks for records without a usable time, for a search that has not counted them already, and notes them in
// s.Notes.Doubt. edges holds the spans that the search found. In a large log, sampleDoubt reads only both ends, evenly
// spaced samples, and the records around the first and last span of edges.
func (s *Search) sampleDoubt(edges []Span) error {
	chosen := []sample{{s.Start, s.End - s.Start}}
	whole := s.small || s.Scan
	if !whole {
		chosen[0].records = endRecords
		for at := s.Start; at < s.End; at += (s.End-s.Start)/samples + 1 {
			chosen = append(chosen, sample{at, sampleRecords})
		}
		keys := []uint64{s.End}
		if n := len(edges); n > 0 {
			keys = append(keys, edges[0].From, edges[0].To, edges[n-1].From, edges[n-1].To)
		}
		for _, key := range keys {
			from, err := s.back(key, endRecords)
			if err != nil {
				return err
			}
			chosen = append(chosen, sample{from, 2 * endRecords})
		}
		sortSamples(chosen)
	}
	tally, next := NewTally(s.Side(time.Time{}), s.Since, s.Until), s.Start
	for _, c := range chosen {
		from, err := s.align(max(c.at, next), s.End)
		if err == nil {
			err = s.walk(from, s.reach(from, c.records), true, func(p probe) bool {
				kind := KindOf(p.data, s.Field, p.time, p.timed, p.rivaled).Within(p.data, s.Field, p.time, s.Since, s.Until)
				tally.add(kind, s.Side(p.time), group{n: 1, key: p.From})
				next, c.records = p.To, c.records-1
				return c.records > 0
			})
		}
		if err != nil && !isTrimmed(err) {
			return err
		}
	}
	return s.noteDoubt(tally, !whole)
}

// noteDoubt stores what t found about records without a usable time in s.Notes.Doubt, with an example line. If an earlier
// search has already found such records that could change its answer, that finding is kept instead.
func (s *Search) noteDoubt(t *Tally, sampled bool) error {
	if s.Notes.Doubt.Matters {
		return nil
	}
	t.Reach(s.Side(Never))
	d := t.Doubt()
	var err error
	d.Sampled = sampled
	if d.Matters {
		err = s.walk(d.key, s.reach(d.key, 1), true, func(p probe) bool {
			d.Example = bytes.Clone(p.data)
			return false
		})
	}
	s.Notes.Doubt = d
	if isTrimmed(err) {
		s.Notes.Doubt.Matters, err = false, nil
	}
	return err
}
