//go:build linux && amd64 && !amd64.v2 && !race

package codec

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// TestLongValues reaches the vector instructions of sonic, which handle long numbers and skip unknown members.
func TestLongValues(t *testing.T) {
	type value struct {
		At   int64
		Text string
		Data []byte
	}
	long := strings.Repeat("text ", 40)
	want := value{1798271571, long, []byte(long)}
	rec, err := Marshal(want)
	require.NoError(t, err)
	var got value
	require.NoError(t, Unmarshal(append([]byte(`{"unknown":{"a":["`+long+`"]},`), rec[1:]...), &got))
	require.Equal(t, want, got)
}

func TestBasicProcessors(t *testing.T) {
	testplan.From(t, testplan.CI)
	qemu, err := exec.LookPath("qemu-x86_64-static")
	if err != nil {
		t.Skip("needs qemu-x86_64-static, which '.ci/run arch' installs")
	}
	self, err := os.Executable()
	require.NoError(t, err)
	// Of these, only Westmere has all that sonic needs. It lacks AVX2.
	for _, model := range []string{"qemu64", "Nehalem", "Westmere", "max,-pclmulqdq", "max,-popcnt"} {
		out, err := exec.CommandContext(t.Context(), qemu, "-cpu", model, self, "-test.v", "-test.run", "^TestLongValues$").CombinedOutput()
		require.NoError(t, err, "%s: %.1000s", model, out)
		require.Contains(t, string(out), "--- PASS: TestLongValues")
	}
}
