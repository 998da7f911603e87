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
		{`"time":"03/02/2026 8:00:00 PM"`, "", `; try --time-layout '%d/%m/%Y %I:%M:%S %p' or --time-layout '%m/%d/%Y %I:%M:%S %p'`},
		{`"at":"25/02/2026 08:00"`, "at@CET", `; try --time-field at@CET --time-layout '%d/%m/%Y %H:%M'`},
		{`"start_time":"Mar  2 08:00:00"`, "", `; try --time-field start_time --time-layout '%b %d %H:%M:%S'`},
		{`"start_time":$T,"end_time":$T`, "", `several fields hold a time; try --time-field start_time or --time-field end_time`},
		{`"at":"soon"`, "at", `cannot parse "soon" in field "at"`},
		{`"ts":"2026-03-02 08:00 CST"`, "", "try --time-field ts@America/Chicago or --time-field ts@Asia/Shanghai"},
		{`"ts":"2026-03-02 08:00 XYZ"`, "", "unknown; give the zone or UTC offset"},
		{`"ts":$T`, "ts@Europe/Pariss", `"Europe/Pariss" is not a known zone`},
	} {
		require.Contains(t, ExplainNoTime(expand(c.members), TimeField{Name: c.field}).Err().Error(), c.want)
	}
	require.ErrorContains(t, ExplainNoTime(expand(`"time":"02/25/2026"`), layoutField("", "%d/%m/%Y")).Err(),
		`with the layout "%d/%m/%Y"; try --time-layout '%m/%d/%Y'`)
	require.Contains(t, ExplainNoTime(nil, TimeField{}).Err().Error(), "looked for ts")
}
