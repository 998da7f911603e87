package filter

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/internal/base/notice"
)

// warnings checks that a block scan and single matches give the same warnings, and the
// same results as without a Watch.
func warnings(t require.TestingT, f *Filter, live bool, lines []string) []string {
	var byBlock, byLine []string
	block := []byte(strings.Join(lines, "\n"))
	_, want, _ := f.Select(nil, nil, block, false)
	var scanned, matched int

	var notes Notes
	w := f.Watch(live, func(err error) { byBlock = append(byBlock, err.Error()) })
	w.Scan(block, false, &notes, func(_, _ int, err error) bool {
		if err == nil {
			scanned++
		}
		return true
	})
	w.Observe(&notes)
	w.Finish(!live)

	w = f.Watch(live, func(err error) { byLine = append(byLine, err.Error()) })
	for _, line := range lines {
		if ok, err := w.Match([]byte(line), false, nil); ok && err == nil {
			matched++
		}
	}
	w.Finish(!live)
	require.Equal(t, []int{want, want}, []int{scanned, matched}, f.text)
	require.Equal(t, byBlock, byLine, f.text)
	return byBlock
}

func TestWarnings(t *testing.T) {
	for _, c := range []struct{ expr, records, want string }{
		{`.log.level == "e"`, `{"log.level":1}`, `no record has the field .log.level; try '."log.level" == "e"'`},
		{`."a.b" == "it's"`, `{"a":{"b":1}}`, `try '.a.b == "it'\''s"'`},
		{`exists(.a.b)`, `{"a.b":1}`, `try 'exists(."a.b")'`},
		{`.mgs && .userId`, `{} {"msg":1,"user_id":1}`, `field .mgs or .userId; try '.msg && .user_id'`},
		{`.user.city > 1`, `{"user":{"address":{"city":1}}}`, `try '.user.address.city > 1'`},
		{`.a.b == 1`, `{"a":[{"b":1}]}`, `try '.a[].b == 1'`},
		{`.a[].b == 1`, `{"a":{"b":1}}`, `try '.a.b == 1'`},
		{`.itms[1].b == 1`, `{"items":[{"b":1}]}`, `try '.items[1].b == 1'`},
		{`.amont < 1`, `{"amount":1}`, `try '.amount < 1'`},
		{`.id`, `{"ip":"id"} {"id":1,`, `to list the fields`},
		{`.a[5]`, `{"a":[1]}`, `to list the fields`},
		{`.ms >= 500 && 600 > .ms`, `{"ms":1} {"ms":"12ms"}`, `such as "12ms", so the result may be wrong; use duration() to compare them with a string such as "1.5s"; to omit them, put 'number(.ms) != null &&'`},
		{`.t > 1764496800`, `{"t":"2026-03-02T08:00:00Z"}`, `try '.t > @1764496800'`},
		{`.a > 1`, `{"a":[5]}`, `cannot compare values in .a, such as [5], so the result may be wrong; try '.a[] > 1'`},
		{`.a < .b`, `{"a":1,"b":"2kB"}`, `values in .b, such as "2kB", so the result may be wrong; use size()`},
		{`.s == 500`, `{"s":1} {"s":"500.0"}`, `spell the number differently; try 'number(.s) == 500'`},
		{`.s != 500`, `{"s":"0500"}`, `try 'number(.s) != 500'`},
		{`.a[].s in [4, 5]`, `{"a":[{"s":"05"}]}`, `try 'number(.a[].s) in [4, 5]'`},
		{`.s in ["4", "5"]`, `{"s":1}`, `a number in .s was compared with a string; try 'number(.s) in [4, 5]'`},
		{`.tags == "x"`, `{"tags":["y"]}`, `try '.tags[] == "x"'`},
		{`.a < "m"`, `{"a":"b"} {}`, `only because .a is missing; try 'exists(.a) && .a < "m"'`},
		{"\"m\" >= .a ||\n.b < \"m\"", `{"a":"b","b":"b"} {}`, `try 'exists(.a) && "m" >= .a || exists(.b) && .b < "m"'`},
		{`.a <= "m"`, `{"a":null} {}`, `missing or null; try '.a != null && .a <= "m"'`},
		{`.a > .b`, `{"a":"x"} {"b":"x"}`, `try 'exists(.b) && .a > .b'`},
		{`.level == "error"`, `{"level":30}`, `try 'level() == "error"'`},
		{`.log.level in ["warn", "error"]`, `{"log":{"level":"INFO"}}`, `try 'level() in ["warn", "error"]'`},
		{`"INFO" != .level`, `{"level":"info"}`, `try '"INFO" != level()'`},

		{`.level == "error"`, `{"level":"info"}`, ``},
		{`.level in ["error", "ERROR"]`, `{"level":"INFO"}`, ``},
		{`.state == "error"`, `{"level":"INFO","state":"INFO"}`, ``},
		{`.a < 1`, ``, ``},
		{`.a < 1`, `{"a":"5"} {} {"a":null} {"a":"-"} {"a":true} {"a":"d\u00e9lai"}`, ``},
		{`.a == 5`, `{"a":"5"} {"a":"12ms"}`, ``},
		{`number(.a) != null && .a < 1`, `{"a":"12ms"}`, ``},
		{`.a < 1 && .b`, `{"a":"12ms","b":false}`, ``},
		{`.a < 1 || .b`, `{"a":"12ms","b":true}`, ``},
		{`.a < 1`, `text`, ``},
		{`exists(.a)`, `{}`, ``},
		{`exists(.a) && .a < 1`, `{"A":1}`, ``},
		{`exists(.a) && .a.b == 1`, `{}`, ``},
		{`!exists(.a) || .a < 1`, `{} {"a":1}`, ``},
		{`.a < 1 || .a == null`, `{} {"a":null}`, ``},
		{`.a < 9 && .a > 1`, `{} {"a":1}`, ``},
		{`!(.a < 1)`, `{} {"a":1}`, ``},
		{`.a < 1 && .b == "x"`, `{"b":"y"} {"a":5}`, ``},
		{`true || .a`, `{} {"\u0061":null}`, ``},
		{`.[].n < 1`, `[{},{"n":0}]`, ``},
		{`.s == 5 || .s == "5"`, `{"s":5} {"s":"5"}`, ``},
		{`.s in [5, "5"]`, `{"s":5} {"s":"5"}`, ``},
		{`.s == 5`, `{"s":"-"}`, ``},
		{`number(.s) < 5`, `{"s":"-"} {}`, ``},
		{`contains(.a, "x")`, `{"a":[]}`, ``},
	} {
		got := warnings(t, compile(t, c.expr), false, strings.Fields(c.records))
		if c.want == "" {
			require.Empty(t, got, c.expr)
			continue
		}
		require.Len(t, got, 1, c.expr)
		require.Contains(t, got[0], c.want)
	}
}

