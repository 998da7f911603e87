package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/stretchr/testify/require"
)

// modelOutput checks the lines that one run prints.
type modelOutput struct {
	m              *cursorModel
	next           map[*modelFile]int // the line that must follow, for each file of which the run has printed one
	lines, headers int
}

func (m *cursorModel) newOutput() *modelOutput {
	return &modelOutput{m: m, next: map[*modelFile]int{}}
}

// add checks further whole lines of the run.
func (o *modelOutput) add(text string) {
	m := o.m
	for line := range strings.Lines(text) {
		o.lines++
		if line == modelHeader {
			m.note("\tprints the header")
			o.headers++
			require.LessOrEqual(m.t, m.headersPrinted+o.headers, m.headersWritten+m.headersBeforeKills, "a header was repeated")
			continue
		}
		var r struct {
			Msg        string
			File, Line int
		}
		require.NoError(m.t, json.Unmarshal([]byte(line), &r), line)
		require.Equal(m.t, "m", r.Msg, "this line must not be printed: %s", line)
		m.note("\tprints %d:%d", r.File, r.Line)
		f := m.files[r.File]
		first, last := f.saved, f.printed
		if next, ok := o.next[f]; ok {
			first, last = next, next
		}
		if r.Line < first {
			m.t.Fatalf("line %d:%d of %s was repeated", f.id, r.Line, f.path)
		}
		if r.Line > last {
			m.t.Fatalf("line %d:%d of %s was skipped", f.id, last, f.path)
		}
		o.next[f] = r.Line + 1
	}
}

// missing describes the lines of the files that neither this run nor an earlier one has printed.
func (o *modelOutput) missing(files []*modelFile) (lines []string) {
	for _, f := range files {
		if n := cmp.Or(o.next[f], f.printed); n < f.written {
			lines = append(lines, fmt.Sprintf("%d:[%d,%d) of %s", f.id, n, f.written, f.path))
		}
	}
	if n := o.m.headersWritten - o.m.headersPrinted - o.headers; n > 0 && len(files) == len(o.m.files) {
		lines = append(lines, fmt.Sprint(n, " headers"))
	}
	return lines
}

// save records that the run ended in order, so that none of its lines may come again.
func (o *modelOutput) save() {
	for f, next := range o.next {
		f.printed = max(f.printed, next)
		f.saved = next
	}
	o.m.headersPrinted += o.headers
}

// killed records that the lines of the run may come again, but need not.
func (o *modelOutput) killed() {
	for f, next := range o.next {
		f.printed = max(f.printed, next)
	}
	o.m.headersPrinted += o.headers
	o.m.headersBeforeKills += o.headers
}
