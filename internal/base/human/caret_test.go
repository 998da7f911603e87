package human

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCaret(t *testing.T) {
	require.Equal(t, "  é x\n    ^", Caret("  ", "é\tx", 3))

	side := strings.Repeat("€", 1000)
	shown := strings.Repeat("€", 66)
	require.Equal(t, "…"+shown+"x"+shown+"…\n"+strings.Repeat(" ", 67)+"^", Caret("", side+"x"+side, len(side)))
}
