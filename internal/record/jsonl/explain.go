package jsonl

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"example.com/jlq/internal/base/human"
)

const (
	candidateDepth = 4 // levels of nesting that ExplainNoTime searches
	maxCandidates  = 5
)

// ExplainNoTime says why [Time] finds no time in a sample record, and what to do.
// It quotes a value that cannot be parsed, and suggests fields that hold a
// timestamp. The text is safe to print on a terminal. sample may be nil.
func ExplainNoTime(sample []byte, field string) string {
	obj, _ := soleValue(SkipBOM(sample))
	var candidates []string
	var badField string
	var badValue []byte
	var search func(obj []byte, prefix string, depth int)
	search = func(obj []byte, prefix string, depth int) {
		Members(obj, func(key, value []byte) {
			name := prefix + string(AppendUnescaped(nil, key))
			known := timeFields().child([]byte(name))
			isKnown := known != nil && known.role != parentRole
			_, isNumber := parseUnix(unquote(value))
			switch _, kind := fieldTime(key, value, time.UTC); {
			case kind == timestamp && (!isNumber || namesTime(name)), kind != notTime && isKnown:
				printable := !strings.ContainsFunc(name, func(r rune) bool { return !strconv.IsPrint(r) })
				if printable && len(name) <= 100 && len(candidates) < maxCandidates && !slices.Contains(candidates, name) {
					candidates = append(candidates, name)
				}
				return
			case isKnown && badValue == nil:
				badField, badValue = name, value
			}
			if depth > 1 {
				search(value, name+".", depth-1)
			}
		})
	}
	search(obj, "", candidateDepth)

	cause := "looked for " + strings.Join(standardTimes[:], ", ") + " and the other fields in 'jlq help loggers'"
	if field != "" {
		cause, badValue = fmt.Sprintf("looked for %q", field), nil
		badField, _ = cutZone(field)
		if _, raw, kind := namedTime(obj, field); kind == notTime {
			badValue = raw
		}
		if i := strings.LastIndexByte(badField, '@'); i > 0 && badField[i-1] != '.' && badValue == nil {
			return fmt.Sprintf("%s; %q is not a known zone; use a name such as Europe/Berlin or an offset such as +01:00", cause, badField[i+1:])
		}
	}
	advice := "use --time-field FIELD to name the timestamp field"
	if badValue != nil {
		text := string(AppendUnescaped(nil, unquote(badValue)))
		cause = fmt.Sprintf("cannot parse %.100q in field %q", text, badField)
		advice = "see 'jlq help loggers' for the formats, or use --time-field FIELD to name another field"
		if _, kind := valueTime(badValue, time.FixedZone("", 0)); kind != notTime {
			cause += ": the zone abbreviation is ambiguous or unknown"
			advice = "give the zone or UTC offset, as in --time-field " + human.ShellQuote(badField+"@+01:00")
			candidates = nil
			for word := range strings.FieldsSeq(text) {
				for _, zone := range ambiguousZones[word] {
					candidates = append(candidates, badField+"@"+zone)
				}
			}
		}
	}
	if len(candidates) > 0 {
		for i, name := range candidates {
			candidates[i] = "--time-field " + human.ShellQuote(name)
		}
		advice = "try " + strings.Join(candidates, " or ")
	}
	return cause + "; " + advice
}

// namesTime reports whether a large number in the named field is more likely a time than an ID.
func namesTime(name string) bool {
	lower := "." + strings.ToLower(name)
	return strings.HasSuffix(name, "At") || strings.Contains(lower, "time") || slices.ContainsFunc(
		[]string{"stamp", "date", "created", "updated", "epoch", "_at", "_ts", ".ts"},
		func(suffix string) bool { return strings.HasSuffix(lower, suffix) })
}
