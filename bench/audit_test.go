package bench

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/partition"
)

// commandBatch is about 1 MiB of JSON records, the batch size of jlq append.
const commandBatch = 4000

// BenchmarkAuditAppend appends under SyncAlways, with and without a signing key.
// Unlike the other append workloads it times Close, which signs the last records.
func BenchmarkAuditAppend(b *testing.B) {
	set, key := JSON(ShortAppend), signingKey(b)
	for _, size := range []int{BatchSize, commandBatch} {
		for _, c := range []struct {
			name string
			opts partition.Options
		}{
			{"plain", partition.Options{}},
			{"audit", partition.Options{SigningKey: key}},
			{"plain-shared", partition.Options{Shared: true}},
			{"audit-shared", partition.Options{Shared: true, SigningKey: key}},
		} {
			b.Run(fmt.Sprintf("batch=%d/%s", size, c.name), func(b *testing.B) {
				var m Meter
				for b.Loop() {
					dir, remove := scratch(b)
					p, err := partition.Open(dir, &c.opts)
					require.NoError(b, err)
					m.Measure(set.Len(), func() { err = errors.Join(appendAll(jlqStore{p}, set, size), p.Close()) })
					require.NoError(b, err)
					if c.opts.SigningKey != nil {
						n, err := verifyAudit(b, dir, key)
						require.NoError(b, err)
						require.Equal(b, set.Len(), n)
					}
					remove()
				}
				m.Report(b)
			})
		}
	}
}

// BenchmarkAudit measures verification, disk space and proofs at a million records.
func BenchmarkAudit(b *testing.B) {
	set, key := JSON(ManyRecords), signingKey(b)
	plain, signed := sealedLog(b, set, nil), sealedLog(b, set, &partition.Options{SigningKey: key})

	b.Run("verify", func(b *testing.B) { runAuditVerify(b, set, signed, key) })
	b.Run("verify-1k", func(b *testing.B) {
		var lines []byte
		var ends []int64
		for four := range slices.Chunk(set.records, 4) {
			lines = fmt.Appendf(lines, "[%s]\n", bytes.Join(four, []byte(",")))
			ends = append(ends, int64(len(lines)))
		}
		large := newSet(lines, ends)
		runAuditVerify(b, large, sealedLog(b, large, &partition.Options{SigningKey: key}), key)
	})
	for name, dir := range map[string]string{"plain": plain, "audit": signed} {
		b.Run("size/"+name, func(b *testing.B) {
			var m Meter
			for b.Loop() {
				size := directorySize(b, dir)
				m.add("B/rec", float64(size)/float64(set.Len()))
				m.add("extra-B/rec", float64(size-directorySize(b, plain))/float64(set.Len()))
			}
			m.Report(b)
		})
	}
	b.Run("prove/jlq", func(b *testing.B) {
		var m Meter
		for b.Loop() {
			var proof []byte
			var err error
			m.Measure(1, func() { proof, err = audit.Prove(b.Context(), signed, 0) }) // no leaf has a longer path
			require.NoError(b, err)
			_, err = audit.Check(proof, set.Record(0), key.Public())
			require.NoError(b, err)
			m.add("B/proof", float64(len(proof)))
		}
		m.Report(b)
	})
}

// runAuditVerify compares verification with SHA-256, on all processors and on one.
func runAuditVerify(b *testing.B, set *Set, dir string, key *audit.SigningKey) {
	for suffix, procs := range map[string]int{"": runtime.GOMAXPROCS(0), "-one": 1} {
		b.Run("sha256"+suffix, func(b *testing.B) {
			defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(procs))
			runVerify(b, set, func() (int, error) { return set.Len(), hashInParts(RecordsPath(dir), set.Size(), procs) })
		})
		b.Run("jlq"+suffix, func(b *testing.B) {
			defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(procs))
			runVerify(b, set, func() (int, error) { return verifyAudit(b, dir, key) })
		})
	}
}

func signingKey(b *testing.B) *audit.SigningKey {
	key, err := audit.GenerateKey("example.com/orders", filepath.Join(b.TempDir(), "key"))
	require.NoError(b, err)
	return key
}

// sealedLog returns a partition that holds the set in one sealed segment.
func sealedLog(b *testing.B, set *Set, opts *partition.Options) (dir string) {
	dir = b.TempDir()
	p, err := partition.Open(dir, opts)
	require.NoError(b, err)
	require.NoError(b, errors.Join(appendAll(jlqStore{p}, set, commandBatch), p.Roll(), p.Close()))
	return dir
}

// verifyAudit returns the number of records that the key has signed.
func verifyAudit(b *testing.B, dir string, key *audit.SigningKey) (int, error) {
	report, err := audit.Verify(b.Context(), dir, &audit.VerifyOptions{PublicKeys: []*audit.PublicKey{key.Public()}})
	if err != nil {
		return 0, err
	}
	return int(report.Partitions[0].Verified.Len()), nil
}

// hashInParts computes the SHA-256 of equal parts of a file in parallel.
func hashInParts(path string, size int64, parts int) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	var wg sync.WaitGroup
	errs, length := make([]error, parts), size/int64(parts)+1
	for i := range parts {
		wg.Go(func() {
			_, errs[i] = io.CopyBuffer(sha256.New(), io.NewSectionReader(f, int64(i)*length, length), make([]byte, readBlock))
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

func directorySize(b *testing.B, dir string) (size int64) {
	entries, err := os.ReadDir(dir)
	require.NoError(b, err)
	for _, entry := range entries {
		info, err := entry.Info()
		require.NoError(b, err)
		size += info.Size()
	}
	return size
}
