package query_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/query"
)

func TestLateEnvelopeWarning(t *testing.T) {
	const (
		text  = `{"__REALTIME_TIMESTAMP":"1772438400000000","PRIORITY":"6","MESSAGE":"up"}` + "\n"
		inner = `{"__REALTIME_TIMESTAMP":"1772438400000000","PRIORITY":"6","MESSAGE":"{\"level\":\"error\"}"}` + "\n"
	)
	filter, err := query.CompileFilter(`level() >= "error"`, time.Time{})
	require.NoError(t, err)
	padding := strings.Repeat(text, 5000) // more than a block
	for middle, want := range map[string]int{"": 0, inner + inner: 1} {
		path := filepath.Join(t.TempDir(), "journal.jsonl")
		require.NoError(t, os.WriteFile(path, []byte(padding+middle+padding), 0o600))
		for _, q := range []query.Query{{}, {Reverse: true}, {Take: query.Last(1)}} {
			file, err := query.Open(path, nil)
			require.NoError(t, err)
			defer file.Close()
			pipe, err := query.FromReader("pipe", strings.NewReader(padding+middle+padding), nil)
			require.NoError(t, err)
			for _, source := range []*query.Source{file, pipe} {
				warnings := 0
				q.Filter, q.Notify = filter, func(e query.Event) {
					if e.Kind == query.Warning && strings.Contains(e.Err.Error(), "--input journald") {
						warnings++
					}
				}
				_, err := source.Run(t.Context(), &q, func(*query.Record) error { return nil })
				require.NoError(t, err)
				require.Equal(t, want, warnings)
			}
		}
	}
}
