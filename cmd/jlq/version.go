package main

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"

	"github.com/spf13/cobra"
	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"
)

func (a *app) versionCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "print the version",
		Long: `version prints the version, source revision, Go version and platform of this build. A release
has a version such as v0.3.0. Any other build has the version of the release that it leads to,
followed by -dev.`,
		Example: `  jlq version
  jlq version | cut -d' ' -f2`,
		Args: wantArgs(0, 0, "no arguments"),
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprintln(a.out, versionText())
			return err
		},
	}
}

// development is the version of a build that is not a release. It names the release that the build leads to.
const development = "v0.12.0-dev"

// release is the tag of a release build. The linker sets it: -X main.release=v1.2.0.
var release string

// versionText returns a line such as
// "jlq v1.2.0 (0a1b2c3d4e5f, modified) go1.27.0 linux/amd64".
func versionText() string {
	version, revision := buildVersion()
	if revision != "" {
		version += " (" + revision + ")"
	}
	return fmt.Sprintf("jlq %s %s %s/%s", version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

func buildVersion() (version, revision string) {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	return versionOf(release, info)
}

// versionOf describes a build, given the version that the linker set, if any.
func versionOf(linked string, info *debug.BuildInfo) (version, revision string) {
	// Go records a tag, a pseudo-version or "(devel)", and adds "+dirty" after an edit.
	version = info.Main.Version
	if commit, err := module.PseudoVersionRev(version); err == nil {
		version, revision = development, commit
	} else if !semver.IsValid(version) || semver.Build(version) != "" {
		version = development
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			revision = s.Value[:min(12, len(s.Value))]
		}
	}
	if revision != "" && slices.Contains(info.Settings, debug.BuildSetting{Key: "vcs.modified", Value: "true"}) {
		revision += ", modified"
	}
	return cmp.Or(linked, version), revision
}
