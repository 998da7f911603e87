package mirror

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/erase"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

// backUp makes to a backup of from, which a first copy is not.
func backUp(t *testing.T, from, to string) {
	mustCopy(t, from, to)
	mustCopy(t, from, to)
}

func TestWriterSparesBackup(t *testing.T) {
	eachStore(t, func(t *testing.T, path func(string) string) {
		from, _ := paths(t)
		add(t, from, nil, 4, 0)
		config := partition.Config{MaxRecords: 4, SegmentRecords: 2}
		require.NoError(t, partition.WriteConfig(from, nil, config))
		for _, name := range []string{"within", "unknown", "unset", "confirmed", "moved"} {
			backUp(t, from, path(name))
		}
		add(t, path("within"), nil, 1, 0)

		// A mirror that is killed leaves no end in the ledger.
		if unknown := store.Resolve(nil, path("unknown")); !unknown.Can(store.Segments) {
			require.NoError(t, mirrorfile.Update(offsets.In(unknown, ""), func(l *mirrorfile.Ledger) { l.Next = nil }))
			_, err := partition.Open(path("unknown"), nil)
			require.ErrorContains(t, err, "is a backup")
		}

		add(t, from, nil, 6, 0)
		for name, limit := range map[string]string{"unset": "0", "confirmed": "4"} {
			_, err := Copy(t.Context(), from, path(name), nil)
			require.NoError(t, err)
			_, err = partition.Open(path(name), nil)
			require.ErrorContains(t, err, "is a backup, and a writer would drop its older records by --keep-records 4,")
			configure(t, path(name), "keep-records", limit)
			add(t, path(name), nil, 1, 0)
			got, err := load(nil, path(name))
			require.NoError(t, err)
			require.Equal(t, name == "unset", got.Start == 0)
		}
		_, err := Copy(t.Context(), from, path("moved"), withGroups)
		require.NoError(t, err)
		add(t, path("moved"), nil, 1, 0)
	})
}

// A writer of any partition would end the protection of the others.
func TestWriterSparesBackupOfTopic(t *testing.T) {
	eachStore(t, func(t *testing.T, path func(string) string) {
		from, _ := paths(t)
		createTopic(t, from, 2)
		add(t, topic.PartitionPath(from, 1), nil, 10, 0)
		require.NoError(t, partition.WriteConfig(from, nil, partition.Config{MaxRecords: 2, SegmentRecords: 2}))
		backUp(t, from, path("backup"))
		_, err := topic.Open(path("backup"), nil)
		require.ErrorContains(t, err, "is a backup")
		_, err = partition.Open(topic.PartitionPath(path("backup"), 0), nil)
		require.ErrorContains(t, err, "is a backup")
	})
}

func TestBackupIsNotSigned(t *testing.T) {
	from, to := paths(t)
	key := newKey(t)
	opts := &partition.Options{SigningKey: key}
	add(t, from, opts, 3, 0)
	backUp(t, from, to)

	_, err := partition.Open(to, opts)
	require.ErrorContains(t, err, "would fork it")
	_, err = audit.Rotate(t.Context(), to, newKey(t), opts)
	require.ErrorContains(t, err, "would fork it")
	first := erase.Selection{Ranges: []query.Range{{From: query.Bound{Kind: query.AtOffset}, Single: true}}}
	_, err = erase.Run(t.Context(), to, first, &erase.Options{Execute: true, SigningKey: key})
	require.ErrorIs(t, err, erase.ErrWarned)
	require.ErrorContains(t, err, "would fork it")
	add(t, from, opts, 3, 0)
	mustCopy(t, from, to)
	requireSigned(t, from, to, key)

	restored, moved := paths(t)
	backUp(t, to, restored)
	add(t, restored, opts, 1, 0)
	backUp(t, from, moved)
	copyGroups(t, from, moved)
	add(t, moved, opts, 1, 0)

	report, err := erase.Run(t.Context(), to, first, &erase.Options{Execute: true, SigningKey: key, IgnoreWarnings: true})
	require.NoError(t, err)
	require.True(t, report.Found())
}

// Earlier releases have stored a partition.Config in the ledger.
func TestLedgerKeepsKeysOfSettings(t *testing.T) {
	want, err := json.Marshal(partition.Config{})
	require.NoError(t, err)
	got, err := json.Marshal(settings.Values{})
	require.NoError(t, err)
	require.JSONEq(t, string(want), string(got))
	require.Equal(t, partition.RetentionLimits|partition.SettingMaxHeldBytes|partition.SettingMaxHeldAge, settings.Limits)
}
