package discover

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExcludes(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.MkdirAll(filepath.Join("var", "log", "apps", "web-1"), 0o700))
	for _, c := range []struct{ pattern, searched, excluded, kept string }{
		{
			pattern:  "debug.log",
			excluded: "debug.log a/debug.log debug.log.gz debug.log.1 a/debug.log.12.zst debug.1.log debug.log-20260301.gz debug-2026-03-01.log",
			kept:     "app.log debug.logs my-debug.log debug-2.log debug2.log debug.log.8080",
		},
		{pattern: "*.gz", excluded: "app.log.2.gz .old.gz", kept: "app.log app.log.1"},
		{pattern: "app.log.1", excluded: "app.log.1 app.log.1.gz", kept: "app.log app.log.2 app.log.10"},
		{pattern: "[!a]*.log", excluded: "web.log web.log.1", kept: "api.log api.log.1"},
		{pattern: "app[1].log", excluded: "app[1].log app[1].log.1 app1.log", kept: "app.log"},
		{pattern: ".*", excluded: ".cache/a.log", kept: ". ./a.log ../a.log"},
		{pattern: "dumps", excluded: "dumps a/dumps/ a/dumps/b/c.log /dumps/c.log", kept: "dumps.log dumps-1/c.log"},
		{pattern: "dumps/", excluded: "a/dumps/c.log"},
		{pattern: "./dumps", excluded: "dumps/c.log ./dumps", kept: "a/dumps/c.log"},
		{pattern: "a/*.log", excluded: "a/x.log ./a//x.log a/x.log.1.gz", kept: "x.log b/a/x.log a/b/x.log /a/x.log"},
		{pattern: "/a/*", excluded: "/a/x.log /a/b/x.log", kept: "a/x.log /a"},
		{pattern: "web", excluded: "var/log/apps/web var/log/apps/web.1", kept: "var/log/apps/web-1"},
		{pattern: "log*", searched: "var/log/apps/", excluded: "var/log/apps/login.log var/log/a.log", kept: "var/log/apps var/log/apps/a.log"},
		{pattern: "log*", searched: "var/log/a*", kept: "var/log/apps/a.log"},
		{pattern: "apps", searched: "var/log/apps", excluded: "var/log/apps var/log/apps/a.log"},
	} {
		require.NoError(t, CheckPattern(c.pattern))
		e := NewExclusion([]string{c.pattern}, strings.Fields(c.searched))
		for path := range strings.FieldsSeq(c.kept) {
			require.False(t, e.Excludes(path), "%s leaves out %s", c.pattern, path)
		}
		for path := range strings.FieldsSeq(c.excluded) {
			require.True(t, e.Excludes(filepath.FromSlash(path)), "%s keeps %s", c.pattern, path)
		}
	}
}

func TestUnmatchedPatterns(t *testing.T) {
	e := NewExclusion([]string{"a*", "healthz", "*.log"}, nil)
	require.False(t, e.Applied())
	require.True(t, e.Excludes("a.log"))
	require.True(t, e.Applied())
	require.Equal(t, []Unmatched{{Pattern: "healthz"}}, e.Unmatched())
}

func TestUnmatchedPathIsShownAsListed(t *testing.T) {
	for _, want := range []Unmatched{
		{"web/debug.log", "logs/web/debug.log", true},
		{"/var/logs/web/debug.log", "logs/web/debug.log", true},
		{"web/*.log", "logs/web/app.log", true},
		{"web/dumps", "logs/web/dumps", true},
		{"./web", "logs/web", true},
		{"/healthz", "logs/web/dumps/1.json", false},
	} {
		e := NewExclusion([]string{want.Pattern}, nil)
		for path := range strings.FieldsSeq("logs logs/api/debug.log logs/web/app.log logs/web/debug.log logs/web/dumps/1.json") {
			require.False(t, e.Excludes(filepath.FromSlash(path)))
		}
		want.Listed = filepath.FromSlash(want.Listed)
		require.Equal(t, []Unmatched{want}, e.Unmatched())
	}
}
