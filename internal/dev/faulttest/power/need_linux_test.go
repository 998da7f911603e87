package power

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// needVolumes skips where loop devices cannot be mounted.
func needVolumes(t testing.TB, kind string) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("only root can mount file systems")
	}
	testplan.From(t, testplan.CI)
	needCommand(t, "losetup", "mount")
	needCommand(t, "mkfs."+kind, map[string]string{"ext4": "e2fsprogs", "xfs": "xfsprogs"}[kind])
	needDevice(t, "/dev/loop-control")
	needFileSystem(t, kind)
}

func needCommand(t testing.TB, command, pkg string) {
	t.Helper()
	if _, err := exec.LookPath(command); err != nil {
		testplan.Missing(t, "%s is missing, of the package %s", command, pkg)
	}
}

// needDevice skips where the kernel lacks something: nothing can be done about
// that, in CI neither.
func needDevice(t testing.TB, name string) {
	t.Helper()
	if _, err := os.Stat(name); err != nil {
		t.Skipf("the kernel has no %s", name)
	}
}

// needFileSystem skips where the kernel does not know kind, or a module for it.
func needFileSystem(t testing.TB, kind string) {
	t.Helper()
	if knowsFileSystem(t, kind) {
		return
	}
	// It fails where there is no such module, and then the second look tells.
	_ = exec.Command("modprobe", kind).Run()
	if !knowsFileSystem(t, kind) {
		t.Skipf("the kernel has no %s", kind)
	}
}

func knowsFileSystem(t testing.TB, kind string) bool {
	t.Helper()
	known, err := os.ReadFile("/proc/filesystems")
	require.NoError(t, err)
	for line := range strings.Lines(string(known)) {
		if words := strings.Fields(line); words[len(words)-1] == kind {
			return true
		}
	}
	return false
}

// trials returns how many random trials to run: one, or ten times weight in a full run.
func trials(weight int) int { return testplan.Count(1, 1, 10*weight) }
