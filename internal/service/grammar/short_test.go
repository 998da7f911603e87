package grammar

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/filter"
)

func TestWhereText(t *testing.T) {
	for text, want := range map[string]string{
		`service=payments level=error`: `.service == "payments" && .level == "error"`,
		"a=x && b=y\n":                 `.a == "x" && .b == "y"`,
		`status=500`:                   `.status in [500, "500"]`,
		`msg="a=b || c"`:               `.msg == "a=b || c"`,
		`http.method=GET`:              `(.http.method == "GET" || ."http.method" == "GET")`,
		`x-id=a @type=b`:               `."x-id" == "a" && ."@type" == "b"`,
		`"user agent"=a items[].n=b`:   `."user agent" == "a" && .items[].n == "b"`,
		`a=null`:                       `exists(.a) && .a in [null, "null"]`,
		`a="x,y*" b=f(x)`:              `.a == "x,y*" && .b == "f(x)"`,
		`a[]=x a[]=y`:                  `.a[] == "x" && .a[] == "y"`,
		`err=<nil>`:                    `.err == "<nil>"`,
		`a=x && .b or .c`:              `(.b or .c) && .a == "x"`,
		// A valid expression stays as it is, even if it starts like a pair.
		`true==.a`: `true==.a`, `"a"==.b`: `"a"==.b`, `[1]==.a`: `[1]==.a`, ` null`: ` null`,
	} {
		w := Where{Exprs: []string{text}}
		require.Equal(t, want, w.Text(), text)
		_, err := w.Compile(time.Now())
		require.NoError(t, err, text)
	}
}

func TestPairMatchesEverySpelling(t *testing.T) {
	f, err := CompileFilter("a.b.c=1", time.Now())
	require.NoError(t, err)
	for record, want := range map[string]bool{
		`{"a":{"b":{"c":1}}}`: true, `{"a.b":{"c":"1"}}`: true, `{"a":{"b.c":1.0}}`: true, `{"a.b.c":1}`: true, `{"a":{"c":1}}`: false, `{"a.b.c":2}`: false,
	} {
		got, err := f.Match([]byte(record))
		require.NoError(t, err)
		require.Equal(t, want, got, record)
	}
}

func TestMistypedFilters(t *testing.T) {
	// A caret stands before the position of the error.
	for _, marked := range []string{
		`.a ^= 1`, `.a^=1`, `^status >= 500`, `^a = 1`, `^status==500`, `^msg=~x`, `^a=>5`, `^a=<5`, `^a='x'`, `^a="x`, `^a="x"b=1`, `^a=1&&b=2`, `^a=1||2`,
		`^a=1,b=2`, `a=1 ^|| b=2`, `a=1 ^or b=2`, `a=1 ^AND b=2`, `a=1 ^not b=2`, `a=1 ^b!=2`, `a=1 ^b>2`, `a=1 b ^>=2`, `a=1 ^.b`, `a=1 ^(b=2)`, `a=1 b ^in [1]`,
		`a=1 && .b ==^`, `a=1 ^&&`, `.a == 1 && ^b=2`, `(^a=1)`, `^select(.a)`, `^`,
		`^a=1, b=2`, `^a=x,y`, `^a=x|y`, `^a=x*`, `^a=x)`, `a=1 ^a=2`,
	} {
		text := strings.Replace(marked, "^", "", 1)
		for _, words := range []bool{false, true} {
			_, err := ParseFilter(text, words, time.Now())
			e, ok := errors.AsType[*filter.Error](err)
			require.True(t, ok, marked)
			require.Equal(t, marked, e.Expr[:e.Position]+"^"+e.Expr[e.Position:])
		}
	}
}

func TestWords(t *testing.T) {
	for text, want := range map[string][]string{
		`null pointer`: {"null", "pointer"}, `a=1 not found`: {"not", "found"}, `"a == b" 500`: {"a == b", "500"},
		`./run.sh /a?b=c http://h/?a=1`: {"./run.sh", "/a?b=c", "http://h/?a=1"}, `10.0.0.1 a@b.c && .a`: {"10.0.0.1", "a@b.c"},
	} {
		s, err := ParseFilter(text, true, time.Now())
		require.NoError(t, err, text)
		require.Equal(t, want, s.Words)
		_, err = ParseFilter(text, false, time.Now())
		require.Error(t, err, text)
	}
}

