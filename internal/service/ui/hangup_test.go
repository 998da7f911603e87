package ui

import (
	"errors"
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// pipedOutput returns an output and the end of the pipe that reads it.
func pipedOutput(t *testing.T) (*Output, *os.File) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	return New(w, io.Discard).Out, r
}

func requireBrokenPipe(t *testing.T, err error) {
	failure, ok := errors.AsType[*OutputError](err)
	require.True(t, ok && failure.BrokenPipe(), "%#v", err)
}

func TestWriteToClosedPipe(t *testing.T) {
	out, reader := pipedOutput(t)
	require.NoError(t, reader.Close())
	_, err := out.Write([]byte("1\n"))
	requireBrokenPipe(t, errors.Join(err, out.Flush()))
	require.False(t, (&OutputError{os.ErrClosed}).BrokenPipe())
}

func TestHangupNeedsNoWrite(t *testing.T) {
	testplan.NeedUnix(t, "Windows detects a closed pipe only at a write")
	out, reader := pipedOutput(t)
	gone := make(chan error, 1)
	out.OnHangup(func(err error) { gone <- err })
	require.Empty(t, gone)
	require.NoError(t, reader.Close())
	requireBrokenPipe(t, <-gone)
}
