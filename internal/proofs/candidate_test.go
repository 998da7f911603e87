package proofs

import (
	"bufio"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/sumdb/tlog"
)

func TestLongLineIsHashedButNotKept(t *testing.T) {
	lines := []string{strings.Repeat("x", 4*maxKeptBytes), "", "last"}
	r := bufio.NewReader(strings.NewReader(strings.Join(lines, "\n")))
	for _, line := range lines {
		c, err := readCandidate(r)
		require.NoError(t, err)
		require.Equal(t, tlog.RecordHash([]byte(line)), c.hash)
		require.Equal(t, line != "last", c.ended)
		require.Equal(t, min(len(line), maxKeptBytes), len(c.start))
	}
	c, err := readCandidate(r)
	require.NoError(t, err)
	require.Zero(t, c.size)
}
