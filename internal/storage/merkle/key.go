package merkle

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/mod/sumdb/note"
)

// SecretPrefix starts the text of every signing key.
const SecretPrefix = "PRIVATE+KEY+"

const maxNameBytes = 200

// Key is an Ed25519 signing key. It is immutable, and printing it shows only its ID.
type Key struct {
	signer note.Signer
	public *PublicKey
}

// PublicKey verifies the signatures of one [Key]. It is immutable.
type PublicKey struct {
	verifier note.Verifier
	text     string
}

// GenerateKey returns a new key pair in the text formats of package note. The error
// for an invalid name matches [fs.ErrInvalid].
func GenerateKey(name string) (private, public string, err error) {
	invalid := func(r rune) bool { return r == '+' || r == ' ' || r == utf8.RuneError || !unicode.IsPrint(r) }
	if name == "" || len(name) > maxNameBytes || strings.ContainsFunc(name, invalid) {
		return "", "", fmt.Errorf("%w: a key name is 1 to %d bytes of printable text without spaces or '+', such as example.com/audit", fs.ErrInvalid, maxNameBytes)
	}
	return note.GenerateKey(rand.Reader, name)
}

// ParseKey parses a signing key. An error never includes the input.
func ParseKey(text string) (*Key, error) {
	signer, err := note.NewSigner(trimKey(text))
	if err != nil {
		if _, err := ParsePublicKey(text); err == nil {
			return nil, errors.New("this is a public key, not a signing key")
		}
		return nil, errors.New("not a valid signing key")
	}
	// A note.Signer does not expose its public key. NewSigner has checked that the text
	// is PRIVATE+KEY+NAME+HASH+DATA, where DATA is an algorithm byte and the seed.
	data, err := base64.StdEncoding.DecodeString(strings.SplitN(trimKey(text), "+", 5)[4])
	if err != nil {
		return nil, err
	}
	encoded, err := note.NewEd25519VerifierKey(signer.Name(), ed25519.NewKeyFromSeed(data[1:]).Public().(ed25519.PublicKey))
	if err != nil {
		return nil, err
	}
	public, err := ParsePublicKey(encoded)
	if err != nil {
		return nil, err
	}
	return &Key{signer, public}, nil
}

// ParsePublicKey parses a public key. An error never includes the input.
func ParsePublicKey(text string) (*PublicKey, error) {
	text = trimKey(text)
	if strings.HasPrefix(text, SecretPrefix) {
		return nil, errors.New("this is a signing key, not a public key")
	}
	verifier, err := note.NewVerifier(text)
	if err != nil {
		return nil, errors.New("not a valid public key")
	}
	return &PublicKey{verifier, text}, nil
}

// trimKey removes what an editor may add to a key file.
func trimKey(text string) string { return strings.TrimSpace(strings.TrimPrefix(text, "\ufeff")) }

// Public returns the key that verifies the signatures of k.
func (k *Key) Public() *PublicKey { return k.public }

// String returns the ID of the public key.
func (k *Key) String() string { return k.public.ID() }

// String returns the key as it is stored in a file, without the newline.
func (k *PublicKey) String() string { return k.text }

// ID returns the key's name and short hash, for messages. It is not a secure fingerprint.
func (k *PublicKey) ID() string { return keyID(k.verifier.Name(), k.verifier.KeyHash()) }

func keyID(name string, hash uint32) string { return fmt.Sprintf("%s+%08x", name, hash) }
