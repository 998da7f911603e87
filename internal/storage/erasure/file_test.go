package erasure

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// loadText loads a file with the given content, which must give no list.
func loadText(t *testing.T, text string) error {
	t.Helper()
	mem := vfstest.NewMem()
	require.NoError(t, vfs.ReplaceFile(mem, filename.Erasures, []byte(text), 0o600))
	list, err := Load(store.Local(mem, "."))
	require.Nil(t, list, text)
	return err
}

func TestInvalidEntryErasesNothing(t *testing.T) {
	for entry, want := range map[string]string{
		`"masks":[[2,0,1],[1,0,1]]`:           "out of order",
		`"masks":[[1,0,3],[1,2,4]]`:           "out of order",
		`"masks":[[1,2,2]]`:                   "empty",
		`"masks":[[9223372036854775808,0,1]]`: "out of order",
		`"masks":[[1,2]]`:                     "not an array of 3 numbers",
		`"records":[[1,2,3]]`:                 "not an array of 2 numbers",
		`"records":[[-1,2]]`:                  "invalid syntax",
		`"records":[[0,9223372036854775809]]`: "exceeds the maximum offset",
	} {
		err := loadText(t, `{"format":1,"erasures":[{`+entry+`}]}`)
		require.ErrorAs(t, err, new(*segment.CorruptError), entry)
		require.ErrorContains(t, err, want, entry)
	}
}

// A repair replaces a damaged list, so a list of a later version must not count as one.
func TestNewerListIsNotDamage(t *testing.T) {
	err := loadText(t, `{"format":2,"erasures":[{"records":[[0,1]]}]}`)
	require.ErrorIs(t, err, segment.ErrNewerFormat)
	require.False(t, errors.As(err, new(*segment.CorruptError)))
}