func TestTooManyWords(t *testing.T) {
	words := strings.Repeat("ab ", maxTerms)
	_, err := ParseFilter(words, true, time.Now())
	require.NoError(t, err)
	_, err = ParseFilter(words+"ab", true, time.Now())
	require.ErrorContains(t, err, tooManyTerms)
}

func TestRemarks(t *testing.T) {
	for text, word := range map[string]string{
		`level:error`: "level:error", `NOT timeout`: "NOT", `timeout OR refused`: "OR", `a AND b`: "AND", `a=1 NOT b`: "NOT",
		`http.status:>499`: "http.status:>499", `path:/api`: "path:/api", `msg:"no route"`: `msg:"no`, `NOT level:error`: "NOT",
		`not found`: "", `file or directory`: "", `"NOT" "level:error"`: "", `error: refused`: "", `08:42`: "", `http://h:80/a`: "",
		`std::vector`: "", `C:\logs`: "", `ab:cd:ef`: "", `url=a:b`: "",
	} {
		s, err := ParseFilter(text, true, time.Now())
		require.NoError(t, err, text)
		remarked, advice, _ := strings.Cut(s.Remark, " is searched for as text; ")
		require.Equal(t, word, remarked, text)
		if expr, ok := strings.CutPrefix(advice, "write "); ok && !strings.HasPrefix(expr, "KEY") {
			_, err := CompileFilter(strings.TrimSuffix(expr, ", or quote the text"), time.Now())
			require.NoError(t, err, advice)
		}
		again, err := ParseShort(s.String(), nil)
		require.NoError(t, err)
		require.Empty(t, again.Remark, "a quoted word must stay quoted")
	}
}

// checkShort checks that an accepted filter compiles, that a valid expression is left alone, and that the text of a
// short filter gives that filter again.
func checkShort(t *testing.T, text string) {
	now := time.Now()
	_, notExpression := filter.CompileAt(text, now)
	s, err := ParseFilter(text, true, now)
	if notExpression == nil {
		require.Equal(t, Short{Expr: text}, s)
	}
	if e, ok := errors.AsType[*filter.Error](err); ok {
		require.Equal(t, text, e.Expr)
		require.LessOrEqual(t, e.Position, len(text))
	} else if s.Condition() != "" {
		_, err := filter.CompileAt(s.Condition(), now)
		require.NoError(t, err, "%q", text)
	}

	known := []string{`."!x"`, `."x x"`, `."x.x"`, ".x.x"}
	s, err = ParseShort(text, known)
	if e, ok := errors.AsType[*filter.Error](err); ok {
		require.Less(t, e.Position, len(text))
		return
	}
	require.NoError(t, err)
	require.True(t, strings.HasSuffix(text, s.Expr))
	again, err := ParseShort(s.String(), known)
	require.NoError(t, err)
	require.Equal(t, []any{s.Pairs, s.Words, s.Expr}, []any{again.Pairs, again.Words, again.Expr}, "%q", text)
	for _, p := range s.Pairs {
		_, err := filter.CompileAt(p.Condition(), now)
		require.NoError(t, err, "%q", text)
	}
}

func TestShortProperties(t *testing.T) {
	random := testplan.Rand(t)
	parts := []string{" ", " ", "\t", `"`, `\`, "&&", "==", ".a", "level()", "é", "!", "x", "x=", "x.", "[", "]", "1", "-", "true"}
	for range 2000 {
		var text string
		for range random.IntN(10) {
			text += parts[random.IntN(len(parts))]
		}
		checkShort(t, text)
	}
}

func FuzzShort(f *testing.F) {
	f.Add(`timeout "no route" ".env" && .a == 1`)
	f.Add(`x x="a b" x.x=[1, 2] !x=null`)
	f.Add("x x=\x80")
	f.Add("&& !x=true")
	f.Add("] x=[")
	f.Add("x[\t]=1")
	f.Fuzz(checkShort)
}
