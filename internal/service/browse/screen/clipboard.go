package screen

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"
)

// Copy implements [browse.Host]. The sequence OSC 52 also works over SSH, but Apple's Terminal ignores it.
func (t *terminal) Copy(text []byte) error {
	t.screen.SetClipboard(text)
	return pbcopy(text)
}

// pbcopy puts text on the clipboard of a Mac. It does nothing if the system lacks that program, or in an SSH session,
// where the clipboard is not that of the user's machine.
func pbcopy(text []byte) error {
	if os.Getenv("SSH_CONNECTION") != "" || os.Getenv("SSH_CLIENT") != "" || os.Getenv("SSH_TTY") != "" {
		return nil
	}
	const limit = 5 * time.Second // no key is handled meanwhile
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, "pbcopy")
	cmd.Stdin, cmd.WaitDelay = bytes.NewReader(text), limit
	cmd.Env = append(os.Environ(), "LC_ALL=en_US.UTF-8") // pbcopy takes the encoding of its input from the locale
	err := cmd.Run()
	if err != nil && !errors.Is(err, exec.ErrNotFound) {
		return fmt.Errorf("pbcopy: %w", err)
	}
	return nil
}
