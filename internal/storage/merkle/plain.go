package merkle

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"strings"

	"golang.org/x/mod/sumdb/note"

	"example.com/jlq/internal/storage/store"
)

// A plain checkpoint states only the log's origin (its name), size and root, and its key is named after the origin.
// Witnesses, the third parties that cosign checkpoints, require that form. The writer signs the plain form along with
// each full checkpoint and stores that signature in the full one, so any copy of the log can produce the plain form
// without the secret key.

// IsPlain reports whether c states only Origin, Size and Root, which is the form that third-party cosigners require.
func (c *Checkpoint) IsPlain() bool { return c.Time.IsZero() }

func (c *Checkpoint) plainText() string { return fmt.Sprintf("%s\n%d\n%s\n", c.Origin, c.Size, c.Root) }

// Plain returns c as a signed note of only its origin, size and root, or nil if the writer did not sign that form.
func (c *Checkpoint) Plain() []byte {
	if c.PlainSignature == "" {
		return nil
	}
	return fmt.Appendf(nil, "%s\n— %s %s\n", c.plainText(), c.Origin, c.PlainSignature)
}

// signPlain signs only the origin, size and root of c, which is the form that third-party cosigners (witnesses) require.
// It returns the signature as a signed note encodes it.
func (k *Key) signPlain(c *Checkpoint) (string, error) {
	public, err := k.public.named(c.Origin)
	if err != nil {
		return "", err
	}
	signature, err := k.signer.Sign([]byte(c.plainText()))
	id := binary.BigEndian.AppendUint32(nil, public.verifier.KeyHash())
	return base64.StdEncoding.EncodeToString(append(id, signature...)), err
}

// named returns the same Ed25519 key under another name.
func (k *PublicKey) named(name string) (*PublicKey, error) {
	// ParsePublicKey has checked that the text is NAME+HASH+DATA, where DATA is an algorithm byte and the key.
	data, err := base64.StdEncoding.DecodeString(strings.SplitN(k.text, "+", 3)[2])
	if err != nil {
		return nil, err
	}
	text, err := note.NewEd25519VerifierKey(name, data[1:])
	if err != nil {
		return nil, err
	}
	return ParsePublicKey(text)
}

// WitnessKey returns the key that verifies the result of [Checkpoint.Plain] for c, the checkpoint of the log in dir. It
// is the log's current key, renamed to c.Origin.
func WitnessKey(dir store.Location, c *Checkpoint) (*PublicKey, error) {
	events, _, err := HistoryAt(dir, c)
	if err != nil {
		return nil, err
	}
	key, err := ParsePublicKey(currentKey(events))
	if err != nil || c.Verify(key) != nil {
		return nil, mismatch(dir.String(), "the checkpoint has no valid signature by the key in its history")
	}
	return key.named(c.Origin)
}

// signerOf returns key under the name with which it would have signed c. A checkpoint that states only its origin (the
// log's name), size and root is signed under that origin.
func (c *Checkpoint) signerOf(key *PublicKey) *PublicKey {
	if !c.IsPlain() {
		return key
	}
	renamed, err := key.named(c.Origin)
	if err != nil { // Every origin that jlq writes is a valid key name, so c is invalid and will fail to verify.
		return key
	}
	return renamed
}
