package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
	"example.com/jlq/internal/service/inspect"
)

func TestDurationText(t *testing.T) {
	for d, want := range map[time.Duration]string{
		0: "0s", 1500 * time.Microsecond: "2ms", 61400 * time.Millisecond: "1m1s",
		time.Hour: "1h0m", 23*time.Hour + 59*time.Minute + 59*time.Second: "23h59m", 76 * time.Hour: "3d4h",
	} {
		require.Equal(t, want, durationText(d))
	}
}

func TestGroupTable(t *testing.T) {
	require.Equal(t, ""+
		"group    partition  committed  next  lag  oldest  member\n"+
		"billing          0          7     7    0       -       -\n"+
		"billing         11          2     5    3   1m30s     812  log truncated\n",
		lagTable([]inspect.GroupLag{
			{Group: "billing", PartitionLag: group.PartitionLag{Committed: 7, Next: 7}},
			{Group: "billing", PartitionLag: group.PartitionLag{Partition: 11, Committed: 2, Next: 5, Lag: 3, Member: &group.MemberInfo{PID: 812}}, AgeSeconds: 90, Problem: "log truncated"},
		}).Text(""))
}
