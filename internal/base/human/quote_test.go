package human

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShellQuote(t *testing.T) {
	for word, want := range map[string]string{
		"logs/app.log": "logs/app.log", "": "''", "t.$date": "'t.$date'", "a b": "'a b'",
		"it's": `'it'\''s'`, "~x": "'~x'", "a*": "'a*'",
	} {
		require.Equal(t, want, ShellQuote(word))
	}
}
