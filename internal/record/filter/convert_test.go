package filter

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConversionsAndElements(t *testing.T) {
	for _, c := range []struct{ expr, yes, no string }{
		{`.a < 100`, `{"a":5} {"a":"7"} {"a":"007"} {"a":"-1e9"}`, `{} {"a":null} {"a":false} {"a":""} {"a":"n/a"} {"a":"12ms"} {"a":[5]} {"a":"100"}`},
		{`500 <= .a`, `{"a":500} {"a":"503"} {"\u0061":"\u0035e2"}`, `{"a":"200"} {"a":"x"} {"a":[]} {"a":{}}`},
		{`!(.a < 100)`, `{} {"a":"n/a"} {"a":"100"}`, `{"a":"7"}`},
		{`.a == 7`, `{"a":7.0} {"a":"7"} {"a":"\u0037"}`, `{} {"a":"007"} {"a":"7.0"} {"a":"7ms"}`},
		{`.a != 1.10`, `{} {"a":"1.1"}`, `{"a":1.1} {"a":"1.10"}`},
		{`.a in [7, "8"]`, `{"a":"7"} {"a":"8"}`, `{"a":8}`},
		{`.a < .b`, `{"a":"9","b":10} {"a":9,"b":"10"} {"a":"10","b":"9"}`, `{"b":1} {"a":1,"b":"x"} {"a":1,"b":"0"}`},
		{`.a == .b`, `{"a":"7","b":7} {"a":7,"b":"7"}`, `{"a":7,"b":"07"}`},
		{`.a < ""`, `{"a":7} {}`, `{"a":"7"}`},
		{`number(.) == 5`, `5 "5" "+5" "005" "5." ".5e1" "\t5\n" "\u0035"`, `"5x" "0x5" "5e" "+-5" "" [5] null`},
		{`number(.a) < 1`, `{"a":"0"} {"a":"-.5"} {"a":"1e-400"}`, `{} {"a":null} {"a":false} {"a":"-"} {"a":"."} {"a":"e1"} {"a":"NaN"}`},
		{`9007199254740992 < number(.a)`, `{"a":"9007199254740993"}`, `{"a":"9007199254740992"} {"a":"x"} {"a":[]}`},
		{`number(.a) != 1`, `{} {"a":"x"}`, `{"a":"1.0"}`},
		{`number(.a) in [1, 2]`, `{"a":"2"} {"a":1}`, `{} {"a":"3"}`},
		{`number(.a)`, `{"a":"0"}`, `{"a":"x"}`},
		{`.a == number(.b)`, `{"a":"1","b":"01"}`, `{} {"a":"x","b":"x"}`},
		{`level() >= "WARNING"`, `{"level":"warn"} {"level":50} {"levelno":30} {"PRIORITY":"3"}`, `{"level":30} {"PRIORITY":"6"} {} 7`},
		{`"warn" > level() && .a`, `{"level":"info","a":1}`, `{"a":1} {"level":"info"}`},
		{`.a[].b == "x"`, `{"a":[1,{"b":"y"},{"b":"x"}]}`, `{"a":{"b":"x"}} {"a":[{"b":"x","b":1}]} {"a":[],"b":"x"}`},
		{`.a[].b[].c > 1`, `{"a":[{"b":[]},{"b":[{"c":1},{"c":2}]}]}`, `{"a":[{"b":[{"c":1}],"c":2}]}`},
		{`.a[].b == null`, `{"a":[{}]}`, `{} {"a":[]} {"a":[{"b":1}]}`},
		{`.[] != 1`, `[1,2]`, `[1] [] 2`},
		{`.[][-1] in [2]`, `[[],[1,2]]`, `[[2,1]] [2]`},
		{`exists(.a[].b)`, `{"a":[{},{"b":null}]}`, `{"a":[{}],"b":1}`},
		{`startswith(.[], "ab") && .[] =~ "z$"`, `["z","abc"]`, `["abc"]`},
		{`.a[] == .b[]`, `{"a":[1,2],"b":[2,3]}`, `{"a":[1],"b":[2]} {}`},
		{`.a[].t > @2026-01-01`, `{"a":[{},{"t":"2026-02-01T00:00:00Z"}]}`, `{"a":[{}]}`},
		{`.d >= @20260303`, `{"d":20260303} {"d":"2026-03-04T00:00:00Z"}`, `{"d":20260302} {"d":1764496800}`},
	} {
		f := compile(t, c.expr)
		for want, lines := range map[bool]string{true: c.yes, false: c.no} {
			for line := range strings.FieldsSeq(lines) {
				require.Equal(t, want, mustMatch(t, f, line), "%s of %s", c.expr, line)
				_, n, _ := f.Select(nil, nil, []byte(line), true)
				require.Equal(t, want, n == 1, "scan for %s in %s", c.expr, line)
			}
		}
	}
	_, err := ParsePath(".a[].b")
	require.ErrorContains(t, err, "[] works only in filters, counts and printed fields")
}
