package merkle

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
)

func newKey(t testing.TB) *Key {
	private, public, err := GenerateKey("example.com/audit")
	require.NoError(t, err)
	key, err := ParseKey("\ufeff" + private + "\r\n")
	require.NoError(t, err)
	require.Equal(t, public, key.Public().String())
	return key
}

func signText(t testing.TB, key *Key, text string) []byte {
	data, err := note.Sign(&note.Note{Text: text}, key.signer)
	require.NoError(t, err)
	return data
}

func TestKeyErrors(t *testing.T) {
	for _, name := range []string{"", "a b", "a+b", "a\n", "\x1b[0m", "\xff", "a\u00a0b", strings.Repeat("a", 201)} {
		_, _, err := GenerateKey(name)
		require.ErrorIs(t, err, fs.ErrInvalid, "%q", name)
	}
	private, public, err := GenerateKey("k")
	require.NoError(t, err)
	_, err = ParseKey(public)
	require.ErrorContains(t, err, "is a public key")
	_, err = ParsePublicKey(private)
	require.ErrorContains(t, err, "is a signing key")
	for n := range len(private) {
		_, err = ParseKey(private[:n])
		require.EqualError(t, err, "not a valid signing key")
	}
}

func FuzzKey(f *testing.F) {
	private, public, err := GenerateKey("k")
	require.NoError(f, err)
	f.Add(private)
	f.Add(public)
	f.Fuzz(func(t *testing.T, text string) {
		// The messages are fixed, so that they cannot reveal a secret.
		if key, err := ParseKey(text); err != nil {
			require.Contains(t, []string{"not a valid signing key", "this is a public key, not a signing key"}, err.Error())
		} else {
			sig, err := key.signer.Sign([]byte("text"))
			require.NoError(t, err)
			require.True(t, key.public.verifier.Verify([]byte("text"), sig))
		}
		if key, err := ParsePublicKey(text); err != nil {
			require.Contains(t, []string{"not a valid public key", "this is a signing key, not a public key"}, err.Error())
		} else {
			require.Contains(t, text, key.String())
		}
	})
}

func FuzzHistory(f *testing.F) {
	f.Add([]byte(`{"time":"2026-12-25T11:55:04Z","event":"adopt","from":3000,"to":3001}` + "\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		fsys := vfstest.NewMem()
		require.NoError(t, vfs.ReplaceFile(fsys, filename.History, data, 0o600))
		events, err := ReadHistory(fsys, ".", &Checkpoint{HistoryBytes: len(data), HistoryHash: sha256.Sum256(data)})
		if err != nil {
			require.ErrorIs(t, err, ErrMismatch)
			return
		}
		require.Len(t, events, len(slices.Collect(bytes.Lines(data))))
	})
}

func TestCheckpointRoundTrip(t *testing.T) {
	r, key, other := testplan.Rand(t), newKey(t), newKey(t)
	hash := func() tlog.Hash { return tlog.RecordHash(fmt.Append(nil, r.Uint64())) }
	for range 50 {
		c := &Checkpoint{
			Origin: "time 1", Size: TileWidth + r.Int64N(1<<50), Root: hash(), Time: time.Unix(r.Int64N(1<<33), 0).UTC(),
			First: r.Uint64N(3), TileRoot: hash(), HistoryBytes: r.IntN(1000), HistoryHash: hash(),
			Member: Member{"orders", r.IntN(5), 5}, Adopted: Adopted{1 + r.Uint64N(9), r.Uint64(), r.Uint64()},
			Marks: []AgeMark{{r.Uint64N(1 << 63), time.Unix(r.Int64N(1<<33), 0).UTC()}, {1, time.Unix(2, 0).UTC()}}, Closed: r.IntN(2) == 0,
			ListsUnaccepted: true, Unaccepted: Unaccepted{{r.Uint64N(5), 5}, {6, 7 + r.Uint64N(1<<62)}},
		}
		c.Note = signText(t, key, c.text()+"unknown extension\n")
		got, err := ParseCheckpoint(c.Note)
		require.NoError(t, err)
		require.Equal(t, c, got)
		require.NoError(t, got.Verify(other.public, key.public, key.public))
		require.ErrorIs(t, got.Verify(other.public), ErrWrongKey)
		require.ErrorIs(t, got.Verify(), ErrWrongKey)

		c.Note[r.IntN(len(c.text()))] ^= 1 << r.IntN(8)
		require.ErrorIs(t, c.Verify(key.public), ErrMismatch)
	}
}