// Only a value that a comparison cannot use makes a read fail. Any other warning is a doubt about the filter.
func TestCodeOfUnreadableValues(t *testing.T) {
	for expr, want := range map[string]notice.Code{
		`.a > 5`:              notice.ValuesOmitted,
		`!(.a > 5)`:           notice.ValuesOmitted,
		`number(.a) > 5`:      notice.ValuesOmitted,
		`size(.a) == "1kB"`:   notice.ValuesOmitted,
		`.a >= @2026-03-02`:   notice.ValuesOmitted,
		`.a != @2026-03-02`:   notice.ValuesOmitted,
		`number(.a) == 5`:     notice.FilterDoubtful,
		`level(.a) >= "warn"`: notice.FilterDoubtful,
	} {
		var codes []notice.Code
		w := compile(t, expr).Watch(false, func(err error) { codes = append(codes, Code(err)) })
		_, err := w.Match([]byte(`{"a":"12ms"}`), false, nil)
		require.NoError(t, err)
		w.Finish(true)
		require.Equal(t, []notice.Code{want}, codes, expr)
	}
}

func TestAbsentFieldBeforeTheEnd(t *testing.T) {
	many := strings.Fields(strings.Repeat(`{"a.b":1,"level":1,"user":{"id":1}} `, 300))
	require.Equal(t, []string{`no record so far has the field .a.b; try '."a.b"'`}, warnings(t, compile(t, `.a.b`), true, many[:1]))
	require.Empty(t, warnings(t, compile(t, `.levle`), true, many[:5]))
	require.Len(t, warnings(t, compile(t, `.levle`), true, many), 1)
	require.Empty(t, warnings(t, compile(t, `.panic || .id`), true, many))
}

func TestSuggest(t *testing.T) {
	for field, want := range map[string]string{"country": ".user.country", ".usr": ".user", "other": ""} {
		require.Equal(t, want, Suggest(field, [][]byte{[]byte(`{"user":{"country":1}}`)}))
	}
}

// Every correction compiles, and no field that a record has is called absent.
func TestWarningsProperty(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f, err := CompileAt(expressions(2).Draw(t, "expr"), noon)
		require.NoError(t, err)
		lines := rapid.SliceOfN(documents(3), 1, 6).Draw(t, "lines")
		for _, warning := range warnings(t, f, rapid.Bool().Draw(t, "live"), lines) {
			problem, advice, _ := strings.Cut(warning, "; ")
			if fix, ok := strings.CutPrefix(advice, "try "); ok {
				_, err := CompileAt(strings.Trim(fix, "'"), noon)
				require.NoError(t, err, warning)
			}
			if names, ok := strings.CutPrefix(problem, "no record has the field "); ok {
				exists, err := Compile("exists(" + strings.ReplaceAll(names, " or ", ") || exists(") + ")")
				require.NoError(t, err)
				_, n, _ := exists.Select(nil, nil, []byte(strings.Join(lines, "\n")), false)
				require.Zero(t, n, warning)
			}
		}
	})
}

func TestWatchAllocatesNothingPerRecord(t *testing.T) {
	w := compile(t, `.a < 1 && number(.b[].c) > 1`).Watch(false, func(error) {})
	lines := [][]byte{[]byte(`{"a":0,"b":[{"c":"2"}]}`), []byte(`{"a":"0.5","b":[{"c":"2"}]}`)}
	// Under the race detector, a sync.Pool drops some items. Many runs keep their average below one.
	require.Zero(t, testing.AllocsPerRun(200, func() {
		for _, line := range lines {
			if ok, err := w.Match(line, false, nil); !ok {
				t.Error("no match", err)
			}
		}
	}))
}
