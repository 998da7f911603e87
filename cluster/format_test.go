package cluster

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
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
