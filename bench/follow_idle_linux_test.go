package bench

import (
	"context"
	"errors"
	"iter"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

const (
	idleLogs            = 2000
	idleTopicPartitions = 8
	idleRecord          = `{"n":1}`
)

// BenchmarkIdleFollowers measures the CPU time, in percent of one core, that a process needs to follow 2,000 logs in
// which nothing happens. Each has one record. The partitions of a topic count as logs.
func BenchmarkIdleFollowers(b *testing.B) {
	b.Run("partition", func(b *testing.B) { runIdle(b, idleLogs, idlePartition, followIdleLog) })
	b.Run("file", func(b *testing.B) { runIdle(b, idleLogs, idleFile, followIdleLog) })
	b.Run("topic", func(b *testing.B) { runIdle(b, idleLogs/idleTopicPartitions, idleTopic, followIdleTopic) })
	b.Run("query", func(b *testing.B) { runIdle(b, idleLogs, idlePartition, followIdleQuery(nil)) })
	b.Run("query-cursor", func(b *testing.B) { runIdle(b, idleLogs, idleFile, followIdleQuery(new(query.Cursor))) })
}

// runIdle creates n logs and follows each on a goroutine. An iteration is one idle second.
func runIdle(b *testing.B, n int, create func(path string) error, follow func(ctx context.Context, path string) error) {
	dir, remove := scratch(b)
	defer remove()
	paths := make([]string, n)
	for i := range paths {
		paths[i] = filepath.Join(dir, "log"+strconv.Itoa(i))
		require.NoError(b, create(paths[i]))
	}
	var followers sync.WaitGroup
	defer followers.Wait()
	ctx, stop := context.WithCancelCause(b.Context())
	defer stop(nil)
	for _, path := range paths {
		followers.Go(func() { stop(follow(ctx, path)) })
		time.Sleep(time.Second / time.Duration(n)) // Followers that start together would share their wake-ups.
	}
	time.Sleep(3 * time.Second)

	before, began := processTime(b), time.Now()
	for b.Loop() {
		time.Sleep(time.Second)
	}
	b.ReportMetric(100*(processTime(b)-before).Seconds()/time.Since(began).Seconds(), "%core")
	require.NoError(b, context.Cause(ctx))
}

// processTime returns the user and system time of this process.
func processTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func idleFile(path string) error { return os.WriteFile(path, []byte(idleRecord+"\n"), 0o600) }

func idlePartition(path string) error {
	p, err := partition.Open(path, nil)
	if err != nil {
		return err
	}
	_, err = p.Append([]byte(idleRecord))
	return errors.Join(err, p.Close())
}

func idleTopic(path string) error {
	if err := topic.Create(path, idleTopicPartitions, nil); err != nil {
		return err
	}
	for i := range idleTopicPartitions {
		if err := idlePartition(filepath.Join(path, strconv.Itoa(i))); err != nil {
			return err
		}
	}
	return nil
}

func followIdleLog(ctx context.Context, path string) error {
	log, err := reader.Open(path, nil)
	if err != nil {
		return err
	}
	return errors.Join(untilError(log.Follow(ctx, 0)), log.Close())
}

func followIdleTopic(ctx context.Context, path string) error {
	t, err := topic.OpenReader(path, nil)
	if err != nil {
		return err
	}
	return errors.Join(untilError(t.Follow(ctx, nil, nil)), t.Close())
}

func followIdleQuery(from *query.Cursor) func(context.Context, string) error {
	return func(ctx context.Context, path string) error {
		source, err := query.Open(path, nil)
		if err != nil {
			return err
		}
		_, err = source.Run(ctx, &query.Query{Follow: true, Cursor: from}, func(*query.Record) error { return nil })
		return errors.Join(err, source.Close())
	}
}

// untilError discards records, and returns the first error.
func untilError[R any](records iter.Seq2[R, error]) error {
	for _, err := range records {
		if err != nil {
			return err
		}
	}
	return nil
}