func TestInvalidCheckpoints(t *testing.T) {
	key, root := newKey(t), tlog.Hash{}.String()
	for _, text := range []string{"o|1", "|1|R", "o|01|R", "o|+1|R", "o|-1|R", "o|9223372036854775807|R", "o|1|AAAA",
		"o|1|R||x", "o|1|R|history -1 R", "o|1|R|history 1", "o|1|R|first -1", "o|1|R|topic t -1 2", "o|1|R|time now",
		"o|1|R|unaccepted", "o|1|R|unaccepted 1", "o|1|R|unaccepted 2:2", "o|1|R|unaccepted -1:2", "o|1|R|unaccepted 1:2 none"} {
		_, err := ParseCheckpoint(signText(t, key, strings.NewReplacer("|", "\n", "R", root).Replace(text)+"\n"))
		require.ErrorIs(t, err, ErrMismatch, text)
	}
}

func FuzzCheckpoint(f *testing.F) {
	key := newKey(f)
	signed := Checkpoint{Origin: "o", Size: 300, First: 1, Member: Member{"t", 0, 1}, Adopted: Adopted{1, 2, 3},
		ListsUnaccepted: true, Unaccepted: Unaccepted{{2, 3}}}
	f.Add(signText(f, key, signed.text()))
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := ParseCheckpoint(data)
		if err != nil {
			require.ErrorIs(t, err, ErrMismatch)
			return
		}
		require.GreaterOrEqual(t, c.Next(), c.First)
		if c.Verify(key.public) == nil {
			require.Equal(t, signed.text(), c.text())
		}
	})
}

// TestTree compares the stored tree with tlog's own storage, across tile boundaries.
func TestTree(t *testing.T) {
	r, key, fsys := testplan.Rand(t), newKey(t), vfstest.NewMem()
	var stored []tlog.Hash
	model := tlog.HashReaderFunc(func(indexes []int64) (hashes []tlog.Hash, err error) {
		for _, i := range indexes {
			hashes = append(hashes, stored[i])
		}
		return hashes, nil
	})
	s := Create(fsys, "/", 0, key, 7)
	require.NoError(t, s.Adopt())
	n, base := int64(0), s.Next()
	for _, size := range []int64{1, 2, 255, 256, 257, 512, 1000, 65535, 65536, 65537, 66000} {
		if r.IntN(2) == 0 {
			base = s.Next()
		}
		for ; n < size; n++ {
			line := fmt.Appendln(nil, n)
			s.Add(base, line)
			hashes, err := tlog.StoredHashes(n, line[:len(line)-1], model)
			require.NoError(t, err)
			stored = append(stored, hashes...)
		}
		require.NoError(t, s.Sign())
		c, err := ReadCheckpoint(fsys, "/")
		require.NoError(t, err)
		root, err := tlog.TreeHash(size, model)
		require.NoError(t, err)
		require.Equal(t, root, c.Root)
		if size >= TileWidth {
			root, err = tlog.TreeHash(size-size%TileWidth, model)
			require.NoError(t, err)
			require.Equal(t, root, c.TileRoot)
		}
		tree, err := OpenTree(fsys, "/", c)
		require.NoError(t, err)
		leaf := r.Int64N(size)
		proof, err := tlog.ProveRecord(size, leaf, tree)
		require.NoError(t, err)
		require.NoError(t, tlog.CheckRecord(proof, size, c.Root, leaf, stored[tlog.StoredHashIndex(0, leaf)]))
		if r.IntN(2) == 0 {
			s, err = Load(fsys, "/", 0, key, c)
			require.NoError(t, err)
		}
	}

	readFirst := func(fsys vfs.FS) error {
		tree, err := OpenTree(fsys, "/", s.Signed())
		require.NoError(t, err)
		_, err = tree.ReadHashes([]int64{0})
		return err
	}
	err := readFirst(vfstest.NewFault(fsys, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpReadAt {
			return syscall.EIO
		}
		return nil
	}))
	require.ErrorIs(t, err, syscall.EIO)
	require.NotErrorIs(t, err, ErrMismatch)
	for _, path := range []string{leavesPath("/", 7), tilesPath("/", 1), tilesPath("/", 2)} {
		damaged := fsys.Kill()
		f, err := damaged.Open(path, os.O_RDWR, 0)
		require.NoError(t, err)
		_, err = f.WriteAt(make([]byte, tlog.HashSize), 0)
		require.NoError(t, err)
		require.ErrorIs(t, readFirst(damaged), ErrMismatch, path)
		require.NoError(t, f.Truncate(5))
		require.ErrorIs(t, readFirst(damaged), ErrMismatch, path)
		require.NoError(t, damaged.Remove(path))
		require.ErrorIs(t, readFirst(damaged), ErrMismatch, path)
	}
}
