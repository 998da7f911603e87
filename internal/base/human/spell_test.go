package human

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDistance(t *testing.T) {
	for word, want := range map[string]int{"level": 0, "": 5, "levl": 1, "lever": 1, "levle": 2, "a level": 2} {
		require.Equal(t, want, Distance("level", word), word)
		require.Equal(t, want, Distance(word, "level"), word)
	}
}
