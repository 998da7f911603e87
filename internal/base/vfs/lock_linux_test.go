package vfs

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// A writer of 0.11.0 takes only the flock, and may be appending. Another writer's attempt to lock must not hide that.
func TestBareFlockIsClaimed(t *testing.T) {
	dir := t.TempDir()
	f, err := os.Open(dir)
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, unix.Flock(int(f.Fd()), unix.LOCK_EX))
	info, err := OS.Stat(dir)
	require.NoError(t, err)
	if lockHolder(info) == 0 {
		t.Skip("/proc/locks does not identify the files of this file system")
	}
	contender, err := osFS{}.wd.openExisting(dir, os.O_RDONLY)
	require.NoError(t, err)
	defer contender.Close()
	require.ErrorIs(t, showUnclaimed(contender.(*osFile)), unix.EWOULDBLOCK)
	claimed, err := OS.Claimed(dir)
	require.NoError(t, err)
	require.True(t, claimed)
}

func TestFlockHolder(t *testing.T) {
	const table = `1: POSIX  ADVISORY  WRITE 11 08:02:131074 0 EOF
2: FLOCK  ADVISORY  WRITE 22 08:01:131074 0 EOF
3: FLOCK  ADVISORY  WRITE 33 08:02:131074 0 EOF
3: -> FLOCK  ADVISORY  WRITE 44 08:02:99 0 EOF
4: FLOCK  ADVISORY  WRITE 0 08:02:7 0 EOF
5: FLOCK  ADVISORY  WRITE 55 fd:1a:7 0 EOF
6: OFDLCK ADVISORY  WRITE -1 08:02:8 0 EOF
7: FLOCK  ADVISORY  READ 66 08:02:9 0 EOF
8: FLOCK
`
	tests := []struct {
		major, minor uint32
		ino          uint64
		want         int
	}{
		{8, 2, 131074, 33},
		{8, 1, 131074, 22},
		{8, 3, 131074, 0}, // the same number on another device
		{8, 2, 99, 0},     // waits only
		{8, 2, 7, 0},      // outside of this process's view
		{8, 2, 8, 0},
		{8, 2, 9, 66}, // shared
		{0xfd, 0x1a, 7, 55},
		{8, 2, 13107, 0},
	}
	for _, tt := range tests {
		info := Info{Dev: unix.Mkdev(tt.major, tt.minor), Ino: tt.ino}
		pid, exclusive := flockHolder([]byte(table), info)
		require.Equal(t, tt.want, pid, "%+v", tt)
		require.Equal(t, pid != 0 && pid != 66, exclusive, "%+v", tt)
	}
}

func FuzzFlockHolder(f *testing.F) {
	f.Add([]byte("1: FLOCK  ADVISORY  WRITE 4711 08:02:131074 0 EOF\n"))
	f.Fuzz(func(t *testing.T, table []byte) {
		pid, _ := flockHolder(table, Info{Dev: unix.Mkdev(8, 2), Ino: 131074})
		require.GreaterOrEqual(t, pid, 0)
	})
}

func TestNetworkKinds(t *testing.T) {
	require.Equal(t, "nfs", networkKinds[0x6969])
	require.Equal(t, "cifs", networkKinds[0xff534d42])
	require.Equal(t, "9p", networkKinds[0x01021997])
	require.Empty(t, networkKinds[unix.EXT4_SUPER_MAGIC])
	require.Empty(t, networkKinds[unix.FUSE_SUPER_MAGIC])
}
