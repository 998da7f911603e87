package testplan

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	_ "pgregory.net/rapid" // defines -rapid.seed
)

func TestRapidGetsTheSeed(t *testing.T) {
	const child = "TESTPLAN_PRINT_SEED"
	if os.Getenv(child) != "" {
		fmt.Printf("seed %s\n", flag.Lookup("rapid.seed").Value)
		return
	}
	for _, c := range []struct{ env, want string }{
		{"", "1"},
		{"TESTPLAN_SEED=7", "7"},
		{"TESTPLAN_SEED=0", "1"},
		{"TESTPLAN_SEED=7 RAPID_SEED=9", "9"},
	} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestRapidGetsTheSeed$")
		cmd.Env = append(strings.Fields(c.env), child+"=1")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Contains(t, string(out), "seed "+c.want+"\n", c.env)
	}
}

// unseeded matches the global generator of math/rand, and testing/quick, which is seeded from the clock.
var unseeded = regexp.MustCompile(`[^.\w]rand\.((Int|Uint)(32|64|31|63)?[Nn]|Int(32|64|31|63)|Uint(32|64)?|N|Perm|Shuffle|\w*Float\d+)[(\[]|rand\.Int\(\)|"testing/quick"`)

// TestEveryPackageIsSeeded keeps the random inputs of a plain go test equal to those of CI.
func TestEveryPackageIsSeeded(t *testing.T) {
	usesRapid, usesTestplan := map[string]bool{}, map[string]bool{}
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if path != root && entry.IsDir() && (strings.HasPrefix(entry.Name(), ".") || entry.Name() == "node_modules") {
			return filepath.SkipDir
		}
		if !strings.HasSuffix(path, "_test.go") || path == Path("internal/dev/testplan/seed_test.go") {
			return nil
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		text, dir := string(data), filepath.Dir(path)
		if strings.Contains(text, `"pgregory.net/rapid"`) {
			usesRapid[dir] = true
		}
		if strings.Contains(text, `/internal/dev/testplan"`) {
			usesTestplan[dir] = true
		}
		if strings.Contains(text, `"math/rand`) || strings.Contains(text, `"testing/quick"`) {
			require.Empty(t, unseeded.FindString(text), "%s must get its random numbers from testplan.Rand", path)
		}
		return nil
	})
	require.NoError(t, err)
	require.NotEmpty(t, usesRapid)
	for dir := range usesRapid {
		require.True(t, usesTestplan[dir], "the tests in %s use rapid, so they must import testplan for its seed", dir)
	}
}
