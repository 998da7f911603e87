package browse

import (
	"errors"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/filter"
)

// checkSelection checks that the text of a selection gives that selection again.
func checkSelection(t *testing.T, text string) {
	s, err := parseSelection(text)
	if e, ok := errors.AsType[*filter.Error](err); ok {
		require.Less(t, e.Position, len(text))
		return
	}
	require.NoError(t, err)
	require.True(t, strings.HasSuffix(text, s.expr))
	again, err := parseSelection(s.text())
	require.NoError(t, err)
	require.Equal(t, s, again, "%q", text)
}

func TestSelectionRoundTrip(t *testing.T) {
	random, parts := testplan.Rand(t), []string{" ", " ", `"`, `\`, "&&", "==", ".a", "level()", "é", "!", "x"}
	for range 2000 {
		var text string
		for range random.IntN(10) {
			text += parts[random.IntN(len(parts))]
		}
		checkSelection(t, text)
	}
}

func FuzzSelection(f *testing.F) {
	f.Add(`timeout "no route" ".env" && .a == 1`)
	f.Fuzz(checkSelection)
}

func TestCommand(t *testing.T) {
	s, err := parseSelection(`-x "$(a b)" && .name == "O'Neil"`)
	require.NoError(t, err)
	require.Equal(t,
		`jlq cat --order time --where '.name == "O'\''Neil"' ./-a $'b\033\047\012' | jlq grep --decoded -iFe -x | jlq grep --decoded -iFe '$(a b)'`,
		s.command(&Config{Logs: []string{"-a", "b\x1b'\n"}, Flags: []string{"--order", "time"}}, "").text(math.MaxInt))
	require.Equal(t, "echo a \\\n'b c d e '\\\n'f g' | wc", pipeline{{"echo", "a", "b c d e f g"}, {"wc"}}.text(12))
}
