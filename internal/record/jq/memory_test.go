package jq

import (
	"errors"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/itchyny/gojq"
	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func compileLimited(t *testing.T, text string, memory int64) *Program {
	t.Helper()
	p, err := Compile(text, memory)
	require.NoError(t, err)
	runtime.GC() // garbage of earlier tests would add to the limit
	return p
}

func TestMemoryLimit(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, text := range []string{
		`def f: 1+f; f`,
		`[range(1e9)]`,
		`{a: [range(1e9)] | length}`,
		`{a: ("x" | until(false; . + .))}`,
		`try [repeat(1)] catch 0`,
		`"x" | until(false; . + .)`,
		`def f: 1, (f | . + 0 | empty); f`,
		`recurse([.]) | 1`,                  // grows between results
		`reduce range(60) as $i (1; [.,.])`, // grows when it is printed
	} {
		r := compileLimited(t, text, 4<<20).Runner()
		err := r.Run(t.Context(), Record{Data: []byte(`1`), Offset: 7}, func([]byte) bool { return true })
		require.Equal(t, &LimitError{Record{Offset: 7}, "the memory limit of 4 MiB"}, err, text)
	}
}

func TestMemoryLimitAllows(t *testing.T) {
	testplan.From(t, testplan.CI)
	for name, c := range map[string]struct{ text, record, want string }{
		"garbage":      {`reduce range(500) as $i (0; . + ("x" * 1e5 | utf8bytelength))`, `1`, "50000000"},
		"large record": {`map([.]) | length`, "[" + strings.Repeat("123,", 200_000) + "1]", "200001"},
		"recursion":    {`def f: if . > 0 then 1 + (. - 1 | f) end; f`, `5000`, "5000"},
	} {
		results, err := runs(t, compileLimited(t, c.text, 8<<20).Runner(), c.record)
		require.NoError(t, err, name)
		require.Equal(t, []string{c.want}, results, name)
	}
}

// TestMemoryLimitParallel checks that no runner waits forever for its turn, and
// that the first record is the one reported.
func TestMemoryLimitParallel(t *testing.T) {
	testplan.From(t, testplan.CI)
	p := compileLimited(t, `[repeat(1)]`, 4<<20)
	var errs [8]error
	var wg sync.WaitGroup
	for i := range errs {
		wg.Go(func() { errs[i] = p.Runner().Run(t.Context(), Record{Data: []byte(`1`), Offset: uint64(i)}, nil) })
	}
	wg.Wait()
	for i, err := range errs {
		limit, ok := errors.AsType[*LimitError](err)
		require.True(t, ok, "%v", err)
		require.LessOrEqual(t, limit.Record.Offset, uint64(i))
	}
}

func TestSizeChecks(t *testing.T) {
	for _, text := range []string{
		`.b[5000000] = 1`, `.b[.n] |= 1`, `.b[.n] += 1`, `.b[.n] //= 1`, `.b[2e5][2e5] = 1`,
		`def f: .b[.n]; f = 1`, `(.b | nth(5e6)) = 1`, `setpath(["b", .n]; 1)`, `pick(.b[.n])`, `fromstream([[.n], 1])`,
		`.s * .n`, `.s * 99 * 99 * 99 * 99`, `.n * .s`, `.s *= .n`, `"\(.s * 5e6)"`, `{a: .s * 5e6}`,
	} {
		_, err := runs(t, compileLimited(t, text, 4<<20).Runner(), `{"n":5000000,"s":"x"}`)
		require.IsType(t, &Failure{}, err, text)
		require.ErrorContains(t, err, "exceeds the memory limit of 4 MiB", text)
	}
}

// TestSizeChecksKeepMeaning compares rewritten programs with unchanged gojq.
func TestSizeChecksKeepMeaning(t *testing.T) {
	targets := []string{`.a[.n]`, `.a[.n:]`, `.a[-1]`, `.a[0,1]`, `.s[.n:]`, `.x[.n].y`, `.s[.n]`, `.s[.n]?`, `(.. | numbers)`, `first(.a[])`, `empty`, `(.x // .a[.n])`, `.o`, `.s`, `.a[.n * .n]`}
	texts := []string{
		`.a[500000000]`, `del(.a[500000000])`, `setpath(["x"], ["a", 4]; 1, 2)`, `setpath(1; 1)`, `fromstream(tostream)`, `fromstream(1)`,
		`def setpath(a; b): a; setpath([1e9]; 1)`, `def f: 3; f * f * (f * .n)`, `path(.a[] | select(. * . > 1))`,
		`def path(f): 1; .a[.n] = 0`, `def getpath(f): 1; .a[.n] = 0`, `.n * .n as $x | $x`, `builtins | length > 0`,
	}
	for _, target := range targets {
		texts = append(texts, "pick("+target+")")
		for _, op := range []string{"=", "|=", "+=", "*=", "//=", "*"} {
			for _, value := range []string{`(2, 3)`, `[7]`, `.o`, `empty`, `.n * 200`} {
				texts = append(texts, target+" "+op+" "+value)
			}
		}
	}
	const record = `{"a":[1,2,3],"n":1,"s":"xy","o":{"k":{"l":1}}}`
	for _, text := range texts {
		text = `[try (` + text + `) catch .]`
		query, err := gojq.Parse(`fromjson | ` + text + ` | tojson`)
		require.NoError(t, err, text)
		want, _ := query.Run(record).Next()
		got, err := runs(t, compile(t, text).Runner(), record)
		require.NoError(t, err, text)
		require.JSONEq(t, want.(string), got[0], text)
	}
}
