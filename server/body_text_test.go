package server

import (
	"encoding/binary"
	"net/http"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/klauspost/compress/snappy"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
)

func TestBodiesWithAByteOrderMark(t *testing.T) {
	const message = "é 𝄞 上"
	bodies := map[string]string{
		"/v1/logs/inbox/records": `{"m":"` + message + `"}` + "\r\n",
		"/app/_doc":              `{"m":"` + message + `"}`,
		"/_bulk":                 `{"index":{}}` + "\n" + `{"m":"` + message + `"}` + "\n",
		"/loki/api/v1/push":      `{"streams":[{"values":[["1","` + message + `"]]}]}`,
		"/v1/logs":               `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":{"stringValue":"` + message + `"}}]}]}]}`,
	}
	f, sent := start(t), 0
	for path, body := range bodies {
		forms := []string{"\ufeff" + body}
		for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
			wide, err := binary.Append(nil, order, utf16.Encode([]rune("\ufeff"+body)))
			require.NoError(t, err)
			forms = append(forms, string(wide))
		}
		for _, form := range forms {
			reply := f.send("POST "+path, strings.NewReader(form), "Content-Type", "application/json")
			require.Less(t, reply.StatusCode, http.StatusMultipleChoices, "%s: %q", path, form)
			sent++
		}
	}
	require.Equal(t, sent, strings.Count(f.get("inbox/records"), message))
	require.Contains(t, f.expect(http.StatusBadRequest, "POST /v1/logs/inbox/records", "{\x00}\x00\n\x00"), "iconv")
}

func TestSnappyLengthIsNoByteOrderMark(t *testing.T) {
	field := func(number protowire.Number, value []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), value)
	}
	line := strings.Repeat("x", 32623)
	block := string(snappy.Encode(nil, field(1, append(field(1, []byte("{}")), field(2, field(2, []byte(line)))...))))
	require.Equal(t, "\xff\xfe", block[:2])
	f := start(t)
	f.expect(http.StatusNoContent, "POST /loki/api/v1/push", block)
	require.Contains(t, f.get("inbox/records"), line)
}
