package ui

import (
	"context"
	"log/slog"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/shortage"
)

// fullDisk accepts one byte of each write.
type fullDisk []byte

func (d *fullDisk) Write(p []byte) (int, error) {
	*d = append(*d, p[0])
	if len(p) > 1 {
		return 1, syscall.ENOSPC
	}
	return 1, nil
}

func TestWriteContinuesAfterFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var disk fullDisk
		w := &patientWriter{ctx, &disk, shortage.Pause{Logger: slog.New(slog.DiscardHandler)}}
		n, err := w.Write([]byte("record\n"))
		require.NoError(t, err)
		require.Equal(t, 7, n)
		require.Equal(t, "record\n", string(disk))

		_, err = w.Write(make([]byte, 1000))
		require.ErrorIs(t, err, syscall.ENOSPC, "output that is missing after a signal is an error")
	})
}
