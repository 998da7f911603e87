package fieldstats

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestKeyWithBackslash: keys are unescaped exactly once, in Add and not in Merge.
func TestKeyWithBackslash(t *testing.T) {
	part, merged := New(MaxPaths), New(MaxPaths)
	part.Add([]byte(`{"C:\\temp":1}`))
	part.Add([]byte(`{"C:\temp":1}`))
	merged.Merge(part)
	for _, p := range []*Profile{part, merged} {
		var paths []string
		for _, f := range p.Fields() {
			paths = append(paths, f.Path)
		}
		require.Equal(t, []string{`.`, `."C:\\temp"`, `."C:\temp"`}, paths)
	}
}
