package mirror

import (
	"bytes"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// impatient returns options that do not wait for other processes.
func impatient() *Options { return &Options{patience: time.Nanosecond, fs: nosync.BelowCI()} }

// rewrite changes a file in place, and returns a function that restores it.
func rewrite(t *testing.T, path string, change func([]byte) []byte) (restore func()) {
	t.Helper()
	old, err := os.ReadFile(path)
	require.NoError(t, err)
	changed := change(bytes.Clone(old))
	require.NotEqual(t, old, changed)
	require.NoError(t, os.WriteFile(path, changed, 0o600))
	return func() { require.NoError(t, os.WriteFile(path, old, 0o600)) }
}

// rot changes the key of records that add wrote to the first segment. They stay valid JSON.
func rot(t *testing.T, path string, offsets ...int) (restore func()) {
	t.Helper()
	return rewrite(t, segment.PairAt(path, 0).Records, func(data []byte) []byte {
		for _, offset := range offsets {
			i := bytes.Index(data, fmt.Appendf(nil, `{"n":%d}`, offset))
			require.GreaterOrEqual(t, i, 0)
			data[i+2] = 'x'
		}
		return data
	})
}

func flip(position int) func([]byte) []byte {
	return func(data []byte) []byte { data[position] ^= 1; return data }
}

// accept gives the records of a log new checksums.
func accept(t *testing.T, path string) {
	t.Helper()
	_, err := partition.Repair(t.Context(), path, nil, partition.RepairOptions{Execute: true, AcceptEdits: true})
	require.NoError(t, err)
	// Repair keeps the checksums of an audit log that fails its root.
	pair := segment.PairAt(path, 0)
	if _, err := os.Stat(pair.Hashes()); err == nil {
		data, err := os.ReadFile(pair.Records)
		require.NoError(t, err)
		sums, err := segment.ComputeChecksums(bytes.NewReader(data), int64(len(data)), len(data))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(pair.Checksums(), sums.Encode(), 0o600))
	}
}

// requireClean checks that a log has the given next offset, and no record that rot changed.
func requireClean(t *testing.T, path string, next uint64) {
	t.Helper()
	got, err := load(nil, path)
	require.NoError(t, err)
	require.Equal(t, next, got.Next)
	require.False(t, strings.Contains(got.Lines, "x"))
}

// The first checksum block of the records of add ends at this offset.
const firstBlock = 6059

func TestChecksumMismatch(t *testing.T) {
	testplan.Concurrent(t)
	for name, c := range map[string]struct {
		copied, rotten, stored int
		compress               bool
	}{
		"first copy":           {rotten: 7000, stored: firstBlock},
		"rest of a block":      {copied: 7000, rotten: 7001, stored: 7000},
		"copied part of block": {copied: 8000, rotten: firstBlock, stored: 8000},
		"compared records":     {copied: 8000, rotten: 7999, stored: 8000},
		"compressed":           {rotten: 7000, stored: firstBlock, compress: true},
	} {
		t.Run(name, func(t *testing.T) {
			from, to := paths(t)
			add(t, from, nil, c.copied, 0)
			mustCopy(t, from, to)
			add(t, from, nil, 9000-c.copied, 0)
			add(t, from, &partition.Options{SegmentRecords: 9000}, 1, 0)
			pair := segment.PairAt(from, 0)
			restore := rot(t, from, c.rotten)
			if c.compress { // with a checksum mismatch, which Compress would refuse
				require.NoError(t, os.Rename(pair.Checksums(), from+".crc"))
				_, err := partition.Compress(t.Context(), from, nil, partition.CompressOptions{})
				require.NoError(t, err)
				require.NoFileExists(t, pair.Records)
				require.NoError(t, os.Rename(from+".crc", pair.Checksums()))
			}
			for _, follow := range []bool{false, true} {
				_, err := Copy(t.Context(), from, to, &Options{Follow: follow})
				require.ErrorAs(t, err, new(*partition.CorruptError))
				require.ErrorContains(t, err, fmt.Sprintf("offsets %d to 8999", firstBlock))
				require.ErrorContains(t, err, pair.Records)
				requireClean(t, to, uint64(c.stored))
			}
			restore()
			mustCopy(t, from, to)
		})
	}
}

func TestAcceptedDamage(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 10, 0)
	rot(t, from, 3)
	accept(t, from)
	mustCopy(t, from, to)
}

