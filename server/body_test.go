package server

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestInvalidBodyIsExplained(t *testing.T) {
	t.Parallel()
	f := serve(t, plant(t, map[string]string{"app.jsonl": "{}\n"}))
	for body, want := range map[string]string{
		``:                        `expected one JSON object`,
		`["a"]`:                   `expected one JSON object`,
		`{"receipts":[`:           `expected one JSON object; at byte 13: unexpected end where a value should be (the record is truncated)`,
		`{"receipts":"a"}`:        `"receipts" must be an array of strings`,
		`{"Receipts":[1]}`:        `"Receipts" must be an array of strings`,
		`{"error":{}}`:            `"error" must be a string`,
		`{"dead":"yes"}`:          `"dead" must be true or false`,
		`{"dead":1,"dead":false}`: `a key appears twice, and its first value has the wrong type`,
		`{"receipt":"a"}`:         `unknown key "receipt"; this route accepts: receipts, error, dead`,
	} {
		reply := f.expect(http.StatusBadRequest, "POST app.jsonl/groups/g/nack", body)
		require.Equal(t, "invalid body: "+want+"; see /openapi.yaml", decode[apiError](t, reply).Message)
	}
}

func TestInvalidParameterNamesNoGoFunction(t *testing.T) {
	t.Parallel()
	f := serve(t, plant(t, map[string]string{"app.jsonl": records(0, 2)}))
	goName := regexp.MustCompile(`\b[a-z]+\.[A-Z][a-z]|\b(json|time|strconv|regexp|url): |parsing time|\bGo |\bu?int(32|64)\b`)
	fill := strings.NewReplacer("{log}", "app.jsonl", "{group}", "g", "{partition}", "0")
	tried := 0
	for _, r := range f.routes() {
		request := fill.Replace(r.pattern)
		_, accepted, ok := strings.Cut(f.whole(request+"?unknown=1", ""), "this route accepts: ")
		if !ok {
			continue
		}
		for _, name := range regexp.MustCompile(`\w+`).FindAllString(accepted[:strings.IndexByte(accepted, '"')], -1) {
			for _, value := range []string{"x(", "@2026-13-45", "-99999999999999999999", "a@b@c"} {
				require.NotRegexp(t, goName, f.whole(request+"?"+name+"="+url.QueryEscape(value), ""), "%s: %s=%s", request, name, value)
				tried++
			}
		}
	}
	require.Greater(t, tried, 200)
}
