package human

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExcerpt(t *testing.T) {
	full := strings.Repeat("é", 60)
	for text, want := range map[string]string{
		"":                     "",
		`{"a":"b\n"}`:          `{"a":"b\n"}`,
		"\x1b[2J\n\u009b\xff.": `\x1b[2J\n\u009b\xff.`,
		full:                   full,
		full + "x":             full + "…",
	} {
		require.Equal(t, want, Excerpt([]byte(text)))
		require.True(t, Printable(want))
	}
}
