package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
)

// planOf returns the body that carries out the reset of a dry run.
func planOf(f *fixture, seek string) string {
	reply := decode[struct{ Plan json.RawMessage }](f.T, f.post(seek+"&dry_run=true", ""))
	return fmt.Sprintf(`{"plan":%s}`, reply.Plan)
}

func TestPlannedResetKeepsItsOffsets(t *testing.T) {
	f := start(t)
	const g = "orders/groups/g"
	f.post(g+"/seek?to=start&create=true", "")
	plan := planOf(f, g+"/seek?to=end")
	f.post("orders/partitions", "")
	f.post("orders/records", records(0, 6))
	f.post(g+"/ack", receipts(f.fetch(g+"/fetch?limit=1&lease=1h"), ""))
	f.post(g+"/seek", plan)
	require.EqualValues(t, 6, f.backlog(g).Lag)

	for _, body := range []string{`{}`, `{"plan":{}}`, `{"plan":null}`, `{"plan":[1]}`, `{"plan":{"0":{"to":-1}}}`, `{"to":"end"}`} {
		f.expect(http.StatusBadRequest, "POST "+g+"/seek", body)
	}
	f.expect(http.StatusBadRequest, "POST "+g+"/seek?to=end", plan)
	require.EqualValues(t, 6, f.backlog(g).Lag)
}

func TestPlannedResetFollowsATrim(t *testing.T) {
	f := start(t)
	const g = "short/groups/g"
	appendLines(t, f.path("short"), &partition.Options{SegmentRecords: 5}, records(0, 12))
	f.post(g+"/seek?to=end&create=true", "")
	plan := planOf(f, g+"/seek?to=2")
	trim(t, f.path("short"), 5)
	require.JSONEq(t, `{"moved":[{"partition":0,"from":12,"to":5}]}`, f.post(g+"/seek", plan))
}

func TestStalePlanResetsNothing(t *testing.T) {
	const g = "pay.jsonl/groups/g"
	rotate := func(f *fixture) {
		require.NoError(f, os.Rename(f.path("pay.jsonl"), f.path("pay.jsonl.1")))
		f.write("pay.jsonl", records(10, 30))
	}
	for name, c := range map[string]struct {
		to     string
		change func(*fixture)
	}{
		"rotated":    {"start", rotate},
		"truncated":  {"end", func(f *fixture) { require.NoError(f, os.Truncate(f.path("pay.jsonl"), int64(len(records(0, 6))))) }},
		"rewritten":  {"end", func(f *fixture) { f.write("pay.jsonl", records(0, 9)+records(20, 22)) }},
		"moved back": {"end", func(f *fixture) { f.post(g+"/seek?to=1", "") }},
	} {
		t.Run(name, func(t *testing.T) {
			f := start(t)
			f.write("pay.jsonl", records(0, 10))
			f.post(g+"/seek?to=4&create=true", "")
			plan := planOf(f, g+"/seek?to="+c.to)
			c.change(f)
			lag := f.backlog(g).Lag
			require.Contains(t, f.expect(http.StatusConflict, "POST "+g+"/seek", plan), "nothing was reset")
			require.Equal(t, lag, f.backlog(g).Lag)
			f.post(g+"/seek", planOf(f, g+"/seek?to="+c.to))
		})
	}
}

func TestSkipSparesLaterDeadLetters(t *testing.T) {
	f := start(t)
	const g = "orders/groups/g/"
	all := f.fetch(g + "fetch?lease=1h")
	f.post(g+"nack", receipts(all[:1], `,"dead":true`))
	listed := decode[struct{ Through json.RawMessage }](t, f.get(g+"dead?limit=0"))
	f.post(g+"nack", receipts(all[1:], `,"dead":true`))

	require.JSONEq(t, `{"count":0}`, f.post(g+"dead/skip", `{"all":true,"through":{}}`))
	require.JSONEq(t, `{"count":1}`, f.post(g+"dead/skip", fmt.Sprintf(`{"all":true,"through":%s}`, listed.Through)))
	require.Contains(t, f.get(g+"dead"), fmt.Sprintf(`{"count":%d,`, len(all)-1))
}

func TestDeletionIsRefusedAfterAnAppend(t *testing.T) {
	f := start(t)
	const request = "DELETE orders/partitions/1?force=true"
	preview := func() string {
		return decode[struct{ Plan string }](t, f.expect(http.StatusOK, request+"&dry_run=true", "")).Plan
	}
	stale := preview()
	p, err := partition.Open(f.path("orders/1"), nil)
	require.NoError(t, err)
	_, err = p.Append([]byte("1"))
	require.NoError(t, errors.Join(err, p.Close()))

	require.Contains(t, f.expect(http.StatusConflict, request+"&plan="+stale, ""), "nothing was deleted")
	require.DirExists(t, f.path("orders/1"))
	require.Contains(t, f.expect(http.StatusOK, request+"&plan="+preview(), ""), `"done":true`)
}
