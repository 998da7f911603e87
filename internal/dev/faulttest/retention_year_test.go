package faulttest

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// yearCase is a log that gets the same number of records every day, and whose only limit keeps a month of them.
type yearCase struct {
	log     string // partition, topic or audit
	limit   string // age, bytes or records
	writer  string // quiet, busy or restarted
	nightly bool   // a trim applies the limit; otherwise it is stored for the writer
}

// TestRetentionForAYear checks after each day that the log has at least its limit, and at most about twice that.
func TestRetentionForAYear(t *testing.T) {
	key, err := audit.GenerateKey("example.com/shop", filepath.Join(t.TempDir(), "key"))
	require.NoError(t, err)
	var cases []yearCase
	for _, log := range []string{"partition", "topic", "audit"} {
		for _, limit := range []string{"age", "bytes", "records"} {
			for _, writer := range []string{"quiet", "busy", "restarted"} {
				cases = append(cases, yearCase{log, limit, writer, false}, yearCase{log, limit, writer, true})
			}
		}
	}
	for _, c := range testplan.Sample(t, cases, 2, 12) {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { c.run(t, key) })
		})
	}
}

func (c yearCase) run(t *testing.T, key *audit.SigningKey) {
	// A running writer checks ages every minute, so only the full level has days of their real length.
	day := testplan.Count(time.Minute, time.Minute, 24*time.Hour)
	const month, lineBytes = 30, 200
	daily := map[string]int{"quiet": 1, "busy": 300, "restarted": 7}[c.writer]
	batch := slices.Repeat([][]byte{fmt.Appendf(nil, "%*d", lineBytes-1, 1)}, daily)
	limit := map[string]partition.Retention{
		"age":     {MaxAge: month * day},
		"bytes":   {MaxBytes: int64(month * daily * lineBytes)},
		"records": {MaxRecords: uint64(month * daily)},
	}[c.limit]

	opts := partition.Options{FS: vfstest.NewMem()}
	switch c.log {
	case "topic":
		require.NoError(t, topic.Create("log", 2, &topic.Options{Partition: opts}))
	case "audit":
		opts.SigningKey = key
	}
	open := func() (*partition.Partition, func() error) {
		if c.log != "topic" {
			p, err := partition.Open("log", &opts)
			require.NoError(t, err)
			return p, p.Close
		}
		whole, err := topic.Open("log", private.Of(&topic.Options{Partition: opts}).WithReload(day))
		require.NoError(t, err)
		p, err := whole.Partition(1)
		require.NoError(t, err)
		return p, whole.Close
	}
	_, closeLog := open()
	require.NoError(t, closeLog())
	if c.log == "audit" && c.limit != "bytes" { // A limit of bytes cannot be signed.
		require.NoError(t, audit.SignPolicy(t.Context(), "log", &opts, func(p *audit.Policy) error {
			p.MaxAge, p.MaxRecords = limit.MaxAge, limit.MaxRecords
			return nil
		}))
	}
	if !c.nightly {
		require.NoError(t, partition.WriteConfig("log", &opts, partition.Config{MaxAge: limit.MaxAge, MaxBytes: limit.MaxBytes, MaxRecords: limit.MaxRecords}))
	}

	p, closeLog := open()
	defer func() { require.NoError(t, closeLog()) }()
	for days := 1; days <= 365; days++ {
		if c.writer == "restarted" {
			require.NoError(t, closeLog())
		}
		time.Sleep(day)
		if c.writer == "restarted" {
			p, closeLog = open()
		}
		_, err := p.AppendBatch(batch)
		require.NoError(t, err)
		if c.nightly {
			_, err := p.ApplyTrim(partition.TrimPolicy{Retention: limit})
			require.NoError(t, err)
		}
		synctest.Wait()
		state, err := p.PlanTrim(partition.TrimPolicy{})
		require.NoError(t, err)
		kept := int(state.Next-state.Start) / daily
		require.GreaterOrEqual(t, kept, min(days, month), "day %d", days)
		require.LessOrEqual(t, kept, 2*month+month/4, "day %d", days)
		require.LessOrEqual(t, len(state.Segments), 12, "day %d", days)
	}
}
