package bench

import (
	"slices"
	"testing"

	"example.com/jlq/logsink"
	"example.com/jlq/partition"
)

// BenchmarkLogsink writes lines to a logsink from 32 goroutines, each of which waits for its fsync. The other
// contestant calls Append.
func BenchmarkLogsink(b *testing.B) {
	const goroutines = 32
	set := JSON(SyncsOfEight)
	b.Run("append", func(b *testing.B) {
		RunAppendTogether(b, set, goroutines, openJLQ(partition.SyncAlways, partition.Strict))
	})
	b.Run("logsink", func(b *testing.B) { RunAppendTogether(b, set, goroutines, openSink(partition.SyncAlways)) })
}

// BenchmarkLogsinkAlone writes lines from one goroutine without fsyncs, which shows the cost of a call.
func BenchmarkLogsinkAlone(b *testing.B) {
	set := JSON(ShortAppend)
	b.Run("logsink", func(b *testing.B) { RunAppend(b, set, 1, openSink(partition.SyncOS)) })
}

// sinkStore is a logsink as a contestant.
type sinkStore struct{ *logsink.Writer }

func openSink(sync partition.SyncMode) Opener {
	return func(dir string) (Appender, error) {
		w, err := logsink.Open(dir, &logsink.Options{Log: partition.Options{Sync: sync}})
		return sinkStore{w}, err
	}
}

func (s sinkStore) Append(batch [][]byte) error {
	for _, record := range batch {
		if _, err := s.Write(append(slices.Clip(record), '\n')); err != nil {
			return err
		}
	}
	return nil
}
