package reader

import (
	"context"
	"sync"

	"example.com/jlq/internal/storage/position"
)

// source is what a [Log] reads from. Open chooses one of three:
//
//	partitionSource  a partition, or any log that this process writes; the index defines its end
//	plainSource    a plain file that another program writes; its last newline defines its end
//	backendSource  a [store.Log], such as a log on a cluster
//
// The first two share a [fileSource]. A source embeds the Log that it serves, so it has the
// context and the options of that view.
type source interface {
	// view returns base with a source that shares the files and caches of this one.
	view(base Log) *Log
	// newReader returns a Reader at offset 0. The caller must recycle a pooled one.
	newReader(p purpose) *Reader

	// bounds implements [Log.Bounds].
	bounds(ctx context.Context) (start, next uint64, err error)
	// watermark is like bounds, but next may include records that cannot be read.
	watermark() (start, next uint64, err error)
	// id implements [privateLog.ID].
	id(ctx context.Context) (position.ID, error)
	// recordLimit returns the size in bytes of the largest record that may be read.
	recordLimit() int64
	// isSmall reports whether the log has at most smallBytes. It follows a call of bounds.
	isSmall() (bool, error)

	// watchTarget identifies what watch subscribes to. It may change when the log rolls.
	watchTarget() target
	// watch signals w.changed when the log may have grown. A nil result means that the
	// log must be polled.
	watch(w *Waiter, t target) (subscription, error)

	// files returns nil if the log has no files.
	files() *fileSource
	refresh() error
	info() Info
	addStats(*Stats)
	close() error
}

// cursor is the part of a [Reader] that depends on the source. Each implementation
// embeds the Reader. Its methods are called at most once per block, never per record.
type cursor interface {
	// forward loads the block that starts at r.next, and backward the block that ends
	// before it. They return io.EOF if there is none.
	forward() error
	backward() error
	// mayBeSaving reports whether an editor's save could have caused an error of forward.
	mayBeSaving(err error) bool
	// current returns the open segment that the cursor is in, or nil.
	current() *openSegment

	// seek is called after Seek has changed r.next, and skipped before r.next moves past
	// r.bad. Both update the cursor's own position.
	seek()
	skipped(backward bool) error
	// releaseSegment makes the next read look up r.next again.
	releaseSegment()
	// reset drops the references to the log before the cursor returns to its pool.
	reset()

	// Reader implements the remaining methods with the watermark of the source. plainCursor
	// overrides them, because the watermark of a plain file is expensive to count.

	// limitTo ends the read at offset to or at the current end of the log, whichever is
	// lower. unlimit reverses that.
	limitTo(to uint64) error
	unlimit()
	// floatToStart moves a floating reader to the first retained record.
	floatToStart() error
	// seekTail moves to the n-th record from the end.
	seekTail(n uint64) error
	// startBack moves to offset before, or to the end of the log if that is lower, for reading
	// backwards. r.next is then the offset after the next record, and r.i the number of
	// lines left in the block.
	startBack(before uint64) error
}

// newCursor returns a cursor from pool if pooled is set, and otherwise a new one.
func newCursor[C any](pool *sync.Pool, p purpose) *C {
	if !p.unpooled {
		if c, ok := pool.Get().(*C); ok {
			return c
		}
	}
	return new(C)
}
