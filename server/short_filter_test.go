package server

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShortFilter(t *testing.T) {
	t.Parallel()
	const (
		refused = `{"service":"pay","level":"error","msg":"Caf\u00e9 refused"}` + "\n"
		taken   = `{"service":"pay","level":"info","msg":"taken"}` + "\n"
		other   = `{"service":"web","level":"error","msg":"refused at the café"}` + "\n"
	)
	f := serve(t, plant(t, map[string]string{"a.jsonl": refused + taken + other}))
	q := url.QueryEscape
	require.Equal(t, refused, f.get("a.jsonl/records?where="+q("service=pay level=error")))
	require.Equal(t, refused+other, f.get("a.jsonl/records?filter="+q("REFUSED café")))
	require.Equal(t, refused, f.get("a.jsonl/records?grep=pay&filter=refused"))
	require.Equal(t, other, f.get("a.jsonl/records?level=error&where=.msg&filter="+q("refused service=web")))
	require.Contains(t, f.get("a.jsonl/count?share="+q("service=web")), `"share":0.33`)
	for _, route := range []string{"page", "count"} {
		require.Contains(t, f.get("a.jsonl/"+route+"?filter="+q(`"at the" && .msg`)), `"filter":{"words":["at the"],"expression":".msg"}`)
	}
	for _, route := range []string{"a.jsonl/page", "a.jsonl/count", "/v1/search"} {
		for _, text := range []string{"level:error", "NOT refused", "taken OR refused"} {
			require.Regexp(t, `"code":"filter_doubtful","message":"\S+ is searched for as text`, f.get(route+"?filter="+q(text)))
		}
		require.NotContains(t, f.get(route+"?filter="+q(`"NOT" refused`)), "filter_doubtful")
	}
	require.Contains(t, f.expect(http.StatusBadRequest, "GET a.jsonl/count?where="+q("service=pay refused"), ""), `"column":13`)
	require.Contains(t, f.expect(http.StatusBadRequest, "GET a.jsonl/count?filter="+q("refused n>=5"), ""), `"column":9`)
}
