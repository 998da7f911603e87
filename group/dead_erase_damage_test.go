package group

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/deadletter"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

func TestEraseSkipsGroupsWithoutLetters(t *testing.T) {
	bubble(t, 2, Options{}, func(t *testing.T, mem *vfstest.Mem, g *Group) {
		m := join(t, g)
		kill(t, m, 0, 1)
		require.NoError(t, m.Close())
		for _, dir := range []string{"log/dead/absent", "log/dead/empty", "log/dead/empty/0"} {
			require.NoError(t, mem.Mkdir(dir, 0o755))
		}
		for _, execute := range []bool{false, true} {
			require.Equal(t, [2]uint64{1, 0}, eraseDead(t, mem, deadletter.Erasure{Source: erasure.NewList(records(0)), Execute: execute}))
		}
		left := listed(t, g)
		require.Len(t, left, 1)
		require.EqualValues(t, 1, left[0].Offset)
	})
}

// A mask counts from the start of the record, so it would hit other bytes in a dead letter of another form.
func TestEraseReadsPastMalformedLetters(t *testing.T) {
	const malformed = `{"offset":0,"record":{"n":0},"error":"x"}` + "\n" + `{"offset":0,"error": "x","record":{"n":0}}` + "\n"
	mem := vfstest.NewMem()
	fill(t, mem, "log", 1)
	require.NoError(t, mem.Mkdir("log/dead", 0o755))
	require.NoError(t, mem.Mkdir("log/dead/g", 0o755))
	p, err := partition.Open("log/dead/g/0", &partition.Options{FS: mem})
	require.NoError(t, err)
	_, err = p.ReadFrom(strings.NewReader(malformed + `{"offset":0,"error":"x","record":{"n":0}}` + "\n"))
	require.NoError(t, errors.Join(err, p.Close()))

	source := erasure.NewList(erasure.Entry{Masks: []erasure.Mask{{Offset: 0, Start: 2, End: 3}}})
	count, err := deadletter.Erase(t.Context(), store.Local(mem, "log"), deadletter.Erasure{Source: source, Execute: true})
	require.ErrorContains(t, err, "dead letter 0: its members are not in the form")
	require.Equal(t, deadletter.Count{Masked: 1}, count)
	stored, err := vfs.ReadFile(mem, "log/dead/g/0/00000000000000000000.jsonl", 1<<20)
	require.NoError(t, err)
	require.Equal(t, malformed+`{"offset":0,"error":"*","record":{"*":0}}`+"\n", string(stored))
}
