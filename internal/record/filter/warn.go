package filter

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/numeral"
)

// absence is a field that no record had, and the field that the user may have meant.
type absence struct {
	*field
	meant []step
}

// AbsentError is the warning that no record has some fields of the filter.
type AbsentError struct {
	error
	Fields []string
	// Matched is a warning that some records matched only because a field is missing, or nil if none did. The caller
	// gives it instead of the AbsentError if other logs of the query have the fields.
	Matched error
}

// unusableError reports values with digits that a comparison could not use. Unlike a doubt about the filter, it means
// that the result has left out records that may belong to it.
type unusableError struct{ error }

// Code returns the code for a warning of a [Watch].
func Code(err error) notice.Code {
	if _, unusable := errors.AsType[unusableError](err); unusable {
		return notice.ValuesOmitted
	}
	if _, absent := errors.AsType[*AbsentError](err); absent {
		return notice.FieldAbsent
	}
	if level, ok := errors.AsType[levelError](err); ok && level.unusable {
		return notice.LevelUnusable
	} else if ok {
		return notice.LevelUncertain
	}
	if _, ok := errors.AsType[patternWarning](err); ok {
		return notice.PatternDoubtful
	}
	return notice.FilterDoubtful
}

// excused returns the absent fields that are only tested with exists and resemble no
// other field. The result of the query already says that they are absent.
func (w *Watch) excused(known *facts) (set fieldSet) {
	for _, f := range w.filter.fields {
		if known[present]&f.bit == 0 && f.always((*expr).isExists) {
			if meant, _ := suggest(f.path, w.samples); meant == nil {
				set |= f.bit
			}
		}
	}
	return set
}

// fairSample is the number of records from which their fields count as typical.
const fairSample = 128

// absences returns the absent fields that deserve a warning. Before the end of the
// input a field may just be rare, so the records must have an obvious replacement.
func (w *Watch) absences(known *facts, atEnd bool) (all []absence) {
	settled := known[present] | w.warnedAbsent | w.optional | w.excused(known)
	for i := range w.filter.fields {
		f := &w.filter.fields[i]
		if settled&f.bit != 0 {
			continue
		}
		meant, how := suggest(f.path, w.samples)
		fair := len(w.samples) >= fairSample || w.budget.spent()
		due := atEnd || how == sameKeys || fair && (how == sameLetters || how == misspelled)
		switch {
		case !due:
		case meant == nil && w.isOptional(w.probes[i]): // If the field may have been renamed, older records excuse nothing.
			w.optional |= f.bit
		default:
			all = append(all, absence{f, meant})
		}
	}
	return all
}

// isOptional reports whether the newest records of w.Logs show that the field for which probe tests comes and goes. They do
// not if nearly every record had the field before a long run without it, because it may then have been renamed.
func (w *Watch) isOptional(probe *Filter) bool {
	const maxBytes = 64 << 20 // A misspelled field must not make each run of a consumer read its whole log.
	if w.Logs == nil {
		return false
	}
	logs := w.Logs()
	for _, records := range logs {
		left := maxBytes / len(logs)
		var run, earlier, having int // the newest records without the field, those before them, and those of the latter with it
		for line := range records {
			if probe.May(line) {
				if ok, err := probe.Match(line); ok && err == nil {
					having++
				}
			}
			if having == 0 {
				run++
			} else {
				earlier++
			}
			left -= len(line) + 1
			if left < 0 || earlier == fairSample {
				break
			}
		}
		if having > 0 && (run < fairSample || 10*having < 9*earlier) {
			return true
		}
	}
	return false
}

