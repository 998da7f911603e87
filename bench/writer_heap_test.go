package bench

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"example.com/jlq/partition"
)

// BenchmarkWriterHeap measures the heap that a writer keeps when it has been idle for two seconds after 2.5 MB of
// appends, in records of 100 bytes.
func BenchmarkWriterHeap(b *testing.B) {
	for _, job := range []string{"idle-one", "idle-batches", "idle-buffered"} {
		b.Run(job, func(b *testing.B) { runHeap(b, job, b.TempDir(), 25_000) })
	}
}

// childIdleHeap returns a job that appends n records in batches of the given size, waits, and prints how much its heap
// has grown since before it opened the log.
func childIdleHeap(sync partition.SyncMode, size int) func(string, int) error {
	return func(dir string, n int) error {
		batch := slices.Repeat([][]byte{bytes.Repeat([]byte("1"), 99)}, size)
		// An earlier writer initializes what the process needs only once, such as the JSON codec.
		p, err := partition.Open(dir, nil)
		if err != nil {
			return err
		}
		_, err = p.Append(batch[0])
		if err := errors.Join(err, p.Close()); err != nil {
			return err
		}
		before := liveHeap()
		p, err = partition.Open(dir, &partition.Options{Sync: sync})
		if err != nil {
			return err
		}
		for ; n > 0 && err == nil; n -= size {
			_, err = p.AppendBatch(batch)
		}
		time.Sleep(2 * time.Second)
		fmt.Println(liveHeap() - before)
		runtime.KeepAlive(batch)
		return errors.Join(err, p.Close())
	}
}
