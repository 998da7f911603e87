package paging

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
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