// report gives the warnings about known and absent that have not been given yet. They suggest the expression with all
// corrections applied. when is empty or a phrase such as " so far", which follows "no record" in the warning about
// absent fields.
func (w *Watch) report(known facts, absent []absence, when string) {
	var unknown fieldSet
	replaced := false
	for _, a := range absent {
		w.warnedAbsent |= a.bit
		unknown, replaced = unknown|a.bit, replaced || a.meant != nil
	}
	matchedAbsent := known[missingBelow] & unknown
	known[missingBelow] &^= w.warnedAbsent // the field's name is wrong, so exists() would not help
	if unknown == 0 && known == (facts{present: known[present]}) {
		return
	}
	try := ""
	if better := w.corrected(&known, absent); better != w.filter.edited(nil) {
		try = "; try " + human.ShellQuote(better)
	}
	list, names := w.filter.list, w.filter.names
	once := func(f fact, text string) {
		if known[f] != 0 && !w.warned[f] {
			w.warned[f] = true
			w.warn(errors.New(text + try))
		}
	}

	var instead error
	if matchedAbsent != 0 {
		instead = fmt.Errorf("some records matched only because %s is missing; test it with exists()", names(matchedAbsent))
	}
	if replaced {
		w.warn(&AbsentError{fmt.Errorf("no record%s has the field %s%s", when, names(unknown), try), list(unknown), instead})
	} else if unknown != 0 {
		w.warn(&AbsentError{fmt.Errorf("no record%s has the field %s; use 'jlq stat --fields' to list the fields", when, names(unknown)), list(unknown), instead})
	}
	if known[unusable] != 0 && !w.warned[unusable] {
		w.warned[unusable] = true
		w.warn(unusableError{fmt.Errorf("the filter cannot compare values in %s, such as %s, so the result may be wrong%s",
			names(known[unusable]), w.examples[unusable], w.unusableAdvice(&known, try))})
	}
	once(otherSpelling, fmt.Sprintf("strings in %s, such as %s, count as unequal, because they spell the number differently", names(known[otherSpelling]), w.examples[otherSpelling]))
	once(numberAsString, "a number in "+names(known[numberAsString])+" was compared with a string")
	if known[arrayAsScalar]&^known[unusable] != 0 {
		once(arrayAsScalar, "an array in "+names(known[arrayAsScalar])+" was compared as a whole")
	}
	if known[otherLevels]&^known[textOrder] != 0 {
		once(otherLevels, "a level in "+names(known[otherLevels])+" is a number or has a different letter case or name")
	}
	// The warning about levels has the same correction, so one about the same fields would repeat it.
	if !w.warned[otherLevels] || known[textOrder] != known[otherLevels] {
		once(textOrder, fmt.Sprintf("values in %s, such as %s, were compared as written, not by what they mean", names(known[textOrder]), w.examples[textOrder]))
	}
	// No edit of the expression is sure to correct these.
	advise := func(f fact, text any) {
		if known[f] != 0 && !w.warned[f] {
			w.warned[f] = true
			w.warn(notice.Errorf("values in %s, such as %s, %v", names(known[f]), w.examples[f], text))
		}
	}
	explained := known[numberAsString] | known[arrayAsScalar] | known[otherLevels] | known[textOrder]
	known[otherType] &^= explained
	known[unconverted] &^= explained
	advise(notTime, "are not readable as times, so they are neither before nor after one; run 'jlq help time' for the formats")
	advise(otherType, "were tested by their type, not by their content; "+
		typeAdvice(w.examples[otherType], "test for each type, or use number() for numbers"))
	for _, f := range w.filter.fields {
		if known[unconverted] == f.bit && slices.ContainsFunc(f.uses, func(u use) bool { return u.convert == toNamedLevel }) {
			advise(unconverted, "name no known level, and could change the result; to omit them, put "+
				human.ShellQuote("level("+f.name+") != null &&")+" before the comparison")
		}
	}
	advise(unconverted, "are not readable by the filter's function, so they count as null; "+
		typeAdvice(w.examples[unconverted], "run 'jlq help filter' for the formats"))
	if dates := list(known[dateOrder]); dates != nil {
		advise(dateOrder, notice.Advise(errors.New("were compared as text, not as dates"), dateAdvice(dates[0], w.examples[dateOrder])))
	}
	matched := "some records matched only because " + names(known[missingBelow]|known[nullBelow])
	switch {
	case known[nullBelow] == 0:
		once(missingBelow, matched+" is missing")
	case known[missingBelow] == 0:
		once(nullBelow, matched+" is null")
	default:
		once(nullBelow, matched+" is missing or null")
	}
}

// list returns the names of the fields in set.
func (f *Filter) list(set fieldSet) (all []string) {
	for _, field := range f.fields {
		if set&field.bit != 0 {
			all = append(all, field.name)
		}
	}
	return all
}

func (f *Filter) names(set fieldSet) string { return strings.Join(f.list(set), " or ") }

// unusableIsTime reports whether the first value that a comparison could not use is a timestamp.
func (w *Watch) unusableIsTime() bool {
	_, isTime := jsonl.ValueTime([]byte(w.examples[unusable]))
	return isTime
}

// unusableAdvice returns the end of the message about values that a comparison could not use. try is empty, or suggests
// the expression with all corrections applied.
func (w *Watch) unusableAdvice(known *facts, try string) string {
	if try != "" && (known[unusable]&known[arrayAsScalar] != 0 || w.unusableIsTime()) {
		return try
	}
	return w.filter.unusableAdvice(known[unusable], w.examples[unusable])
}

