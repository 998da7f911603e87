package interop

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"filippo.io/torchwood"
	"github.com/stretchr/testify/require"
	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/audit"
	"example.com/jlq/internal/dev/macshell"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/proofs"
	"example.com/jlq/internal/storage/store"
)

// TestSplitProofs runs the command of the audit guide that splits a file of proofs, and gives each part to torchwood.
func TestSplitProofs(t *testing.T) {
	testplan.NeedUnix(t, "the command needs a shell and awk")
	guide, err := os.ReadFile(testplan.Path("docs/10-audit.md"))
	require.NoError(t, err)
	command := regexp.MustCompile(`(?m)^\$ (awk .* errors\.proofs)$`).FindSubmatch(guide)
	require.NotNil(t, command, "the guide has no command that splits errors.proofs")

	// There are more proofs than the 256 files that a process on macOS may have open.
	const first, count = 5, 300
	m, dir := newMirror(t), t.TempDir()
	m.grow(first+count, m.key)
	var bundle bytes.Buffer
	failures, err := proofs.WriteAll(t.Context(), &bundle, []proofs.Selection{{Log: store.Resolve(nil, m.path), First: first, Count: count}})
	require.NoError(t, err)
	require.Empty(t, failures)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "errors.proofs"), bundle.Bytes(), 0o644))

	split := macshell.Paste(t.Context(), "ulimit -n 256\n"+string(command[1]))
	split.Dir = dir
	split.Env = append(os.Environ(), "PATH="+macshell.Path(t))
	out, err := split.CombinedOutput()
	require.NoError(t, err, "%s", out)

	checkpoint, err := audit.Checkpoint(m.path)
	require.NoError(t, err)
	origin, _, _ := strings.Cut(string(checkpoint), "\n")
	verifier, err := note.NewVerifier(m.key.Public().String())
	require.NoError(t, err)
	policy := torchwood.ThresholdPolicy(2, torchwood.OriginPolicy(origin), torchwood.SingleVerifierPolicy(verifier))
	require.Error(t, torchwood.VerifyProof(policy, tlog.RecordHash(record(first)), bundle.Bytes()), "the file needs no splitting")

	var joined []byte
	for i := range uint64(count) {
		proof, err := os.ReadFile(filepath.Join(dir, fmt.Sprintf("line-%d.tlog-proof", i+1)))
		require.NoError(t, err)
		require.NoError(t, torchwood.VerifyProof(policy, tlog.RecordHash(record(first+i)), proof))
		require.Error(t, torchwood.VerifyProof(policy, tlog.RecordHash(record(first+i+1)), proof))
		joined = append(joined, proof...)
	}
	require.Equal(t, bundle.Bytes(), joined)
}
