package jsonl

import (
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCauses(t *testing.T) {
	for _, c := range []struct{ line, cause, input string }{
		{`{"a": NaN}`, "NaN is not", "python"},
		{`{"a":nan}`, "nan is not", ""},
		{`[1,-Infinity]`, "-Infinity is not", "python"},
		{`{"a":+Inf}`, "+Inf is not", ""},
		{`{"a":undefined}`, "undefined is not", ""},
		{`{"a": True}`, "Python's True", ""},
		{`None`, "Python's None", ""},
		{`{'a': 1}`, "single quotes", ""},
		{`{"a": b'x'}`, "", ""},
		{`{"a":1, }`, "trailing comma", ""},
		{"{\"a\":1},\r", "trailing comma", "values"},
		{`a=1 b="x y"`, "key=value pairs", "logfmt"},
		{`type=USER_AUTH msg=audit(1772438401.100:1): pid=7 msg='acct="bob" res=failed'`, causeAuditd, ""},
		{`node=web1 type=SYSCALL msg=audit(1772438401.100:1): success=no`, causeAuditd, ""},
		{`Mar  2 08:00:01 web1 audispd[7]: type=SYSCALL msg=audit(1772438401.100:1): success=no`, causeAuditd, ""},
		{`level=info msg=audit(ok) user=ann`, "key=value pairs", "logfmt"},
		{`{"a":1} // one`, "comments", ""},
		{`# header`, "comments", ""},
		{`{ level: 'info' }`, "unquoted key", ""},
		{"{\"a\":\"\x1b[0m\"}", "must be escaped", ""},
		{`{"a":"C:\Users"}`, "backslash", ""},
		{`{"a":"NaN`, "truncated", ""},
		{"{\"a\":\"\xc3", "truncated", ""},
		{`{"a":1} took 3 ms`, "text follows", ""},
		{"{}" + BOM + "{}", "byte order mark", ""},
		{`None of the hosts replied`, "plain text", ""},
		{`[INFO] it's ready`, "plain text", ""},
		{`2026-03-02 started {pid}`, "plain text", ""},
		{`{"a":1 "b":2}`, "", ""},
		{`{}{}`, causeSeveral, "values"},
		{"\x1e{}", causeSequence, "values"},
		{`{`, causeIndented, ""},
		{`}`, causeIndented, ""},
		{`[1][2]`, causeSeveral, "values"},
		{`[1234][INFO] ready`, "plain text", ""},
		{`  "a": {},`, causeIndented, "values"},
		{`[`, causeArray, "array"},
		{"{}\r{}\r", causeCR, "cr"},
		{`web-1  | {"a":1}`, causePrefix, "prefixed"},
		{`[pod/a/b] {"a":1}`, causePrefix, "prefixed"},
		{`1772438400 {"a":1}`, causePrefix, "prefixed"},
		{`2026-03-02T08:00:00Z stdout F {"a":1}`, causeCRI, "cri"},
	} {
		err := CheckStrict([]byte(c.line), 0)
		require.Contains(t, Cause(err), c.cause, "%q", c.line)
		if c.cause == "" {
			require.NotContains(t, err.Error(), "(", "%q", c.line)
		}
		require.Equal(t, c.input, SuggestInput(fmt.Errorf("wrapped: %w", err)), "%q", c.line)
	}
	require.Empty(t, SuggestInput(io.EOF))
}
