package browse

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCommand(t *testing.T) {
	s := &selection{words: []string{"-x", "$(a b)"}, expr: `.name == "O'Neil"`}
	require.Equal(t,
		`jlq cat --order time --where '.name == "O'\''Neil"' ./-a $'b\033\047\012' | jlq grep -iFe -x | jlq grep -iFe '$(a b)'`,
		s.command(&Config{Logs: []string{"-a", "b\x1b'\n"}, Flags: []string{"--order", "time"}}, "").text(math.MaxInt))
	require.Equal(t, "echo a \\\n'b c d e '\\\n'f g' | wc", pipeline{{"echo", "a", "b c d e f g"}, {"wc"}}.text(12))
}
