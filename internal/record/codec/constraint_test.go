package codec

import (
	"fmt"
	"go/build"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// Where sonic has no native code, merely linking it prints a warning at every start. After an upgrade of sonic, this
// test shows whether the build constraints of sonic.go and std.go must change.
func TestSonicIsUsedWhereItIsSupported(t *testing.T) {
	out, err := exec.Command(testplan.Program(t, "go"), "list", "-m", "-f", "{{.Dir}}", "github.com/bytedance/sonic").Output()
	require.NoError(t, err)
	dir := strings.TrimSpace(string(out))
	if dir == "" {
		t.Skip("needs the source of sonic; run 'go mod download'")
	}
	for _, arch := range []string{"amd64", "arm64", "386", "arm", "riscv64", "loong64", "ppc64le", "s390x"} {
		target := build.Context{GOOS: "linux", GOARCH: arch, Compiler: "gc"}
		builds := func(dir, name string) bool {
			ok, err := target.MatchFile(dir, name)
			require.NoError(t, err)
			return ok
		}
		for minor := 1; minor < 60; minor++ {
			version := fmt.Sprint("go1.", minor)
			target.ReleaseTags = append(target.ReleaseTags, version)
			if minor < 26 { // This module needs at least that version.
				continue
			}
			target.BuildTags = nil
			supported := builds(dir, "sonic.go") && !builds(filepath.Join(dir, "ast"), "api_compat.go")
			require.Equal(t, supported, builds(".", "sonic.go"), "%s %s", arch, version)
			require.Equal(t, !supported, builds(".", "std.go"), "%s %s", arch, version)

			target.BuildTags = []string{"jlq_nosonic"}
			require.False(t, builds(".", "sonic.go"))
			require.True(t, builds(".", "std.go"))
		}
	}
}
