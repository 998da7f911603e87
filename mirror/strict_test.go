package mirror

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/partition"
)

// A policy and an acceptance change the checkpoint without adding a record.
func TestCopiesVerifyAsStrictlyAsTheirSource(t *testing.T) {
	from, local := paths(t)
	b, url := archivetest.New(t)
	opts := &partition.Options{SigningKey: newKey(t), SegmentRecords: 100}
	requireStrict := func(want error) {
		t.Helper()
		for _, to := range []string{local, url + "/log"} {
			_, err := Copy(t.Context(), from, to, &Options{fs: nosync.BelowCI()})
			require.NoError(t, err)
		}
		for _, path := range []string{from, local, b.Mount(t) + "/log"} {
			_, err := audit.Verify(t.Context(), path, &audit.VerifyOptions{PublicKeys: []*audit.PublicKey{opts.SigningKey.Public()}})
			require.ErrorIs(t, err, want, path)
		}
	}
	add(t, from, opts, 300, 0)
	p, err := partition.Open(from, nil)
	require.NoError(t, err)
	require.NoError(t, errors.Join(p.Trim(100), p.Close()))
	requireStrict(audit.ErrMismatch)

	require.NoError(t, audit.SignPolicy(t.Context(), from, opts, func(p *audit.Policy) error { p.MaxRecords = 100; return nil }))
	requireStrict(audit.ErrMismatch)
	changes, err := audit.Pending(t.Context(), from, opts)
	require.NoError(t, err)
	require.NoError(t, audit.Accept(t.Context(), from, opts, changes))
	requireStrict(nil)

	p, err = partition.Open(from, nil)
	require.NoError(t, err)
	require.NoError(t, errors.Join(p.Trim(200), p.Close()))
	requireStrict(nil) // the copies start earlier
}
