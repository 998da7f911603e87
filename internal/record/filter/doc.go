// Package filter selects records by an expression over their fields:
//
//	f, err := filter.Compile(`.level == "error" && .user.id > 100`)
//	ok, err := f.Match(line)
//
// # Syntax
//
//	.a.b[0]  ."odd key"  .["odd key"]  .a[-1]  .        a path; . is the record
//	1  -2.50  1E400  "text"  true  false  null  [1,2]  {"a":1}    a JSON value
//	@2026-11-30T10:00:00Z  @-3h  @now  @"2026-11-30 10:00"        a time
//	.a[].b                     any element: the condition holds for at least one
//	number(.a)                 a number, or the number that a string contains
//	level()                    the record's severity, compared with a name such as "warn"
//	level(.a)                  the severity that a string names
//	duration(.a)               a string such as "1.5s"; likewise size ("10MB") and version ("1.10.2")
//	source()  pattern()        strings that stand wherever a path can; see [Filter.From]
//	== != < <= > >=            compare paths and values
//	.a in [1, "b", null]       equals one of the values
//	.a =~ "^re2$"              is a string that matches the regular expression
//	exists(.a)                 is present, even if null
//	startswith(.a, "x")  endswith(.a, "x")   is a string with that prefix or suffix
//	contains(.a, "x")          is a string containing x, or an array containing "x"
//	! && || ( )                in order of precedence; "and" and "or" also work
//	.a   true                  is neither false nor null
//
// A comparison with a number is by value. For < <= > and >=, the other side is read
// as by number(). For == != and in, a number also equals the string that spells it in
// the same way, so 7 equals "7" but not "007". The number is a literal, or the value of
// one of two paths. A path is not converted for a literal string.
//
// If the path suggests a level, < <= > and >= with the name of a level compare by severity,
// so .level >= "warn" means level(.level) >= "warn".
//
// Other values are ordered as in jq: null < false < true < numbers < strings < arrays
// < objects. Strings compare by code point, arrays element by element, and objects
// by their sorted keys and then by their values. The last of duplicate keys wins.
// Unlike in jq, numbers of any length and exponent compare exactly. Strings and
// keys are compared after unescaping, so "\u0061" equals "a".
//
//	record        .x == null  .x == 7  .x < 5  .x > 5  .x < "a"  exists(.x)  .x
//	{}            true        false    false   false   true      false       false
//	{"x":null}    true        false    false   false   true      true        false
//	{"x":false}   false       false    false   false   true      true        false
//	{"x":7}       false       true     false   true    true      true        true
//	{"x":"7"}     false       true     false   true    true      true        true
//	{"x":"07"}    false       false    false   true    true      true        true
//	{"x":[]}      false       false    false   false   false     true        true
//	17            true        false    false   false   true      false       false
//
// A missing field compares as null. To match only an explicit null, use
// exists(.x) && .x == null. If .x is a number or a string, .x.y is missing,
// whereas jq reports an error.
//
// A time is compared with the field's value as [jsonl.Time] parses it. If the
// value is not a timestamp, only != is true.
//
// number(.a) is null if .a is not numeric, and level() is null if [jsonl.ReadLevel]
// finds none. They then satisfy none of < <= > >=.
//
// Each [] chooses its element independently. A value that is not an array has no
// elements, so every condition on them is false.
//
// # Invalid records
//
// [Filter.Match] validates the whole line and returns an error unless it is one
// JSON value. It allows a byte order mark and surrounding white space.
// [Filter.MatchChecked] is for lines that are known to be valid. It reads only as
// much as it needs, so it detects damage only in that part.
//
// In [Filter.Scan], a prefilter skips lines that cannot match: lines
// without "error" for .level == "error", or lines with no member named amount
// above 990 for .amount > 990.
//
// A Filter is immutable and safe for concurrent use. A [Watch] runs it for one
// query and warns if it does not fit the records. [Filter.Strict] makes a doubtful
// match an error, for operations that cannot be undone.
package filter