func TestChecksumsAndRecordsOutOfStep(t *testing.T) {
	for name, lagging := range map[string]func(segment.Pair) string{
		"checksums lag": segment.Pair.Checksums,
		"index lags":    func(p segment.Pair) string { return p.Index },
	} {
		t.Run(name, func(t *testing.T) {
			from, to := paths(t)
			add(t, from, nil, 10, 0)
			var old [2][]byte
			files := []string{lagging(segment.PairAt(from, 0)), filepath.Join(from, filename.Partition)}
			for i, file := range files {
				var err error
				old[i], err = os.ReadFile(file)
				require.NoError(t, err)
			}
			add(t, from, nil, 10, 0)
			for i, file := range files {
				rewrite(t, file, func([]byte) []byte { return old[i] })
			}
			restore := rot(t, from, 3)
			_, err := Copy(t.Context(), from, to, nil)
			require.ErrorIs(t, err, partition.ErrChecksum)
			restore()
			_, err = Copy(t.Context(), from, to, nil)
			require.NoError(t, err)
			add(t, from, nil, 0, 0)
			requireSame(t, nil, from, to)
		})
	}
}

func TestChecksumBeingOverwritten(t *testing.T) {
	from, to := paths(t)
	add(t, from, nil, 10, 0)
	rot(t, from, 3)
	sums := segment.PairAt(from, 0).Checksums()
	finish := rewrite(t, sums, flip(25))
	reads := 0
	fsys := vfstest.NewFault(vfs.OS, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpReadAt && op.Path == sums {
			reads++
			if reads == 2 {
				finish()
			}
		}
		return nil
	})
	_, err := Copy(t.Context(), from, to, &Options{fs: fsys})
	require.ErrorIs(t, err, partition.ErrChecksum)
}

func TestDamagedPartitionOfTopic(t *testing.T) {
	testplan.Concurrent(t)
	from, to := paths(t)
	createTopic(t, from, maxCopying+2)
	for i := range maxCopying + 2 {
		add(t, topic.PartitionPath(from, i), nil, 5, 0)
	}
	restore := rot(t, topic.PartitionPath(from, 0), 3)
	r, err := Copy(t.Context(), from, to, nil)
	require.ErrorIs(t, err, partition.ErrChecksum)
	require.EqualValues(t, 5*(maxCopying+1), r.Records)
	_, err = Copy(t.Context(), from, to, &Options{Follow: true})
	require.ErrorIs(t, err, partition.ErrChecksum)
	restore()
	mustCopy(t, from, to)
}

// testTampered checks that no change to an audit log reaches the copy at to.
func testTampered(t *testing.T, to string) {
	from, _ := paths(t)
	opts := &partition.Options{SigningKey: newKey(t)}
	pair := segment.PairAt(from, 0)
	for _, copied := range []int{0, 300} {
		add(t, from, opts, 300, 0)
		offset := copied + 150
		restoreRecord := rot(t, from, offset)
		accept(t, from)
		refused := func() {
			_, err := Copy(t.Context(), from, to, &Options{batch: 50})
			require.ErrorIs(t, err, audit.ErrMismatch)
			require.ErrorContains(t, err, fmt.Sprintf("%s: audit check failed: the signed root does not match records %d to %d", from, copied, copied+299))
			requireClean(t, to, uint64(copied))
		}
		refused()
		restoreHashes := rewrite(t, pair.Hashes(), func(data []byte) []byte {
			hash := tlog.RecordHash(fmt.Appendf(nil, `{"x":%d}`, offset))
			copy(data[offset*tlog.HashSize:], hash[:])
			return data
		})
		refused()
		restoreRecord()
		restoreHashes()
		accept(t, from)

		restore := rewrite(t, filepath.Join(from, filename.Checkpoint), func(data []byte) []byte {
			return bytes.Replace(data, []byte("time 2"), []byte("time 3"), 1)
		})
		_, err := Copy(t.Context(), from, to, nil)
		require.ErrorContains(t, err, "no valid signature")
		restore()

		// The stored hashes of intact records are not needed.
		restore = rewrite(t, pair.Hashes(), func(data []byte) []byte { return make([]byte, len(data)) })
		mustCopy(t, from, to)
		restore()
		requireVerdict(t, from, to, Identical)
	}
}

func TestTampered(t *testing.T) {
	_, to := paths(t)
	testTampered(t, to)
}

