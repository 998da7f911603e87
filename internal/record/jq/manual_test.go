package jq

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// TestManualExamples runs the examples in the manual page of the installed jq: on their own
// inputs, and as parts of programs that read or edit one member of a record.
func TestManualExamples(t *testing.T) {
	testplan.From(t, testplan.CI)
	compressed, err := os.ReadFile("/usr/share/man/man1/jq.1.gz")
	if os.IsNotExist(err) {
		t.Skip("jq's manual page is not installed")
	}
	require.NoError(t, err)
	reader, err := gzip.NewReader(bytes.NewReader(compressed))
	require.NoError(t, err)
	roff, err := io.ReadAll(reader)
	require.NoError(t, err)
	page := strings.NewReplacer(`\.`, ".", `\-`, "-", `\e`, `\`, `\'`, "'").Replace(string(roff))

	compared := 0
	for _, example := range regexp.MustCompile(`(?m)^jq '(.+)'\n +(.+)\n=>`).FindAllStringSubmatch(page, -1) {
		text, input := example[1], example[2]
		p, err := Compile(text, DefaultMemory)
		if err != nil || strings.Contains(text, "repeat(") {
			continue // it needs the environment or a function that gojq lacks, or has no end
		}
		compared++
		agree(t, p.Runner(), input)
		for _, layout := range []string{`.v | %s`, `.v |= (%s)`, `. + {r: [.v | %s]} | del(.v)`} {
			agree(t, compile(t, fmt.Sprintf(layout, text)).Runner(), `{"z":1.0,"v":`+input+`,"a":"\u0041"}`)
		}
	}
	require.Greater(t, compared, 180)
}
