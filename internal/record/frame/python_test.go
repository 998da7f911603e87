package frame

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
)

func readPython(t *testing.T, in string, size int) string {
	out, _, err := read(t, in, Options{Kind: Python, MayBeCut: true}, size)
	require.NoError(t, err)
	return out
}

// pythonSample returns random lines, and the same lines with null for each number that is not finite.
func pythonSample(t *testing.T, lines int) (in, want string) {
	random := testplan.Rand(t)
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	text := func() string {
		return `"` + pick("", `\"`, "é") + pick("NaN", ":NaN,", "[-Infinity]") + pick("", `\\`, `\\\"`) + `"`
	}
	var value func(depth int) string
	value = func(depth int) string {
		if depth == 0 || random.IntN(4) == 0 {
			return pick("", " ") + pick("@", "#", "%", "-1.5e+3", "true", "null", text()) + pick("", "\t")
		}
		a, b := value(depth-1), value(depth-1)
		return pick("["+a+","+b+"]", fmt.Sprintf(`{%s:%s, "b":%s}`, text(), a, b))
	}
	for range lines {
		in += value(3) + pick("\n", "\r\n")
	}
	want = strings.NewReplacer("@", "null", "#", "null", "%", "null").Replace(in)
	return strings.NewReplacer("@", "NaN", "#", "Infinity", "%", "-Infinity").Replace(in), want
}

func TestPythonProperty(t *testing.T) {
	in, want := pythonSample(t, 500)
	require.Equal(t, want, readPython(t, in, 3))

	// A cut completes no line.
	for cut := range 300 {
		got := readPython(t, in[:cut], 7)
		require.Equal(t, strings.Count(in[:cut], "\n"), strings.Count(got, "\n"))
		require.True(t, strings.HasPrefix(want, got[:strings.LastIndexByte(got, '\n')+1]))
	}
}

func TestPythonLongLine(t *testing.T) {
	testplan.SkipRace(t)
	const part = `"\",NaN,",-Infinity,`
	for shift := range len(part) {
		in := "[" + strings.Repeat(" ", window/2-shift) + part + `"` + strings.Repeat("x", window/2) + "\"]\n"
		require.True(t, strings.Replace(in, "-Infinity", "null", 1) == readPython(t, in, window), shift)
	}
}

func TestPythonKeepsText(t *testing.T) {
	const text = "loss: NaN\n[INFO] NaN\nNaN found\n[-NaN]\n[NaNs]\n{NaN:1}\n\n{\"torn\\\n"
	require.Equal(t, text+"[null]", readPython(t, text+"[NaN]", 1))
}

func TestPythonAgrees(t *testing.T) {
	testplan.From(t, testplan.CI)
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip(err)
	}
	rewrite := func(lines, constant string) string {
		cmd := exec.Command("python3", "-c", "import json, sys\nfor l in sys.stdin.buffer: print(json.dumps(json.loads(l, parse_constant="+constant+")))")
		cmd.Stdin = strings.NewReader(lines)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	in, _ := pythonSample(t, 500)
	require.Equal(t, rewrite(in, "lambda _: None"), readPython(t, rewrite(in, "float"), 64))
}

func FuzzPython(f *testing.F) {
	f.Add(`{"NaN":"\",NaN,","b":[-Infinity ,NaN]}`)
	f.Add(`["\\",":Infinity}",1e3]`)
	f.Add("0\n")
	f.Fuzz(func(t *testing.T, value string) {
		// Only a growing file is always read as lines. In another, an array of several lines yields its elements.
		readLines := func(in string, size int) string {
			out, _, err := read(t, in, Options{Kind: Python, MayBeCut: true, Growing: true}, size)
			require.NoError(t, err)
			return out
		}
		in := "[NaN," + value + ",Infinity]"
		got := readLines(in, 3)
		require.Equal(t, strings.Count(in, "\n"), strings.Count(got, "\n"))
		require.Equal(t, got, readLines(got, 5))
		if jsonl.CheckStrict([]byte(value), 0) == nil {
			require.Equal(t, "[null,"+value+",null]", got)
			require.Equal(t, got, readPython(t, in, 3))
		}
	})
}
