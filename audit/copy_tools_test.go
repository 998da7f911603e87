package audit

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
)

// TestBackupTools follows the backup procedure of the manual with the real programs, while
// a writer appends, signs, rolls and compresses.
func TestBackupTools(t *testing.T) {
	testplan.From(t, testplan.CI)
	for tool, script := range map[string]string{
		"rsync":  `rsync -a --bwlimit=500 --exclude='*.tmp' log/ backup/ && mkdir restored && cp -a backup restored/log`,
		"tar":    `tar -cf backup.tar --exclude='*.tmp' log; [ $? -le 1 ] && mkdir restored && tar -xf backup.tar -C restored`,
		"restic": `{ [ -d repo ] || restic init; } && restic backup --exclude='*.tmp' log && restic restore latest --target restored`,
	} {
		t.Run(tool, func(t *testing.T) {
			for _, program := range []string{"sh", tool} {
				if _, err := exec.LookPath(program); err != nil {
					t.Skip(program + " is not installed")
				}
			}
			dir, key := t.TempDir(), memoryKey(t)
			source, restored := filepath.Join(dir, "log"), filepath.Join(dir, "restored", "log")
			p, err := partition.Open(source, &partition.Options{SigningKey: key, SegmentRecords: 2000, Compress: true})
			require.NoError(t, err)
			var acked atomic.Uint64
			write := func() error {
				batch := make([][]byte, 50)
				for i := range batch {
					batch[i] = numberedRecord(acked.Load() + uint64(i))
				}
				if _, err := p.AppendBatch(batch); err != nil {
					return err
				}
				acked.Add(uint64(len(batch)))
				return p.Sync()
			}
			for range 20 {
				require.NoError(t, write())
			}
			// The writer ends by itself, so that some attempt meets an idle log.
			ctx, stop := context.WithCancel(t.Context())
			done := make(chan error, 1)
			go func() {
				var err error
				for err == nil && ctx.Err() == nil && acked.Load() < 30_000 {
					err = write()
				}
				done <- errors.Join(err, p.Close())
			}()
			defer func() { stop(); require.NoError(t, <-done) }()

			for {
				idle, want := len(done) > 0, acked.Load()
				saved, err := Checkpoint(source)
				require.NoError(t, err)
				require.NoError(t, os.RemoveAll(filepath.Dir(restored)))
				cmd := exec.Command("sh", "-c", script)
				cmd.Dir, cmd.Env = dir, append(os.Environ(), "RESTIC_REPOSITORY=repo", "RESTIC_PASSWORD=test", "RESTIC_CACHE_DIR=cache")
				if out, err := cmd.CombinedOutput(); err != nil {
					require.False(t, idle, "%v: %s", err, out)
					continue // a file vanished
				}
				report, err := partition.Repair(t.Context(), restored, nil, partition.RepairOptions{Execute: true, Rewind: true, Checkpoint: string(saved)})
				require.NoError(t, err)
				if len(report.Missing) > 0 && !idle {
					continue // the same, and the program did not fail
				}
				require.Empty(t, append(report.Left, report.Shifts...))
				next, err := partition.Open(restored, &partition.Options{SigningKey: key})
				require.NoError(t, err)
				_, err = next.Append([]byte("{}"))
				require.NoError(t, errors.Join(err, next.Close()))
				changes, err := Pending(t.Context(), restored, &partition.Options{SigningKey: key})
				require.NoError(t, err)
				require.NoError(t, Accept(t.Context(), restored, &partition.Options{SigningKey: key}, changes))
				r, err := Verify(t.Context(), restored, &VerifyOptions{PublicKeys: []*PublicKey{key.Public()}, Checkpoint: saved})
				require.NoError(t, err)
				require.Zero(t, r.Partitions[0].Verified.From)
				require.Greater(t, r.Partitions[0].Verified.To, want)
				return
			}
		})
	}
}
