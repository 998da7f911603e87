package audit

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"unicode/utf16"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/proofs"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

func numberedRecord(offset uint64) []byte { return fmt.Appendf(nil, `{"n":%d}`, offset) }

// provableLog opens the audit log "log" with n signed records, 100 to a segment.
func provableLog(t testing.TB, n uint64) (*vfstest.Mem, *partition.Partition, *SigningKey) {
	mem, key := vfstest.NewMem(), memoryKey(t)
	p, err := partition.Open("log", &partition.Options{FS: mem, SigningKey: key, SegmentRecords: 100})
	require.NoError(t, err)
	var records [][]byte
	for i := range n {
		records = append(records, numberedRecord(i))
	}
	_, err = p.AppendBatch(records)
	require.NoError(t, errors.Join(err, p.Sync()))
	t.Cleanup(func() { require.NoError(t, p.Close()) })
	return mem, p, key
}

func requireProvable(t testing.TB, fsys vfs.FS, key *SigningKey, offset uint64) []byte {
	t.Helper()
	proof, err := proofs.One(t.Context(), store.Resolve(fsys, "log"), offset)
	require.NoError(t, err)
	in, err := Check(proof, numberedRecord(offset), key.Public())
	require.NoError(t, err)
	require.Equal(t, topic.ID{Offset: offset}, in.ID)
	require.False(t, in.MaybeAdopted)
	return proof
}

func TestProveAndCheck(t *testing.T) {
	for _, n := range []uint64{1, 2, 256, 257, 600} {
		mem, _, key := provableLog(t, n)
		for _, offset := range []uint64{0, n / 2, n - 1} {
			_, err := Check(requireProvable(t, mem, key, offset), numberedRecord(offset+1), key.Public())
			require.ErrorIs(t, err, ErrMismatch)
		}
		_, err := proofs.One(t.Context(), store.Resolve(mem, "log"), n)
		require.ErrorAs(t, err, new(*partition.RangeError))
	}
}

func TestCheckProofSyntax(t *testing.T) {
	mem, _, key := provableLog(t, 5)
	proof, record := requireProvable(t, mem, key, 2), numberedRecord(2)
	for _, c := range []struct{ old, new, want string }{
		{"\n", "\r\n", ""},
		{"\n", " \t\n", ""},
		{"c2sp.org", "\ufeffc2sp.org", ""},
		{"index ", "extra YQ==\nindex ", ""},
		{"\n— ", "\n— witness AAAAAAAA\n— ", ""},
		{"index ", "extra !\nindex ", "extra line"},
		{"@v1", "@v2", "first line"},
		{"index 2", "index 02", "index line"},
		{"index 2", "index -2", "index line"},
		{"index 2", "2", "index line"},
		{"index 2", "index 3", "does not match"},
		{"index 2", "index 9223372036854775807", "does not match"},
		{"index 2", "index 2\nAAAA", "hash 1"},
		{"\n\n", "\n", "checkpoint is missing"},
		{"\n5\n", "\n6\n", "signature"},
	} {
		_, err := Check(bytes.ReplaceAll(proof, []byte(c.old), []byte(c.new)), record, key.Public())
		if c.want == "" {
			require.NoError(t, err, c.new)
		} else {
			require.ErrorIs(t, err, ErrMismatch, c.new)
			require.ErrorContains(t, err, c.want)
		}
	}
	_, err := Check(proof, record, memoryKey(t).Public())
	require.ErrorIs(t, err, ErrWrongKey)
	_, err = Check(proof, record)
	require.ErrorIs(t, err, fs.ErrInvalid)
}

