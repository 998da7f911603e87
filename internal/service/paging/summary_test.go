package paging

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/record/jsonl"
)

func TestNeedsSummary(t *testing.T) {
	const parts = `"parts":[{"kind":"prose","words":"Ping 10.0.0.1 again."}]`
	for record, want := range map[string]bool{
		`{"id":"a1","version":"2.0.1",` + parts + `}`:                       true,
		`{"turn":{"lines":["Good morning."]}}`:                              true,
		`{"id":7,"turns":["` + strings.Repeat("Good morning. ", 10) + `"]}`: true,
		`[{"say":"Good morning."}]`:                                         true,

		`{"town":"New Haven","people":1000}`:          false,
		`{"sku":"a1","tags":["on sale","brand new"]}`: false,
		`{"points":[[1,2],[3,4]]}`:                    false,
		`{` + parts:                                   false,

		`{` + parts + `,"msg":"order placed"}`:                                               false,
		`{"level":"info",` + parts + `}`:                                                     false,
		`{` + parts + `,"client":"192.0.2.7"}`:                                               false,
		`{"from":["[2001:db8::1]:443"],` + parts + `}`:                                       false,
		`{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":{"stringValue":"a b"}}]}]}]}`: false,
	} {
		require.Equal(t, want, NeedsSummary([]byte(record)), record)
	}
}

func TestTextMustOutweighFields(t *testing.T) {
	const (
		order = `{"order_id":1014,"customer":"ana","total":175.0,"status":"paid","items":[{"sku":"A-14","name":"TEXT","qty":2}]}`
		audit = `{"time":"2026-01-01T00:00:15Z","action":"user.delete","actor":"ana@example.com","outcome":"denied",` +
			`"target":{"type":"user","id":"u15"},"changes":[{"field":"role","reason":"TEXT"}]}`
		wrapped = `{"kind":"sale","data":{"id":7,"total":3.5,"items":[{"name":"TEXT"}]}}`
		chat    = `{"ts":"2026-01-01T00:00:15Z","id":7,"prior":null,"who":"bot","parts":[{"say":"TEXT"}]}`
		ids     = `{"id":"a1b2c3d4-0007","at":1767225615000,"n":7,"parts":[{"say":"TEXT"}]}`
		uuid    = `"7f9c2b1e-55aa-4c01-9d3e-0a1b2c3d4e5f"`
		turn    = `{"a":` + uuid + `,"b":` + uuid + `,"c":` + uuid + `,"dir":"/src","v":2,"turn":{"parts":[{"say":"TEXT"}]}}`
	)
	const name, sentence = "Blue cotton shirt, large", "The owner asked for it."
	for _, c := range []struct {
		record, text string
		want         bool
	}{
		{order, name, false},
		{order, strings.Repeat(name, 5), false},
		{order, strings.Repeat(name+`"},{"name":"`, 50), false},
		{order, strings.Repeat(`\u9752`, 50), false},
		{order, name + `","image":"` + strings.Repeat("x", 5000), false},
		{order, strings.Repeat(sentence, 20), true},
		{audit, "Requested by the account owner", false},
		{audit, strings.Repeat(sentence, 5), false},
		{wrapped, sentence, false},
		{wrapped, strings.Repeat(sentence, 3), true},
		{chat, name, false},
		{chat, "Is it on?", true},
		{chat, `\u4eca\u65e5\u306f\u6674\u308c\u3002`, true},
		{chat, strings.Repeat("no stop ", 10), true},
		{ids, sentence, false},
		{ids, strings.Repeat(sentence, 3), true},
		{turn, name, false},
		{turn, strings.Repeat(sentence, 3), true},
	} {
		record := strings.Replace(c.record, "TEXT", c.text, 1)
		require.Equal(t, c.want, NeedsSummary([]byte(record)), record)
		spaced := jsonl.BOM + " " + strings.ReplaceAll(record, `":`, `" : `) + "\r"
		require.Equal(t, c.want, NeedsSummary([]byte(spaced)), spaced)
	}
}
