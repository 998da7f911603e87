package jsonl

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/internal/dev/testplan"
)

// chunkBytes is the longest step of the vector scanner.
const chunkBytes = 2 * windowBytes

// checkVector compares the vector scanner with the portable ones. It must accept exactly the
// valid objects and arrays within its limits, and list the same members.
func checkVector(t require.TestingT, rec []byte) {
	var s Structure
	want := checkPortable(rec)
	require.Equal(t, want, s.Check(rec), "%q", rec)
	require.Equal(t, !bytes.Contains(rec, []byte(`\`)), s.Plain(rec), "%q", rec)
	for _, rest := range []string{"", "\n", "\n\"}]}\n{\"é\":\"\\n and the rest of a window\"}\n"} {
		checkScanLine(t, append(slices.Clip(rec), rest...))
	}
	if want != nil {
		return
	}
	value, _ := soleValue(rec)
	withinLimits := depthOf(rec) <= 63
	require.Equal(t, hasVector && withinLimits && value[0]|0x20 == '{', s.found.parsed, "%q", rec)

	require.Equal(t, Detect(rec), s.Detect(rec), "%q", rec)

	var members, listed []string
	Members(value, func(key, value []byte) { members = append(members, string(key), string(value)) })
	for i := range s.Len() {
		start, end := s.Value(rec, i)
		listed = append(listed, string(s.Key(rec, i)), string(rec[start:end]))
	}
	if !s.found.parsed || len(members) > 2*len(s.members) {
		members = nil
	}
	require.Equal(t, members, listed, "%q", rec)
}

// checkScanLine compares ScanLine with a scan of the first line alone.
func checkScanLine(t require.TestingT, block []byte) {
	line, _, _ := bytes.Cut(block, []byte("\n"))
	var want, got Structure
	want.Scan(line)
	got.Scan([]byte(`{"stale":1}`))
	same := got.ScanLine(block) == len(line) && got.found.valid(line) == want.found.valid(line) &&
		got.Plain(line) == want.Plain(line) && slices.Equal(got.members[:got.Len()], want.members[:want.Len()])
	require.True(t, same, "%q", block)
}

func depthOf(rec []byte) (deepest int) {
	var b Brackets
	for _, c := range rec {
		b.Step(c)
		deepest = max(deepest, b.depth)
	}
	return deepest
}

// surround returns records in which text begins at the given position: by itself, and as a value.
func surround(text []byte, position int) [][]byte {
	return [][]byte{
		fmt.Appendf(nil, "%*s%s", position, "", text),
		fmt.Appendf(nil, `{"a":"%s","b":%s}`, strings.Repeat("x", position-len(`{"a":"","b":`)), text),
		fmt.Appendf(nil, `[%*s%s,"%64s"]`, position-1, "", text, ""),
	}
}

// checkAtBoundaries moves each of the first bytes of text to the end of a chunk.
func checkAtBoundaries(t require.TestingT, text []byte) {
	checkVector(t, text)
	for i := range min(len(text), 24) + 1 {
		for _, rec := range surround(text, 2*chunkBytes-i) {
			checkVector(t, rec)
		}
	}
}

func TestVectorCases(t *testing.T) {
	cases := []string{
		`{"a" "b":1}`, `["a"  "b"]`, `["a"1]`, `[1"a"]`, `[1 2]`, `[\"a"]`, `[1]]`, `[[1]`, `[1}`, `{"a":1]`, `{"a":{}"b":1}`, `[{}1]`, `[1{}]`,
		`["a"[]]`, `[,]`, `[1,]`, `{,}`, `{"a":1,}`, `{"a"}`, `{"a":}`, `{:1}`, `["a":1]`, `{"a":1:2}`, `[],`, `{} {}`, `[tru]`, `[fals]`, `[falsy]`,
		`[nulll]`, `[-]`, `[-0]`, `[01]`, `[1.]`, `[1.e1]`, `[1e]`, `[1e+]`, `[1E-07 ]`, `[0e0]`, "[\x1a]", "[1\x0c2]", "[\"\t\"]", "[\t1\r]",
		`["\u12"]`, `["\u123g"]`, `["\uAfF0"]`, `["\x"]`, `["\`, `["\u123`, `{ "a" : "b" , "c" : [ ] }`,
		`{"level":30,"log":{"level":"warn"},"\u006dsg":"m"}`, nested(62), nested(63), nested(64),
	}
	for n := range 6 {
		cases = append(cases, `["`+strings.Repeat(`\`, n)+`"]`, `["`+strings.Repeat(`\`, 64+n)+`n"]`, `["a"`+strings.Repeat(" ", 60+n)+`]`,
			`{`+strings.Repeat(`"k":1,`, 61+n)+`"last":2}`)
	}
	for _, text := range append(cases, accepted...) {
		if len(text) < 1000 {
			checkAtBoundaries(t, []byte(text))
		}
	}
	checkVector(t, fmt.Appendf(nil, `{"a":"%s","b":1}`, strings.Repeat("x", 5<<20)))
}

// Every byte value is tried at every kind of position in the grammar.
func TestVectorEveryByte(t *testing.T) {
	rec := []byte(`{"key":"a\n\u00e9é\t" , "n":[-10.5e+3,0,true,false,null,{},[],"s"],"o":{"p":"q","r":1},"z":2} `)
	for i, old := range rec {
		for c := range 256 {
			rec[i] = byte(c)
			if _, reason := scan(rec, false); reason == "" {
				checkVector(t, rec)
			} else {
				require.Error(t, CheckStrict(rec, 0), "%q", rec)
			}
		}
		rec[i] = old
	}
}

// Windows start within strings, so this moves escapes and quotes through every position of one.
func TestVectorStrings(t *testing.T) {
	random := testplan.Rand(t)
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	text := func() (s string) {
		for range random.IntN(6) {
			s += strings.Repeat("n", random.IntN(1<<random.IntN(8))) + pick(``, `\"`, `\\`, `\n`, `\/`, `\r`, `\u00e9`, `é`, `}`)
			if random.IntN(40) == 0 {
				s += pick(`"`, `\`, `\x`, `\u0`, "\t", "\n", "\xff")
			}
		}
		return pick("", "", " ", "\t\r") + `"` + s + `"` + pick("", "", "", " \t")
	}
	for range testplan.Count(10_000, 50_000, 500_000) {
		checkVector(t, fmt.Appendf(nil, pick(`{%s:%s,%s:1}`, `[{%s:%s},%s]`, `{%s:[%s,%s]}`), text(), text(), text()))
	}
}

func TestVectorProperty(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := []byte(strings.ReplaceAll(jsonText(3).Draw(t, "text"), "\n", ""))
		position := rapid.IntRange(16, 2*chunkBytes).Draw(t, "position")
		for range 4 {
			for _, rec := range surround(text, position) {
				checkVector(t, rec)
			}
			text = edit(t, text)
		}
	})
}

func FuzzVector(f *testing.F) {
	seeds(f)
	f.Fuzz(func(t *testing.T, text []byte) {
		checkVector(t, text)
		for _, rec := range surround(text, chunkBytes-len(text)%32) {
			checkVector(t, rec)
		}
	})
}
