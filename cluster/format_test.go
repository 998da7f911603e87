package cluster

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/storage/batches"
)

// TestFormat pins the names under which a cluster stores data. A later version that changes
// one of them cannot find that data.
func TestFormat(t *testing.T) {
	s := &backend{opts: Options{Replicas: 3}}
	var got strings.Builder
	for _, name := range []string{"orders", "app.v2/12", "orders/dead/billing.eu/2"} {
		l, err := s.newLog(name)
		require.NoError(t, err)
		config := l.config(3000, "")
		metadata, err := json.Marshal(config.Metadata)
		require.NoError(t, err)
		fmt.Fprintln(&got, name, config.Name, config.Subjects, config.FirstSeq, string(metadata))
	}
	for _, name := range []string{"orders/topic.json", "orders/0/audit.checkpoint", "orders/groups/billing.eu/2/holder"} {
		subject, err := subjectOf(name)
		require.NoError(t, err)
		fmt.Fprintln(&got, name, s.bucketConfig().Name, subject)
	}
	want, err := os.ReadFile("testdata/format1.golden")
	require.NoError(t, err)
	require.Equal(t, string(want), got.String())
}

func TestFormatOfID(t *testing.T) {
	golden, err := os.ReadFile("testdata/id1.golden")
	require.NoError(t, err)
	var info streamInfo
	require.NoError(t, json.Unmarshal(golden, &info))
	require.EqualValues(t, "5d1c0a7e93b4f268", info.logID())
	l, err := new(backend).newLog("orders")
	require.NoError(t, err)
	require.Equal(t, info.Config.Metadata, l.config(0, info.logID()).Metadata)

	delete(info.Config.Metadata, idKey)
	require.EqualValues(t, "0fef35bbfec506ba", info.logID(), "saved positions hold the derived ID too")
}

func TestFormatOfPinnedCreation(t *testing.T) {
	var info streamInfo
	require.NoError(t, json.Unmarshal([]byte(`{"config":{"metadata":{"jlq.created":"2027-01-15T08:00:00.000000005Z"}}}`), &info))
	created, ok := info.pinnedCreation()
	require.True(t, ok)
	require.Equal(t, time.Unix(1_800_000_000, 5).UTC(), created)
}

func TestFormatOfKeys(t *testing.T) {
	l, err := new(backend).newLog("app.v2/12")
	require.NoError(t, err)
	l.home = "hub"
	e := keyEntry{Input: batches.Input{Key: batches.NewKey("job"), From: 1, To: 4, Digest: 5, Layout: 6, Final: true}, Count: 3, Sum: 7}
	k := keyState{Intent: &intent{Writes: map[string]keyEntry{"A": e}}}
	k.complete("A", 8, 0)
	k.Intent = &intent{Lane: ".17", Floor: 11, Writes: map[string]keyEntry{"B": e}}
	data, err := json.Marshal(k)
	require.NoError(t, err)
	config := l.keyConfig(3)
	got := fmt.Sprintln(config.Name, keySubject(config, time.Unix(1_800_000_000, 5).UnixNano(), e.Key), config.Metadata, string(data))
	want, err := os.ReadFile("testdata/keys1.golden")
	require.NoError(t, err)
	require.Equal(t, string(want), got)
	var parsed keyState
	require.NoError(t, json.Unmarshal(data, &parsed))
	require.Equal(t, k, parsed)
}
