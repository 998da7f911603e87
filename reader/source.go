package reader

import (
	"context"
	"sync"

	"example.com/jlq/internal/storage/position"
)

// A read passes through these files:
//
//	get.go, scan.go  the steps of reading one record or one block through an index
//	retry.go         what happens when those steps fail
//	partition_*.go   segments, checksums, mappings and the writer's tail cache
//	file_*.go        open files and their indexes, for partitions and plain files alike
//	plain_*.go       plain files, whose lines need not be indexed
//	backend.go       logs on a cluster or in object storage
//	time_*.go        searches by time

// source is what a [Log] reads from. Open chooses one of three:
//
//	partitionSource  a partition, or any log that this process writes; the index defines its end
//	plainSource      a plain file that another program writes; its last newline defines its end
//	backendSource    a [store.Log], such as a log on a cluster
//
// The first two share a [fileSource]. A source embeds the Log that it serves, so it has that Log's context and options.
type source interface {
	// view returns base, a copy of the Log with another context or options, with a source that shares the files and
	// caches of this one.
	view(base Log) *Log
	// newReader returns a Reader at offset 0. The caller must recycle it, unless p.unpooled is set.
	newReader(p purpose) *Reader

	// bounds returns the first retained offset, and the offset after the last readable record.
	bounds(ctx context.Context) (start, next uint64, err error)
	// watermark is like bounds, but next also counts any unreadable records at the end of the log.
	watermark() (start, next uint64, err error)
	// id returns the ID of the log that is at the path now, or "" for a plain file.
	id(ctx context.Context) (position.ID, error)
	// recordLimit returns the size in bytes of the largest record that may be read.
	recordLimit() int64
	// isSmall reports whether the log is small enough for a search by time to test every record.
	// Call bounds first.
	isSmall() (bool, error)

	// watchTarget identifies what watch subscribes to. It may change when the log rolls.
	watchTarget() target
	// watch signals w.changed when the log may have grown. A nil result means that the
	// log must be polled.
	watch(w *Waiter, t target) (subscription, error)

	// files returns the local files of the log, or nil if it has none.
	files() *fileSource
	// refresh reloads what the source has cached about the extent of the log.
	refresh() error
	info() Info
	addStats(*Stats)
	close() error
}

// cursor is the part of a [Reader] that depends on the source. Each implementation embeds the
// Reader, which the comments below call r. The methods are called at most once per block, never per record.
type cursor interface {
	// forward loads the block that starts at offset r.next. It returns io.EOF if there is none.
	forward() error
	// backward loads the block that ends before offset r.next. It returns io.EOF if there is none.
	backward() error
	// mayBeSaving reports whether an editor that is saving the file could have caused an error of forward.
	mayBeSaving(err error) bool
	// current returns the open segment that the cursor is in, or nil.
	current() *openSegment

	// seek tells the cursor that r.next has jumped to another offset.
	seek()
	// skipped tells the cursor that r.next is about to move past the unreadable records in r.bad.
	skipped(backward bool) error
	// releaseSegment makes the next read look up the segment of r.next again.
	releaseSegment()
	// reset drops the references to the log before the cursor returns to its pool.
	reset()

	// Reader implements the remaining methods by asking the source for the offset at which the log ends. plainCursor
	// overrides them, because it would have to count the lines of its file to learn that offset.

	// limitTo ends the read at offset to or at the current end of the log, whichever is lower.
	limitTo(to uint64) error
	// unlimit removes the end that limitTo has set.
	unlimit()
	// floatToStart moves a Reader that has read nothing yet past any records that were trimmed.
	floatToStart() error
	// seekTail moves to the n-th record from the end.
	seekTail(n uint64) error
	// startBack moves to offset before, or to the end of the log if that is lower, for reading
	// backwards. r.next is then the offset after the next record, and r.i the number of
	// lines left in the block.
	startBack(before uint64) error
}

// newCursor returns a cursor from pool, or a new one if the pool is empty or p.unpooled is set.
func newCursor[C any](pool *sync.Pool, p purpose) *C {
	if !p.unpooled {
		if c, ok := pool.Get().(*C); ok {
			return c
		}
	}
	return new(C)
}
