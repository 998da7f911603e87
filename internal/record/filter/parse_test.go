package filter

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCompileRefuses(t *testing.T) {
	for _, c := range []struct{ expr, caret, reason string }{
		{``, `^`, `the expression is empty; use true to match every record`},
		{`  `, `  ^`, `the expression is empty; use true to match every record`},
		{`.a ==`, `     ^`, `unexpected end; expected a path or a value`},
		{`.a = 1`, `   ^`, `unexpected '='; the operators are == != < <= > >= =~ in && || and a leading !`},
		{`1 = .a`, `  ^`, `unexpected '='; the operators are == != < <= > >= =~ in && || and a leading !`},
		{`.a == 1 & .b`, `        ^`, `unexpected '&'; the operators are == != < <= > >= =~ in && || and a leading !`},
		{`.a == 'x'`, `      ^`, `unexpected '\''; expected a path such as .a, or a JSON value such as "text"`},
		{`level == "x"`, `^`, `unexpected "level"; use .level for a field or "level" for a string`},
		{`.a == error`, `      ^`, `unexpected "error"; use .error for a field or "error" for a string`},
		{`.a == 1)`, `       ^`, `unmatched )`},
		{`(.a == 1`, `^`, `unmatched (`},
		{`(.a == 1 .b`, `         ^`, `unexpected '.'; the operators are == != < <= > >= =~ in && || and a leading !`},
		{`.a == 1 .b`, `        ^`, `unexpected '.'; the operators are == != < <= > >= =~ in && || and a leading !`},
		{`.user-id == 1`, `     ^`, `a key that contains - must be quoted: ."user-..."`},
		{`.@timestamp`, ` ^`, `expected a key; quote a key that has characters other than letters, digits and _: ."odd key"`},
		{`..a`, ` ^`, `expected a key; quote a key that has characters other than letters, digits and _: ."odd key"`},
		{`.a.`, `   ^`, `expected a key; quote a key that has characters other than letters, digits and _: ."odd key"`},
		{`.5 < .a`, `^`, `a key that begins with a digit must be quoted, as in '."5"'; use 0.5 for a number or .[5] for an array element`},
		{`.6b_data > 1`, `^`, `a key that begins with a digit must be quoted, as in '."6b_data"'`},
		{`.a[x]`, `   ^`, `expected an index or a "key", followed by ]`},
		{`number(1)`, `       ^`, `the argument of number must be a path such as .a`},
		{`number(.a`, `         ^`, `expected ) after the argument of number`},
		{`number(.a) > "5"`, `^`, `number() can only be compared with a number or a path`},
		{`number(.a) > @now`, `^`, `number() can only be compared with a number or a path`},
		{`number(.a) =~ "5"`, `^`, `number() can only be compared with a number or a path`},
		{`level(a)`, `      ^`, `the argument of level must be a path such as .a`},
		{`size(.a) > 5`, `^`, `size() can only be compared with a path or a string such as "10MB"`},
		{`level() > 30`, `^`, `level() can only be compared with a name such as "warn"`},
		{`.a > level()`, `^`, `level() can only be compared with a name such as "warn"`},
		{`level() > "loud"`, `          ^`, `"loud" is not a level; use trace, debug, info, notice, warn, error or fatal`},
		{`.a[1`, `   ^`, `expected an index or a "key", followed by ]`},
		{`.a["x"`, `      ^`, `expected ] after the key`},
		{`.a == 01`, `       ^`, `'1' after a leading zero`},
		{`.a == 1x`, `       ^`, `'x' after the value`},
		{`.a == "x`, `        ^`, `unexpected end in a string`},
		{`.a =~ "\d"`, `        ^`, `'d' in a string escape (a literal backslash must be written as \\)`},
		{`.a =~ "("`, `      ^`, "missing closing ) in the regular expression: \"(\"; for literal text, use contains()"},
		{`.a =~ .b`, `      ^`, `expected a string in double quotes`},
		{`"a" =~ "b"`, `^`, `the left side of =~ must be a path such as .a`},
		{`1 in [1]`, `^`, `the left side of in must be a path such as .a`},
		{`.a in 1`, `      ^`, `expected a list such as [1, 2] after in`},
		{`.a in [1 2]`, `         ^`, `expected , or ] in the list`},
		{`.a in [.b]`, `       ^`, `a list may contain only JSON values`},
		{`.a in [1,]`, `         ^`, `unexpected ']'; expected a path such as .a, or a JSON value such as "text"`},
		{`7`, `^`, `a value is not a condition; compare it with a path`},
		{`"a" && .b`, `^`, `a value is not a condition; compare it with a path`},
		{`@now`, `^`, `a value is not a condition; compare it with a path`},
		{`@now < 5`, `^`, `a time can only be compared with a path`},
		{`@now < @-3h`, `^`, `a time can only be compared with a path`},
		{`.ts < @lately`, `      ^`, `"lately" is not a time; use RFC 3339 (2026-01-02T15:04:05Z), a date, a time of day (15:04), unix seconds, ms, µs or ns, a relative time (-3h, 3h ago), now, today or yesterday`},
		{`length(.a)`, `^`, `unknown function length; 'jlq help filter' lists the functions`},
		{`exists("a")`, `       ^`, `the first argument of exists must be a path such as .a`},
		{`exists(.a, "b")`, `         ^`, `expected ) after the arguments of exists`},
		{`startswith(.a)`, `             ^`, `startswith takes a path and a string: startswith(.a, "x")`},
		{`contains(.a, 1)`, `             ^`, `expected a string in double quotes`},
		{`.é == "ü" & 1`, `          ^`, `unexpected '&'; the operators are == != < <= > >= =~ in && || and a leading !`},
		{"\t.a = 1", `    ^`, `unexpected '='; the operators are == != < <= > >= =~ in && || and a leading !`},
		{`#`, `^`, `unexpected '#'; expected a path such as .a, or a JSON value such as "text"`},
	} {
		_, err := Compile(c.expr)
		e, ok := errors.AsType[*Error](err)
		require.True(t, ok, "%q: %v", c.expr, err)
		require.Equal(t, c.reason, e.Reason, c.expr)
		lines := strings.Split(e.String(), "\n")
		require.Equal(t, "    "+strings.ReplaceAll(c.expr, "\t", " "), lines[1])
		require.Equal(t, "    "+c.caret, lines[2], c.expr)
		require.Equal(t, e.Error(), lines[0])
	}
}

