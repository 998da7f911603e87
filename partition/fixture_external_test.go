package partition_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
)

func init() {
	partition.RequireUntampered = func(t *testing.T, fsys vfs.FS, path string, saved []byte, keys ...*audit.PublicKey) {
		report, err := audit.Verify(t.Context(), path, &audit.VerifyOptions{FS: fsys, PublicKeys: keys, Checkpoint: saved, NoStrict: true})
		require.NoError(t, err, "%+v", report)
		p := report.Partitions[0]
		require.Equal(t, p.Signed.To, p.Verified.To)
	}
}

// writeLog appends recs to the partition "log", and closes it.
func writeLog(t require.TestingT, fsys vfs.FS, opts partition.Options, recs ...string) {
	opts.FS = fsys
	p, err := partition.Open("log", &opts)
	require.NoError(t, err)
	for _, rec := range recs {
		_, err := p.Append([]byte(rec))
		require.NoError(t, err)
	}
	require.NoError(t, p.Close())
}

func numbered(n int) []string {
	var out []string
	for i := range n {
		out = append(out, fmt.Sprintf(`{"n":%d}`, i))
	}
	return out
}

var logPair = segment.PairAt("log", 0)

func slurp(t require.TestingT, fsys vfs.FS, name string) []byte {
	data, err := vfs.ReadFile(fsys, name, 1<<30)
	require.NoError(t, err)
	return data
}

func overwrite(t require.TestingT, fsys vfs.FS, name string, position int64, data string) {
	f, err := fsys.Open(name, os.O_RDWR, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte(data), position)
	require.NoError(t, err)
	require.NoError(t, f.Sync())
	require.NoError(t, f.Close())
}

func cutFile(t require.TestingT, fsys vfs.FS, name string, size int64) {
	f, err := fsys.Open(name, os.O_RDWR, 0)
	require.NoError(t, err)
	require.NoError(t, f.Truncate(size))
	require.NoError(t, f.Sync())
	require.NoError(t, f.Close())
}

func repair(t require.TestingT, fsys vfs.FS, how partition.RepairOptions) partition.RepairReport {
	report, err := partition.Repair(context.Background(), "log", &partition.Options{FS: fsys}, how)
	require.NoError(t, err)
	return report
}

var execute = partition.RepairOptions{Execute: true}

// requireSound checks that Verify finds no problem apart from notes, and that the next append gets the offset next.
func requireSound(t require.TestingT, fsys vfs.FS, next uint64) {
	requireSoundAs(t, fsys, next, partition.Strict)
}

func requireSoundAs(t require.TestingT, fsys vfs.FS, next uint64, validate partition.Validate) {
	requireVerified(t, fsys)
	p, err := partition.Open("log", &partition.Options{FS: fsys, Validate: validate})
	require.NoError(t, err)
	require.Empty(t, p.Recovery().Lines())
	offset, err := p.Append([]byte(`{"new":true}`))
	require.NoError(t, err)
	require.Equal(t, next, offset)
	require.NoError(t, p.Close())
	requireVerified(t, fsys)
	require.False(t, len(repair(t, fsys, partition.RepairOptions{}).Actions) > 0, "a repaired log needs no repair")
}

func requireVerified(t require.TestingT, fsys vfs.FS) {
	p, err := partition.OpenReader("log", &partition.Options{FS: fsys})
	require.NoError(t, err)
	defer p.Close()
	for problem, err := range p.Verify(context.Background()) {
		require.NoError(t, err)
		require.True(t, problem.Note, "%+v", problem)
	}
}

func actionsOf(r partition.RepairReport) string {
	var kinds []string
	for _, a := range r.Actions {
		kinds = append(kinds, a.Action)
	}
	return strings.Join(kinds, " ")
}
