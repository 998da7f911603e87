package ingest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

func TestBlankLinesWaitForARecord(t *testing.T) {
	testplan.Concurrent(t)
	line := func(n int, text string) item {
		raw := []byte(text + "\n")
		return item{data: raw[:len(text)], raw: raw, line: n}
	}
	b := blankLines{is: blankUnder(partition.Strict)}
	reused := line(2, " \r")
	require.Equal(t, []item{line(1, "1")}, b.filter([]item{line(1, "1"), reused}))
	clear(reused.raw)
	require.Empty(t, b.filter([]item{line(3, "")}))
	require.Equal(t, []item{line(2, " \r"), line(3, ""), line(4, "2")}, b.filter([]item{line(4, "2"), line(5, "")}))

	for n := range maxBlankBytes + 10 {
		b.filter([]item{line(n, "")})
	}
	require.Less(t, len(b.held), maxBlankBytes)

	b = blankLines{is: blankUnder(partition.Frame)} // for which a space is a record
	require.Equal(t, []item{line(1, " ")}, b.filter([]item{line(1, " "), line(2, "")}))
}
