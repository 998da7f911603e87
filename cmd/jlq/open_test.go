package main

import (
	"bytes"
	"io"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

func TestShortIndexWithReadError(t *testing.T) {
	mem := vfstest.NewMem()
	p, err := partition.Open("p", &partition.Options{FS: mem})
	require.NoError(t, err)
	require.NoError(t, p.AppendAt(0, []byte("1"), []byte("2")))
	require.NoError(t, p.Close())
	require.NoError(t, vfs.ReplaceFile(mem, segment.PairAt("p", 0).Index, make([]byte, 8), 0o600))

	log, err := reader.Open("p", &reader.Options{FS: vfstest.NewFault(mem, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpReadAt && strings.HasSuffix(op.Path, ".jsonl") {
			return syscall.EIO
		}
		return nil
	})})
	require.NoError(t, err)
	var stderr bytes.Buffer
	newApp(nil, io.Discard, &stderr).warnOfUnindexed(log)
	require.Equal(t, exitIndex, exitCode(log.CheckEnd()))
	require.Contains(t, stderr.String(), "cannot check that the index covers all records")
	require.NoError(t, log.Close())
}
