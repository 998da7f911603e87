package shell

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"
)

// inputSizes lie on both sides of the capacities of pipes.
var inputSizes = []int{0, 1, 4097, 16<<10 + 1, 64 << 10, 64<<10 + 1, 1 << 20, 1<<20 + 1, 16<<20 + 1}

func pattern(size int) []byte { return bytes.Repeat([]byte("0123456789\n"), size/11+1)[:size] }

// requireComplete checks that an input of each size is a pipe, and no longer depends on this process when its command starts.
func requireComplete(t *testing.T, check func()) {
	for _, size := range inputSizes {
		var warnings bytes.Buffer
		data := pattern(size)
		in, err := (&Runner{Stderr: &warnings}).openInput(func(err error) { t.Error(err) }, data[:size/2], data[size/2:])
		require.NoError(t, err)
		require.Empty(t, warnings.String(), size)
		if in.writeEnd != nil {
			require.NoError(t, ignoreClosed(in.writeEnd.Close()), "as a kill of this process would")
		}
		info, err := in.file.Stat()
		require.NoError(t, err)
		require.Equal(t, fs.ModeNamedPipe, info.Mode().Type(), size)
		check()
		clear(data)
		got, err := io.ReadAll(in.file)
		in.close()
		require.NoError(t, err)
		require.True(t, bytes.Equal(pattern(size), got), size)
	}
}

func ignoreClosed(err error) error {
	if errors.Is(err, fs.ErrClosed) {
		return nil
	}
	return err
}

func TestInputIsCompleteBeforeTheStart(t *testing.T) { requireComplete(t, func() {}) }
