package restore_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/partition"
)

func TestSignedErasureWithoutList(t *testing.T) {
	w := world{t, vfstest.NewMem()}
	text, _, err := merkle.GenerateKey("test")
	require.NoError(t, err)
	signing := options(w.fs)
	signing.SigningKey, err = merkle.ParseKey(text)
	require.NoError(t, err)
	p, err := partition.Open("/log", signing)
	require.NoError(t, err)
	_, err = p.AppendBatch(records(0, 6))
	require.NoError(t, err)
	require.NoError(t, p.Close())
	w.fill("/copy", 6, records(0, 6))
	w.write("/copy/partition.json.id", w.read("/log/partition.json.id"))

	// The second round follows the advice of the error.
	for range 2 {
		_, err = private.Of(signing).Erase(t.Context(), "/log", erasure.Entry{Records: []erasure.Range{{From: 4, To: 5}}})
		require.NoError(t, err)
		require.Empty(t, w.repair(restore).Actions)
		require.NoError(t, w.fs.Remove("/log/partition.json.erasures"))
		before := w.files()
		_, err = partition.Repair(t.Context(), "/log", options(w.fs), restore)
		require.ErrorContains(t, err, "record 4 was erased with a signature")
		require.Equal(t, before, w.files())
	}

	// Without the blank line, nothing shows whether the erasure was undone.
	w.remove(0, "jsonl")
	require.NotEmpty(t, w.repair(partition.RepairOptions{From: "/copy"}).Left, "the checksum covers the blank line")
	w.remove(0, "crc")
	var warnings strings.Builder
	_, err = partition.Repair(t.Context(), "/log", &partition.Options{FS: w.fs, Logger: slog.New(slog.NewTextHandler(&warnings, nil))}, restore)
	require.NoError(t, err)
	require.Contains(t, warnings.String(), "the audit history remembers an erasure of record 4")
	w.requireLog(records(0, 6))
	require.Empty(t, w.repair(restore).Actions)
}

// signedWorld returns an audit log with three segments of three records, and the options that sign it.
func signedWorld(t *testing.T) (world, *partition.Options) {
	w := world{t, vfstest.NewMem()}
	text, _, err := merkle.GenerateKey("test")
	require.NoError(t, err)
	signing := options(w.fs)
	signing.SigningKey, err = merkle.ParseKey(text)
	require.NoError(t, err)
	signing.SegmentRecords = 3
	p, err := partition.Open("/log", signing)
	require.NoError(t, err)
	for _, r := range records(0, 9) {
		_, err = p.Append(r)
		require.NoError(t, err)
	}
	require.NoError(t, p.Close())
	return w, signing
}

// The segment is lost together with its hashes, and the copy has erased the record too.
func TestLostSegmentWithSignedErasure(t *testing.T) {
	w, signing := signedWorld(t)
	erased := erasure.Entry{Records: []erasure.Range{{From: 4, To: 5}}}
	_, err := private.Of(signing).Erase(t.Context(), "/log", erased)
	require.NoError(t, err)
	w.addCopy("/copy", records(0, 9))
	w.erase("/copy", erased)

	w.remove(3, "jsonl", "index", "crc", "hashes")
	report := w.repair(restore)
	require.Empty(t, report.Left)
	require.Equal(t, partition.ActionRestore, report.Actions[0].Action)
	require.Equal(t, "the segment is missing; the signed hashes and the signed erasures confirm the new bytes", report.Actions[0].Reason)
	want := records(0, 9)
	erasure.Fill(want[4], erasure.Blank)
	w.requireLog(want)
}

// Without the segment's hashes, the checkpoint confirms only all of its records together, so a short copy may be honest.
func TestShortCopyOfLostSignedSegment(t *testing.T) {
	w, _ := signedWorld(t)
	w.addCopy("/copy", records(0, 5))

	w.remove(3, "jsonl", "index", "crc", "hashes")
	before := w.files()
	report := w.repair(restore)
	require.Len(t, report.Left, 1)
	require.Contains(t, report.Left[0], "records 3 to 5: the signed hashes cannot confirm those in the copy")
	require.Equal(t, before, w.files())
}
