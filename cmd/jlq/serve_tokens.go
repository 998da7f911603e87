package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/server"
)

// readToken returns the token in the file that a flag names, or "" if the flag is not set.
func readToken(cmd *cobra.Command, flag string) (string, error) {
	if !cmd.Flags().Changed(flag) {
		return "", nil
	}
	path := cmd.Flags().Lookup(flag).Value.String()
	f, err := os.Open(path)
	if err != nil {
		return "", fmt.Errorf("serve: --%s: %w", flag, err)
	}
	defer f.Close() // read-only
	const maxBytes = 4096
	text, err := charset.ReadAll(f, maxBytes+1)
	if errors.Is(err, charset.ErrUnsupported) {
		err = fmt.Errorf("%s: %w", path, err)
	}
	if err != nil {
		return "", fmt.Errorf("serve: --%s: %w", flag, err)
	}
	token := strings.TrimSpace(string(text))
	if token == "" || len(text) > maxBytes {
		return "", &usageError{fmt.Errorf("serve: --%s: %s does not hold one token", flag, path), "create one with 'openssl rand -hex 16 > FILE'"}
	}
	return token, nil
}

// readAppendTokens parses a file in which each line has a token and the patterns of its logs.
func readAppendTokens(path string) (tokens []server.AppendToken, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("serve: --append-token-file: %w", err)
	}
	defer f.Close() // read-only
	lines := bufio.NewScanner(charset.NewReader(f))
	for lines.Scan() {
		if bytes.IndexByte(lines.Bytes(), 0) >= 0 {
			return nil, fmt.Errorf("serve: --append-token-file: %s: %w", path, charset.ErrUnsupported)
		}
		words := strings.Fields(string(jsonl.SkipBOM(lines.Bytes())))
		if len(words) > 0 && !strings.HasPrefix(words[0], "#") {
			tokens = append(tokens, server.AppendToken{Token: words[0], Logs: words[1:]})
		}
	}
	if err := lines.Err(); errors.Is(err, bufio.ErrTooLong) {
		return nil, fmt.Errorf("serve: --append-token-file: %s has a line of 64 KiB or more; put one token and its logs on each line", path)
	} else if err != nil {
		return nil, fmt.Errorf("serve: --append-token-file: %s: %w", path, err)
	}
	if tokens == nil {
		return nil, &usageError{fmt.Errorf("serve: --append-token-file: %s holds no token", path), "add one with 'openssl rand -hex 16 >> FILE'"}
	}
	return tokens, nil
}
