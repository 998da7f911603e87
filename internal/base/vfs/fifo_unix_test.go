//go:build linux || darwin

package vfs

import (
	"io"
	"io/fs"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// blockingPipe returns a pipe whose reads block in the kernel, as those of a FIFO do on macOS.
func blockingPipe(t *testing.T) (r *selectReader, w *os.File) {
	var fds [2]int
	require.NoError(t, unix.Pipe(fds[:]))
	return &selectReader{file: &osFile{File: os.NewFile(uintptr(fds[0]), "r")}}, os.NewFile(uintptr(fds[1]), "w")
}

func TestSelectReaderReadsToTheEnd(t *testing.T) {
	r, w := blockingPipe(t)
	defer r.file.Close()
	_, err := w.WriteString("1\n")
	require.NoError(t, err)
	require.NoError(t, w.Close())
	for _, want := range []string{"1\n", ""} {
		got, err := io.ReadAll(r)
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
}

func TestCloseInterruptsSelectReader(t *testing.T) {
	r, w := blockingPipe(t)
	defer w.Close()
	done := make(chan error)
	go func() {
		_, err := io.ReadAll(r)
		done <- err
	}()
	// This is more than a pipe holds, so the reader is running when the write returns.
	_, err := w.Write(make([]byte, 1<<20))
	require.NoError(t, err)
	require.NoError(t, r.file.Close())
	require.ErrorIs(t, <-done, fs.ErrClosed)
}
