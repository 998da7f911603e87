package main

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// tree returns a directory with the given files. Each contains "text of" and its name.
func tree(t *testing.T, files ...string) string {
	root := t.TempDir()
	for _, name := range files {
		path := filepath.Join(root, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte("text of "+name), 0o644))
	}
	return root
}

func TestLicensesCoverOnlyLinkedCode(t *testing.T) {
	dir := tree(t, "LICENSE.txt", "NOTICE", "license.go", "licenses/LICENSE-copied", "a/COPYING", "a/b/b.go", "unused/LICENSE")
	p := linkedPackage{Dir: filepath.Join(dir, "a", "b"), Module: module{Path: "example.com/m", Version: "v1.0.0", Dir: dir}}
	text, err := licenses([]linkedPackage{p, p})
	require.NoError(t, err)
	require.Equal(t, []string{"text of LICENSE.txt", "text of NOTICE", "text of a/COPYING", "text of licenses/LICENSE-copied"},
		regexp.MustCompile(`text of .*`).FindAllString(string(text), -1))
	require.Contains(t, string(text), "\nexample.com/m v1.0.0: a/COPYING\n")
}

func TestModuleWithoutLicenseFails(t *testing.T) {
	dir := tree(t, "NOTICE", "a/LICENSE")
	_, err := licenses([]linkedPackage{{Dir: filepath.Join(dir, "a"), Module: module{Path: "example.com/m", Dir: dir}}})
	require.ErrorContains(t, err, "example.com/m has no license file")
}

func TestLicensesOfRelease(t *testing.T) {
	testplan.From(t, testplan.CI)
	t.Chdir("../..")
	packages, err := linkedPackages()
	require.NoError(t, err)
	text, err := licenses(packages)
	require.NoError(t, err)
	for _, title := range []string{
		`Go runtime and standard library: LICENSE`,
		`github.com/nats-io/nats.go v\S+: LICENSE`,
		`github.com/inconshreveable/mousetrap v\S+: LICENSE`, // linked only on Windows
		`\S+: server/internal/console/static/vendor/LICENSE`,
	} {
		require.Len(t, regexp.MustCompile(`(?m)^`+title+`$`).FindAll(text, -1), 1, title)
	}
	require.NotContains(t, string(text), "github.com/stretchr/testify", "only tests link it")
}
