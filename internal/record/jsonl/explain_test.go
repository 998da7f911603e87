package jsonl

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExplainNoTime(t *testing.T) {
	for _, c := range []struct{ members, field, want string }{
		{``, "", "'jlq help loggers'; use --time-field FIELD"},
		{`"id":$S,"seen_at":$S,"a":{"$b":$T}`, "", `; try --time-field seen_at or --time-field 'a.$b'`},
		{`"\u001b":$T`, "", "; use --time-field FIELD"},
		{`"ts":5`, "tz", `looked for "tz"; try --time-field ts`},
		{`"time":"3/2/26\u001b"`, "", `cannot parse "3/2/26\x1b" in field "time"; see`},
		{`"at":"soon"`, "at", `cannot parse "soon" in field "at"`},
		{`"ts":"2026-03-02 08:00 CST"`, "", "try --time-field ts@America/Chicago or --time-field ts@Asia/Shanghai"},
		{`"ts":"2026-03-02 08:00 XYZ"`, "", "unknown; give the zone or UTC offset"},
		{`"ts":$T`, "ts@Europe/Pariss", `"Europe/Pariss" is not a known zone`},
	} {
		require.Contains(t, ExplainNoTime(expand(c.members), c.field), c.want)
	}
	require.Contains(t, ExplainNoTime(nil, ""), "looked for ts")
}
