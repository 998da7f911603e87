package filter

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
)

// What Fields has learned from earlier records must not affect the result.
func TestFieldsAgreeWithField(t *testing.T) {
	r := testplan.Rand(t)
	pick := func(list string) string {
		words := strings.Fields(list)
		return words[r.IntN(len(words))]
	}
	for range 30 {
		var f Fields
		var names []string
		for i := range 900 {
			if i%300 == 0 {
				names = append(names, pick("a b .a a.b .a.b .b.a ts"))
				_, err := f.Add(names[len(names)-1])
				require.NoError(t, err)
			}
			var members []string
			for range r.IntN(4) {
				members = append(members, `"`+pick(`a b a.b \u0061 ts time`)+`": `+pick(`1 null {"a":2} {"b":3} 1772438400 "2026-01-02T03:04:05Z"`))
			}
			rec := fmt.Appendf(nil, `{"tags":["a","b","c","d","e"],%s}`, strings.Join(append(members, `"msg":"some text"`), ","))
			values, err := f.Find(rec, r.IntN(4) > 0)
			require.NoError(t, err)
			for j, name := range names {
				want, ok := jsonl.Field(rec, name)
				if !ok {
					want, _ = jsonl.Field(rec, strings.Split(strings.TrimPrefix(name, "."), ".")...)
				}
				require.Equal(t, want, values[j], "%s in %s", name, rec)
			}
			require.Equal(t, fmt.Sprint(f.Origin.ReadTime(rec, jsonl.TimeField{})), fmt.Sprint(f.Time(rec, jsonl.TimeField{})), "%s", rec)
		}
	}
}

func TestPrintedElements(t *testing.T) {
	const rec = `{"ids[]":"7","ids":[1,2],"q":{"t[]":"red"},"none":[],"text":"x","a-b":[{"c":[1,2]},{"d":0},{"c":[null]},{"c":3}]}`
	for name, want := range map[string]string{
		"ids[]": `"7"`, ".ids[]": "[1,2]", `."ids[]"`: `"7"`, "q.t[]": `"red"`, "none[]": "", "text[]": "", "absent[].c": "",
		"a-b[].c": "[[1,2],[null],3]", "a-b[].c[]": "[1,2,null]", `."a-b"[].c[-1]`: "[2,null]", "a-b[].e": "",
	} {
		var printed, plain Fields
		_, err := printed.AddPrinted(name)
		require.NoError(t, err)
		values, err := printed.Find([]byte(rec), false)
		require.NoError(t, err)
		require.Equal(t, want, string(values[0]), name)

		if _, err := plain.Add(name); err == nil && strings.HasPrefix(want, "[") {
			values, err := plain.Find([]byte(rec), false)
			require.NoError(t, err)
			require.Nil(t, values[0], "only a printed field stands for elements")
		}
	}
}