func TestTamperedBetweenPasses(t *testing.T) {
	from, to := paths(t)
	add(t, from, &partition.Options{SigningKey: newKey(t)}, 300, 0)
	require.NoError(t, os.Remove(segment.PairAt(from, 0).Checksums()))
	var restore func()
	_, err := Copy(t.Context(), from, to, &Options{batch: 100, Checking: func(done, total int64) {
		if done == total {
			restore = rot(t, from, 150)
		}
	}})
	require.ErrorIs(t, err, audit.ErrMismatch)
	requireClean(t, to, 100)
	restore()
	mustCopy(t, from, to)
}

func TestDamagedTrimmedHashes(t *testing.T) {
	testplan.From(t, testplan.CI)
	from, to := paths(t)
	opts := &partition.Options{SigningKey: newKey(t)}
	add(t, from, opts, 66_000, 66_000)
	add(t, from, opts, 10, 0)
	for _, name := range []string{"audit.tiles1", "audit.tiles2", "audit.edge-65792"} {
		restore := rewrite(t, filepath.Join(from, name), flip(0))
		_, err := Copy(t.Context(), from, to, nil)
		require.ErrorIs(t, err, audit.ErrMismatch, name)
		require.ErrorContains(t, err, from+": ")
		requireClean(t, to, 66_000)
		restore()
	}
	mustCopy(t, from, to)
	requireSigned(t, from, to, opts.SigningKey)
}

// leaveUnsigned appends n records to an audit log, as a writer does that dies before it signs.
func leaveUnsigned(t *testing.T, path string, opts *partition.Options, n int) {
	file := filepath.Join(path, filename.Checkpoint)
	old, err := os.ReadFile(file)
	require.NoError(t, err)
	add(t, path, opts, n, 0)
	rewrite(t, file, func([]byte) []byte { return old })
}

func TestUnsigned(t *testing.T) {
	from, to := paths(t)
	opts := &partition.Options{SigningKey: newKey(t)}
	add(t, from, opts, 10, 0)
	leaveUnsigned(t, from, opts, 5)
	var warnings strings.Builder
	hasty := impatient()
	hasty.Logger = slog.New(slog.NewTextHandler(&warnings, nil))
	_, err := Copy(t.Context(), from, to, hasty)
	require.NoError(t, err)
	require.Regexp(t, "no writer has signed.* offset=10 records=5", warnings.String())
	requireSame(t, nil, from, to)

	// A writer signs them while the mirror waits.
	r, err := Copy(t.Context(), from, to+"2", &Options{patience: time.Hour, Progress: func(r Result) {
		if r.Behind > 0 {
			add(t, from, opts, 0, 0)
		}
	}})
	require.NoError(t, err)
	require.EqualValues(t, 15, r.Records)
	for _, to := range []string{to, to + "2"} {
		mustCopy(t, from, to)
		requireSigned(t, from, to, opts.SigningKey)
	}
}

// Earlier releases stored records before they checked the root.
func TestPollutedCopy(t *testing.T) {
	from, to := paths(t)
	opts := &partition.Options{SigningKey: newKey(t)}
	add(t, from, opts, 10, 0)
	mustCopy(t, from, to)
	leaveUnsigned(t, from, opts, overlap+10)
	_, err := Copy(t.Context(), from, to, impatient())
	require.NoError(t, err)
	restore := rot(t, to, 12)
	accept(t, to)
	add(t, from, opts, 5, 0)

	r, err := Copy(t.Context(), from, to, nil)
	requireDiverged(t, err, "the records at offset 12 differ")
	require.Zero(t, r.Records)
	restore()
	accept(t, to)
	mustCopy(t, from, to)
	requireSigned(t, from, to, opts.SigningKey)
}

func TestUpdateReadsOnlyTheEnd(t *testing.T) {
	from, to := paths(t)
	opts := &partition.Options{SigningKey: newKey(t), SegmentRecords: 2000}
	add(t, from, opts, 4000, 0)
	mustCopy(t, from, to)
	add(t, from, opts, 10, 0)
	var opened atomic.Bool
	fsys := vfstest.NewFault(vfs.OS, func(op vfstest.Op) error {
		if op.Kind == vfstest.OpOpen && op.Path == segment.PairAt(from, 0).Records {
			opened.Store(true)
		}
		return nil
	})
	r, err := Copy(t.Context(), from, to, &Options{fs: fsys})
	require.NoError(t, err)
	require.EqualValues(t, 10, r.Records)
	require.False(t, opened.Load())
}

