package offsets

import (
	"bytes"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/rotation"
)

func TestPlainFileFirstLine(t *testing.T) {
	golden, err := os.ReadFile("testdata/rotated-first.json")
	require.NoError(t, err)
	f, err := decode(golden)
	require.NoError(t, err)
	require.Equal(t, position.Check([]byte("1\n")), f.Groups["g"]["0"].File.First)
}

func TestPlainFileGolden(t *testing.T) {
	golden, err := os.ReadFile("testdata/rotated.json")
	require.NoError(t, err)
	f, err := decode(golden)
	require.NoError(t, err)
	require.Equal(t, PlainFile{
		Fingerprint: rotation.Fingerprint{Inode: 12, Head: "4355a46b19d348dc", HeadBytes: 2, Modified: 1772438400000000000, Empty: true},
		Rotations:   3,
		Left:        LeftFile{Fingerprint: rotation.Fingerprint{Inode: 11, Head: "4355a46b19d348dc", HeadBytes: 2, Modified: 1772438300000000000}, Size: 2, Next: 1},
	}, f.Groups["g"]["0"].File)
	again, err := encode(&f)
	require.NoError(t, err)
	require.JSONEq(t, string(golden), string(again))

	_, err = decode(bytes.Replace(golden, []byte(`"head_bytes":2`), []byte(`"head_bytes":-1`), 1))
	require.ErrorContains(t, err, "head_bytes")
}
