package partition

import (
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
)

func TestTrimKeepsOverlappingSegment(t *testing.T) {
	log, policy := tens(0, 0, 0, 0, 0), TrimPolicy{Before: 30, Force: true}
	log.segs[1].indexed = 10
	require.Equal(t, "xxx-", shape(decide(log, policy, nil, true)))
	log.segs[1].indexed = 11
	plan := decide(log, policy, nil, true)
	require.Equal(t, "x---", shape(plan))
	require.Contains(t, plan.Segments[1].Reason, "overlaps the next segment")
}

// Without the key and a readable history, only a deliberate, unsigned trim drops records of an audit log.
func TestTrimWithoutKeyOrHistory(t *testing.T) {
	l := newSignedLog(t)
	l.fill(Options{SigningKey: l.key, SegmentRecords: 2}, 5)
	p := l.open(Options{})
	l.write(filename.History, " "+l.read(filename.History))
	for want, policy := range map[error]TrimPolicy{
		ErrNoKey:         {Before: 2, Sign: true},
		ErrAuditMismatch: {Retention: Retention{MaxRecords: 1}, routine: true},
	} {
		_, err := p.ApplyTrim(policy)
		require.ErrorIs(t, err, want)
		require.Len(t, read(t, p, 0), 5)
	}
	plan, err := p.ApplyTrim(TrimPolicy{Before: 2})
	require.NoError(t, err)
	require.True(t, plan.Unauthorized)
	require.Equal(t, []uint64{2, 4}, bases(t, l.fs, signedDir))
	require.NoError(t, p.Close())
}
