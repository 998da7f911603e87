package ingest

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAppendWholeStoresAllOrNothing(t *testing.T) {
	for _, a := range []*Appender{toPartition(t), toTopic(t)} {
		stored := readBack(a)
		for text, line := range map[string]int{"1\n2\nx\n{": 3, "1\n\n2": 2, "1\n" + strings.Repeat("1", 101): 2} {
			invalid, ok := errors.AsType[*InvalidError](a.AppendWhole("in", []byte(text)))
			require.True(t, ok, text)
			require.Equal(t, line, invalid.Line)
		}
		require.NoError(t, a.AppendWhole("in", []byte("\ufeff1\r\n2\n3\n \n\n")))
		require.Equal(t, []string{"1\r", "2", "3"}, *stored)
		require.EqualValues(t, 3, a.Result.Stored)
	}
}