func TestConcatenatedCheckpoints(t *testing.T) {
	mem, _, _ := provableLog(t, 5)
	c, err := merkle.ReadCheckpoint(mem, "log")
	require.NoError(t, err)
	edited := "\ufeff" + strings.ReplaceAll(string(c.Note), "\n", " \r\n")
	list, err := merkle.SplitCheckpoints([]byte(edited + edited + "\n\n" + string(c.Note)))
	require.NoError(t, err)
	require.Equal(t, []*merkle.Checkpoint{c, c, c}, list)

	_, err = merkle.SplitCheckpoints(slices.Concat(bytes.TrimSpace(c.Note), c.Note))
	require.ErrorIs(t, err, ErrMismatch)
	require.ErrorContains(t, err, "start on a new line")
}

func TestUTF16Input(t *testing.T) {
	encode := func(text []byte) (out []byte) {
		for _, unit := range utf16.Encode([]rune("\ufeff" + string(text))) {
			out = binary.LittleEndian.AppendUint16(out, unit)
		}
		return out
	}
	mem, _, key := provableLog(t, 5)
	proof, record := requireProvable(t, mem, key, 2), numberedRecord(2)
	c, err := merkle.ReadCheckpoint(mem, "log")
	require.NoError(t, err)

	_, err = Check(encode(proof), record, key.Public())
	require.NoError(t, err)
	report, err := Verify(t.Context(), "log", &VerifyOptions{FS: mem, UseLogKey: true, Checkpoint: encode(c.Note), CheckpointReader: bytes.NewReader(encode(c.Note))})
	require.NoError(t, err)
	require.NoError(t, report.Err())
	path := filepath.Join(t.TempDir(), "key.pub")
	require.NoError(t, os.WriteFile(path, encode([]byte(key.Public().String())), 0o600))
	loaded, err := LoadPublicKey(path)
	require.NoError(t, err)
	require.Equal(t, key.Public().String(), loaded.String())

	const mark = 2
	_, proofErr := Check(encode(proof)[mark:], record, key.Public())
	_, recordErr := Check(proof, encode(append(record, '\n')), key.Public())
	_, savedErr := Verify(t.Context(), "log", &VerifyOptions{FS: mem, UseLogKey: true, Checkpoint: encode(c.Note)[mark:]})
	for _, err := range []error{proofErr, recordErr, savedErr} {
		require.ErrorIs(t, err, ErrMismatch)
		require.ErrorContains(t, err, "iconv")
	}
}

func TestChangedDashIsNamed(t *testing.T) {
	mem, _, key := provableLog(t, 5)
	proof := requireProvable(t, mem, key, 2)
	c, err := merkle.ReadCheckpoint(mem, "log")
	require.NoError(t, err)
	verify := func(saved []byte) error {
		_, err := Verify(t.Context(), "log", &VerifyOptions{FS: mem, UseLogKey: true, Checkpoint: saved})
		return err
	}
	for _, dash := range []string{"- ", "-- ", "? ", "– ", "\x97 ", "â€” ", "ΓÇö ", "=E2=80=94 ", "&mdash; ", " ", ""} {
		change := func(text []byte) []byte { return bytes.ReplaceAll(text, []byte("— "), []byte(dash)) }
		_, proofErr := Check(change(proof), numberedRecord(2), key.Public())
		for _, err := range []error{proofErr, verify(change(c.Note)), verify(slices.Concat(c.Note, change(c.Note), c.Note))} {
			require.ErrorIs(t, err, ErrMismatch, dash)
			require.ErrorContains(t, err, "em dash", dash)
		}
	}

	text, _, _ := bytes.Cut(c.Note, []byte("— "))
	for _, rest := range []string{"", "Kind regards, the operator\n", string(c.Note)} {
		require.ErrorContains(t, verify(slices.Concat(text, []byte(rest))), "must be complete")
	}
}

