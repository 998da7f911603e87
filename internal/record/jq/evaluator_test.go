package jq

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
)

// oracle returns a runner of p that starts gojq on the whole record.
func oracle(p *Program) *Runner {
	slow := *p
	slow.subset, slow.parts = nil, []part{{p.parts[wholeProgram].query, projection{all: true}}}
	r := slow.Runner()
	r.order.program = p
	return r
}

// evaluates reports whether r handles a record without running the whole program in gojq.
func evaluates(t testing.TB, r *Runner, record string) bool {
	return r.Start(t.Context(), Record{Data: []byte(record)}) == nil && r.running == nil
}

// agree checks that the results and the error of r are those of gojq. It reports whether
// r found them directly.
func agree(t testing.TB, r *Runner, record string) (direct bool) {
	t.Helper()
	reference := oracle(r.program)
	for _, raw := range []bool{false, true} {
		r.Raw, reference.Raw = raw, raw
		want, wantErr := runs(t, reference, record)
		got, err := runs(t, r, record)
		require.Equal(t, wantErr, err, "%s on %s", r.program, record)
		require.Equal(t, want, got, "%s on %s, raw %v", r.program, record, raw)
	}
	return evaluates(t, r, record)
}

const ordinaryRecord = `{"ts":"2026-01-01T00:00:00Z","level":"error","msg":"a \"b\"\n\u00e9","amount":512.50,"ns":1767225600123456789,` +
	`"user":{"id":7, "name":"eve"},"a.b":true,"tags":["x", "y"],"items":[{"sku":1},{"sku":2}],"none":null}`

var commonPrograms = []string{
	`.`, `.msg`, `.user.id`, `.missing.id`, `."a.b"`, `.["a.b"]`, `.user."name"`, `.tags[0]`, `.tags[-1]`, `.tags[9]`, `.user?.id?`,
	`.items[].sku`, `.ts, .level`, `[.ts, .user]`, `[.items[] | select(.sku > 1)]`, `[]`, `{}`, `empty`,
	`{ts, "a.b", id: .user.id, "who": {name: .user.name, n: [1, -2.50, null]}}`, `{a: 1, b: 2} | {b, a}`,
	`select(.amount > 500) | {ts, level, amount}`, `select(.ns >= 1767225600123456789) | .ns`, `select(.tags != [])`,
	`select(.level == "error" and (.amount < 1e3 or .none)) | .user | .name`, `select(.none | not)`, `.none // .missing // "-"`,
	`select(has("user") and (.user | has("id")))`, `.tags | length`, `select(.msg | length > 3)`,
	`.msg | startswith("a \""), endswith("é"), contains("\n"), test("^a.*b"), test("B"; "i")`, `"\(.ts) \(.amount) \(.none) \(.msg)"`, `"\(.msg)"`,
	`.amount / 1000 | floor, ceil, round`, `.ns / 1e9`, `.amount * 2 - .user.id + .none`, `.level + ":" + (.amount | tostring)`, `.tags + ["z"] | join("-")`,
	`[.msg, .amount, .none] | @tsv, @csv`, `.msg | ascii_upcase, ascii_downcase, split(" "), sub("a"; ""), gsub("\\s"; "_")`, `if .none then 1 elif .ts then 2 end`, `.items | map(.sku)`,
	`del(.msg, .user.id, .missing.a)`, `.items[].sku *= 2`, `.a.b = .ts`, `.none //= 0`, `.level |= ascii_upcase`, `. + {ts: 1, n: 2}`, `{n: 1} + .user`,
	`. as $r | .items[] | . + {ts: $r.ts}`, `.items[] as $i | .amount as $a | $i.sku * $a`,
}

func TestDirectRunsCommonPrograms(t *testing.T) {
	for _, text := range commonPrograms {
		r := compile(t, text).Runner()
		require.True(t, agree(t, r, ordinaryRecord), text)
		require.True(t, agree(t, r, jsonl.BOM+" "+ordinaryRecord+"\r"), text)
	}
}

func TestDirectIsRightWhereGojqMergesBranches(t *testing.T) {
	r := compile(t, `select((.a or 1) | {})`).Runner()
	require.True(t, agree(t, r, `{"a":3}`))
	results, err := runs(t, r, `{"a":3}`)
	require.NoError(t, err)
	require.Equal(t, []string{`{"a":3}`}, results)
}

