package ingest

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/record/frame"
)

// Input that ends at a ^ is refused, and leaves nothing that conflicts with the whole input.
func TestCutInput(t *testing.T) {
	const cri = "2026-01-02T03:04:05Z stdout "
	const objects = "{\"a\":1}\n{^\n^  \"a\": {}^\n^}"
	for i, test := range []struct {
		kind    frame.Kind
		compact bool
		text    string
	}{
		{text: "1\n1^2^\n  ^b\n{\"a\"^:1}"},
		{compact: true, text: "1 2^3 " + objects},
		{kind: frame.CR, text: "1\r1^2\r[]"},
		{kind: frame.Values, text: "1\n1^2\nsome ^text\n" + objects + "\n[1^]"},
		{kind: frame.Array, text: "[1,2^3,[4]^]"},
		{kind: frame.Prefixed, text: "web | te^xt\nweb ^| {\"a\":{}^}"},
		{kind: frame.Logfmt, text: "a=1\na=2^3 b={}^\n" + cri + "P a=\n^" + cri + "F 4\n"},
		{kind: frame.CRI, text: cri + "F^ 1^2\n" + cri + "P {}^\n^" + cri + "F \n" + cri + "P {\"a\":\n^" + cri + "F {}^}"},
		{kind: frame.Docker, text: `{"log":"a^","stream":"stdout"}^` + "\n^" + `{"log":"b\n",^"stream":"stdout"}`},
		{kind: frame.Journald, text: objects + `{"MESSAGE":"a","_LINE_BREAK":"line-max"}` + "^\n^" + `{"MESSAGE":"b"}`},
		{kind: frame.OTLP, text: objects + `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":{"stringValue":"a"}}^,{"body":{"stringValue":"b"}}]}]}]}`},
	} {
		t.Run(fmt.Sprint(i, cmp.Or(test.kind, frame.Lines)), func(t *testing.T) {
			model, log := toPartition(t).To, toPartition(t).To
			model.opts.Log.MaxRecordBytes, log.opts.Log.MaxRecordBytes = 0, 0
			parts := strings.Split(test.text, "^")
			for mode, routing := range []Routing{{IdempotencyKey: "skip"}, {IdempotencyKey: "wrap"}, {Atomic: true}} {
				a := Appender{To: model, Input: test.kind, Compact: test.compact, WrapText: mode == 1 && !test.compact, Skip: func(*InvalidError) {}}
				_, _, err := attempt(t, a, strings.NewReader(strings.Join(parts, "")))
				require.NoError(t, err)
				a.To, a.Routing = log, routing
				input := parts[0]
				for _, part := range parts[1:] {
					_, _, err = attempt(t, a, strings.NewReader(input))
					require.ErrorIs(t, err, frame.ErrCut, "%q", input)
					input += part
				}
				_, _, err = attempt(t, a, strings.NewReader(input))
				require.NoError(t, err)
				require.Equal(t, contents(t, model), contents(t, log))
			}
		})
	}
}
