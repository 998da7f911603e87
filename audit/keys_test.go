package audit

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/merkle"
)

func memoryKey(t testing.TB) *SigningKey {
	key, err := generateKey(vfstest.NewMem(), "example.com/test", "k")
	require.NoError(t, err)
	return key
}

func TestGenerateKeyIsDurable(t *testing.T) {
	mem := vfstest.NewMem()
	key, err := generateKey(mem, "shop", "k")
	require.NoError(t, err)
	mem = mem.Crash(vfstest.CrashConfig{Data: vfstest.DataLost, Names: vfstest.NamesLost})
	secret, err := vfs.ReadFile(mem, "k", maxKeyBytes)
	require.NoError(t, err)
	parsed, err := merkle.ParseKey(string(secret))
	require.NoError(t, err)
	require.Equal(t, key.Public().String(), parsed.Public().String())
	public, err := vfs.ReadFile(mem, "k.pub", maxKeyBytes)
	require.NoError(t, err)
	require.Equal(t, key.Public().String()+"\n", string(public))
	info, err := mem.Stat("k")
	require.NoError(t, err)
	require.EqualValues(t, 0o600, info.Mode.Perm())
}

func TestFailedGenerateKeyLeavesNoFiles(t *testing.T) {
	for n := 1; ; n++ {
		mem := vfstest.NewMem()
		fsys := vfstest.NewFault(mem, func(op vfstest.Op) error {
			if op.N == n {
				return syscall.EIO
			}
			return nil
		})
		if _, err := generateKey(fsys, "shop", "k"); err == nil {
			require.Len(t, fsys.Ops(), n-1)
			return
		}
		names, err := mem.List(".")
		require.NoError(t, err)
		require.Empty(t, names)
	}
}
