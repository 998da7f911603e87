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

// This file finds the records whose time is in doubt.

// Kind says what a line tells about its time.
type Kind uint8

// These are the kinds of line. A line whose kind is greater than Number has no time that can be used.
const (
	Dated    Kind = iota // a timestamp
	Day                  // only a date, and a bound of the query falls within that day
	Rivaled              // a timestamp that disagrees with another one in the same record
	Number               // only an implausible number, such as a duration, or an unset time
	Unused               // a time that is unreadable or ambiguous, or several records on one line
	Timeless             // an object that states no time
	Text                 // not an object
	blank
)

// Doubtful reports whether a line of this kind states a time that cannot be relied on.
func (k Kind) Doubtful() bool { return k > Dated && k <= Unused }

// KindOf classifies a line, given the results of [jsonl.Origin.ReadTime] for it.
func KindOf(line []byte, field jsonl.TimeField, t time.Time, timed, rivaled bool) Kind {
	if timed && MayJoinRecords(line) && joinsRecords(line, field) { // The time is only that of the first record.
		return Unused
	}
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
	case jsonl.HasUnusedTime(line, field), joinsRecords(line, field):
		return Unused
	}
	return Timeless
}

// MayJoinRecords is a quick test of whether one of the lines may have a record directly after another.
func MayJoinRecords(lines []byte) bool { return bytes.Contains(lines, []byte("}{")) }

// joinsRecords reports whether line has several objects in a row, of which one has a time.
func joinsRecords(line []byte, field jsonl.TimeField) bool {
	rest := bytes.TrimSpace(jsonl.SkipBOM(line))
	for first := true; len(rest) > 0 && rest[0] == '{'; first = false {
		n, whole := jsonl.FirstValue(rest)
		if !whole || first && n == len(rest) {
			return false
		}
		if _, ok := jsonl.Time(rest[:n], field); ok {
			return true
		}
		rest = bytes.TrimSpace(rest[n:])
	}
	return false
}

// whyNoTime says why a line, which may be nil, has no time.
func whyNoTime(line []byte, field jsonl.TimeField) jsonl.NoTime {
	if joinsRecords(line, field) {
		return jsonl.NoTime{Cause: "two records are on one line", Remedy: notice.Remedyf("put a newline between them")}
	}
	return jsonl.ExplainNoTime(line, field)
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
	return h != nil && kind.Doubtful() && h(kind, line)
}

// judge returns the kind of a record for this search, and its contribution to a [Tally].
func (s *Search) judge(p probe) (Kind, group) {
	kind := KindOf(p.data, s.TimeField(), p.time, p.timed, p.rivaled).Within(p.data, s.TimeField(), p.time, s.Since, s.Until)
	g := group{n: 1, key: p.From}
	if kind.Doubtful() {
		wanted := s.Notes.Wanted
		unwanted := s.File == nil && wanted != Span{} && (p.From < wanted.From || p.From >= wanted.To)
		if unwanted || s.Notes.Harmless.holds(kind, p.data) {
			g.harmless = 1
		}
	}
	return kind, g
}

// Tally counts the lines of one log by their kind, to find out whether a doubtful time could change a query's result.
type Tally struct {
	Harmless Harmless // Add uses it to excuse lines

	kinds [blank]group
	// calendar is set if a bound of the query is a plausible date. Times that are small numbers then count as unusable,
	// even if the log has no others.
	calendar bool
}

// NewTally returns a tally for a query with the given time bounds, of which any may be zero.
func NewTally(bounds ...time.Time) *Tally {
	return &Tally{calendar: slices.ContainsFunc(bounds, jsonl.Plausible)}
}

// Add counts the next line, and copies it if it may serve as an example.
func (t *Tally) Add(kind Kind, line []byte) {
	g := group{n: 1}
	if t.Harmless.holds(kind, line) {
		g.harmless = 1
	} else if kind.Doubtful() && !t.kinds[kind].matters() {
		g.line = bytes.Clone(line)
	}
	t.add(kind, g)
}

func (t *Tally) add(kind Kind, g group) {
	if kind != blank {
		t.kinds[kind].add(g)
	}
}

// merge adds the lines of later, which follow those of t.
func (t *Tally) merge(later *Tally) {
	for kind, g := range later.kinds {
		t.kinds[kind].add(g)
	}
}

