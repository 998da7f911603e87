package bench

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/jlqtest"
	"example.com/jlq/partition"
)

// BenchmarkProofs makes and checks the proofs of 10,000 random records of a million, with the built command. The case
// "get" reads the same records, for comparison.
func BenchmarkProofs(b *testing.B) {
	set, key, jlq, dir := JSON(ManyRecords), signingKey(b), jlqtest.Binary(b), b.TempDir()
	log := sealedLog(b, set, &partition.Options{SigningKey: key})
	sample := rand.New(rand.NewPCG(1, 1)).Perm(set.Len())[:min(10_000, set.Len())]
	var offsets strings.Builder
	for _, offset := range sample {
		fmt.Fprintln(&offsets, offset)
	}
	require.NoError(b, os.WriteFile(filepath.Join(dir, "offsets"), []byte(offsets.String()), 0o600))
	require.NoError(b, os.WriteFile(filepath.Join(dir, "key.pub"), []byte(key.Public().String()), 0o600))

	steps := []struct{ name, script string }{
		{"get", `get "$2" - <offsets >records`},
		{"prove", `audit prove "$2" - <offsets >proofs`},
		{"check", `audit check proofs --public-key key.pub <records >summary`},
	}
	command := func(script string) []string {
		return []string{"sh", "-c", `cd "$1" && exec "$0" ` + script, jlq, dir, log}
	}
	for _, step := range steps { // Each step needs the files of those before it, even if only that step is selected.
		args := command(step.script)
		mustRun(b, args[0], args[1:]...)
	}
	summary, err := os.ReadFile(filepath.Join(dir, "summary"))
	require.NoError(b, err)
	require.Contains(b, string(summary), fmt.Sprintf("all %d records are authentic", len(sample)))

	for _, step := range steps {
		b.Run(step.name, func(b *testing.B) {
			var m Meter
			for b.Loop() {
				m.addCommand(runToStatus(b, 0, command(step.script)))
			}
			m.Report(b)
		})
	}
}