// unusableAdvice says how to compare or omit values of fields that are like example.
func (f *Filter) unusableAdvice(fields fieldSet, example string) string {
	var edits []edit
	for _, field := range f.fields {
		for _, u := range field.uses {
			if e := u.in; field.bit&fields != 0 && e.readings != nil && !e.right.isPath {
				if c, _ := e.meantOrder([]byte(example), e.right.raw); c != asIs {
					edits = append(edits, u.byMeaning(c, f.text[u.start:u.end])...)
				}
			}
		}
	}
	if edits != nil {
		return "; values are compared as written, not by what they mean; try " + human.ShellQuote(f.edited(edits))
	}
	comparesTime := func(u use) bool { return u.in.right.isTime }
	for _, field := range f.fields {
		if field.bit&fields != 0 && slices.ContainsFunc(field.uses, comparesTime) {
			return "; " + typeAdvice(example, "run 'jlq help time' for the formats and layouts")
		}
	}
	advice := "run 'jlq help filter' for the formats"
	for _, c := range []conversion{toDuration, toSize} {
		if names := conversionNames[c]; c.apply([]byte(example)) != nil {
			advice = fmt.Sprintf("use %s() to compare them with a string such as %s", names.function, names.example)
			break
		}
	}
	namesLevel := func(u use) bool { return u.convert == toNamedLevel }
	if slices.ContainsFunc(f.fields, func(f field) bool { return f.bit == fields && slices.ContainsFunc(f.uses, namesLevel) }) {
		advice = "use level() in place of the field, which also reads the numbers of loggers"
	}
	advice = "; " + typeAdvice(example, advice)
	for _, field := range f.fields {
		if field.bit == fields && len(field.uses[0].rest) == 0 { // A guard cannot be tied to one element.
			function := conversionNames[cmp.Or(field.uses[0].in.left.convert, toNumber)].function
			return advice + "; to omit them, put " + human.ShellQuote(function+"("+field.name+") != null &&") + " before the comparison"
		}
	}
	return advice
}

// typeAdvice says how a filter can test the content of a value, of which example is an excerpt. It returns forScalar
// unless the value is an object or an array.
func typeAdvice(example, forScalar string) string {
	switch kindOf([]byte(example)) {
	case kindObject:
		return "they are objects, so name a member"
	case kindArray:
		return "they are arrays, so add [] to test the elements"
	}
	return forScalar
}

// corrected returns the user's expression with the known problems corrected.
func (w *Watch) corrected(known *facts, absent []absence) string {
	f := w.filter
	isTime := w.unusableIsTime() // A comparison with a number cannot read a timestamp, but @ reads the number as Unix time.
	var edits []edit
	for _, field := range f.fields {
		is := func(f fact) bool { return known[f]&field.bit != 0 }
		for _, u := range field.uses {
			e, text := u.in, f.text[u.start:u.end]
			for _, a := range absent {
				if a.bit == field.bit && a.meant != nil {
					text = formatPath(a.meant)
				}
			}
			if is(arrayAsScalar) {
				text += "[]"
			}
			below := u.belowAll && (is(missingBelow) || is(nullBelow))
			switch {
			case e.left.convert != asIs:
			case is(otherLevels):
				text = LevelField
			case is(textOrder) && e.right.isPath:
				if numeral.Of([]byte(w.examples[textOrder])) != nil {
					text = "number(" + text + ")"
				}
			case is(textOrder) && e.readings != nil:
				c, _ := e.meantOrder([]byte(w.examples[textOrder]), e.right.raw)
				edits = append(edits, u.byMeaning(cmp.Or(c, e.readings[0].conversion), text)...)
				continue
			case isTime && known[unusable] == field.bit && isMoment(e.right.raw):
				edits = append(edits, edit{e.right.start, e.right.start, "@"})
			case is(numberAsString):
				for _, o := range e.others() {
					edits = append(edits, edit{o.start, o.end, string(numeral.Of(o.raw))})
				}
				fallthrough
			case is(otherSpelling) && e.numeric:
				text = "number(" + text + ")"
			case below && is(nullBelow):
				edits = append(edits, edit{e.start, e.start, text + " != null && "})
			case below:
				edits = append(edits, edit{e.start, e.start, "exists(" + text + ") && "})
			}
			edits = append(edits, edit{u.start, u.end, text})
		}
	}
	return f.edited(edits)
}

// byMeaning returns the edits that make the comparison of u with a literal use the conversion c. path replaces the text
// of u.
func (u use) byMeaning(c conversion, path string) []edit {
	literal := &u.in.right
	if c == toTime {
		return []edit{{u.start, u.end, path}, {literal.start, literal.end, "@" + literal.time.UTC().Format(time.RFC3339Nano)}}
	}
	edits := []edit{{u.start, u.end, conversionNames[c].function + "(" + path + ")"}}
	if c == toNumber {
		edits = append(edits, edit{literal.start, literal.end, string(numeral.Of(literal.raw))})
	}
	return edits
}

// edit replaces a part of an expression.
type edit struct {
	start, end int
	text       string
}

// edited returns the expression on one line, with edits that do not overlap.
func (f *Filter) edited(edits []edit) string {
	slices.SortFunc(edits, func(a, b edit) int { return cmp.Or(a.start-b.start, a.end-b.end) })
	var b strings.Builder
	done := 0
	for _, e := range edits {
		b.WriteString(f.text[done:e.start] + e.text)
		done = e.end
	}
	// Strings cannot contain these characters, so they are white space.
	return strings.NewReplacer("\n", " ", "\r", " ", "\t", " ").Replace(b.String() + f.text[done:])
}

func isMoment(literal []byte) bool {
	_, err := jsonl.ParseMoment(string(literal), time.Time{})
	return err == nil && kindOf(literal) == kindNumber
}