func TestDirectAllocatesNothing(t *testing.T) {
	for _, text := range []string{
		`select(.amount > 500 and .level != "info") | {ts, id: .user.id, tag: .tags[0], text: "\(.msg)!"}`,
		`[(.amount / 7 | floor), (.level | ascii_upcase), (.ts | split("T")[0]) + "!"] | @tsv`,
		`del(.items[].sku, .msg) | .user.id += 1 | . + {env: "prod"}`,
		`{ts: (.ts | ltrimstr("2026-") | rtrimstr("Z")), msg: (.msg | rtrimstr("é"))}`,
	} {
		r, record, results := compile(t, text).Runner(), Record{Data: []byte(ordinaryRecord)}, 0
		require.Zero(t, testing.AllocsPerRun(10, func() {
			require.NoError(t, r.Run(t.Context(), record, func([]byte) bool {
				results++
				return true
			}))
		}), text)
		require.Equal(t, 11, results)
	}
}

func TestTrimmingAgrees(t *testing.T) {
	texts := []string{"", "a", "aba", `\u0061b\/a`, `\"a\n`, `\\`, "é", `\u00e9aé`, `\ud83d\ude00`, `\ud83da`, `\ufffd`, "a\x7fa", "a\x7f\\ta", "a\u2028<", "a\xffa", "\xc3", "\xa9"}
	values := []string{`null`, `1`, `true`, `["a"]`, `{"a":"a"}`}
	for _, text := range texts {
		values = append(values, `"`+text+`"`)
	}
	for _, affix := range values {
		for _, form := range []string{`.s | ltrimstr(%s)`, `.s | rtrimstr(%s)`, `.s |= (ltrimstr(%s) | rtrimstr("a"))`, `.s + "a" | rtrimstr(%s) | ., length`} {
			p := compile(t, fmt.Sprintf(form, affix))
			for _, value := range values {
				agree(t, p.Runner(), `{"s":`+value+`}`)
			}
		}
	}
}

func TestDirectResumesAfterMisses(t *testing.T) {
	r := compile(t, `.a.b`).Runner()
	for range 100 {
		require.False(t, evaluates(t, r, `{"a":1}`))
	}
	require.False(t, evaluates(t, r, `{}`))
	for range 100 {
		agree(t, r, `{}`)
	}
	require.True(t, evaluates(t, r, `{}`))
}

func TestExplain(t *testing.T) {
	const mixed = "runs on the stored bytes, and decodes only the input of: "
	for text, want := range map[string]string{
		`del(.msg) | .amount /= 2`:                  "runs on the stored bytes",
		`.ts |= (fromdate | . + 1) | .at = $offset`: mixed + "(fromdate | . + 1); $offset",
		`{ts, n: (.tags | unique | length)}`:        mixed + "unique | length",
		`.ts as $t | .tags | index($t)`:             `decodes only the members ["ts" "tags"]`,
		`reduce .items[] as $i (0; . + $i.sku)`:     `decodes only the members ["items"]`,
		`.ts | debug`:                               `decodes only the members ["ts"]`,
		`with_entries(.value = 1) | del(.ts)`:       "decodes the whole record",
	} {
		p := compile(t, text)
		require.Equal(t, want, p.Explain())
		require.Equal(t, strings.HasPrefix(want, "runs"), agree(t, p.Runner(), ordinaryRecord), text)
	}
}

// TestTextLosesNothing covers the values that JSON text cannot carry from one step to the next.
func TestTextLosesNothing(t *testing.T) {
	for _, value := range []string{`3.0`, `3.`, `.amount | floor`, `9 | sqrt`, `.none | length`, `.ns - .ns`, `-0.0`, `nan`, `infinite`, `.ns * 1.0`, `"/w==" | @base64d`} {
		for _, route := range []string{`(%s) // 1`, `[%s] | .[0]`, `[[%s]] | .[0][0]`, `.a = (%s) | .b = 1 | .a`, `[(%s), range(1; 40)] | .[0]`} {
			for _, use := range []string{`. * 9007199254740993`, `. * -1`, `-.`, `type`, `isinfinite`, `. == 1767225600123456789`, `@base64`} {
				agree(t, compile(t, fmt.Sprintf(route, value)+" | "+use).Runner(), ordinaryRecord)
			}
		}
	}
}

