package mirrorfile_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

func TestLimitsGolden(t *testing.T) {
	golden := testplan.Path("testdata/mirror-limits-v1")
	l, err := mirrorfile.Read(offsets.In(store.Resolve(nil, golden), ""))
	require.NoError(t, err)
	place := mirrorfile.Place{Path: "/backup/shop", Inode: 12}
	want := mirrorfile.Limits{Checked: place, Inert: map[string][]string{"keep-bytes": {"1G", "2G"}, "keep-records": {"1000"}}}
	want.Claim(partition.SettingMaxAge, "365d", place)
	require.Equal(t, want, l.Limits)

	c := settings.Values{MaxAge: 365 * 24 * time.Hour, MaxRecords: 1000}
	require.Equal(t, partition.SettingMaxAge, l.Limits.Owned(c, mirrorfile.Place{Path: "/renamed", Inode: 12}))
	require.Equal(t, partition.SettingMaxAge, l.Limits.Owned(c, mirrorfile.Place{Path: "/backup/shop", Inode: 13}))
	require.Zero(t, l.Limits.Owned(c, mirrorfile.Place{Path: "/copy", Inode: 13}))
	requireWrittenAs(t, golden, want)
}

func TestDoubtfulGolden(t *testing.T) {
	golden := testplan.Path("testdata/mirror-doubtful-v1")
	l, err := mirrorfile.Read(offsets.In(store.Resolve(nil, golden), ""))
	require.NoError(t, err)
	want := mirrorfile.Limits{Checked: mirrorfile.Place{Path: "/backup/shop", Inode: 12}}
	want.AddInert(partition.SettingMaxBytes, "1G", false)
	want.AddInert(partition.SettingMaxBytes, "2G", false)
	want.AddInert(partition.SettingMaxRecords, "1000", true)
	require.Equal(t, want, l.Limits)
	requireWrittenAs(t, golden, want)
}

// requireWrittenAs checks that a ledger with the limits want is written as the one in the directory golden.
func requireWrittenAs(t *testing.T, golden string, want mirrorfile.Limits) {
	dir := t.TempDir()
	require.NoError(t, mirrorfile.Update(offsets.In(store.Resolve(nosync.BelowCI(), dir), ""), func(l *mirrorfile.Ledger) { l.Limits = want }))
	written, err := os.ReadFile(filepath.Join(dir, filename.Mirror))
	require.NoError(t, err)
	data, err := os.ReadFile(filepath.Join(golden, filename.Mirror))
	require.NoError(t, err)
	require.Equal(t, string(data), string(written))
}

func TestNextGolden(t *testing.T) {
	l, err := mirrorfile.Read(offsets.In(store.Resolve(nil, testplan.Path("testdata/mirror-next-v1")), ""))
	require.NoError(t, err)
	require.Equal(t, new(uint64(3000)), l.Next)
}
