package mirror

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
)

func TestIncompleteDestination(t *testing.T) {
	_, backup := paths(t)
	add(t, backup, &partition.Options{SegmentRecords: 600}, 2500, 0)
	for name, damage := range map[string]func(segment.Pair) error{
		"no records": func(p segment.Pair) error { return os.Remove(p.Records) },
		"truncated":  func(p segment.Pair) error { return os.Truncate(p.Records, 100) },
		"no files": func(p segment.Pair) error {
			require.NoError(t, os.Remove(p.Index))
			require.NoError(t, os.Remove(p.Checksums()))
			return os.Remove(p.Records)
		},
	} {
		for _, base := range []uint64{0, 600, 1800, 2400} {
			log := filepath.Join(t.TempDir(), "log")
			require.NoError(t, os.CopyFS(log, os.DirFS(backup)))
			require.NoError(t, damage(segment.PairAt(log, base)))
			_, err := Copy(t.Context(), backup, log, nil)
			require.ErrorContains(t, err, "'jlq repair --from "+human.ShellPath(backup)+" "+human.ShellPath(log)+"'", "%s at %d", name, base)
		}
	}
}
