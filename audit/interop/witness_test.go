package interop

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"strings"
	"testing"

	"filippo.io/torchwood"
	"github.com/stretchr/testify/require"
	"golang.org/x/mod/sumdb/note"
	"sigsum.org/sigsum-go/pkg/checkpoint"
	"sigsum.org/sigsum-go/pkg/crypto"
	"sigsum.org/sigsum-go/pkg/requests"
	"sigsum.org/sigsum-go/pkg/types"

	"example.com/jlq/audit"
	"example.com/jlq/partition"
)

// TestWitness makes the checks of a witness on each request, and saves the checkpoint that it cosigns.
func TestWitness(t *testing.T) {
	m := newMirror(t)
	_, secret, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	cosigner, err := torchwood.NewCosignatureSigner("example.com/witness", secret)
	require.NoError(t, err)
	require.NoError(t, audit.Init(t.Context(), m.path, &partition.Options{SigningKey: m.key}))
	saved, err := audit.PlainCheckpoint(m.path)
	require.NoError(t, err)
	keys, known := []*audit.PublicKey{m.key.Public()}, types.NewEmptyTreeHead()

	for _, size := range []uint64{1, 3, 3, 256, 257, 700, 65536, 65800} {
		if size > known.Size {
			m.grow(size, m.key)
		}
		if size == 257 {
			next := newMirror(t).key
			_, err := audit.Rotate(t.Context(), m.path, next, &partition.Options{SigningKey: m.key})
			require.NoError(t, err)
			m.key, keys = next, append(keys, next.Public())
		}
		text, err := audit.WitnessKey(m.path)
		require.NoError(t, err)
		witnessKey := strings.TrimSpace(string(text))
		body, err := audit.ProveConsistency(t.Context(), m.path, bytes.NewReader(saved), &audit.ConsistencyOptions{Plain: true})
		require.NoError(t, err)

		var request requests.AddCheckpoint
		require.NoError(t, request.FromASCII(bytes.NewReader(body)))
		public, err := base64.StdEncoding.DecodeString(strings.SplitN(witnessKey, "+", 3)[2])
		require.NoError(t, err)
		// Checkpoint.Verify assumes the origin of a Sigsum log, so its two steps are made here.
		head, key := &request.Checkpoint, (*crypto.PublicKey)(public[1:])
		require.Equal(t, checkpoint.NewLogKeyId(head.Origin, key), head.KeyId)
		require.True(t, key.Verify([]byte(head.FormatCheckpoint(head.Origin)), &head.Signature))
		require.Equal(t, known.Size, request.OldSize)
		require.NoError(t, request.Proof.Verify(&known, &request.Checkpoint.TreeHead))
		known = request.Checkpoint.TreeHead
		var encoded bytes.Buffer
		require.NoError(t, request.ToASCII(&encoded))
		require.Equal(t, string(body), encoded.String())
		_, err = audit.CheckConsistency(body, bytes.NewReader(saved), keys...)
		require.NoError(t, err)

		plain, err := audit.PlainCheckpoint(m.path)
		require.NoError(t, err)
		verifier, err := note.NewVerifier(witnessKey)
		require.NoError(t, err)
		n, err := note.Open(plain, note.VerifierList(verifier))
		require.NoError(t, err)
		c, err := torchwood.ParseCheckpoint(n.Text)
		require.NoError(t, err)
		require.Equal(t, []any{verifier.Name(), int64(size), m.tree.Hash(), ""}, []any{c.Origin, c.N, c.Hash[:], c.Extension})
		saved, err = note.Sign(n, cosigner)
		require.NoError(t, err)
		_, err = audit.Verify(t.Context(), m.path, &audit.VerifyOptions{PublicKeys: []*audit.PublicKey{m.key.Public()}, Checkpoint: saved})
		require.NoError(t, err)
	}
}
