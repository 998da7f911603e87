package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"example.com/jlq/audit"
	"example.com/jlq/internal/storage/merkle"
)

// signingKeyFlag is the path given to --signing-key.
type signingKeyFlag string

func (f *signingKeyFlag) add(cmd *cobra.Command) {
	cmd.Flags().Var(parsed("string", func(path string) error {
		if *f = signingKeyFlag(path); path == "" { // an unset shell variable would create an unsigned log
			return errors.New("the path is empty")
		}
		return nil
	}), "signing-key", "sign the log with the secret key in `FILE` (see 'jlq help audit')")
}

// load returns nil if the flag is not set.
func (f signingKeyFlag) load() (*audit.SigningKey, error) {
	if f == "" {
		return nil, nil
	}
	key, err := audit.LoadSigningKey(string(f))
	if err != nil {
		return nil, fmt.Errorf("--signing-key: %w", err)
	}
	return key, nil
}

// loadPublicKeys reads the files given to --public-key.
func loadPublicKeys(paths []string) (keys []*audit.PublicKey, err error) {
	for _, path := range paths {
		key, err := audit.LoadPublicKey(path)
		if err != nil {
			return nil, fmt.Errorf("--public-key: %w", err)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// redact removes secret keys from a message. Messages quote arguments, variables and
// invalid input, and any of these can be a key by mistake.
func redact(text string) string {
	before, key, found := strings.Cut(text, merkle.SecretPrefix)
	if !found {
		return text
	}
	return before + "[secret key]" + redact(key[strings.IndexAny(key+" ", " \n"):])
}
