package audit

import (
	"io/fs"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/partition"
)

// A writer signs its limits only if it creates the audit log, and the policy then allows every drop that they ask for.
func TestNewAuditLogRefusesStoredLimit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	opts := &partition.Options{FS: nosync.FS, SigningKey: memoryKey(t), Retention: partition.Retention{MaxAge: time.Hour}}
	require.NoError(t, partition.WriteConfig(path, opts, partition.Config{MaxRecords: 1}))
	_, err := partition.Open(path, opts)
	require.ErrorIs(t, err, fs.ErrInvalid)
	audited, err := Enabled(path)
	require.NoError(t, err)
	require.False(t, audited)
}

func TestWriterSignsFirstPolicy(t *testing.T) {
	signable := partition.Retention{MaxAge: time.Hour, MaxRecords: 20}
	for name, c := range map[string]struct {
		limits partition.Retention
		stored partition.Config
		exists bool
		want   *Policy
	}{
		"new log":        {limits: signable, want: &Policy{MaxAge: time.Hour, MaxRecords: 20}},
		"stored layout":  {limits: signable, stored: partition.Config{SegmentRecords: 5}, want: &Policy{MaxAge: time.Hour, MaxRecords: 20}},
		"no limit":       {},
		"bytes":          {limits: partition.Retention{MaxAge: time.Hour, MaxBytes: 1 << 30}},
		"replaced limit": {limits: signable, stored: partition.Config{MaxRecords: 1}, want: &Policy{MaxAge: time.Hour, MaxRecords: 20}},
		"existing limit": {stored: partition.Config{MaxRecords: 1}, exists: true},
		"existing log":   {limits: signable, exists: true},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "log")
			opts := &partition.Options{FS: nosync.FS, SigningKey: memoryKey(t), Retention: c.limits}
			require.NoError(t, partition.WriteConfig(path, opts, c.stored))
			if c.exists {
				require.NoError(t, Init(t.Context(), path, opts))
			}
			p, err := partition.Open(path, opts)
			require.NoError(t, err)
			got, err := ReadPolicy(path)
			require.NoError(t, err)
			require.Equal(t, c.want, got)
			require.NoError(t, p.Close())
		})
	}
}
