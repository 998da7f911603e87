package testplan

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// root is found at start-up, because tests change their directory. It is "." in a child
// process that runs outside the module.
var root = findRoot()

func findRoot() string {
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "internal", "dev", "testplan")); err == nil {
			return dir
		}
	}
	return "."
}

// Path returns the path of a name or pattern that is relative to the root of the module.
func Path(name string) string { return filepath.Join(root, filepath.FromSlash(name)) }

// DataPath is like [Path] for the optional directory of real files beside the checkout.
// Tests skip if it is absent, so a relative path would turn them off when they move.
func DataPath(name string) string { return Path("../shared/data/" + name) }

// NeedData returns the [DataPath] of name, and skips the test if nothing exists there.
func NeedData(t testing.TB, name string) string {
	t.Helper()
	path := DataPath(name)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		t.Skipf(`%s is absent; see "Real files" in CONTRIBUTING.md`, path)
	}
	return path
}
