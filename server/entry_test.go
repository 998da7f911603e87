package server

import (
	"net/http"
	"strings"
	"testing"
	"unicode/utf8"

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

func TestSummariesComeFromTheWholeRecord(t *testing.T) {
	f := start(t)
	text := "Good morning. " + strings.Repeat("The pump hums. ", 2000) + "A walrus came."
	f.write("chat.jsonl", `{"id":7,"parts":[{"say":"`+text+`"}]}`+"\n"+`{"town":"New Haven"}`+"\n")
	for _, route := range []string{"chat.jsonl/page?reverse=true", "/v1/search?logs=chat.jsonl"} {
		records := decode[page](t, f.get(route+"&truncate=1&summary=80")).Records
		require.Contains(t, records[0].Summary, "town: New Haven")
		require.Regexp(t, `say: Good morning\. .*… \[… 30\.\d kB\]$`, records[1].Summary)
		require.Equal(t, 80, utf8.RuneCountInString(records[1].Summary))
		require.Equal(t, []bool{false, true}, []bool{records[0].Nested, records[1].Nested})
		for _, search := range []string{"&grep=wal.us", "&filter=WALRUS"} {
			require.Contains(t, decode[page](t, f.get(route+"&summary=80"+search)).Records[0].Summary, "A walrus came.")
		}
		require.NotRegexp(t, `"summary"|"nested"`, f.get(route))
		require.Contains(t, f.expect(http.StatusBadRequest, "GET "+route+"&summary=true", ""), "from 24 to 1000")
	}
}
