package human

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNearest(t *testing.T) {
	names := []string{"orders", "billing", "os"}
	require.Equal(t, "orders", Nearest("orderz", names))
	require.Equal(t, "billing", Nearest("bilng", names))
	require.Empty(t, Nearest("orders!!!!", names))
	require.Equal(t, "orders", Nearest("odrers", names))
	require.Empty(t, Nearest("others", names))
	require.Empty(t, Nearest("x", names))
	require.Empty(t, Nearest("", names))
	require.Equal(t, "; did you mean os?", DidYouMean("os"))
}

func TestLongNameHasNoNearest(t *testing.T) {
	name := strings.Repeat("k", MaxSpelled)
	require.Equal(t, name, Nearest(name[1:], []string{name}))
	require.Empty(t, Nearest(name+"k", []string{name}))
}
