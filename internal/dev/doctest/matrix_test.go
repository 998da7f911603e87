package doctest

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	testReference   = regexp.MustCompile("`((?:Test|Fuzz)[A-Z][^`]*)`")
	testDeclaration = regexp.MustCompile(`\nfunc ((?:Test|Fuzz)\w+)\(`)
)

// moduleTests returns the test functions of all packages, and the subtests that
// come from script and state files.
func moduleTests(t *testing.T) (names []string) {
	for _, name := range moduleFiles(t) {
		stem := strings.TrimSuffix(path.Base(name), path.Ext(name))
		switch {
		case strings.HasSuffix(name, "_test.go"):
			for _, m := range testDeclaration.FindAllStringSubmatch(read(t, name), -1) {
				names = append(names, m[1])
			}
		case strings.Contains(name, "/testdata/script/"):
			names = append(names, "TestScripts/"+stem)
		case strings.Contains(name, "/testdata/states/") && path.Ext(name) == ".txtar":
			names = append(names, "TestStates/"+stem)
		}
	}
	return names
}

// TestNamedTestsExist also checks the reverse for state fixtures: a page must name each.
func TestNamedTestsExist(t *testing.T) {
	tests := moduleTests(t)
	unnamed := slices.DeleteFunc(slices.Clone(tests), func(name string) bool { return !strings.HasPrefix(name, "TestStates/") })
	require.NotEmpty(t, unnamed)
	for _, page := range pages(t) {
		for _, m := range testReference.FindAllStringSubmatch(prose(t, page), -1) {
			match := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(m[1]), `\*`, ".*") + "$").MatchString
			if !slices.ContainsFunc(tests, match) {
				t.Errorf("%s names %s, which does not exist", page, m[1])
			}
			unnamed = slices.DeleteFunc(unnamed, match)
		}
	}
	require.Empty(t, unnamed, "add these fixtures to %s", testMatrix)
}

func TestEveryMatrixRowNamesATest(t *testing.T) {
	table := regexp.MustCompile(`\| Tests \|\n[-|]+\n((?:\|.*\n)+)`)
	tables := table.FindAllStringSubmatch(read(t, testMatrix), -1)
	require.NotEmpty(t, tables)
	for _, m := range tables {
		for row := range strings.Lines(m[1]) {
			require.Regexp(t, testReference, row)
		}
	}
}
