package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
)

func TestDeadRow(t *testing.T) {
	row := func(l group.DeadLetter) string {
		l.Group, l.Time, l.Attempts, l.Error = "g", time.Date(2026, 1, 2, 3, 4, 5, 0, time.Local), 2, "no"
		return strings.Join(deadRow(l), " ")
	}
	require.Regexp(t, `^g 3 7 2 2026-01-02T03:04:05\S+ t-3@7/1 \{"n":1\} no $`,
		row(group.DeadLetter{Name: "t-3@7/1", From: 3, Letter: group.Letter{Offset: 7, Record: []byte(`{"n":1}`)}}))
	require.Regexp(t, `^g 0 0 2 \S+ 0@0/0 \\xff\\u001b\[31mx{45}… no redriving$`,
		row(group.DeadLetter{Name: "0@0/0", Redriving: true, Letter: group.Letter{RecordB64: []byte("\xff\x1b[31m" + strings.Repeat("x", 100))}}))
	require.Contains(t, row(group.DeadLetter{Letter: group.Letter{Lost: 2}}), "2 records lost")
	require.Contains(t, row(group.DeadLetter{Letter: group.Letter{Left: true}}), "too large")
}
