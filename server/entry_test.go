package server

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestColumnsComeFromTheWholeRecord(t *testing.T) {
	f := start(t)
	long := strings.Repeat("é", maxCellBytes)
	f.write("calls.jsonl", `{"prompt":"`+long+`","ms":9007199254740993,"steps":[{"t":["a","b"]},{},{"t":[null]}],"ids[]":1,"ids":[2],`+
		`"many":[`+strings.Repeat("0,", maxCellValues)+"0]}\nnot JSON\n")
	for name, want := range map[string]cell{
		".ms":          {Values: []string{"9007199254740993"}},
		"steps[0].t":   {Values: []string{`["a","b"]`}},
		".steps[].t[]": {Values: []string{`"a"`, `"b"`, "null"}},
		"ids[]":        {Values: []string{"1"}},
		".ids[]":       {Values: []string{"2"}},
		".absent":      {Values: []string{}},
		".prompt":      {Values: []string{`"` + long[:maxCellBytes-2]}, Truncated: true},
		".many[]":      {Values: strings.Fields(strings.Repeat("0 ", maxCellValues)), Truncated: true},
	} {
		none := cell{Values: []string{}}
		p := decode[page](t, f.get("calls.jsonl/page?truncate=1&column=.other&column="+name))
		require.Equal(t, []cell{none, want}, p.Records[0].Columns, name)
		require.Equal(t, []cell{none, none}, p.Records[1].Columns, name)
	}
	require.NotContains(t, f.get("calls.jsonl/page"), `"columns"`)
	for _, query := range []string{"column=", "column=.a[", strings.Repeat("column=a&", maxColumns+1)} {
		require.Contains(t, f.expect(http.StatusBadRequest, "GET calls.jsonl/page?"+query, ""), `"parameter":"column"`)
	}
}
