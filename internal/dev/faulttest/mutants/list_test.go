package mutants

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// root is that of the module, from here.
const root = "../../../.."

// TestList: every mutant still finds its text, makes a file that parses, and
// names tests that there are. It is found out here, and not by the mutant that
// is in no sample.
func TestList(t *testing.T) {
	testplan.From(t, testplan.CI)
	list, err := List()
	require.NoError(t, err)
	require.NotEmpty(t, list)
	packages := packageCache{}
	tests := map[string][]string{}
	for _, m := range list {
		t.Run(m.Name, func(t *testing.T) {
			name, mutated := packages.apply(t, &m)
			_, err := parser.ParseFile(token.NewFileSet(), name, mutated, parser.SkipObjectResolution)
			require.NoError(t, err)
			for _, test := range m.Kills {
				if tests[test.Pkg] == nil {
					tests[test.Pkg] = testsOf(t, test.Pkg)
				}
				top, _, _ := strings.Cut(test.Run, "/")
				requireMatch(t, test, regexp.MustCompile(top), tests[test.Pkg])
			}
		})
	}
}

// packageCache reads each package once.
type packageCache map[string][]source

// apply returns the absolute path and the mutated text of the file that m changes.
func (c packageCache) apply(t *testing.T, m *Mutant) (name, mutated string) {
	if c[m.Package] == nil {
		dir, err := filepath.Abs(filepath.Join(root, m.Package))
		require.NoError(t, err)
		c[m.Package], err = readPackage(dir)
		require.NoError(t, err)
	}
	original, mutated, err := m.apply(c[m.Package])
	if err != nil {
		t.Fatal(err)
	}
	return original.path, mutated
}

func requireMatch(t *testing.T, test Test, pattern *regexp.Regexp, names []string) {
	if slices.ContainsFunc(names, pattern.MatchString) {
		return
	}
	t.Errorf("there is no test %s", test)
}

// testsOf returns the names of a package's tests.
func testsOf(t *testing.T, pkg string) (names []string) {
	files, err := filepath.Glob(filepath.Join(root, filepath.FromSlash(pkg), "*_test.go"))
	require.NoError(t, err)
	for _, file := range files {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		for _, decl := range parsed.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && f.Recv == nil && strings.HasPrefix(f.Name.Name, "Test") {
				names = append(names, f.Name.Name)
			}
		}
	}
	require.NotEmpty(t, names, pkg)
	return names
}
