package filter

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

// Bad is a line that Scan reported as invalid.
type Bad struct{ Line int }

// Select collects the results of Scan.
func (f *Filter) Select(dst []byte, bad []Bad, block []byte, checked bool) (lines []byte, matched int, invalid []Bad) {
	f.Scan(block, checked, func(start, end int, err error) bool {
		if err != nil {
			bad = append(bad, Bad{bytes.Count(block[:start], []byte("\n"))})
		} else {
			dst, matched = append(append(dst, block[start:end]...), '\n'), matched+1
		}
		return true
	})
	return dst, matched, bad
}

// Skipped lines and a missing final newline do not shift the reported lines.
func TestScanNumbers(t *testing.T) {
	f := compile(t, `.s == "wanted"`)
	block := "{}\n{\"s\":\"wanted\"}\n\n{\"s\":\"wanted\"\n[]\n\\\n{\"s\":\"wan\\u0074ed\"}"
	for _, c := range []struct {
		checked bool
		bad     []int
	}{{true, []int{3}}, {false, []int{2, 3, 5}}} {
		out, matched, bad := f.Select([]byte("x"), nil, []byte(block), c.checked)
		require.Equal(t, "x{\"s\":\"wanted\"}\n{\"s\":\"wan\\u0074ed\"}\n", string(out))
		require.Equal(t, 2, matched)
		var numbers []int
		for _, b := range bad {
			numbers = append(numbers, b.Line)
		}
		require.Equal(t, c.bad, numbers)
	}
}

// Choosing among many lines allocates nothing for each of them.
func TestScanAllocatesNothing(t *testing.T) {
	block := sampleBlock()
	dst := make([]byte, 0, 2*len(block))
	for _, expr := range []string{`.level == "error"`, `.amount > 990`, `.user.id > 5 && .level in ["info", "warn"]`} {
		f := compile(t, expr)
		for _, checked := range []bool{false, true} {
			// Under the race detector, a sync.Pool drops some items. Many runs keep their average below one.
			require.Zero(t, testing.AllocsPerRun(60, func() {
				if _, matched, bad := f.Select(dst, nil, block, checked); matched == 0 || len(bad) > 0 {
					t.Error(expr, matched, bad)
				}
			}), expr)
		}
	}
}

// The prefilter passes over most escapes, but not one that spells part of a literal or a key.
func TestScanFindsEverySpelling(t *testing.T) {
	const other = `{"pad":"\u003c\u00e8\n\"k\":\\u006b and enough text for vector instructions to be used"}` + "\n"
	for expr, lines := range map[string][]string{
		`.k == "a/b"`:        {`{"k":"a\/b"}`, `{"k":"a\u002Fb"}`, `{"\u006b":"a/b"}`},
		`.k == "<z>"`:        {`{"k":"\u003Cz>"}`, `{"k":"<\u007a>"}`},
		`contains(.k, "é😀")`: {`{"k":"\u00E9😀"}`, `{"k":"é\ud83d\ude00"}`},
		`.k == "\ufffd"`:     {`{"k":"\ud800"}`},
		`.k > 5`:             {`{"\u006B":6}`, `{"k":1,"a":"\n","\u006b":6}`, `{"k":0.6e1}`, `{"k":"\n\u0036"}`},
		`."\n" > 5`:          {`{"\n":1,"a":0,"\u000a":6}`},
	} {
		for _, line := range lines {
			for _, checked := range []bool{false, true} {
				out, _, bad := compile(t, expr).Select(nil, nil, []byte(other+line+"\n"+other), checked)
				require.Empty(t, bad)
				require.Equal(t, line+"\n", string(out), expr)
				ok, err := compile(t, expr).MatchChecked([]byte(line))
				require.NoError(t, err)
				require.True(t, ok, "%s on %s", expr, line)
			}
		}
	}
}
