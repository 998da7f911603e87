package render

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/query"
)

func TestHighlight(t *testing.T) {
	patterns, err := query.CompileGrep([]string{"a.?b$", "x"}, nil)
	require.NoError(t, err)
	var p Printer
	p.Highlight(patterns)
	codes := strings.NewReplacer("<", colorOff+matchColor, ">", colorOff, "G", "\x1b[32m", "B", "\x1b[34m", "E", "\x1b")
	for text, want := range map[string]string{
		"none\n":      "none\n",
		"ab\nab\n":    "<ab>\n<ab>\n",
		"G1x2x3":      "G1<x>G2<x>G3",
		"G-aBb":       "G-<ab>B",
		"aEb":         "<aEb>",
		`a\u001b[1mb`: `<a\u001b[1mb>`,
	} {
		got := appendHighlighted(nil, []byte(codes.Replace(text)), p.highlight)
		require.Equal(t, codes.Replace(want), string(got), text)
	}
}
