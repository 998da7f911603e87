package audit

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/proofs"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// proofFromHashes makes a proof as any reader of the log can, without the checks of [Prove].
func proofFromHashes(t *testing.T, fsys vfs.FS, dir string, offset uint64) []byte {
	c, err := merkle.ReadCheckpoint(fsys, dir)
	require.NoError(t, err)
	tree, err := merkle.OpenTree(fsys, dir, c)
	require.NoError(t, err)
	index := int64(offset - c.First)
	hashes, err := tlog.ProveRecord(c.Size, index, tree)
	require.NoError(t, err)
	return proofs.AppendPath(fmt.Appendf(nil, "c2sp.org/tlog-proof@v1\nindex %d\n", index), hashes, c.Note)
}

// requireUnaccepted requires that, of the records below next, exactly those in want have no valid proof.
func requireUnaccepted(t *testing.T, fsys vfs.FS, dir string, key *PublicKey, next uint64, want ...uint64) {
	t.Helper()
	for offset := range next {
		proof, proveErr := proofs.One(t.Context(), store.Resolve(fsys, dir), offset)
		own := proofFromHashes(t, fsys, dir, offset)
		in, checkErr := Check(own, numberedRecord(offset), key)
		if slices.Contains(want, offset) {
			require.ErrorIs(t, proveErr, ErrUnsigned, "record %d", offset)
			require.ErrorIs(t, checkErr, ErrMismatch, "record %d", offset)
			require.ErrorContains(t, checkErr, "may be forged")
			continue
		}
		require.NoError(t, errors.Join(proveErr, checkErr), "record %d", offset)
		require.Equal(t, string(own), string(proof))
		require.False(t, in.MaybeAdopted, "record %d", offset)
	}
}

func TestAdoptedRecordsNeedAcceptance(t *testing.T) {
	eachWriter(t, 2, func(l *ledger) {
		records, key := ledgerPair(0).Records, l.opts.SigningKey.Public()
		var crash func()
		l.with(func(p *partition.Partition) error {
			_, err := p.Append(numberedRecord(2))
			require.NoError(l, errors.Join(err, p.Sync()))
			crash = l.snapshot()
			return nil
		})
		crash()
		l.extend(records, "{\"n\":3}\n{\"n\":4}\n")
		l.append(5, 7)
		reviewed := l.pending()
		l.extend(records, "{\"n\":7}\n") // This line follows a clean close.
		l.append(8, 9)
		requireUnaccepted(l.T, l.opts.FS, ledgerDir, key, 9, 3, 4, 7)

		l.accept(reviewed)
		requireUnaccepted(l.T, l.opts.FS, ledgerDir, key, 9, 7)

		next := memoryKey(l)
		_, err := Rotate(l.Context(), ledgerDir, next, &l.opts)
		require.NoError(l, err)
		l.opts.SigningKey = next
		requireUnaccepted(l.T, l.opts.FS, ledgerDir, next.Public(), 9, 7)

		l.accept(l.pending())
		requireUnaccepted(l.T, l.opts.FS, ledgerDir, next.Public(), 9)
	})
}

// The checkpoint of this golden log does not list the unaccepted record, 265.
func TestAdoptionOfAnEarlierRelease(t *testing.T) {
	path, key := t.TempDir(), goldenKey(t, "current")
	require.NoError(t, os.CopyFS(path, os.DirFS(filepath.Join("..", "testdata", "audit-v1", "log"))))
	_, err := Prove(t.Context(), path, 265)
	require.ErrorIs(t, err, ErrUnsigned)
	in, err := Check(proofFromHashes(t, vfs.OS, path, 265), numberedRecord(265), key.Public())
	require.NoError(t, err, "a proof that an earlier release made stays valid")
	require.True(t, in.MaybeAdopted)

	growGolden(t, path, key, 0, 271)
	_, err = Check(proofFromHashes(t, vfs.OS, path, 265), numberedRecord(265), key.Public())
	require.ErrorIs(t, err, ErrMismatch)

	opts := &partition.Options{SigningKey: key}
	changes, err := Pending(t.Context(), path, opts)
	require.NoError(t, errors.Join(err, Accept(t.Context(), path, opts, changes)))
	proof, err := Prove(t.Context(), path, 265)
	require.NoError(t, err)
	_, err = Check(proof, numberedRecord(265), key.Public())
	require.NoError(t, err)
	_, err = Verify(t.Context(), path, &VerifyOptions{PublicKeys: []*PublicKey{key.Public()}})
	require.NoError(t, err)
}

// TestGoldenUnaccepted reads both forms of the checkpoint line "unaccepted". Do not regenerate its files.
func TestGoldenUnaccepted(t *testing.T) {
	const name = "audit-unaccepted-v1"
	root, key := filepath.Join("..", "testdata", name), goldenKey(t, "unaccepted")
	if *createGolden {
		writeGoldenUnaccepted(t, root, key)
	}
	path := t.TempDir()
	require.NoError(t, os.CopyFS(path, os.DirFS(filepath.Join(root, "log"))))
	requireUnaccepted(t, vfs.OS, path, key.Public(), 8, 3, 6)

	accepted := goldenFile(t, name, "1.tlog-proof")
	require.Contains(t, string(accepted), "\nunaccepted none\n")
	in, err := Check(accepted, numberedRecord(1), key.Public())
	require.NoError(t, err)
	require.False(t, in.MaybeAdopted)
	_, err = Check(goldenFile(t, name, "6.tlog-proof"), numberedRecord(6), key.Public())
	require.ErrorContains(t, err, "may be forged")

	growGolden(t, path, key, 0, 9)
	requireUnaccepted(t, vfs.OS, path, key.Public(), 9, 3, 6)
	written, err := Checkpoint(path)
	require.NoError(t, err)
	require.Contains(t, string(written), "\nadopted 3 1 7\nunaccepted 3:4 6:7\n")
}

func writeGoldenUnaccepted(t *testing.T, root string, key *SigningKey) {
	require.NoError(t, os.Mkdir(root, 0o755))
	path, opts := filepath.Join(root, "log"), &partition.Options{SigningKey: key}
	adopt := func(offset uint64) {
		growGolden(t, path, key, 0, offset)
		records := segment.PairAt(path, 0).Records
		data, err := os.ReadFile(records)
		require.NoError(t, errors.Join(err, os.WriteFile(records, fmt.Appendf(data, "%s\n", numberedRecord(offset)), 0o644)))
		growGolden(t, path, key, 0, offset+2)
	}
	saveProof := func(offset uint64) {
		file := filepath.Join(root, fmt.Sprint(offset, ".tlog-proof"))
		require.NoError(t, os.WriteFile(file, proofFromHashes(t, vfs.OS, path, offset), 0o644))
	}
	adopt(1)
	changes, err := Pending(t.Context(), path, opts)
	require.NoError(t, errors.Join(err, Accept(t.Context(), path, opts, changes)))
	saveProof(1)
	adopt(3)
	adopt(6)
	saveProof(6)
}
