package compat

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

const apidiff = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261113113407-e3970619a1a4"

var (
	// aliasOf finds the target of a declaration such as "A = segment.B".
	aliasOf = regexp.MustCompile(`(?m)^\s*(?:type )?[A-Z]\w* += (\w+\.[A-Z]\w*)$`)
	// internalChange finds the package and the top-level name in a line of apidiff.
	internalChange = regexp.MustCompile(`^(?:package )?\S*?/internal/([\w/]+)(?:\.\(?\*?(\w+))?`)
)

// exportAPI returns a file that describes the API of the module in tree.
func exportAPI(t *testing.T, tree string) string {
	file := filepath.Join(t.TempDir(), "api")
	module := strings.TrimSpace(tool(t, tree, "go", "list", "-m"))
	tool(t, tree, "go", "run", apidiff, "-m", "-w", file, module)
	return file
}

// compareAPI returns the incompatible changes to exported Go names. Internal
// types count if a public package exports them under an alias; apidiff alone
// does not follow aliases.
func compareAPI(t *testing.T, oldTree, newTree, newAPI string) (found []difference) {
	followMoves(t, oldTree, newTree)
	report := tool(t, root, "go", "run", apidiff, "-m", "-incompatible", "-allow-internal", exportAPI(t, oldTree), newAPI)

	files, err := filepath.Glob(filepath.Join(oldTree, "*", "*.go"))
	require.NoError(t, err)
	var aliased []string
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, m := range aliasOf.FindAllSubmatch(source, -1) {
			aliased = append(aliased, string(m[1]))
		}
	}
	for line := range strings.Lines(report) {
		change, isChange := strings.CutPrefix(strings.TrimSpace(line), "- ")
		if !isChange {
			continue // apidiff's warning about a second change to a name that it also lists
		}
		if m := internalChange.FindStringSubmatch(change); m == nil || slices.Contains(aliased, path.Base(m[1])+"."+m[2]) {
			found = append(found, difference{"api: " + change, "incompatible change to the Go API"})
		}
	}
	return found
}

// followMoves moves each internal package of oldTree to the directory of the same
// name in newTree, and rewrites the imports. apidiff identifies a type by its import
// path, so it would otherwise report every use of a moved type and not compare the type.
func followMoves(t *testing.T, oldTree, newTree string) {
	byName := map[string][]string{}
	for _, dir := range internalDirs(t, newTree) {
		byName[path.Base(dir)] = append(byName[path.Base(dir)], dir)
	}
	var imports []string // pairs of old and new text
	for _, dir := range internalDirs(t, oldTree) {
		to := byName[path.Base(dir)]
		if _, err := os.Stat(filepath.Join(oldTree, dir)); os.IsNotExist(err) || len(to) != 1 || to[0] == dir {
			continue // it moved with its parent, has no clear successor, or stayed
		}
		require.NoError(t, os.MkdirAll(filepath.Join(oldTree, path.Dir(to[0])), 0o755))
		require.NoError(t, os.Rename(filepath.Join(oldTree, dir), filepath.Join(oldTree, to[0])))
		imports = append(imports, "/"+dir+`"`, "/"+to[0]+`"`, "/"+dir+"/", "/"+to[0]+"/")
	}
	rewrite := strings.NewReplacer(imports...)
	require.NoError(t, filepath.WalkDir(oldTree, func(file string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(file) != ".go" {
			return err
		}
		source, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		return os.WriteFile(file, []byte(rewrite.Replace(string(source))), 0o644)
	}))
}

// internalDirs lists the directories below internal in tree, each parent before its children.
func internalDirs(t *testing.T, tree string) (dirs []string) {
	require.NoError(t, fs.WalkDir(os.DirFS(tree), "internal", func(dir string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		if entry.Name() == "testdata" {
			return fs.SkipDir
		}
		dirs = append(dirs, dir)
		return nil
	}))
	return dirs
}

func TestAPIComparisonFollowsMovedTypes(t *testing.T) {
	testplan.From(t, testplan.CI) // it downloads apidiff
	module := func(dir, fields string) string {
		tree := t.TempDir()
		require.NoError(t, os.CopyFS(tree, fstest.MapFS{
			"go.mod":      {Data: []byte("module example.com/m\ngo 1.26\n")},
			"pub/pub.go":  {Data: []byte("package pub\nimport \"example.com/m/" + dir + "\"\ntype A = x.Aliased\n")},
			dir + "/x.go": {Data: []byte("package x\ntype Aliased struct{" + fields + "}\ntype Hidden struct{" + fields + "}\n")},
		}))
		return tree
	}
	current := module("internal/layer/x", "Kept int")
	found := compareAPI(t, module("internal/x", "Kept, Lost int"), current, exportAPI(t, current))
	require.Len(t, found, 1)
	require.Equal(t, "api: ./internal/layer/x.Aliased.Lost: removed", found[0].name)
}
