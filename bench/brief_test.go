package bench

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// BenchmarkBrief summarizes a transcript of 20 records of 5 MB. Each ratio compares the format brief with --fields on the
// same file and with the same selection.
func BenchmarkBrief(b *testing.B) {
	f := newFixtures(b)
	jlq := f.jlq(b)
	for _, shape := range []struct {
		name  string
		parts int
	}{{"one-text", 1}, {"many-parts", 16_000}} {
		file := f.get(b, "transcript-"+shape.name+".jsonl", func(path string) { writeTranscript(b, path, shape.parts) })
		for _, command := range [][]string{{"cat"}, {"grep", "gasket"}} {
			b.Run(shape.name+"/"+command[0], func(b *testing.B) {
				run := slices.Clip(slices.Concat([]string{jlq}, command, []string{file}))
				compareCommands(b, append(run, "--format", "brief"), "fields", append(run, "--fields", "time,turn.role"))
			})
		}
	}
}

// BenchmarkBriefOfShapes summarizes every record of each shape, against the format log, which also reads every value.
func BenchmarkBriefOfShapes(b *testing.B) {
	f := newFixtures(b)
	for _, s := range shapes {
		d := newDataset(f, s, *queryRecords)
		b.Run(s.name, func(b *testing.B) {
			cat := slices.Clip([]string{d.jlq(b), "cat", d.file(b), "--format"})
			compareCommands(b, append(cat, "brief"), "log", append(cat, "log"))
		})
	}
}

// writeTranscript writes records whose text is divided among that many parts. The text has quotes and line breaks, as
// source code does. The word "gasket" occurs once in each record, in its middle.
func writeTranscript(tb testing.TB, path string, parts int) {
	const records, recordBytes = 20, 5_000_000
	const line = "\tif pump.state == \"idle\" { valve.close() } // the pump hums along\n"
	type part struct {
		Type string `json:"type"`
		Text string `json:"text"`
	}
	const partOverhead, escapes = len(`{"type":"prose","text":""},`), 4
	half := strings.Repeat(line, max(1, (recordBytes/parts-partOverhead)/(len(line)+escapes)/2))
	content := make([]part, parts)
	for i := range content {
		content[i] = part{"prose", half + half}
	}
	content[parts/2].Text = half + "a cracked gasket " + half
	encoded, err := json.Marshal(content)
	require.NoError(tb, err)

	file, err := os.Create(path)
	require.NoError(tb, err)
	w := bufio.NewWriter(file)
	for i := range records {
		// w keeps the first error, and Flush returns it.
		fmt.Fprintf(w, `{"id":"%032x","time":"2026-03-04T05:06:%02dZ","turn":{"role":"tool","content":%s}}`+"\n", i, i, encoded)
	}
	require.NoError(tb, w.Flush())
	require.NoError(tb, file.Close())
}
