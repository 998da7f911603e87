package audit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/storage/merkle"
)

// SigningKey is a secret Ed25519 key with a name. It is safe for concurrent use.
// Its methods are:
//
//	Public() *PublicKey // the key that verifies its signatures
//	String() string     // the ID of that key, never the secret
type SigningKey = merkle.Key

// PublicKey verifies the signatures of one [SigningKey]. It is safe for concurrent
// use. Its methods are:
//
//	String() string // the text of a public key file
//	ID() string     // the name and a short hash, for messages
type PublicKey = merkle.PublicKey

const maxKeyBytes = 16 << 10

// GenerateKey creates a key. It writes the secret to path with mode 0600, and the
// public key to path+".pub". Both files are durable when it returns. If either
// exists, nothing changes and the error matches [fs.ErrExist].
//
// name identifies the signer in checkpoints, for example "example.com/billing". It
// must not contain spaces or plus signs.
func GenerateKey(name, path string) (*SigningKey, error) { return generateKey(vfs.OS, name, path) }

func generateKey(fsys vfs.FS, name, path string) (_ *SigningKey, err error) {
	secret, public, err := merkle.GenerateKey(name)
	if err != nil {
		return nil, err
	}
	var created []string
	defer func() {
		for i := 0; err != nil && i < len(created); i++ {
			err = errors.Join(err, fsys.Remove(created[i]))
		}
	}()
	create := func(path, text string, perm fs.FileMode) error {
		f, err := fsys.Open(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE|os.O_EXCL, perm)
		if err != nil {
			return err
		}
		created = append(created, path)
		if _, err = f.Write([]byte(text + "\n")); err == nil {
			err = f.Sync()
		}
		return errors.Join(err, f.Close())
	}
	if err := create(path, secret, 0o600); err != nil {
		return nil, err
	}
	if err := create(path+".pub", public, 0o644); err != nil {
		return nil, err
	}
	if err := fsys.SyncDir(vfs.Parent(path)); err != nil {
		return nil, err
	}
	return merkle.ParseKey(secret)
}

// LoadSigningKey reads a secret key from a file or named pipe.
func LoadSigningKey(path string) (*SigningKey, error) { return loadKey(path, merkle.ParseKey) }

// LoadPublicKey reads a public key from a file or named pipe.
func LoadPublicKey(path string) (*PublicKey, error) { return loadKey(path, merkle.ParsePublicKey) }

func loadKey[K any](path string, parse func(string) (*K, error)) (*K, error) {
	if strings.Contains(path, merkle.SecretPrefix) { // the error of Open would quote it
		return nil, errors.New("expected the path of a key file but found the text of a secret key; save the key in a file")
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := charset.ReadAll(f, maxKeyBytes)
	if errors.Is(err, charset.ErrUnsupported) {
		return nil, fmt.Errorf("%s: %w", path, err)
	} else if err != nil {
		return nil, err
	}
	key, err := parse(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return key, nil
}
