// Package compat checks that the documented examples of the previous release work with the working tree.
//
// [Manual] takes the examples from the git history. The tests named TestPreviousRelease, in internal/dev/doctest and
// cmd/jlq, pass them to [Check] together with the runners of today's examples. No earlier release is built.
//
// The file differences.txt lists the intended differences, each with its upgrade step.
package compat

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// The previous release.
const (
	version = "0.11.0"
	commit  = "2b2f8e70"
)

// Manual returns the previous release's README, its docs, and the sample logs that those use, under their paths in
// the repository. It skips the test if the checkout lacks that release.
func Manual(t *testing.T) fs.FS {
	t.Helper()
	git := testplan.Program(t, "git")
	root := testplan.Path("")
	if out, err := exec.Command(git, "-C", root, "cat-file", "-e", commit+"^{commit}").CombinedOutput(); err != nil {
		t.Skipf("the git history lacks release %s; in a shallow clone, run 'git fetch --unshallow': %s", version, bytes.TrimSpace(out))
	}
	var stderr bytes.Buffer
	cmd := exec.Command(git, "-C", root, "archive", "--format=zip", "-0", commit, "README.md", "docs", "testdata/sample", "testdata/inputs")
	cmd.Stderr = &stderr
	archive, err := cmd.Output()
	require.NoError(t, err, "%s: %s", cmd, &stderr)
	files, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	require.NoError(t, err)
	return files
}

// Pages returns the paths of the pages in a manual.
func Pages(t *testing.T, manual fs.FS) (pages []string) {
	t.Helper()
	for _, pattern := range []string{"README.md", "docs/*.md", "docs/reference/*.md"} {
		names, err := fs.Glob(manual, pattern)
		require.NoError(t, err)
		require.NotEmpty(t, names, pattern)
		pages = append(pages, names...)
	}
	return pages
}
