package complete

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestArgKinds(t *testing.T) {
	for use, want := range map[string][]string{
		"get LOG OFFSET…": {"LOG", "OFFSET…"}, "version": nil, "consume LOG -g GROUP": {"LOG"},
		"redrive LOG -g GROUP {NAME… | --all}": {"LOG", "NAME…"},
		"reset LOG GROUP {OFFSET | --by N}":    {"LOG", "GROUP", "OFFSET"},
	} {
		require.Equal(t, want, argKinds(use), use)
	}
}
