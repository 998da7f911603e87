package doctest

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

var (
	link        = regexp.MustCompile(`\]\(([^)\s]+)\)|(?:src|srcset|href)="([^"]+)"`)
	heading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	punctuation = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// prose returns a page without its code blocks.
func prose(t *testing.T, page string) string { return fence.ReplaceAllString(read(t, page), "") }

func TestLocalLinksResolve(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, page := range pages(t) {
		for _, m := range link.FindAllStringSubmatch(prose(t, page), -1) {
			target := m[1] + m[2]
			if strings.Contains(target, "://") {
				continue
			}
			path, anchor, _ := strings.Cut(target, "#")
			if path == "" {
				path = filepath.Base(page)
			}
			path = filepath.Join(filepath.Dir(page), path)
			_, err := os.Stat(filepath.Join(root, path))
			require.NoError(t, err, "%s links to %s", page, target)
			if anchor != "" {
				require.Contains(t, anchors(t, path), anchor, "%s links to %s", page, target)
			}
		}
	}
}

// TestNamedPagesExist covers the help, messages and comments, which name a page by its path instead of a link.
func TestNamedPagesExist(t *testing.T) {
	pagePath := regexp.MustCompile(`(docs/[\w/-]+\.md)(?:#([\w-]+))?`)
	all := pages(t)
	for _, name := range moduleFiles(t) {
		if !slices.Contains([]string{".go", ".js", ".md", ".txt", ".yaml"}, filepath.Ext(name)) {
			continue
		}
		for _, m := range pagePath.FindAllStringSubmatch(read(t, name), -1) {
			page, anchor := m[1], m[2]
			require.Contains(t, all, page, "%s names %s", name, m[0])
			if anchor != "" {
				require.Contains(t, anchors(t, page), anchor, "%s names %s", name, m[0])
			}
		}
	}
}

func TestReadmeLinksToEveryPage(t *testing.T) {
	readme := prose(t, "README.md")
	for _, page := range pages(t)[1:] {
		require.True(t, strings.Contains(readme, "]("+page+")"), "add %s to the README's table", page)
	}
}

// anchors returns the URL fragments of a page's headings.
func anchors(t *testing.T, page string) (all []string) {
	for _, m := range heading.FindAllStringSubmatch(prose(t, page), -1) {
		all = append(all, strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return all
}
