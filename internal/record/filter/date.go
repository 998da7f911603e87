package filter

import (
	"bytes"
	"regexp"
	"sync"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/numeral"
)

// looseDate matches a JSON string that is a date, with or without a time of day, unless the date starts with a year of
// four digits. Its only capturing group matches the forms that could also be a version or a ratio, such as 1/2048.
var looseDate = sync.OnceValue(func() *regexp.Regexp {
	const (
		day   = `(?:0?[1-9]|[12]\d|3[01])`
		month = `(?:0?[1-9]|1[0-2])`
		year  = `(?:19|20)?\d\d`
		name  = `(?:jan(?:uary)?|feb(?:ruary)?|mar(?:ch)?|apr(?:il)?|may|june?|july?|aug(?:ust)?|sep(?:t|tember)?|oct(?:ober)?|(?:nov|dec)(?:ember)?)\.?`
		slash = `(?:\\?/|-)`

		numbers = `(?:` + day + slash + month + `|` + month + slash + day + `)` + slash + year + `|(?:0[1-9]|1[0-2])` + slash + `(?:19|20)\d\d`
		dotted  = month + `\.` + day + `\.(?:19|20)\d\d`
		unsure  = `(` + day + `\.` + month + `\.\d\d|[1-9]` + slash + `(?:19|20)\d\d)`
		named   = day + `(?: |` + slash + `)` + name + `(?:(?: |` + slash + `)` + year + `)?|` + name + ` +(?:` + day + `(?:,? ` + year + `)?|` + year + `)`
	)
	return regexp.MustCompile(`(?i)^"\[?(?:(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*,? )?(?:` + numbers + `|` + dotted + `|` + unsure + `|` + named + `)(?:"$|[ ,T:-]+\d\d?[:.]\d\d)`)
})

// sortableDate matches a year, a month, a date or a time whose order as text is its order in time.
var sortableDate = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^\d{4}(-(0[1-9]|1[0-2])(-(0[1-9]|[12]\d|3[01])([T ]\d\d(\D.*)?)?)?)?$`)
})

// NeedsLayout reports whether a raw value of field is a date that only a time layout can read, such as "12/31/2025" or
// "Dec 31 08:00:00". The order of such dates as text is not their order in time.
func NeedsLayout(field string, raw []byte) bool {
	// Filters call this for each record, so rule out most strings without the regular expression.
	const shortest, longest = len(`"1/2/26"`), 64
	if len(raw) < shortest || len(raw) > longest || raw[0] != '"' || numeral.LeadingDigits(raw[1:]) > 2 ||
		!bytes.ContainsAny(raw[2:min(len(raw), len(`"Wednesday, `))], "/-. ") || !bytes.ContainsAny(raw, "0123456789") {
		return false
	}
	m := looseDate().FindSubmatchIndex(raw)
	if m == nil || m[2] >= 0 && m[3] == len(raw)-1 && !NamesTime(field) {
		return false
	}
	_, readable := jsonl.ValueTime(raw)
	return !readable
}

// startsWithYear reports whether a raw value is a string that starts like "2026-03". Such dates sort as text.
func startsWithYear(raw []byte) bool {
	return kindOf(raw) == kindString && len(raw) > 5 && numeral.LeadingDigits(raw[1:]) == 4 && raw[5] == '-'
}

// findDate returns the time that the right operand of the comparison e spells, as "2026-03-12T08:00:00Z" and "2026-03"
// do, or else the zero time. A number such as 20260312 counts as a date if the name of the compared field suggests a time.
func (e *expr) findDate() time.Time {
	literal := &e.right
	if t, err := time.Parse("20060102", string(literal.raw)); err == nil && e.numeric && jsonl.Plausible(t) && NamesTime(e.leftName) {
		return t
	}
	if !startsWithYear(literal.raw) || !e.sortable {
		return time.Time{}
	}
	for _, text := range []string{literal.text, literal.text + "-01"} {
		if t, ok := jsonl.ValueTime([]byte(`"` + text + `"`)); ok {
			return t
		}
	}
	return time.Time{}
}

// sortsWith reports whether comparing the right operand of e with value as text gives their order in time. value is a
// JSON string that starts with a date. If both have a time of day, they must have the same character before it, such as T.
func (e *expr) sortsWith(value []byte) bool {
	const separator = len(`"2006-01-02`)
	return e.sortable && (min(len(value), len(e.right.raw)) <= separator+1 || value[separator] == e.right.raw[separator])
}

// doubtDates checks two strings that the comparison e orders as text. If one is a date that only a time layout can read,
// that order is probably wrong, and doubtDates notes the doubt in d. It reports whether the comparison must count as false.
func (e *expr) doubtDates(d *doc, left, right []byte) bool {
	dates := e.looseDate && !IsPlaceholder(left) || NeedsLayout(e.leftName, left) || e.right.isPath && NeedsLayout(e.leftName, right)
	return dates && d.doubtValue(dateOrder, &e.left, left)
}

// dateAdvice says how to select by a field whose dates were compared as text. example is one of its raw values.
func dateAdvice(field, example string) notice.Remedy {
	if _, readable := jsonl.ValueTime([]byte(example)); readable {
		return notice.Remedyf("compare them with a time such as @2026-01-31")
	}
	since, until := notice.Option("since", ""), notice.Option("until", "")
	return notice.Remedyf("to select by date, %s or %s with %s", notice.Use(since), until, jsonl.SuggestLayouts(field, []byte(example)))
}
