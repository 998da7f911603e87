package filter

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/record/jsonl"
)

func TestSource(t *testing.T) {
	const line = `{"host":"web-1","n":5}`
	for expr, want := range map[string]bool{
		`source() == "web-1"`:                       true,
		`"db" == source( )`:                         false,
		`source() in ["a", "web-1"] && .n == 5`:     true,
		`source() =~ "^db" || source() == .host`:    true,
		`startswith(source(), "web") && .n > 5`:     false,
		`exists(source()) && !(source() < "web-1")`: true,
	} {
		f, err := Compile(expr)
		require.NoError(t, err)
		w := f.Watch(false, func(warning error) { t.Errorf("%s: %v", expr, warning) })
		got, err := w.From(jsonl.Origin{Name: "web-1"}).Match([]byte(line), false, nil)
		require.NoError(t, err)
		require.Equal(t, want, got, expr)
		w.Finish(true)
	}

	// The name is not in the record, so it must not rule out a line or a block.
	f, err := Compile(`source() == "elsewhere"`)
	require.NoError(t, err)
	require.Nil(t, f.Words())
	require.True(t, f.May([]byte(line)))

	_, err = Compile(`source(.a) == "x"`)
	require.ErrorContains(t, err, "source() takes no argument")
}
