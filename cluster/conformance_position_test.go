package cluster_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

func resumeAt(t *testing.T, path string, saved position.Position) position.Result {
	t.Helper()
	log, err := reader.Open(path, nil)
	require.NoError(t, err)
	defer log.Close()
	r, err := private.Of(log).Resume(deadline(t), saved)
	require.NoError(t, err)
	return r
}

func testPositionTrim(t *testing.T, host newHost) {
	p := open(t, host(), nil)
	fill(t, p, 0, 5)
	middle := resumeAt(t, host(), position.Position{Offset: 3}).At()
	end := resumeAt(t, host(), position.Position{Offset: 5}).At()
	require.True(t, end.Log.Valid() && !end.Log.Provisional(), end)
	require.Equal(t, position.Same, resumeAt(t, host(), middle).Verdict)

	require.NoError(t, p.Trim(5))
	fill(t, p, 5, 7)
	require.Equal(t, position.Trimmed, resumeAt(t, host(), middle).Verdict)
	require.Equal(t, position.Same, resumeAt(t, host(), end).Verdict)
}

func testPositionRecreated(t *testing.T, host newHost) {
	p := open(t, host(), nil)
	fill(t, p, 0, 5)
	require.NoError(t, p.Close())
	saved := resumeAt(t, host(), position.Position{Offset: 3}).At()
	mustDelete(t, host(), topic.Deletion{Log: true, Force: true})
	fill(t, open(t, host(), nil), 0, 5) // the same records
	require.Equal(t, position.Replaced, resumeAt(t, host(), saved).Verdict)
}