// FuzzCheck requires that no edit of a proof changes what it proves.
func FuzzCheck(f *testing.F) {
	mem, _, key := provableLog(f, 5)
	proof := requireProvable(f, mem, key, 2)
	want, err := Check(proof, numberedRecord(2), key.Public())
	require.NoError(f, err)
	r := testplan.Rand(f)
	for range testplan.Count(100, 100, 1000) {
		f.Add(uint16(r.IntN(len(proof))), uint8(r.IntN(3)), []byte{"\n\r 019A=\xff"[r.IntN(9)]})
	}
	f.Fuzz(func(t *testing.T, position uint16, remove uint8, insert []byte) {
		at := int(position) % len(proof)
		edited := slices.Concat(proof[:at], insert, proof[min(at+int(remove), len(proof)):])
		if got, err := Check(edited, numberedRecord(2), key.Public()); err == nil {
			require.Equal(t, want, got)
		} else if !errors.Is(err, ErrWrongKey) {
			require.ErrorIs(t, err, ErrMismatch)
		}
		// Checkpoints that parse alone also parse when they are concatenated.
		_, note, _ := bytes.Cut(edited, []byte("\n\n"))
		if list, err := merkle.SplitCheckpoints(note); err == nil && list[0].Origin == want.Origin {
			twice, err := merkle.SplitCheckpoints(bytes.Repeat(list[0].Note, 2))
			require.NoError(t, err)
			require.Equal(t, []*merkle.Checkpoint{list[0], list[0]}, twice)
		}
	})
}

func TestProveWaitsForTheSignature(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, p, key := provableLog(t, 1)
		old, err := merkle.ReadCheckpoint(mem, "log")
		require.NoError(t, err)
		_, err = p.Append(numberedRecord(1))
		require.NoError(t, err)
		requireProvable(t, mem, key, 1)
		current, err := merkle.ReadCheckpoint(mem, "log")
		require.NoError(t, err)

		require.NoError(t, vfs.ReplaceFile(mem, "log/"+filename.Checkpoint, old.Note, 0))
		_, err = proofs.One(t.Context(), store.Resolve(mem, "log"), 1)
		require.ErrorIs(t, err, ErrUnsigned)
		require.NoError(t, vfs.ReplaceFile(mem, "log/"+filename.Checkpoint, current.Note, 0)) // for Close
	})
}

// A trim runs before each file operation of Prove in turn.
func TestProveDuringTrim(t *testing.T) {
	testplan.Concurrent(t)
	for _, offset := range []uint64{50, 210} {
		for n, reached := 1, true; reached; n += testplan.Count(3, 3, 1) {
			mem, p, key := provableLog(t, 260)
			reached = false
			fsys := vfstest.NewFault(mem, func(op vfstest.Op) (err error) {
				if op.N == n {
					reached = true
					_, err = p.ApplyTrim(partition.TrimPolicy{Retention: partition.Retention{MaxSegments: 1}})
				}
				return err
			})
			proof, err := proofs.One(t.Context(), store.Resolve(fsys, "log"), offset)
			if offset < 200 && err != nil {
				require.ErrorAs(t, err, new(*partition.RangeError), n)
				continue
			}
			require.NoError(t, err, n)
			_, err = Check(proof, numberedRecord(offset), key.Public())
			require.NoError(t, err)
		}
	}
}

func TestReturnedCheckpointSurvivesPowerLoss(t *testing.T) {
	mem, opts := vfstest.NewMem(), partition.Options{SigningKey: memoryKey(t)}
	killed := false
	opts.FS = vfstest.NewFault(mem, func(op vfstest.Op) error {
		if killed {
			return syscall.EIO
		}
		killed = strings.HasSuffix(op.To, filename.Checkpoint)
		return nil
	})
	require.ErrorIs(t, Init(t.Context(), "log", &opts), syscall.EIO)
	saved, err := merkle.DurableCheckpoint(store.Local(mem, "log"))
	require.NoError(t, err)
	found, err := merkle.ReadCheckpoint(mem.Crash(vfstest.CrashConfig{Data: vfstest.DataLost, Names: vfstest.NamesLost}), "log")
	require.NoError(t, err)
	require.Equal(t, saved, found)
}
