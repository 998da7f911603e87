package faulttest

import (
	"flag"
	"os"
	"strings"
	"testing"

	"example.com/jlq/internal/dev/testplan"
)

// roleEnv names the function of [roles] that this process is to be, and
// its argument: NAME:ARGUMENT.
const roleEnv = "JLQ_FAULTTEST_ROLE"

// roles are what the test binary can be instead of running tests: processes
// that are killed, stopped or put under limits.
var roles = map[string]func(arg string){}

func TestMain(m *testing.M) {
	if name, arg, ok := strings.Cut(os.Getenv(roleEnv), ":"); ok {
		roles[name](arg)
		os.Exit(0)
	}
	// The parallel tests mostly wait for other processes. -parallel overrides this.
	if err := flag.Set("test.parallel", "4"); err != nil {
		panic(err)
	}
	var err error
	if stderrDir, err = os.MkdirTemp("", "jlq-fault"); err != nil {
		panic(err)
	}
	code := m.Run()
	if err := os.RemoveAll(stderrDir); err != nil {
		panic(err)
	}
	os.Exit(code)
}

// needsRoot skips the test for any other user.
func needsRoot(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		testplan.Missing(t, "only root can do this")
	}
}