// lines returns the number of lines that are not blank.
func (t *Tally) lines() uint64 {
	return t.timed() + t.kinds[Unused].n + t.kinds[Timeless].n + t.kinds[Text].n
}

// timed returns the number of lines from which a time was read.
func (t *Tally) timed() uint64 {
	return t.kinds[Dated].n + t.kinds[Day].n + t.kinds[Rivaled].n + t.kinds[Number].n
}

// Doubt describes the records of a log that state a time which cannot be relied on.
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

// Doubt summarizes the doubtful lines among those counted so far.
func (t *Tally) Doubt() Doubt {
	kinds := t.kinds
	if t.timed() == kinds[Number].n && !t.calendar {
		kinds[Number] = group{} // All times are small numbers, so the log probably counts from its own start.
	}
	d := Doubt{Records: kinds[Unused].n + kinds[Number].n, Rivaled: kinds[Rivaled].n, Of: t.lines()}
	for _, kind := range bySeverity {
		if g := kinds[kind]; g.matters() {
			d.Matters, d.Kind, d.Example, d.key = true, kind, g.line, g.key
			break
		}
	}
	return d
}

// bySeverity lists the doubtful kinds, the worst first.
var bySeverity = []Kind{Unused, Rivaled, Number, Day}

// Outweighs reports whether d, rather than other, is the doubt to report.
func (d Doubt) Outweighs(other Doubt) bool {
	return d.Matters && (!other.Matters || slices.Index(bySeverity, d.Kind) < slices.Index(bySeverity, other.Kind))
}

// Unreadable reports whether a time that cannot be read could change the result.
func (d Doubt) Unreadable() bool { return d.Matters && d.Kind == Unused }

// Code returns the code of the notice that reports d for a selection by time.
func (d Doubt) Code() notice.Code {
	if d.Unreadable() {
		return notice.TimeUnreadable
	}
	return notice.TimeUncertain
}

// Describe returns a message for the user. If d.Of, the number of lines seen, is 0, the message gives no count.
func (d Doubt) Describe(field jsonl.TimeField) error {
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
func Explain(line []byte, field jsonl.TimeField) error { return explain(line, field, false) }

// explain implements [Explain]. minority says that most other records of the log have a usable time, so that reading the
// time from another field would be wrong for them.
func explain(line []byte, field jsonl.TimeField, minority bool) error {
	example := human.Excerpt(bytes.TrimSpace(jsonl.SkipBOM(line)))
	switch t, raw := jsonl.FindTime(line, field); KindOf(line, field, t, raw != nil, false) {
	case Number:
		advice := notice.Remedyf("%s to name the timestamp field", notice.Use(notice.Option("time-field", "FIELD")))
		if layout := jsonl.DigitsLayout(raw); layout != "" {
			advice = notice.Remedyf("if it spells a date, add %s", notice.Option("time-layout", layout))
		} else if !jsonl.IsDefaultField(field) {
			advice = notice.Remedyf("the named field does not seem to hold a date")
		}
		return notice.Advise(fmt.Errorf("for example, %s has only %s, which is read as %s", example, human.Excerpt(raw), formatTime(t)), advice)
	case Dated: // Only a trim or an erasure doubts such a time.
		return fmt.Errorf("for example, %s has the time of a clock that was never set", example)
	case Text:
		return fmt.Errorf("for example, this line is not a JSON object: %s", example)
	}
	why := whyNoTime(line, field)
	if minority && why.OtherField {
		why.Remedy = notice.Remedyf("%s, with a filter for those records, because the others have their time elsewhere", why.Remedy)
	}
	return notice.Errorf("for example, %s: %w", example, why.Err())
}

// noteDoubt stores d in s.Notes.Doubt, with its example line, unless an earlier search has found a worse one.
func (s *Search) noteDoubt(d Doubt) error {
	if s.Notes.Doubt.Outweighs(d) {
		return nil
	}
	var err error
	if d.Matters {
		err = s.walk(d.key, s.reach(d.key, 1), true, func(p probe) bool {
			d.Example = bytes.Clone(p.data)
			return false
		})
	}
	if isTrimmed(err) {
		d.Matters, err = false, nil
	}
	s.Notes.Doubt = d
	return err
}