func TestDirectDeclines(t *testing.T) {
	for _, text := range []string{
		`def select(f): 1; select(.a)`, `has(def f: 1; "a")`, `. as [$x] | .a`, `. as $x | $x | keys | $x`, `gsub("a*"; "-")`, `$offset`, `{$id, a: $id}`, `{"$a": 1}`, `{a: 1, a: 2}`, `{(.a): 1}`, `{"": 1}`,
		`-.a`, `.[1:]`, `.[.a]`, `.[0.5]`, `."\(.a)"`, `@base64 "\(.a)"`, `test("(")`, `test("a"; "x")`, "\"\xff\"",
		`del(.a, .a.b)`, `del(.a.b, .a)`, `(.a, .a) += 1`, `del(.a[], .a.b)`, `.a[0] = 1`,
	} {
		require.False(t, compile(t, text).Direct(), text)
	}
	deepest := strings.Repeat("[", jsonl.MaxDepth) + strings.Repeat("]", jsonl.MaxDepth)
	for _, c := range []struct{ program, record string }{
		{`.a`, `{"a":1`},
		{`.a.b`, `{"a":1}`},
		{`1, .[0]`, `"text"`},
		{`.a = 1`, `{"\u0062":1}`},
		{`{a: .[]}`, `[1,2]`},
		{`.[0] == .[1]`, `[[0.1],[0.10000000000000000001]]`},
		{`[.]`, deepest},
		{`.a as $a | .a[] | $a | length`, `{"a":[` + strings.Repeat("1,", 1000) + `1]}`},
		{strings.Repeat(`[.,.] | `, 16) + `length`, `1`},
		{strings.Repeat(`(.,.) | `, 14) + `empty`, `1`},
	} {
		p := compile(t, c.program)
		require.True(t, p.Direct(), c.program)
		require.False(t, agree(t, p.Runner(), c.record), c.program)
	}
}

// generator makes programs and records from few names and values, so that they meet.
type generator struct{ *rand.Rand }

func (g generator) pick(options ...string) string { return options[g.IntN(len(options))] }

func (g generator) list(most int, separator string, item func() string) string {
	items := make([]string, g.IntN(most+1))
	for i := range items {
		items[i] = item()
	}
	return strings.Join(items, separator)
}

func (g generator) key() string {
	return g.pick(`"a"`, `"a"`, `"b"`, `"b"`, `"c"`, `"\u0061"`, `"a.b"`, `"é"`, `"\\"`, `"\""`, `"level()"`, `"\u007f"`)
}

func (g generator) text() string {
	return g.pick(`""`, `"a"`, `"ab"`, `"A b"`, `"\u0061"`, `"a\/\n"`, `"é"`, `"\u00e9"`, `"\ud83d\ude00"`, `"\ud800"`, `"\ufffd"`, "\"\x7f\"", `"1"`, `"\u0000"`,
		`"a long \"text\"\twith a \\ and é"`, "\"a long text\x7f without escapes\"")
}

func (g generator) scalar() string {
	if g.IntN(3) == 0 {
		return g.text()
	}
	return g.pick("null", "true", "false", "0", "-0", "-0.0", "1", "1.0", "-1", "1.50", "-1.5", "-0.25", "15e-1", "2", "0.1", "0.10000000000000000001",
		"1E2", "100", "1e17", "100000000000000001", "9007199254740992", "9007199254740993", "9007199254740993.0", "999999999999999",
		"9223372036854775807", "9223372036854775808", "1e400", "-1e400", "1e-400")
}

func (g generator) value(depth int) string {
	space := g.pick("", "", "", "", " ", "\t")
	switch kind := g.IntN(5); {
	case depth > 0 && kind == 0:
		return space + "[" + space + g.list(3, ",", func() string { return g.value(depth - 1) }) + "]"
	case depth > 0 && kind <= 2:
		return g.object(depth) + space
	}
	return space + g.scalar() + space
}

func (g generator) object(depth int) string {
	return "{" + g.list(6, g.pick(",", ",", " , "), func() string { return g.key() + ":" + g.value(depth-1) }) + "}"
}

func (g generator) record() string {
	switch record := g.object(3); g.IntN(20) {
	case 0:
		return g.value(3)
	case 1:
		return record[:g.IntN(len(record))]
	case 2: // more members than the vector scanner lists
		return "{" + strings.Repeat(`"pad":0,`, 70) + `"b":` + record + `,"a":1}`
	default:
		return record
	}
}

func (g generator) path() string {
	first := g.pick(".a", ".a", ".b", ".b", ".c", "."+g.key(), ".["+g.key()+"]")
	if g.IntN(2) == 0 {
		return first
	}
	return first + g.list(2, "", func() string { return g.pick(".a", ".b", "."+g.key(), "[0]", "[1]", "[-1]", "[-3]", "[]", "?") })
}

