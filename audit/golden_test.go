package audit

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/sumdb/note"

	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
)

var createGolden = flag.Bool("create-golden", false, "write the golden audit log if it does not exist")

// TestGolden verifies and extends a log that the first version with audit logs wrote.
// Every later version must pass with the same files, so do not regenerate them.
func TestGolden(t *testing.T) {
	root := filepath.Join("..", "testdata", "audit-v1")
	old, current := goldenKey(t, "old"), goldenKey(t, "current")
	if *createGolden {
		writeGolden(t, root, old, current)
	}
	file := func(name string) []byte {
		data, err := os.ReadFile(filepath.Join(root, name))
		require.NoError(t, err)
		return data
	}
	path := t.TempDir()
	require.NoError(t, os.CopyFS(path, os.DirFS(filepath.Join(root, "log"))))
	public, err := LoadPublicKey(filepath.Join(root, "current.pub"))
	require.NoError(t, err)
	saved := append(file("saved.checkpoint"), file("log/audit.checkpoint")...)
	verify := func(next uint64) {
		report, err := Verify(t.Context(), path, &VerifyOptions{PublicKeys: []*PublicKey{public}, Checkpoint: saved, NoStrict: true})
		require.NoError(t, err)
		p := report.Partitions[0]
		require.Empty(t, p.Problems)
		require.Equal(t, Range{2, next}, p.Signed)
		require.Equal(t, Range{262, next}, p.Verified)
		require.Equal(t, []Range{{265, 266}}, p.Adopted)
		require.Equal(t, Range{2, 265}, p.Saved[0].Matched)
	}
	verify(270)

	// Record 42 was trimmed, and the key rotated, after its proof was made.
	included, err := Check(file("42.tlog-proof"), numberedRecord(42), old.Public())
	require.NoError(t, err)
	require.EqualValues(t, 42, included.ID.Offset)
	proof, err := Prove(t.Context(), path, 262)
	require.NoError(t, err)
	require.Equal(t, string(file("262.tlog-proof")), string(proof))

	_, err = partition.Open(path, &partition.Options{SigningKey: old})
	require.ErrorIs(t, err, ErrWrongKey)
	require.Zero(t, growGolden(t, path, current, 0, 600))
	verify(600)
}

// TestGoldenPolicy verifies a log with every line and event that came with signed policies.
// Do not regenerate it.
func TestGoldenPolicy(t *testing.T) {
	path, key := filepath.Join("..", "testdata", "audit-policy-v1"), goldenKey(t, "policy")
	if *createGolden {
		synctest.Test(t, func(t *testing.T) { writeGoldenPolicy(t, path, key) })
	}
	synctest.Test(t, func(t *testing.T) { // the clock is before the time of the log
		report, err := Verify(t.Context(), path, &VerifyOptions{PublicKeys: []*PublicKey{key.Public()}})
		require.ErrorIs(t, err, ErrMismatch)
		p := report.Partitions[0]
		require.Equal(t, Range{6, 10}, p.Verified)
		require.Len(t, p.Problems, 1)
		require.Equal(t, []any{KindAfterClose, uint64(9)}, []any{p.Problems[0].Kind, p.Problems[0].Offset})
	})
	policy, err := ReadPolicy(path)
	require.NoError(t, err)
	require.Equal(t, &Policy{MaxAge: time.Hour, MaxRecords: 100, SignInterval: time.Minute}, policy)
}

func writeGoldenPolicy(t *testing.T, path string, key *SigningKey) {
	require.NoError(t, os.Mkdir(path, 0o755))
	opts := &partition.Options{SigningKey: key}
	growGolden(t, path, key, 2, 2)
	require.NoError(t, SignPolicy(t.Context(), path, opts, func(p *Policy) error {
		*p = Policy{MaxAge: time.Hour, MaxRecords: 100, SignInterval: time.Minute}
		return nil
	}))
	changes, err := Pending(t.Context(), path, opts)
	require.NoError(t, errors.Join(err, Accept(t.Context(), path, opts, changes)))
	growGolden(t, path, key, 0, 4)
	p, err := partition.Open(path, opts)
	require.NoError(t, err)
	_, err = p.ApplyTrim(partition.TrimPolicy{Before: 4, Sign: true})
	require.NoError(t, errors.Join(err, p.Close()))
	growGolden(t, path, key, 0, 6)
	time.Sleep(2 * time.Hour)
	growGolden(t, path, key, 6, 6)
	growGolden(t, path, key, 0, 9)
	records := segment.PairAt(path, 6).Records
	data, err := os.ReadFile(records)
	require.NoError(t, errors.Join(err, os.WriteFile(records, fmt.Appendf(data, "%s\n", numberedRecord(9)), 0o644)))
	growGolden(t, path, key, 0, 10)
}

// goldenKey derives a key from its name, so that the repository holds no key file.
func goldenKey(t testing.TB, name string) *SigningKey {
	private, _, err := note.GenerateKey(strings.NewReader(strings.Repeat(name, 32)), "example.com/"+name)
	require.NoError(t, err)
	key, err := merkle.ParseKey(private)
	require.NoError(t, err)
	return key
}

// growGolden appends the records below next, and then trims those below start.
func growGolden(t *testing.T, path string, key *SigningKey, start, next uint64) partition.RecoveryReport {
	p, err := partition.Open(path, &partition.Options{SigningKey: key, FS: nosync.BelowCI()})
	require.NoError(t, err)
	var batch [][]byte
	for _, offset := p.Bounds(); offset < next; offset++ {
		batch = append(batch, numberedRecord(offset))
	}
	_, err = p.AppendBatch(batch)
	require.NoError(t, errors.Join(err, p.Trim(start), p.Close()))
	return p.Recovery()
}

func writeGolden(t *testing.T, root string, old, current *SigningKey) {
	require.NoError(t, os.Mkdir(root, 0o755))
	path, opts := filepath.Join(root, "log"), &partition.Options{SigningKey: old}
	save := func(name string, data []byte, err error) {
		require.NoError(t, errors.Join(err, os.WriteFile(filepath.Join(root, name), data, 0o644)))
	}
	growGolden(t, path, nil, 2, 2)
	growGolden(t, path, nil, 0, 100)
	require.NoError(t, Init(t.Context(), path, opts))
	data, err := Prove(t.Context(), path, 42)
	save("42.tlog-proof", data, err)
	growGolden(t, path, old, 262, 262)
	growGolden(t, path, old, 0, 265)
	data, err = Checkpoint(path)
	save("saved.checkpoint", data, err)

	// Rotate adopts a line that was added by hand.
	records := segment.PairAt("log", 262).Records
	data, err = os.ReadFile(filepath.Join(root, records))
	save(records, fmt.Appendf(data, "%s\n", numberedRecord(265)), err)
	_, err = Rotate(t.Context(), path, current, opts)
	require.NoError(t, err)
	growGolden(t, path, current, 0, 270)
	data, err = Prove(t.Context(), path, 262)
	save("262.tlog-proof", data, err)
	save("current.pub", []byte(current.Public().String()+"\n"), nil)
}
