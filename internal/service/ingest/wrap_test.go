package ingest

import (
	"encoding/json"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

type wrappedRecord struct {
	Time    time.Time
	Msg     string
	Partial bool
}

func unwrap(t *testing.T, data string) (r wrappedRecord) {
	require.NoError(t, json.Unmarshal([]byte(data), &r))
	require.False(t, r.Time.IsZero(), data)
	return r
}

// No first line may delay a live pipe, or change how the next line is read.
func TestWrapTextInLivePipe(t *testing.T) {
	for line, msg := range map[string]string{
		"banner":          "banner",
		"[INFO] x":        "[INFO] x",
		"{":               "{",
		"[":               "[",
		`{"a":1}{"a":2}`:  `{"a":1}{"a":2}`,
		`web | {"a":1}`:   `web | {"a":1}`,
		"PK\x03\x04":      "PK\x03\x04",
		"a\x00b\x00":      "a\x00b\x00",
		"\xff odd":        `\xff odd`,
		"caf\xe9 é\ufffd": `caf\xe9 é` + "\ufffd",
		"10%\r50%\r":      "10%\r50%",
		"\x1b[1m\"\\\t":   "\x1b[1m\"\\\t",
	} {
		synctest.Test(t, func(t *testing.T) {
			a := toPartition(t)
			a.WrapText = true
			got := readBack(a)
			r, w := io.Pipe()
			done := make(chan error)
			go func() { done <- a.Append(t.Context(), "in", r, nil) }()
			for i, text := range []string{line, `{"n":1}`} {
				_, err := io.WriteString(w, text+"\n")
				require.NoError(t, err)
				synctest.Wait()
				require.Len(t, *got, i+1, "%q", line)
			}
			require.NoError(t, w.Close())
			require.NoError(t, <-done)
			require.Equal(t, msg, unwrap(t, (*got)[0]).Msg)
			require.Equal(t, `{"n":1}`, (*got)[1])
		})
	}
}

func TestWrapTextDecodesUTF16(t *testing.T) {
	for _, input := range []string{"\xff\xfeh\x00i\x00\n\x00", "\xfe\xff\x00h\x00i\x00\n"} {
		a := toPartition(t)
		a.WrapText = true
		got := readBack(a)
		require.NoError(t, appendText(t, a, input))
		require.Len(t, *got, 1)
		require.Equal(t, "hi", unwrap(t, (*got)[0]).Msg)
	}
}

func TestWrapTextSplitsLongLines(t *testing.T) {
	long := strings.Repeat("é\"€\x01", 50)
	for name, open := range map[string]func(*testing.T) *Appender{"partition": toPartition, "topic": toTopic} {
		t.Run(name, func(t *testing.T) {
			a := open(t)
			a.WrapText = true
			var ids []topic.ID
			a.Ack = func(batch []topic.ID) error {
				ids = append(ids, batch...)
				return nil
			}
			require.NoError(t, a.Append(t.Context(), "in", iotest.OneByteReader(strings.NewReader(long+"\n")), nil))
			require.Len(t, ids, 1)
			require.EqualValues(t, 1, a.Result.Wrapped)
			require.EqualValues(t, 1, a.Result.Split)

			logs, err := a.To.Partitions()
			require.NoError(t, err)
			p := logs[ids[0].Partition]
			var joined string
			for rec, err := range p.Records(reader.Earliest) {
				require.NoError(t, err)
				piece := unwrap(t, string(rec.Data))
				require.Equal(t, rec.Offset != ids[0].Offset, piece.Partial)
				joined += piece.Msg
			}
			require.Equal(t, long, joined)
		})
	}
}

func TestWrapTextLeavesLongLinesToSkip(t *testing.T) {
	a := toPartition(t)
	var rejects strings.Builder
	a.WrapText, a.Skip, a.Rejects = true, func(*InvalidError) {}, &rejects
	got, long := readBack(a), strings.Repeat("x", 101)+"\n"
	require.NoError(t, appendText(t, a, long+"short\n"))
	require.Equal(t, long, rejects.String())
	require.Equal(t, "-", (*got)[0])
	require.Equal(t, "short", unwrap(t, (*got)[1]).Msg)
}

// The line in which the input fails is never dropped silently, even if a converter holds it.
func TestUnterminatedLineAfterFailure(t *testing.T) {
	for _, test := range []struct {
		input, rejected string
		stored          []string
	}{
		{"1\n23", "23\n", []string{"1"}},
		{"1\n{\"a\":1}", "", []string{"1", `{"a":1}`}},
		{"web | {\"a\":1}\nweb | {\"a", "web | {\"a\n", []string{`{"a":1}`}},
	} {
		a := toPartition(t)
		var rejects strings.Builder
		a.Rejects = &rejects
		got := readBack(a)
		err := a.Append(t.Context(), "in", io.MultiReader(strings.NewReader(test.input), iotest.ErrReader(io.ErrClosedPipe)), nil)
		require.ErrorIs(t, err, io.ErrClosedPipe)
		require.Equal(t, test.stored, *got)
		require.Equal(t, test.rejected, rejects.String())
	}
}
