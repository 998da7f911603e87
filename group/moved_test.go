package group

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
)

// The group has consumed the lines a, b and c of a log that has changed since.
func TestAdviceAfterLinesHaveMoved(t *testing.T) {
	for lines, want := range map[string]string{
		"b c d":     "run 'jlq group reset log g 2'",
		"b c":       "run 'jlq group reset log g 2'",
		"a x b c d": "run 'jlq group reset log g 4'",
		"a b d":     "offsets may have moved",
		"b c d c":   "offsets may have moved",
	} {
		synctest.Test(t, func(t *testing.T) {
			mem := vfstest.NewMem()
			fillLines(t, mem, strings.Fields(lines)...)
			g := open(t, mem, "log", Options{})
			require.NoError(t, join(t, g).Close())
			change(t, g, func(e *offsets.Entry) { e.Next, e.Check = 3, position.Check([]byte("c")) })
			_, _, err := taken(t, g)
			require.ErrorIs(t, err, ErrLogTruncated)
			require.ErrorContains(t, err, want, lines)
		})
	}
}
