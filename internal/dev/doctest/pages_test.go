// Package doctest checks the documentation against the product. It runs the
// examples, follows the links and looks up the tests that the pages name.
// It also runs the examples of the previous release's pages.
//
// To refresh the output of the console examples and the tour's picture:
//
//	go test ./internal/dev/doctest -update
package doctest

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// root is the directory of the module. Page names are relative to it.
const root = "../../.."

const testMatrix = "internal/dev/test-matrix.md"

// pages returns the name of every page, with the README first.
func pages(t *testing.T) []string {
	outsideDocs := []string{"README.md", "CHANGELOG.md", "CONTRIBUTING.md", "bench/README.md", "bench/RESULTS.md", testMatrix}
	return slices.Concat(outsideDocs, glob(t, "docs/*.md"), glob(t, "docs/reference/*.md"))
}

// glob returns the names that match pattern. There must be at least one.
func glob(t *testing.T, pattern string) []string {
	names, err := fs.Glob(os.DirFS(root), pattern)
	require.NoError(t, err)
	require.NotEmpty(t, names, pattern)
	return names
}

// moduleFiles returns the name of every file in the checkout, apart from those of git and npm.
func moduleFiles(t *testing.T) (names []string) {
	require.NoError(t, fs.WalkDir(os.DirFS(root), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case !d.IsDir():
			names = append(names, name)
		case d.Name() == ".git" || d.Name() == "node_modules":
			return fs.SkipDir
		}
		return nil
	}))
	return names
}

func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(root, name))
	require.NoError(t, err)
	return string(data)
}

var fence = regexp.MustCompile("(?ms)^```([a-z]*)\n(.*?)^```$")

// block is a fenced code block.
type block struct {
	language, text string
	start, end     int // byte range of text in the page
}

func blocks(page string) (all []block) {
	for _, m := range fence.FindAllStringSubmatchIndex(page, -1) {
		all = append(all, block{page[m[2]:m[3]], page[m[4]:m[5]], m[4], m[5]})
	}
	return all
}

// run runs a command that must succeed and returns its output.
func run(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%v: %s", cmd, out)
	return string(out)
}

func TestReadmeRepeatsResults(t *testing.T) {
	_, section, _ := strings.Cut(read(t, "README.md"), "\n## Performance\n")
	section, _, _ = strings.Cut(section, "\n## ")
	rows := regexp.MustCompile(`(?m)^\|[^|]+\| ([\d.,]+ \S+) \|[^|]+\| \**([\d.]+)\** \|$`).FindAllStringSubmatch(section, -1)
	require.NotEmpty(t, rows)
	require.Len(t, rows, strings.Count(section, "\n|")-2, "each row needs one time and one ratio")
	results := read(t, "bench/RESULTS.md")
	for _, row := range rows {
		figures := "| " + row[1] + " | " + row[2] + " "
		require.True(t, strings.Contains(results, figures), "no row of bench/RESULTS.md has the README's figures %s", figures)
	}
}
