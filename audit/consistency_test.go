package audit

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

func copyOfGolden(t testing.TB) string {
	path := t.TempDir()
	require.NoError(t, os.CopyFS(path, os.DirFS(filepath.Join("..", "testdata", "audit-v1", "log"))))
	return path
}

func goldenFile(t testing.TB, elem ...string) []byte {
	data, err := os.ReadFile(filepath.Join("..", "testdata", filepath.Join(elem...)))
	require.NoError(t, err)
	return data
}

// The golden log is from a release without plain checkpoints. It starts at offset 2, is trimmed, and
// has had its key rotated. Signatures are deterministic, and the plain form has no time.
func TestGoldenWitnessFormats(t *testing.T) {
	path, old, current := copyOfGolden(t), goldenKey(t, "old"), goldenKey(t, "current")
	saved := goldenFile(t, "audit-v1", "saved.checkpoint")
	_, err := PlainCheckpoint(path)
	require.ErrorContains(t, err, "earlier version")
	require.NotErrorIs(t, err, ErrMismatch)
	growGolden(t, path, current, 0, 0)

	plain, err := PlainCheckpoint(path)
	require.NoError(t, err)
	key, err := WitnessKey(path)
	require.NoError(t, err)
	proof, err := ProveConsistency(t.Context(), path, bytes.NewReader(saved), &ConsistencyOptions{Plain: true})
	require.NoError(t, err)
	for name, data := range map[string][]byte{"plain.checkpoint": plain, "witness.pub": key, "saved.consistency": proof} {
		if *createGolden {
			require.NoError(t, os.WriteFile(filepath.Join("..", "testdata", "witness-v1", name), data, 0o644))
		}
		require.Equal(t, string(goldenFile(t, "witness-v1", name)), string(data))
	}
	proved, err := CheckConsistency(proof, bytes.NewReader(saved), old.Public(), current.Public())
	require.NoError(t, err)
	require.Equal(t, []uint64{263, 268}, []uint64{proved[0].OldSize, proved[0].Size})
	_, err = CheckConsistency(proof, bytes.NewReader(saved), current.Public())
	require.ErrorIs(t, err, ErrWrongKey)

	growGolden(t, path, current, 0, 600)
	r, err := Verify(t.Context(), path, &VerifyOptions{PublicKeys: []*PublicKey{current.Public()}, Checkpoint: plain, NoStrict: true})
	require.NoError(t, err)
	require.Equal(t, []Comparison{{Matched: Range{2, 270}}}, r.Partitions[0].Saved)
}

func TestConsistency(t *testing.T) {
	path, fork, key := filepath.Join(t.TempDir(), "log"), t.TempDir(), memoryKey(t)
	var saved [][]byte
	sizes := []uint64{0, 1, 256, 300, 600}
	for _, size := range sizes {
		growGolden(t, path, key, 0, size)
		c, err := Checkpoint(path)
		require.NoError(t, err)
		saved = append(saved, c)
		if size == 256 {
			require.NoError(t, os.CopyFS(fork, os.DirFS(path)))
		}
	}
	prove := func(path string, saved []byte) ([]byte, error) {
		return ProveConsistency(t.Context(), path, bytes.NewReader(saved), nil)
	}
	for i := range saved {
		proof, err := prove(path, slices.Concat(saved[i], saved[0]))
		require.NoError(t, err)
		for j := range saved {
			proved, err := CheckConsistency(proof, bytes.NewReader(saved[j]), key.Public())
			if i != j {
				require.ErrorIs(t, err, ErrMismatch)
				continue
			}
			require.NoError(t, err)
			require.Equal(t, []uint64{sizes[i], 600}, []uint64{proved[0].OldSize, proved[0].Size})
		}
	}

	_, err := prove(fork, saved[3])
	require.ErrorContains(t, err, "went back")
	p, err := partition.Open(fork, &partition.Options{SigningKey: key})
	require.NoError(t, err)
	_, err = p.AppendBatch(slices.Repeat([][]byte{[]byte("1")}, 344))
	require.NoError(t, errors.Join(err, p.Close()))
	for _, c := range saved[3:] {
		_, err = prove(fork, c)
		require.ErrorIs(t, err, ErrMismatch)
	}
	forked, err := Checkpoint(fork)
	require.NoError(t, err)
	proof, err := prove(path, saved[3])
	require.NoError(t, err)
	_, err = CheckConsistency(bytes.Replace(proof, saved[4], forked, 1), bytes.NewReader(saved[3]), key.Public())
	require.ErrorIs(t, err, ErrMismatch)

	growGolden(t, path, key, 600, 600)
	_, err = prove(path, saved[3])
	require.ErrorAs(t, err, new(*partition.RangeError))
	_, err = prove(path, saved[2]) // it ends with a tile
	require.NoError(t, err)
}

func FuzzCheckConsistency(f *testing.F) {
	proof, saved := goldenFile(f, "witness-v1", "saved.consistency"), goldenFile(f, "audit-v1", "saved.checkpoint")
	keys := []*PublicKey{goldenKey(f, "old").Public(), goldenKey(f, "current").Public()}
	want, err := CheckConsistency(proof, bytes.NewReader(saved), keys...)
	require.NoError(f, err)
	r := testplan.Rand(f)
	for range testplan.Count(100, 100, 1000) {
		f.Add(uint16(r.IntN(len(proof))), uint8(r.IntN(3)), []byte{"\n\r 019A=\xff"[r.IntN(9)]})
	}
	f.Fuzz(func(t *testing.T, position uint16, remove uint8, insert []byte) {
		at := int(position) % len(proof)
		edited := slices.Concat(proof[:at], insert, proof[min(at+int(remove), len(proof)):])
		if got, err := CheckConsistency(edited, bytes.NewReader(saved), keys...); err == nil {
			require.Equal(t, want[0], got[0])
		} else if !errors.Is(err, ErrWrongKey) {
			require.ErrorIs(t, err, ErrMismatch)
		}
	})
}

func TestSavedCheckpointsThatContradictEachOther(t *testing.T) {
	s := &site{T: t, path: filepath.Join(t.TempDir(), "log"), key: memoryKey(t)}
	s.fork(true)
	current, err := Checkpoint(s.path)
	s.must(err)
	proof, err := ProveConsistency(t.Context(), s.path, bytes.NewReader(current), nil)
	s.must(err)
	for _, saved := range [][]byte{slices.Concat(s.saved, current), slices.Concat(current, s.saved), slices.Concat(s.saved, current, current)} {
		_, err := ProveConsistency(t.Context(), s.path, bytes.NewReader(saved), nil)
		require.ErrorIs(t, err, ErrMismatch)
		_, err = CheckConsistency(proof, bytes.NewReader(saved), s.key.Public())
		require.ErrorIs(t, err, ErrMismatch)
	}
}
