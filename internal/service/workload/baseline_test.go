package workload

import (
	"io/fs"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func TestBaselinesVisitEveryLine(t *testing.T) {
	lines := []string{"a", "", strings.Repeat("longer than the buffer", 5000), "bc", "d"}
	var want Tally
	for _, line := range lines {
		want.Add([]byte(line))
	}
	for _, baseline := range []Baseline{SplitLines, ScanLines} {
		for _, end := range []string{"", "\n"} {
			got, err := baseline(iotest.DataErrReader(strings.NewReader(strings.Join(lines, "\n")+end)), make([]byte, 4))
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
		_, err := baseline(iotest.ErrReader(fs.ErrClosed), make([]byte, 4))
		require.ErrorIs(t, err, fs.ErrClosed)
	}
}
