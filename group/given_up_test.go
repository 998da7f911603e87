package group

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/partition"
)

// repairedLog returns a partition of 100 records, of which a repair has given up the one at offset 50. Only the last
// record has the tag "last".
func repairedLog(t *testing.T, validate partition.Validate) string {
	path := filepath.Join(t.TempDir(), "log")
	p, err := partition.Open(path, &partition.Options{FS: nosync.FS, Validate: validate})
	require.NoError(t, err)
	for n := range 100 {
		tag := "early"
		if n == 99 {
			tag = "last"
		}
		_, err := p.Append(fmt.Appendf(nil, `{"n":%d,"tag":%q}`, n, tag))
		require.NoError(t, err)
	}
	require.NoError(t, p.Close())
	files, err := filepath.Glob(filepath.Join(path, "*.jsonl"))
	require.NoError(t, err)
	data, err := os.ReadFile(files[0])
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(files[0], bytes.Replace(data, []byte(`"n":50`), make([]byte, 6), 1), 0o600))
	_, err = partition.Repair(t.Context(), path, &partition.Options{FS: nosync.FS}, partition.RepairOptions{Execute: true})
	require.NoError(t, err)
	return path
}

func TestGivenUpLineOfAPlainFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "app.jsonl")
	require.NoError(t, os.WriteFile(path, []byte("{}\n    \n    \n{}\n"), 0o600))
	require.NoError(t, os.WriteFile(path+".torn-8", []byte("lost\n"), 0o600))
	m := join(t, open(t, nosync.FS, path, Options{Ordered: true}))
	attempts, err := handleAttempts(t, m, succeed)
	require.Equal(t, "0/1", attempts)
	require.ErrorContains(t, requireStuck(t, err, 2), "--ordered=false")
	require.NoError(t, m.Close())
}

func TestGivenUpRecordIsNeitherDeliveredNorPassed(t *testing.T) {
	for _, validate := range []partition.Validate{partition.Strict, partition.Frame} {
		path := repairedLog(t, validate)
		for _, selection := range []string{"all", "tag", "where"} {
			for _, ordered := range []bool{false, true} {
				name := fmt.Sprintf("%s-%t", selection, ordered)
				opts := &Options{FS: nosync.FS, Ordered: ordered, Logger: slog.New(slog.DiscardHandler)}
				if selection == "tag" {
					opts.Tags = []string{"last"}
				}
				g, err := Open(path, name, opts)
				require.NoError(t, err)
				var m *Member
				if selection == "where" {
					m, _ = joinWhere(t, g, ".n == 99")
				} else {
					m = join(t, g)
				}
				attempts, err := handleAttempts(t, m, succeed)
				require.NotContains(t, attempts, "50/", name)
				if ordered {
					require.ErrorContains(t, requireStuck(t, err, 50), "lost record", name)
					require.NoError(t, m.Close())
					require.Empty(t, listed(t, g), name)
					continue
				}
				require.NoError(t, errors.Join(err, m.Close()))
				require.Contains(t, attempts, "99/1", name)
				letters := listed(t, g)
				require.Len(t, letters, 1, name)
				require.Equal(t, [2]uint64{50, 1}, [2]uint64{letters[0].Offset, letters[0].Lost}, name)
			}
		}
	}
}
