package main

import (
	"os"
	"regexp"
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/semver"
)

func TestVersionOfBuild(t *testing.T) {
	const commit, pseudo = "0a1b2c3d4e5f6a7b", "v0.0.0-20260102030405-0a1b2c3d4e5f"
	clean := []debug.BuildSetting{{Key: "vcs.revision", Value: commit}}
	dirty := append([]debug.BuildSetting{{Key: "vcs.modified", Value: "true"}}, clean...)
	for _, c := range []struct {
		name, linked, module string
		settings             []debug.BuildSetting
		version, revision    string
	}{
		{"release archive", "v1.2.0", "(devel)", nil, "v1.2.0", ""},
		{"checkout of a tag", "", "v1.2.0", clean, "v1.2.0", commit[:12]},
		{"installed release candidate", "", "v1.2.0-rc.1", nil, "v1.2.0-rc.1", ""},
		{"edited tag", "", "v1.2.0+dirty", dirty, development, commit[:12] + ", modified"},
		{"checkout of a commit", "", pseudo, clean, development, commit[:12]},
		{"installed commit", "", pseudo, nil, development, commit[:12]},
		{"no version control", "", "(devel)", nil, development, ""},
	} {
		version, revision := versionOf(c.linked, &debug.BuildInfo{Main: debug.Module{Version: c.module}, Settings: c.settings})
		require.Equal(t, []string{c.version, c.revision}, []string{version, revision}, c.name)
	}
}

func TestDevelopmentVersionFollowsReleases(t *testing.T) {
	page, err := os.ReadFile("../../CHANGELOG.md")
	require.NoError(t, err)
	releases := regexp.MustCompile(`(?m)^\| (\d+\.\d+\.\d+) \|`).FindAllSubmatch(page, -1)
	require.NotEmpty(t, releases)
	for _, m := range releases {
		require.Positive(t, semver.Compare(development, "v"+string(m[1])), "raise the constant in version.go above %s", m[1])
	}
}
