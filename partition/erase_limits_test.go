package partition

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

func wholeRecords(from, to uint64) erasure.Entry {
	return erasure.Entry{Time: secrets.Time, Records: []erasure.Range{{From: from, To: to}}}
}

func TestEraseLeavesPlainFile(t *testing.T) {
	mem := vfstest.NewMem()
	require.NoError(t, vfs.ReplaceFile(mem, "a.jsonl", []byte("1\n"), 0o600))
	_, err := private.Of(&Options{FS: mem}).Erase(t.Context(), "a.jsonl", wholeRecords(0, 1))
	require.ErrorIs(t, err, ErrNoSegments)
	require.Equal(t, "1\n", fileText(t, mem, "a.jsonl"))
}

func TestFullListForgetsOnlyTrimmedErasures(t *testing.T) {
	mem := erasable(t, "plain")
	old := wholeRecords(9, 11)
	old.Masks = make([]erasure.Mask, erasure.MaxItems-1)
	for i := range old.Masks {
		old.Masks[i] = erasure.Mask{Start: 2 * i, End: 2*i + 1}
	}
	add := func() error { // Erase would spend seconds on reading such a list from its file.
		target, err := private.Of(&Options{FS: mem}).locateForErase(store.Local(mem, "p"), nil)
		require.NoError(t, err)
		_, err = target.addErasures(erasure.NewList(old), []erasure.Entry{wholeRecords(12, 13)})
		return err
	}
	require.ErrorIs(t, add(), erasure.ErrTooMany)
	require.Nil(t, erasuresOf(t, mem))

	p := mustOpen(t, "p", &Options{FS: mem})
	require.NoError(t, errors.Join(p.Trim(10), p.Close()))
	require.NoError(t, add())
	require.Equal(t, []erasure.Entry{wholeRecords(10, 11), wholeRecords(12, 13)}, erasuresOf(t, mem).Entries())
}

func TestEraseAcrossGapInChecksums(t *testing.T) {
	mem, want := erasable(t, "plain"), secretLines()
	text := fileText(t, mem, firstPair.Records)
	start := strings.Index(text, want[5])
	last := checksum.Block{First: 5, Next: 10, Start: int64(start), End: int64(len(text)), CRC: checksum.Update(0, []byte(text[start:]))}
	saveInPlace(t, mem, firstPair.Checksums(), string(checksum.Blocks{last}.Encode()))

	require.NoError(t, eraseIn(t, mem, wholeRecords(4, 6)))
	want[4] = strings.Repeat(" ", len(want[4]))
	want[5] = strings.Repeat(" ", len(want[5]))
	require.Equal(t, want, recordsIn(t, mem))
	sums, err := checksum.ReadAll(mem, firstPair.Checksums())
	require.NoError(t, err)
	require.True(t, sums[0].Matches([]byte(fileText(t, mem, firstPair.Records)[start:])))
}

func TestEraseRefusesBlockPastTheEnd(t *testing.T) {
	mem := erasable(t, "plain")
	sums, err := checksum.ReadAll(mem, firstPair.Checksums())
	require.NoError(t, err)
	sums[0].End++
	saveInPlace(t, mem, firstPair.Checksums(), string(sums.Encode()))
	before := fileText(t, mem, firstPair.Records)
	require.ErrorIs(t, eraseIn(t, mem, secrets), segment.ErrIndexMismatch)
	require.Equal(t, before, fileText(t, mem, firstPair.Records))
	require.Nil(t, erasuresOf(t, mem))
}

func TestUnreadableErasuresAllowAppends(t *testing.T) {
	mem, path := erasedLog(t, "plain"), "p/"+filename.Erasures
	saveInPlace(t, mem, path, "damaged")
	p := mustOpen(t, "p", &Options{FS: mem})
	_, err := p.Append([]byte("15"))
	require.NoError(t, errors.Join(err, p.Close()))
	require.Equal(t, append(erasedLines(), "15"), recordsIn(t, mem))
	require.Equal(t, "damaged", fileText(t, mem, path))
}

func TestFirstSignatureWaitsForErasure(t *testing.T) {
	mem := erasedLog(t, "plain")
	unfinished := wholeRecords(0, 1)
	unfinished.Pending = true
	require.NoError(t, erasure.NewList(secrets, unfinished).Save(store.Local(mem, "p"), 0o600))
	opts := private.Of(&Options{FS: mem, SigningKey: newSignedLog(t).key})
	require.ErrorContains(t, opts.InitAudit(t.Context(), "p", merkle.Member{}), "an erasure is running or was interrupted")

	require.NoError(t, eraseIn(t, mem), "the log is not signed, so the erasure needs no key")
	require.Empty(t, strings.TrimSpace(recordsIn(t, mem)[0]))
	require.NoError(t, opts.InitAudit(t.Context(), "p", merkle.Member{}))
}

// The signed erasure of a record that is not there would conceal its loss.
func TestErasureOfAbsentRecordIsNotSigned(t *testing.T) {
	l := newSignedLog(t)
	p := l.open(Options{SigningKey: l.key})
	defer p.Close()
	l.append(p, 3)
	require.NoError(t, p.Sync())
	require.ErrorContains(t, p.signErasure(t.Context(), wholeRecords(2, 4)), "outside the signed offsets [0, 3)")

	require.NoError(t, errors.Join(p.Roll(), p.Trim(3))) // as when retention overtakes an erasure
	require.ErrorContains(t, p.signErasure(t.Context(), wholeRecords(1, 3)), "the signed record 1 is missing")

	dir := store.Local(l.fs, signedDir)
	head, err := merkle.CheckpointAt(dir)
	require.NoError(t, err)
	signed, err := merkle.ErasedAt(dir, head)
	require.NoError(t, err)
	require.Equal(t, wholeRecords(0, 4).Records, signed.Lacking(wholeRecords(0, 4).Records))
}
