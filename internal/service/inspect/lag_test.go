package inspect

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/group"
)

// The alarm changes once when a limit is exceeded and once when it clears.
func TestAlarm(t *testing.T) {
	a := Alarm{MaxLag: 100, ClearPercent: 80}
	for _, step := range []struct {
		lag     uint64
		changed bool
		state   string
	}{
		{0, false, "ok"}, {100, false, "ok"}, {101, true, "over"}, {500, false, "over"},
		{100, false, "over"}, {81, false, "over"}, {80, true, "ok"}, {100, false, "ok"}, {101, true, "over"}, {0, true, "ok"},
	} {
		require.Equal(t, step.changed, a.Update(GroupSummary{Lag: step.lag}), "%+v", step)
		require.Equal(t, step.state == "over", a.Firing, "%+v", step)
	}
}

// Either limit fires the alarm, and both must be met to clear it.
func TestAlarmAge(t *testing.T) {
	a := Alarm{MaxLag: 10, MaxAge: time.Minute, ClearPercent: 50}
	require.False(t, a.Update(GroupSummary{Lag: 10, Age: time.Minute}))
	require.True(t, a.Update(GroupSummary{Lag: 1, Age: 61 * time.Second}))
	require.False(t, a.Update(GroupSummary{Lag: 11, Age: 10 * time.Second}), "the other limit is crossed meanwhile")
	require.False(t, a.Update(GroupSummary{Lag: 6, Age: 10 * time.Second}), "not yet below half")
	require.True(t, a.Update(GroupSummary{Lag: 5, Age: 30 * time.Second}))
}

func TestPercentOf(t *testing.T) {
	require.Equal(t, uint64(80), percentOf(100, 80))
	require.Equal(t, uint64(0), percentOf(1, 80))
	require.Equal(t, uint64(math.MaxUint64), percentOf(math.MaxUint64, 100))
	require.Equal(t, uint64(math.MaxUint64/2), percentOf(math.MaxUint64, 50))
	require.Equal(t, uint64(0), percentOf(math.MaxUint64, 0))
}

func TestGroupLagProblem(t *testing.T) {
	now := time.Now()
	row := newGroupLag("g", group.PartitionLag{Oldest: now.Add(-time.Minute), Lag: 1}, now)
	require.Equal(t, 60.0, row.AgeSeconds)
	require.Empty(t, row.Problem)
	for want, l := range map[string]group.PartitionLag{
		"no": {Err: errors.New("no"), Lost: 3}, "3 records trimmed before being consumed": {Lost: 3},
		"the consumer crashed with records in flight": {Held: true},
	} {
		require.Equal(t, want, newGroupLag("g", l, now).Problem)
	}
	require.Empty(t, newGroupLag("g", group.PartitionLag{Held: true, Member: &group.MemberInfo{PID: 1}}, now).Problem)
}

func TestSummarize(t *testing.T) {
	require.Empty(t, Summarize(nil))
	member := &group.MemberInfo{PID: 7}
	require.Equal(t, []GroupSummary{
		{Group: "a", Partitions: 2, Lag: 5, Members: 1, Age: time.Minute},
		{Group: "b", Partitions: 1},
	}, Summarize([]GroupLag{
		{Group: "a", PartitionLag: group.PartitionLag{Lag: 2, Member: member}, AgeSeconds: 60},
		{Group: "a", PartitionLag: group.PartitionLag{Lag: 3, Member: member}, AgeSeconds: 1},
		{Group: "b"},
	}))
}

func TestAlarmFiresForAnAgeThatOverflows(t *testing.T) {
	row := newGroupLag("g", group.PartitionLag{Lag: 1, Oldest: time.Date(1601, 1, 1, 0, 0, 0, 0, time.UTC)}, time.Now())
	a := Alarm{MaxAge: time.Hour}
	require.True(t, a.Update(Summarize([]GroupLag{row})[0]))
}
