// Package jlqtest builds the jlq command once for all the tests of a checkout.
package jlqtest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/lockedfile"

	"example.com/jlq/internal/dev/testplan"
)

// Binary returns the path of jlq, built from the working tree. Its directory is .bin in the
// checkout, and holds no other program, so it can be added to PATH. Where the tests cannot run
// go, as under Wine, JLQTEST_BINARY names a command that was built beforehand.
func Binary(t testing.TB) string {
	t.Helper()
	path, err := build()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// build always runs go build, which leaves a binary alone if it is up to date. The lock keeps
// the tests of one package from replacing the file while those of another start to run it.
var build = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("JLQTEST_BINARY"); path != "" {
		return filepath.Clean(path), nil
	}
	path := testplan.Path(".bin/jlq")
	if runtime.GOOS == "windows" {
		path += ".exe"
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return "", err
	}
	unlock, err := lockedfile.MutexAt(testplan.Path(".bin/lock")).Lock()
	if err != nil {
		return "", err
	}
	defer unlock()
	cmd := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-w", "-o", path, "./cmd/jlq")
	cmd.Dir = testplan.Path("")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build jlq: %w\n%s", err, out)
	}
	return path, nil
})
