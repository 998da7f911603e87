package browse

import (
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/filter"
)

// checkSelection checks that the text of a selection gives that selection again.
func checkSelection(t *testing.T, text string) {
	known := []string{`."!x"`, `."x x"`, `."x.x"`, ".x.x"}
	s, err := parseSelection(text, known)
	if e, ok := errors.AsType[*filter.Error](err); ok {
		require.Less(t, e.Position, len(text))
		return
	}
	require.NoError(t, err)
	require.True(t, strings.HasSuffix(text, s.expr))
	again, err := parseSelection(s.text(), known)
	require.NoError(t, err)
	require.Equal(t, s, again, "%q", text)
	for _, p := range s.pairs {
		_, err := filter.CompileAt(p.condition(), time.Time{})
		require.NoError(t, err, "%q", text)
	}
}

func TestSelectionRoundTrip(t *testing.T) {
	random, parts := testplan.Rand(t), []string{" ", " ", `"`, `\`, "&&", "==", ".a", "level()", "é", "!", "x", "x=", "x.", "[", "]", "1"}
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
	f.Add(`x x="a b" x.x=[1, 2] !x=null`)
	f.Add("x x=\x80")
	f.Fuzz(checkSelection)
}

func TestCommand(t *testing.T) {
	s, err := parseSelection(`-x "$(a b)" && .name == "O'Neil"`, nil)
	require.NoError(t, err)
	require.Equal(t,
		`jlq cat --order time --where '.name == "O'\''Neil"' ./-a $'b\033\047\012' | jlq grep --decoded -iFe -x | jlq grep --decoded -iFe '$(a b)'`,
		s.command(&Config{Logs: []string{"-a", "b\x1b'\n"}, Flags: []string{"--order", "time"}}, "").text(math.MaxInt))
	require.Equal(t, "echo a \\\n'b c d e '\\\n'f g' | wc", pipeline{{"echo", "a", "b c d e f g"}, {"wc"}}.text(12))
}
