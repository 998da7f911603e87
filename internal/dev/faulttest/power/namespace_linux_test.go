package power

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// privateEnv names the variable that is set once the test binary has its own mount namespace.
const privateEnv = "JLQ_POWER_PRIVATE"

// makeMountsPrivate executes the test binary again in a new mount namespace. It returns nil if the
// process already has one, or has no right to mount anything.
//
// Any program that creates a mount namespace gets a copy of the mounts that it sees. Such a copy keeps
// a volume alive after its power is cut, and the next mount then returns the same dead file system.
func makeMountsPrivate() error {
	if os.Getenv(privateEnv) != "" {
		return nil
	}
	// Only the calling thread enters the namespace, and exec makes that thread the whole process.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	err := unix.Unshare(unix.CLONE_NEWNS)
	if errors.Is(err, unix.EPERM) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("create a mount namespace: %w", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("stop the propagation of mounts: %w", err)
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return unix.Exec(self, os.Args, append(os.Environ(), privateEnv+"=1"))
}

func TestOtherProgramsSeeNoVolume(t *testing.T) {
	needVolumes(t, "ext4")
	v := mountImage(t, "ext4", "", newImage(t, "ext4", ""))
	mounts := func(pid int) string {
		list, err := os.ReadFile(fmt.Sprintf("/proc/%d/mounts", pid))
		require.NoError(t, err)
		return string(list)
	}
	require.Contains(t, mounts(os.Getpid()), v.device+" ")
	require.NotContains(t, mounts(os.Getppid()), v.device+" ")
}
