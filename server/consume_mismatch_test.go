package server

import (
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/partition"
)

// flipKey changes one bit in the first key of a partition.
func (f *fixture) flipKey(dir string) {
	path := f.path(dir + "/00000000000000000000.jsonl")
	data, err := os.ReadFile(path)
	require.NoError(f, err)
	data[2] ^= 'a' ^ 'A'
	require.NoError(f, os.WriteFile(path, data, 0o600))
}

func TestFetchWaitsForRepairOrRestore(t *testing.T) {
	for _, cure := range []string{"repair", "restore"} {
		t.Run(cure, func(t *testing.T) {
			f := start(t, func(o *Options) { o.RetryDelay = time.Millisecond })
			f.flipKey("app")
			for range 2 {
				require.Regexp(t, "checksum mismatch.*jlq repair", f.expect(http.StatusInternalServerError, "POST app/groups/g/fetch?wait=0s", ""))
			}
			require.EqualValues(t, 10, f.backlog("app/groups/g").Lag)
			if cure == "repair" {
				_, err := partition.Repair(t.Context(), f.path("app"), nil, partition.RepairOptions{Execute: true, AcceptEdits: true})
				require.NoError(t, err)
			} else {
				f.flipKey("app")
			}
			got := decode[fetched](t, f.post("app/groups/g/fetch?wait=5m", ""))
			require.Len(t, got.Messages, 10)
			require.Empty(t, got.Notices)
		})
	}
}

func TestFetchWarnsOfMismatch(t *testing.T) {
	f := start(t)
	f.flipKey("orders/0")
	const fetch = "orders/groups/g/fetch?lease=1h"
	got := decode[fetched](t, f.post(fetch, ""))
	require.Len(t, got.Messages, 5, "the other partition continues")
	require.Equal(t, notice.RecordsDamaged, got.Notices[0].Code)

	f.expect(http.StatusConflict, "POST "+fetch+"&on_mismatch=warn", "")
	f.post("orders/groups/g/ack", receipts(got.Messages, ""))
	for range 2 {
		reply := f.post(fetch+"&on_mismatch=warn&limit=2", "")
		got = decode[fetched](t, reply)
		require.Len(t, got.Messages, 2)
		require.Len(t, got.Notices, 1)
		require.Equal(t, notice.ChecksumMismatch, got.Notices[0].Code)
		require.Equal(t, &recordSpan{0, 0, 5}, got.Notices[0].Records)
		want, err := encodeJSON(got)
		require.NoError(t, err)
		require.Equal(t, strings.TrimSpace(string(want)), strings.TrimSpace(reply))
		f.post("orders/groups/g/ack", receipts(got.Messages, ""))
	}
	// The last record is in memory, but not for a client that has not asked for the warning.
	f.expect(http.StatusInternalServerError, "POST "+fetch, "")
}

func TestDeadLettersAreListedWithMismatch(t *testing.T) {
	f := start(t)
	f.post("app/groups/g/nack", receipts(f.fetch("app/groups/g/fetch?limit=1&lease=1h"), `,"dead":true`))
	f.post("app/groups/g/seek?to=end", "") // the server leaves the group, which stores the checksum
	f.flipKey("app/dead/g/0")
	got := decode[notes](t, f.get("app/groups/g/dead"))
	require.Len(t, got.Notices, 1)
	require.Equal(t, notice.ChecksumMismatch, got.Notices[0].Code)
	require.Nil(t, got.Notices[0].Records)
}
