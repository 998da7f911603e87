package testplan

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
)

// Missing skips a test that needs something which .ci/run provides, such as a program or
// the rights of root. Run as root, .ci/run fails if it finds this message.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	t.Skip("missing: " + fmt.Sprintf(format, args...))
}

// Program returns the path of a program in PATH, or calls [Missing].
func Program(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		Missing(t, "%s is not installed", name)
	}
	return path
}

// SkipRace skips the test under the race detector, at every level. It is for a long test in
// which the detector can find nothing, because the work is in one goroutine or in other processes.
func SkipRace(t testing.TB) {
	t.Helper()
	if Race {
		t.Skip("the race detector would only slow this test")
	}
}

// SkipEmulated skips the test if it was built for another processor and runs under QEMU on
// amd64. QEMU cannot start a second test process, and omits the address of a SIGBUS.
func SkipEmulated(t testing.TB) {
	t.Helper()
	host, err := os.ReadFile("/proc/sys/kernel/arch")
	onAMD64 := err == nil && strings.TrimSpace(string(host)) == "x86_64"
	if onAMD64 && runtime.GOARCH != "amd64" && runtime.GOARCH != "386" {
		t.Skip("needs a real processor")
	}
}

// NeedUnix skips the test on Windows. The reason says what Windows lacks or does differently.
func NeedUnix(t testing.TB, reason string) {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip("needs Unix: " + reason)
	}
}

// SkipWine skips the test under Wine, but not on Windows. The reason says how Wine differs from Windows.
func SkipWine(t testing.TB, reason string) {
	t.Helper()
	// Wine sets this variable in every process that it starts.
	if runtime.GOOS == "windows" && os.Getenv("WINECONFIGDIR") != "" {
		t.Skip("not under Wine: " + reason)
	}
}

// Symlink creates a symbolic link. It skips the test on a Windows that does not allow that.
func Symlink(t testing.TB, target, link string) {
	t.Helper()
	SkipWine(t, "it reports success without creating a symbolic link")
	if err := os.Symlink(target, link); err != nil {
		NeedUnix(t, "symbolic links need a privilege on Windows")
		t.Fatal(err)
	}
}
