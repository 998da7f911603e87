package mirror

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/topic"
)

// A group that consumes only the copy has dead letters that the source never had. A mirror keeps them, and does not
// warn that they were deleted from the source.
func TestOwnDeadLettersOfCopyAreKept(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 2, 0)
	mustCopy(t, from, to)
	own := openGroup(t, nil, to, "own")
	consume(t, own, 2, 1) // Record 1 becomes a dead letter.
	logged := copyLogged(t, from, to, Options{Erasures: true, Groups: true})
	require.Empty(t, logged)
	require.Equal(t, []uint64{1}, pending(t, own))
}

func TestLettersOfDeletedPartitionAreCopied(t *testing.T) {
	from, to := paths(t)
	createTopic(t, from, 2)
	add(t, topic.PartitionPath(from, 1), nil, 2, 0)
	consume(t, openGroup(t, nil, from, "g"), 2, 1)
	_, err := topic.Delete(from, topic.Deletion{Partitions: []int{1}, Force: true}, nil)
	require.NoError(t, err)
	require.Empty(t, copyLogged(t, from, to, Options{Erasures: true, Groups: true}))
	require.Contains(t, linesOf(t, filepath.Join(to, "dead", "g", "1")), `{"n":1}`)
}
