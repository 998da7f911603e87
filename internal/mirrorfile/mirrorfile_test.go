package mirrorfile

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

func TestLimitsGolden(t *testing.T) {
	golden := testplan.Path("testdata/mirror-limits-v1")
	l, err := Read(offsets.In(store.Resolve(nil, golden), ""))
	require.NoError(t, err)
	place := Place{Path: "/backup/shop", Inode: 12}
	want := Limits{Checked: place}
	want.Claim(partition.SettingMaxAge, "365d", place)
	want.AddInert(partition.SettingMaxBytes, "1G")
	want.AddInert(partition.SettingMaxBytes, "2G")
	want.AddInert(partition.SettingMaxRecords, "1000")
	require.Equal(t, want, l.Limits)

	c := partition.Config{MaxAge: 365 * 24 * time.Hour, MaxRecords: 1000}
	require.Equal(t, partition.SettingMaxAge, l.Limits.Owned(c, Place{Path: "/renamed", Inode: 12}))
	require.Equal(t, partition.SettingMaxAge, l.Limits.Owned(c, Place{Path: "/backup/shop", Inode: 13}))
	require.Zero(t, l.Limits.Owned(c, Place{Path: "/copy", Inode: 13}))

	dir := t.TempDir()
	require.NoError(t, Update(offsets.In(store.Resolve(nosync.BelowCI(), dir), ""), func(l *Ledger) { l.Limits = want }))
	written, err := os.ReadFile(filepath.Join(dir, filename.Mirror))
	require.NoError(t, err)
	data, err := os.ReadFile(filepath.Join(golden, filename.Mirror))
	require.NoError(t, err)
	require.Equal(t, string(data), string(written))
}
