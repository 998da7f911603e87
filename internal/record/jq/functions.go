package jq

import (
	"bytes"
	"math"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/itchyny/gojq"

	"example.com/jlq/internal/record/jsonl"
)

// A function belongs in this file only if it is common, and much cheaper than a call of gojq. Each
// handles the usual types of input, and leaves the others to gojq by making the evaluator unsure.

// functions holds the steps for jq's functions without arguments, and for formats such as @csv.
var functions = map[string]step{
	"empty":          func(*evaluator, []byte) {},
	"not":            func(e *evaluator, in []byte) { e.pushBool(isFalsy(in)) },
	"length":         (*evaluator).length,
	"tostring":       func(e *evaluator, in []byte) { e.concatenate(in) },
	"floor":          rounding(math.Floor),
	"ceil":           rounding(math.Ceil),
	"round":          rounding(math.Round),
	"ascii_upcase":   caseChange('a'),
	"ascii_downcase": caseChange('A'),
	"@csv":           joinCells(",", `"`, `"`, `""`, "\x00", `\0`),
	"@tsv":           joinCells("\t", "", "\t", `\t`, "\r", `\r`, "\n", `\n`, `\`, `\\`, "\x00", `\0`),
}

func (s *subset) function(f *gojq.Func) step {
	if slot := slices.Index(s.bound, f.Name); slot >= 0 {
		return func(e *evaluator, _ []byte) { e.push(e.bound[slot]) }
	}
	if len(f.Args) == 0 {
		return functions[f.Name]
	}
	text := stringLiteral(f.Args[0])
	want := []byte(text)
	switch name := f.Name + "/" + strconv.Itoa(len(f.Args)); {
	case name == "select/1":
		return branch(s.query(f.Args[0]), (*evaluator).push, functions["empty"])
	case name == "map/1":
		return s.array(pipe((*evaluator).elements, s.query(f.Args[0])))
	case name == "del/1":
		return s.deletion(f.Args[0])
	case text == "":
	case name == "has/1":
		return func(e *evaluator, in []byte) { e.pushBool(e.member(in, text) != nil) }
	case name == "startswith/1":
		return func(e *evaluator, in []byte) { e.pushBool(bytes.HasPrefix(e.text(in), want)) }
	case name == "endswith/1":
		return func(e *evaluator, in []byte) { e.pushBool(bytes.HasSuffix(e.text(in), want)) }
	case name == "ltrimstr/1":
		return trimming(bytes.TrimPrefix, want)
	case name == "rtrimstr/1":
		return trimming(bytes.TrimSuffix, want)
	case name == "contains/1":
		return func(e *evaluator, in []byte) { e.pushBool(bytes.Contains(e.text(in), want)) }
	case name == "split/1":
		s.levels++
		return func(e *evaluator, in []byte) { e.split(in, want) }
	case name == "join/1":
		return joinCells(text, "")
	case name == "sub/2" && isStringLiteral(f.Args[1]):
		return substitution(text, f.Args[1].Term.Str.Str, 1)
	case name == "gsub/2" && isStringLiteral(f.Args[1]):
		return substitution(text, f.Args[1].Term.Str.Str, maxPushed)
	case name == "test/1":
		return regexpTest(text)
	case name == "test/2" && stringLiteral(f.Args[1]) == "i":
		return regexpTest("(?i)" + text)
	}
	return nil
}

// trimming returns the step for ltrimstr or rtrimstr.
func trimming(trim func(text, affix []byte) []byte, affix []byte) step {
	if !utf8.Valid(affix) {
		return nil // Removing it could split a character.
	}
	return func(e *evaluator, in []byte) {
		text := e.text(in)
		if start := len(e.built); e.fits() {
			e.buildSubstring(in, text, trim(text, affix))
			e.push(e.built[start:])
		}
	}
}

func regexpTest(pattern string) step {
	re, err := regexp.Compile(pattern)
	if err != nil {
		return nil // gojq reports the invalid pattern for each record
	}
	return func(e *evaluator, in []byte) { e.pushBool(re.Match(e.text(in))) }
}

// substitution returns the step for sub or gsub, which replaces the first limit matches of pattern.
// The step leaves a string with maxPushed matches to gojq. The result is nil if gojq must always
// handle the pattern.
func substitution(pattern, replacement string, limit int) step {
	re, err := regexp.Compile(pattern)
	if err != nil {
		return nil // gojq reports the invalid pattern for each record
	}
	// Unlike Go, gojq accepts an empty match directly after another match.
	if parsed, err := syntax.Parse(pattern, syntax.Perl); err != nil || mayMatchEmpty(parsed) {
		return nil
	}
	return func(e *evaluator, in []byte) {
		old := e.text(in)
		matches := re.FindAllIndex(old, limit)
		if len(matches) == maxPushed || len(matches)*len(replacement) > maxBuilt {
			e.unsure = true
		}
		if matches == nil || e.unsure {
			e.push(in)
			return
		}
		text, done := e.scratch[:0], 0
		for _, m := range matches {
			text, done = append(append(text, old[done:m[0]]...), replacement...), m[1]
		}
		e.scratch = append(text, old[done:]...)
		// The remainder may be a substring of the record, in which gojq's result would keep DEL
		// unescaped.
		if replacement == "" && bytes.IndexByte(old, 0x7f) >= 0 {
			e.unsure = true
		}
		e.pushString(e.scratch)
	}
}

func mayMatchEmpty(re *syntax.Regexp) bool {
	switch re.Op {
	case syntax.OpLiteral, syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return false
	case syntax.OpConcat:
		return !slices.ContainsFunc(re.Sub, func(sub *syntax.Regexp) bool { return !mayMatchEmpty(sub) })
	case syntax.OpRepeat:
		return re.Min == 0 || mayMatchEmpty(re.Sub[0])
	case syntax.OpAlternate, syntax.OpCapture, syntax.OpPlus:
		return slices.ContainsFunc(re.Sub, mayMatchEmpty)
	}
	return true
}

// length pushes the length of an array, a string or null. It leaves numbers to gojq, and also
// objects, whose keys may repeat.
func (e *evaluator) length(in []byte) {
	n := 0
	if in[0] == '[' {
		for range jsonl.Elements(in) {
			n++
		}
	} else if !isNull(in) {
		n = utf8.RuneCountInString(view(e.text(in)))
	}
	e.pushNumber(number{value: float64(n)})
}

func rounding(round func(float64) float64) step {
	return func(e *evaluator, in []byte) { e.pushNumber(number{round(e.number(in).value), true}) }
}

// caseChange returns a step that switches the case of the 26 ASCII letters that start at first,
// which is 'a' or 'A'.
func caseChange(first byte) step {
	var changed [256]byte
	for c := range changed {
		changed[c] = byte(c)
		if byte(c)-first < 26 {
			changed[c] ^= 'a' ^ 'A'
		}
	}
	return func(e *evaluator, in []byte) {
		old := e.text(in)
		text := append(e.scratch[:0], old...)
		for i, c := range text {
			text[i] = changed[c]
		}
		e.scratch = text
		if bytes.Equal(text, old) {
			e.push(in) // an unchanged string keeps its escapes
		} else {
			e.pushString(text)
		}
	}
}

func (e *evaluator) split(in, separator []byte) {
	text := e.text(in)
	start := len(e.built)
	e.unsure = e.unsure || len(text) == 0
	if !e.fits() {
		return
	}
	before := byte('[')
	for piece := range bytes.SplitSeq(text, separator) {
		e.built, before = append(e.built, before), ','
		e.buildSubstring(in, text, piece)
	}
	e.built = append(e.built, ']')
	e.push(e.built[start:])
}

// buildSubstring adds piece to e.built as a JSON string. piece is a part of text, which holds the characters of the string in.
func (e *evaluator) buildSubstring(in, text, piece []byte) {
	switch {
	case len(piece) == len(text):
		e.built = append(e.built, in...)
	case len(text)+len(`""`) == len(in): // the string has no escapes
		e.built = append(append(append(e.built, '"'), piece...), '"')
	default:
		e.built = appendQuoted(e.built, view(piece))
	}
}

// joinCells returns a step that joins the scalars of an array with separator, and puts quote around
// the strings. replacements holds pairs of an old and a new text. Each old text must be a character
// that JSON escapes, because strings without escapes are copied as they are.
func joinCells(separator, quote string, replacements ...string) step {
	replacer := strings.NewReplacer(replacements...)
	return func(e *evaluator, in []byte) {
		base := len(e.stack)
		e.elements(in)
		cells, line := e.pop(base), e.scratch[:0]
		// gojq decides whether a single string keeps its escapes.
		if len(cells) == 1 && bytes.ContainsAny(in, "\\\x7f") || len(cells)*len(separator) > maxBuilt {
			e.unsure = true
			return
		}
		for i, v := range cells {
			if i > 0 {
				line = append(line, separator...)
			}
			if v[0] == '"' || isContainer(v) {
				text := view(e.text(v))
				if len(text)+len(`""`) != len(v) {
					text = replacer.Replace(text)
				}
				line = append(append(append(line, quote...), text...), quote...)
			} else if !isNull(v) {
				line = append(line, v...)
			}
		}
		e.scratch = line
		e.pushString(line)
	}
}
