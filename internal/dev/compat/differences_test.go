package compat

import (
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func TestEachDifferenceHasItsStep(t *testing.T) {
	entries, err := parseEntries(list)
	require.NoError(t, err)
	for _, e := range entries {
		changelog, err := os.ReadFile(testplan.Path("CHANGELOG.md"))
		require.NoError(t, err)
		if n := countSteps(string(changelog), e.step); n != 1 {
			t.Errorf("%d steps under \"From %s\" in CHANGELOG.md have the words that this line of %s quotes, instead of one:\n%s", n, version, listPath, e.source)
		}
	}
}

// Check sees only the entries of the pages that exist.
func TestEachDifferenceNamesAPage(t *testing.T) {
	testplan.From(t, testplan.CI)
	pages := Pages(t, Manual(t))
	entries, err := parseEntries(list)
	require.NoError(t, err)
	for _, e := range entries {
		if !slices.ContainsFunc(pages, func(page string) bool { return path.Base(page) == e.page }) {
			t.Errorf("release %s has no such page; correct this line of %s:\n%s", version, listPath, e.source)
		}
	}
}

// countSteps returns how many upgrade steps from the previous release have the words, wherever their lines break.
func countSteps(changelog, words string) (n int) {
	oneLine := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	_, section, _ := strings.Cut("\n"+changelog, "\n## From "+version+"\n")
	section, _, _ = strings.Cut("\n"+section, "\n## ")
	for _, step := range strings.Split(section, "\n* ")[1:] {
		if strings.Contains(oneLine(step), oneLine(words)) {
			n++
		}
	}
	return n
}

func TestStepIsSoughtInItsSection(t *testing.T) {
	const changelog = "# Changelog\n\n## From " + version + "\n\nAn introduction.\n\n* Add a\n  flag.\n* Add a key.\n\n## From 0.1.0\n\n* Rename it.\n"
	for words, want := range map[string]int{"Add a flag": 1, "Add a": 2, "introduction": 0, "Rename": 0, "flag. * Add": 0} {
		require.Equal(t, want, countSteps(changelog, words), words)
	}
	require.Zero(t, countSteps("## From 0.1.0\n\n* Rename it.\n", "Rename"))
}

func TestEntrySyntax(t *testing.T) {
	const source = "p.md:12 \"add `-x`\" `say \"a\"` => \"\""
	entries, err := parseEntries("# A comment.\n\n" + source + "\n")
	require.NoError(t, err)
	require.Equal(t, []entry{{source: source, page: "p.md", line: 12, step: "add `-x`", old: `say "a"`}}, entries)

	for _, line := range []string{`p.md:1`, `p.md "s"`, `p.md:1 ""`, `p.md:1 "s" "a"`, `p.md:1 "s" "" => "b"`, `p.md:1 "\q"`} {
		_, err := parseEntries(line)
		require.ErrorContains(t, err, line)
	}
}
