package interop

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/transparency-dev/formats/log"
	prooffile "github.com/transparency-dev/formats/proof"
	"github.com/transparency-dev/merkle/proof"
	"github.com/transparency-dev/merkle/rfc6962"
	"github.com/transparency-dev/merkle/testonly"
	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/partition"
)

var hasher = rfc6962.DefaultHasher

// mirror is an audit log and a reference tree of the same records.
type mirror struct {
	*testing.T
	path         string
	key          *audit.SigningKey
	tree         *testonly.Tree
	first, start uint64            // offsets of leaf 0 and of the oldest retained record
	earlier      []*log.Checkpoint // every checkpoint so far
}

func newMirror(t *testing.T) *mirror {
	dir := t.TempDir()
	key, err := audit.GenerateKey("example.com/interop", filepath.Join(dir, "key"))
	require.NoError(t, err)
	return &mirror{T: t, path: filepath.Join(dir, "log"), key: key, tree: testonly.New(hasher)}
}

// record has spaces and non-ASCII text, which must be hashed unchanged.
func record(offset uint64) []byte { return fmt.Appendf(nil, ` { "ñ": %d } `, offset) }

// grow adds a sealed segment that ends at offset next.
func (m *mirror) grow(next uint64, key *audit.SigningKey) {
	p, err := partition.Open(m.path, &partition.Options{SigningKey: key})
	require.NoError(m, err)
	var batch [][]byte
	for _, offset := p.Bounds(); offset < next; offset++ {
		batch = append(batch, record(offset))
	}
	_, err = p.AppendBatch(batch)
	require.NoError(m, err)
	require.NoError(m, p.Roll())
	require.NoError(m, p.Close())
	m.tree.AppendData(batch...)
}

func (m *mirror) trim(before uint64) {
	p, err := partition.Open(m.path, nil)
	require.NoError(m, err)
	require.NoError(m, p.Trim(before))
	m.start, _ = p.Bounds()
	require.Equal(m, before, m.start)
	require.NoError(m, p.Close())
}

// compare checks the checkpoint, inclusion proofs and consistency proofs.
func (m *mirror) compare() {
	text, err := audit.Checkpoint(m.path)
	require.NoError(m, err)
	verifier, err := note.NewVerifier(m.key.Public().String())
	require.NoError(m, err)
	origin, _, _ := strings.Cut(string(text), "\n")
	head, _, _, err := log.ParseCheckpoint(text, origin, verifier)
	require.NoError(m, err)
	require.Equal(m, m.tree.Size(), head.Size)
	require.Equal(m, m.tree.Hash(), head.Hash, "root of %d leaves", head.Size)

	oldest := m.start - m.first
	for _, leaf := range []uint64{oldest, 255, 256, head.Size / 2, 65535, 65536, head.Size - 1} {
		if leaf < oldest || leaf >= head.Size {
			continue
		}
		data := record(m.first + leaf)
		ours, err := audit.Prove(m.Context(), m.path, m.first+leaf)
		require.NoError(m, err)
		var file prooffile.TLogProof
		require.NoError(m, file.Unmarshal(ours))
		require.Equal(m, string(ours), string(file.Marshal()))
		require.Equal(m, text, file.Checkpoint)
		require.NoError(m, proof.VerifyInclusion(hasher, file.Index, head.Size, hasher.HashLeaf(data), byteSlices(file.Hashes), head.Hash))

		// Check accepts a proof that the other implementation computed and encoded.
		hashes, err := m.tree.InclusionProof(leaf, head.Size)
		require.NoError(m, err)
		theirs := prooffile.TLogProof{Index: leaf, Checkpoint: text, ExtraData: []byte("extra")}
		for _, hash := range hashes {
			theirs.Hashes = append(theirs.Hashes, [32]byte(hash))
		}
		included, err := audit.Check(theirs.Marshal(), data, m.key.Public())
		require.NoError(m, err)
		require.Equal(m, m.first+leaf, included.ID.Offset)
		_, err = audit.Check(theirs.Marshal(), data[1:], m.key.Public())
		require.ErrorIs(m, err, audit.ErrMismatch)
	}

	c, err := merkle.ParseCheckpoint(text)
	require.NoError(m, err)
	stored, err := merkle.OpenTree(vfs.OS, m.path, c)
	require.NoError(m, err)
	for _, old := range m.earlier {
		require.Equal(m, old.Origin, head.Origin)
		if old.Size == 0 || old.Size%256 != 0 && old.Size/256 < oldest/256 {
			continue // it ends inside a tile whose leaves were trimmed
		}
		hashes, err := tlog.ProveTree(c.Size, int64(old.Size), stored)
		require.NoError(m, err, "from %d to %d", old.Size, head.Size)
		require.NoError(m, proof.VerifyConsistency(hasher, old.Size, head.Size, byteSlices(hashes), old.Hash, head.Hash))
	}
	m.earlier = append(m.earlier, head)
}

func byteSlices[H ~[32]byte](hashes []H) (list [][]byte) {
	for _, hash := range hashes {
		list = append(list, hash[:])
	}
	return list
}

func TestTileBoundaries(t *testing.T) {
	m := newMirror(t)
	require.NoError(t, audit.Init(t.Context(), m.path, &partition.Options{SigningKey: m.key}))
	m.compare()
	sizes := []uint64{1, 2, 3, 255, 256, 257, 513, 65535, 65536, 65537, 65793}
	for _, size := range sizes {
		m.grow(size, m.key)
		m.compare()
	}
	report, err := partition.Compress(t.Context(), m.path, nil, partition.CompressOptions{})
	require.NoError(t, err)
	require.Equal(t, len(sizes), report.Segments)
	m.compare()
	for _, before := range sizes {
		m.trim(before)
		m.compare()
	}
	m.grow(66100, m.key)
	m.compare()
}

func TestInitAfterTrim(t *testing.T) {
	m := newMirror(t)
	m.grow(100, nil)
	m.trim(100)
	m.first, m.tree = 100, testonly.New(hasher)
	m.grow(400, nil)
	require.NoError(t, audit.Init(t.Context(), m.path, &partition.Options{SigningKey: m.key}))
	m.compare()
	m.grow(700, m.key)
	m.trim(400)
	m.compare()
}

func TestRotation(t *testing.T) {
	m, next := newMirror(t), newMirror(t).key
	m.grow(5, m.key)
	_, err := audit.Rotate(t.Context(), m.path, next, &partition.Options{SigningKey: m.key})
	require.NoError(t, err)
	m.compare() // either key verifies the checkpoint of the rotation
	m.key = next
	m.compare()
	m.grow(9, next)
	m.compare()
}