func TestLostRecords(t *testing.T) {
	testplan.Concurrent(t)
	for name, lose := range map[string]func(t *testing.T, from string){
		"truncated records": func(t *testing.T, from string) { require.NoError(t, os.Truncate(segment.PairAt(from, 20).Records, 20)) },
		"empty segment":     func(t *testing.T, from string) { require.NoError(t, os.Truncate(segment.PairAt(from, 20).Records, 0)) },
		"truncated sealed":  func(t *testing.T, from string) { require.NoError(t, os.Truncate(segment.PairAt(from, 10).Records, 20)) },
		"no first segment":  func(t *testing.T, from string) { require.NoError(t, os.Remove(segment.PairAt(from, 0).Records)) },
		"no middle segment": func(t *testing.T, from string) { require.NoError(t, os.Remove(segment.PairAt(from, 10).Records)) },
		"no last segment":   func(t *testing.T, from string) { require.NoError(t, os.Remove(segment.PairAt(from, 20).Records)) },
	} {
		t.Run(name, func(t *testing.T) {
			from, to := paths(t)
			add(t, from, &partition.Options{SegmentRecords: 10}, 25, 0)
			mustCopy(t, from, to)
			lose(t, from)
			for _, to := range []string{to, to + "2"} {
				for _, follow := range []bool{false, true} {
					_, err := Copy(t.Context(), from, to, &Options{Follow: follow})
					require.True(t, isDamage(err), "%s: %v", to, err)
				}
			}
			for _, logs := range [][2]string{{from, to}, {to, from}} {
				r, err := Check(t.Context(), logs[0], logs[1], impatient())
				require.NoError(t, err)
				require.Equal(t, Different, r.Verdict)
			}
		})
	}
}

func TestFollowerLosesSource(t *testing.T) {
	gone := func(t *testing.T, err error) { require.ErrorIs(t, err, fs.ErrNotExist) }
	other := func(t *testing.T, err error) { require.ErrorAs(t, err, new(*DivergedError)) }
	replace := func(text string) func(string) error {
		return func(from string) error { return vfs.ReplaceFile(vfs.OS, from, []byte(text), 0o600) }
	}
	for name, c := range map[string]struct {
		from   string
		change func(from string) error
		check  func(*testing.T, error)
	}{
		"file deleted":        {"file", os.Remove, gone},
		"file moved":          {"file", func(from string) error { return os.Rename(from, from+".1") }, gone},
		"file rotated":        {"file", replace(""), other},
		"same last line":      {"file", replace("[]\n{\"n\":1}\n"), other},
		"file truncated":      {"file", func(from string) error { return os.Truncate(from, 0) }, other},
		"partition moved":     {"partition", func(from string) error { return os.Rename(from, from+".1") }, gone},
		"topic moved":         {"topic", func(from string) error { return os.Rename(from, from+".1") }, gone},
		"partition truncated": {"partition", func(from string) error { return os.Truncate(segment.PairAt(from, 0).Records, 8) }, func(t *testing.T, err error) { require.True(t, isDamage(err), err) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			from, to := paths(t)
			copied := to
			switch c.from {
			case "file":
				require.NoError(t, os.WriteFile(from, []byte("{\"n\":0}\n{\"n\":1}\n"), 0o600))
			case "partition":
				add(t, from, nil, 2, 0)
			case "topic":
				createTopic(t, from, 1)
				add(t, topic.PartitionPath(from, 0), nil, 2, 0)
				copied = topic.PartitionPath(to, 0)
			}
			wait := follow(t, from, to, *impatient())
			awaitNext(t, copied, 2)
			if err := c.change(from); err != nil && runtime.GOOS == "windows" {
				t.Skip("Windows does not let these files change while they are open:", err)
			} else {
				require.NoError(t, err)
			}
			_, err := wait(false)
			c.check(t, err)
		})
	}
}

func TestLostHashesOfCopyNameRepair(t *testing.T) {
	from, to := paths(t)
	opts := &partition.Options{SigningKey: newKey(t)}
	add(t, from, opts, 10, 0)
	mustCopy(t, from, to)
	require.NoError(t, os.Remove(segment.PairAt(to, 0).Hashes()))
	add(t, from, opts, 10, 0)
	_, err := Copy(t.Context(), from, to, nil)
	require.ErrorContains(t, err, "'jlq repair' rebuilds the hashes")
	_, err = partition.Repair(t.Context(), to, nil, partition.RepairOptions{Execute: true})
	require.NoError(t, err)
	mustCopy(t, from, to)
}