func TestErrorOfManyLines(t *testing.T) {
	_, err := Compile(".a == 1 &&\n  .b = 2 &&\n.c")
	e, ok := errors.AsType[*Error](err)
	require.True(t, ok)
	require.Equal(t, "filter: unexpected '='; the operators are == != < <= > >= =~ in && || and a leading !, column 6\n      .b = 2 &&\n         ^", e.String())
}

// The stack is bounded by the expression's nesting, which is.
func TestCompileNesting(t *testing.T) {
	for _, expr := range []string{strings.Repeat("(", 1<<20), strings.Repeat("!", 1<<20), ".a" + strings.Repeat("[0]", 1<<10)} {
		_, err := Compile(expr)
		require.Error(t, err)
	}
	f := compile(t, strings.Repeat("(", maxNesting)+".a == 1"+strings.Repeat(")", maxNesting))
	require.True(t, mustMatch(t, f, `{"a":1}`))
}

func TestNeeds(t *testing.T) {
	for expr, want := range map[string][]string{
		`true`: nil, `.a == null`: nil, `.a != "x"`: nil, `!(.a == "x")`: nil, `.a < "x"`: nil, `.a == .b`: nil, `"x" == "y"`: nil, `.a[0] == 1`: nil, `.`: nil,
		`.a == "error"`: {`"error"`}, `"error" == .a`: {`"error"`}, `.a == true`: {`true`}, `.a == ""`: {`""`},
		`.a in ["x","yy"]`: {`"x"`, `"yy"`}, `.a in [null]`: nil, `.a in ["x",null]`: nil,
		`startswith(.a, "x")`: {`"x`}, `endswith(.a, "x")`: {`x"`}, `contains(.a, "xy")`: {`xy`},
		`.a == "x" && .b == "longer"`: {`"longer"`}, `.a == 1 && .b == "b"`: {`"b"`}, `.a == "x" || .b == "y"`: {`"x"`, `"y"`},
		`(.a == "x" || .b == "y") && .c == "z"`: {`"z"`},

		`.a`: {`"a":`}, `exists(.a)`: {`"a":`}, `.a == 1`: {`"a":`}, `.b.a > 1`: {`"a":`}, `.b[0].a >= "x"`: {`"a":`}, `1 < .a`: {`"a":`}, `.a =~ "x"`: {`"a":`}, `.a > @now`: {`"a":`},
		`.a == "q\"uote"`: {`"a":`}, `.a == "tab\t"`: {`"a":`}, `contains(.a, "x")`: {`"a":`},
		`.a in ["x",1]`: {`"a":`}, `.a in ["1","2","3","4","5"]`: {`"a":`}, `.a in []`: {`"a":`},
		`.a > 1 && .b == "b"`: {`"b"`}, `.a == "x" || .b == 1`: {`"x"`, `"b":`}, `.a > 1 || .b < 1`: {`"a":`, `"b":`}, `.a > 1 || .b < "x"`: nil, `."q\"" > 1`: nil,
	} {
		require.Equal(t, want, textsOf(compile(t, expr).required), expr)
	}
}

// textsOf is what is looked for; behind a key there is a colon.
func textsOf(required []literal) (texts []string) {
	for _, n := range required {
		if n.leaf != nil {
			n.text += ":"
		}
		texts = append(texts, n.text)
	}
	return texts
}
