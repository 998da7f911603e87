package main

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"

	"github.com/spf13/cobra"
)

func (a *app) versionCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "print the version",
		Long:  "version prints the release, source revision, Go version and platform of this build.",
		Example: `  jlq version
  jlq version | cut -d' ' -f2`,
		Args: wantArgs(0, 0, "no arguments"),
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprintln(a.out, versionText())
			return err
		},
	}
}

// release is set by the linker (-X main.release=v1.2.0) in builds outside version control.
var release string

// versionText returns a line such as
// "jlq v1.2.0 (0a1b2c3d4e5f, modified) go1.26.0 linux/amd64".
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
		return cmp.Or(release, "(unknown)"), ""
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			revision = s.Value[:min(12, len(s.Value))]
		}
	}
	if revision != "" && slices.Contains(info.Settings, debug.BuildSetting{Key: "vcs.modified", Value: "true"}) {
		revision += ", modified"
	}
	return cmp.Or(release, info.Main.Version), revision
}
