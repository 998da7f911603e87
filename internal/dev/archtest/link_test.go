package archtest

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// TestOnlyBucketLinksS3 checks that a program pays for the S3 client only if it imports package bucket.
func TestOnlyBucketLinksS3(t *testing.T) {
	const s3 = `(?m)minio|ini\.v1|/jlq/bucket$`
	require.NotRegexp(t, s3, linked(t, "partition", "mirror", "query", "server", "cluster"))
	require.Regexp(t, s3, linked(t, "bucket"))
}

// TestPartitionLinksNoMatcher checks that a program that only stores records does not pay for the code that selects them.
func TestPartitionLinksNoMatcher(t *testing.T) {
	ofPartition, ofQuery := strings.Fields(linked(t, "partition")), strings.Fields(linked(t, "query"))
	for _, matcher := range []string{"filter", "grep", "pattern"} {
		require.NotContains(t, ofPartition, module+"/internal/record/"+matcher)
		require.Contains(t, ofQuery, module+"/internal/record/"+matcher)
	}
}

// linked returns the packages that a program gets by importing the given ones, one on each line.
func linked(t *testing.T, packages ...string) string {
	cmd := exec.Command(testplan.Program(t, "go"), "list", "-deps")
	for _, pkg := range packages {
		cmd.Args = append(cmd.Args, module+"/"+pkg)
	}
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

// linkedModules lists the modules that a program gets by importing one package, on every system.
// Every user of that package pays for an addition in downloads, build time and code to audit.
var linkedModules = map[string][]string{
	"index": {
		"golang.org/x/sys",
		"golang.org/x/text",
	},
	"partition": {
		"github.com/SaveTheRbtz/zstd-seekable-format-go/pkg",
		"github.com/bytedance/gopkg",
		"github.com/bytedance/sonic",
		"github.com/bytedance/sonic/loader",
		"github.com/cespare/xxhash/v2",
		"github.com/cloudwego/base64x",
		"github.com/fsnotify/fsnotify",
		"github.com/klauspost/compress",
		"github.com/klauspost/cpuid/v2",
		"github.com/twitchyliquid64/golang-asm",
		"github.com/ulikunitz/xz", // A follower of a plain file finishes its rotated copies, even if they are compressed.
		"golang.org/x/arch",
		"golang.org/x/mod",
		"golang.org/x/sync",
		"golang.org/x/sys",
		"golang.org/x/text",
	},
}

// systemModules lists what each system adds to linkedModules. Windows does not map files with x/exp.
var systemModules = map[string][]string{
	"linux":   {"golang.org/x/exp"},
	"darwin":  {"golang.org/x/exp"},
	"windows": nil,
}

// TestLinkedModules lists the modules for amd64, where sonic needs the most.
func TestLinkedModules(t *testing.T) {
	const dependency = "{{with .Module}}{{if not .Main}}{{.Path}}{{end}}{{end}}"
	for pkg, common := range linkedModules {
		for system, own := range systemModules {
			t.Run(pkg+"/"+system, func(t *testing.T) {
				var stderr strings.Builder
				cmd := exec.Command(testplan.Program(t, "go"), "list", "-tags=", "-deps", "-f", dependency, module+"/"+pkg)
				cmd.Env = append(os.Environ(), "GOOS="+system, "GOARCH=amd64")
				cmd.Stderr = &stderr
				out, err := cmd.Output()
				require.NoError(t, err, stderr.String())
				got := strings.Fields(string(out))
				slices.Sort(got)
				require.ElementsMatch(t, slices.Concat(common, own), slices.Compact(got))
			})
		}
	}
}