func (g generator) program(depth int) string {
	if depth == 0 {
		return g.pick(g.path(), g.path(), g.path(), g.scalar(), g.pick(".", ".", "[]", "{}", "empty", ".5", "007", "1."))
	}
	part := func() string {
		if text := g.program(g.IntN(depth)); g.IntN(4) > 0 {
			return "(" + text + ")"
		}
		return g.path()
	}
	switch g.IntN(20) {
	case 10, 11:
		return g.pick(part(), g.scalar()) + g.pick(" + ", " + ", " - ", " * ", " / ", " % ") + g.pick(part(), g.scalar())
	case 12, 13:
		paths := g.pick(g.path(), g.path(), "("+g.path()+", "+g.path()+")")
		return paths + g.pick(" = ", " = ", " |= ", " |= ", " += ", " -= ", " *= ", " /= ", " //= ") + part() + g.pick("", " | "+part())
	case 14:
		return g.pick("del("+g.path()+")", "del("+g.path()+", "+g.path()+")", ". + {z: 1, "+g.key()+": "+part()+"}", part()+" + .") + g.pick("", " | "+part())
	case 15:
		return "if " + part() + " then " + part() + g.pick("", " elif "+part()+" then "+part()) + g.pick("", " else "+part()) + " end"
	case 16:
		return "[" + g.list(3, ", ", part) + "] | " + g.pick("@csv", "@tsv", "join("+g.text()+")", "map("+part()+")", "add", "sort", "max")
	case 17:
		return g.pick(part(), g.scalar(), g.text()) + " | " + g.pick("floor", "ceil", "round", "tostring", "ascii_upcase", "ascii_downcase", "split("+g.text()+")",
			g.pick("sub(", "gsub(")+g.pick(g.text(), `"a*"`, `"^."`, `"\\w+ ?"`, `"\\b."`, `"a|$"`, `"$"`, `"\\b"`, `"(?<x>[a-z])|é"`)+"; "+g.pick(g.text(), `""`, `"$1"`)+")")
	case 18:
		return part() + " | " + g.pick("-.", "tojson", "tonumber?", "to_entries", "with_entries(.)", "sqrt", ".[1:]", "[..]", `trimstr("a")`, "map_values(1)", "$offset")
	case 19:
		return fmt.Sprintf(g.pick("try %s catch %s", "%s? // %s", "%s as $x | [$x, %s]",
			"%s as $x | %s as $y | $x + $y, $y[]?", "%s as $y | . as $x | %s | ., ($y | tojson), $x.a", "reduce %s as $x (%s; [., $x])", "any(%s; %s)", "first(%s, %s)"), part(), part())
	case 0:
		return "select(" + part() + ")" + g.pick("", " | "+part())
	case 1, 2:
		return part() + g.pick(" == ", " != ", " < ", " <= ", " > ", " >= ") + g.pick(part(), g.scalar())
	case 3, 4:
		return part() + g.pick(" and ", " or ", " // ", ", ", " | ") + part()
	case 5:
		return "[" + g.list(3, ", ", part) + "]" + g.pick("", "", "[0]", "[]")
	case 6, 7:
		return "{" + g.list(3, ", ", func() string { return g.pick("a", "b", "c", g.key()) + g.pick("", ": "+part()) }) + "}" + g.pick("", "", ".a")
	case 8:
		return `"` + g.list(3, "", func() string { return g.pick(`\(`+part()+`)`, `\(`+part()+`)`, " ", `\t`) }) + `"`
	}
	argument := "(" + g.text() + ")"
	return part() + " | " + g.pick("not", "length", "has("+g.key()+")", "startswith"+argument, "endswith"+argument,
		"ltrimstr"+argument, "rtrimstr"+argument, "contains"+argument, "test"+argument, `test("^a"; "i")`)
}

func TestDirectAgreesWithGojq(t *testing.T) {
	testplan.From(t, testplan.CI)
	g := generator{testplan.Rand(t)}
	const records = 10
	programs, direct := testplan.Count(2000, 2000, 100_000), 0
	for range programs {
		r := compile(t, g.program(g.IntN(4))).Runner()
		for range records {
			if agree(t, r, g.record()) {
				direct++
			}
		}
	}
	share := fmt.Sprintf("%d of %d runs were direct", direct, programs*records)
	t.Log(share)
	require.Greater(t, direct, programs*records/2, share)
}

// FuzzDirect: whatever the evaluator answers, gojq answers too.
func FuzzDirect(f *testing.F) {
	g := generator{rand.New(rand.NewPCG(1, 1))}
	for _, text := range commonPrograms {
		f.Add(text, ordinaryRecord)
		f.Add(g.program(3), g.record())
	}
	f.Fuzz(func(t *testing.T, text, record string) {
		p, err := Compile(text, DefaultMemory)
		if err != nil {
			return
		}
		if r := p.Runner(); p.Direct() && evaluates(t, r, record) { // gojq could run without end
			agree(t, r, record)
		}
	})
}
