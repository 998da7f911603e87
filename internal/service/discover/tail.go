package discover

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// openFor is how long a file stays open after its last record.
const openFor = 30 * time.Second

var errInTopic = errors.New("the partition is read as part of its topic")

// tail reads the new records of one of the logs that are being followed. While it runs in the background, only
// that goroutine may use the fields that record its progress.
type tail struct {
	*follower
	name string
	seen time.Time   // when the log was last listed
	next query.Query // the query that continues with the unread records
	read []*File     // the state of the log's files before the last read; the log is read again when that changes

	// vanished means that the log disappeared after some records were read; if it returns, it is read from the start with a
	// warning.
	vanished bool
	// whole is set for a partition, a topic, or a log that the caller has named. Such a log is opened by its path
	// alone, and not as a set of rotated files.
	whole                bool
	hadFiles             bool  // the log existed on the local disk, so a missing path means that it was deleted
	moved                *File // the log's file as found after a rename; a later file with that name is another log
	former               *File // the file that had the log's path before the last rotation
	warnedOfRotatedWrite bool

	// mayJoinTopic is set while the log could be a partition of a topic that is still being created. The tail looks for that
	// topic when the first record arrives, so that the record is not read both here and through the topic.
	mayJoinTopic bool

	cancel context.CancelFunc
	done   chan struct{} // closed when the background goroutine ends; nil if none was started
}

// start calls do in the background.
func (t *tail) start(ctx context.Context, do func(context.Context)) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	t.cancel, t.done = cancel, done
	t.running.Go(func() {
		defer close(done)
		defer cancel()
		do(ctx)
	})
}

func (t *tail) busy() bool {
	select {
	case <-t.done:
		return false
	default:
		return t.done != nil
	}
}

// stop ends any work in the background. t may be nil.
func (t *tail) stop() {
	if t != nil && t.busy() {
		t.cancel()
		<-t.done
	}
}

// followWhole keeps following a partition, a topic, or a log that the caller has named.
func (t *tail) followWhole(ctx context.Context) {
	t.seen = time.Now()
	if t.busy() {
		return
	}
	t.whole = true
	t.start(ctx, func(ctx context.Context) {
		if info, err := os.Stat(t.name); err == nil && info.Mode().IsRegular() {
			if t.read != nil && t.read[0].Info.Size() == info.Size() && t.read[0].Info.ModTime().Equal(info.ModTime()) {
				return // it is still malformed
			}
			t.read = []*File{{Path: t.name, Info: info}}
		}
		if t.run(ctx, t.name, true, 0) {
			<-ctx.Done() // an archive does not grow
		}
	})
}

// update reads the last of files, if any of them has changed. It then keeps a live file open
// if it can, so that further records need not wait for a listing.
func (t *tail) update(ctx context.Context, files []*File, live bool) {
	t.seen = time.Now()
	if t.busy() || unchanged(t.read, files) {
		return
	}
	file := files[len(files)-1]
	if file.Format.Compression != "" {
		if old, ok := t.known[file.Path]; live && (!ok || !unchanged([]*File{old.File}, []*File{file})) {
			return // it may be unfinished
		}
		if t.read != nil && !t.read[len(t.read)-1].became(file) {
			t.next = t.all
		}
		live = false
	} else if live && t.next.Cursor == nil {
		t.next.Cursor = new(query.Cursor)
	}
	t.read = files
	if !t.run(ctx, file.Path, false, 0) || !live || file.Path != t.name || t.moved != nil {
		return
	}
	select {
	case t.slots <- struct{}{}:
		t.start(ctx, func(ctx context.Context) {
			t.run(ctx, file.Path, true, openFor)
			<-t.slots
		})
	default:
	}
}

// run emits the unread records of the log, which is now at path, and reports whether it succeeded.
func (t *tail) run(ctx context.Context, path string, follow bool, idle time.Duration) bool {
	q := t.next
	q.Spans = maps.Clone(q.Spans) // advance changes the original
	q.Follow, q.IdleTimeout = follow, idle
	q.Notify = func(e query.Event) {
		if n := e.Notice(); n == nil || n.Code != notice.LineUnfinished || q.Cursor == nil { // a later run reads the line
			t.all.Notify(e)
		}
	}
	source, err := query.Open(path, t.opts)
	if err == nil {
		var stats query.Stats
		stats, err = source.Run(ctx, &q, func(rec *query.Record) error {
			if t.mayJoinTopic {
				if parent := filepath.Dir(path); !IsFolder(parent) && exists(parent) {
					return errInTopic
				}
				t.mayJoinTopic = false
			}
			if q.Cursor == nil {
				t.advance(source, rec)
			}
			return t.emit(t.name, source, rec)
		})
		if q.Cursor != nil {
			t.next.Cursor = &stats.Cursor
		}
		err = cmp.Or(err, source.Close())
	}

	switch {
	case err == nil, errors.Is(err, query.ErrSkipped), errors.Is(err, errInTopic):
		return true
	case ctx.Err() != nil:
	case vfs.Shortage(err):
		t.read = nil
		t.starved.Store(&err)
	case errors.Is(err, rotation.ErrMoved), errors.Is(err, vfs.ErrGone):
		t.read = nil
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, partition.ErrNotLog), t.hadFiles && !exists(path):
		t.read = nil
		if q.Cursor == nil { // a cursor can tell whether the next log at this path is the same
			t.vanished = t.vanished || t.next.Spans != nil || t.next.Range.From.N > 0
			t.next = t.all
		}
	case errors.Is(err, reader.ErrDiverged):
		return t.restart(ctx, path, follow)
	case errors.Is(err, query.ErrMalformed) && q.OnBad != query.Fail:
		t.notify(notice.New(notice.InputIncomplete, path, err))
	default:
		t.fail(err)
	}
	return false
}

// restart continues after the log at path has turned out to be another one. Its result is that of run.
func (t *tail) restart(ctx context.Context, path string, background bool) bool {
	replaced := notice.Newf(notice.RecordsMissed, path, "the log was truncated or replaced; following it from the beginning")
	if t.whole || t.next.Cursor == nil {
		t.notify(replaced)
		t.next, t.read = t.all, nil
		return false
	}
	if info, err := os.Lstat(path); background || err != nil || !os.SameFile(info, t.read[len(t.read)-1].Info) {
		t.read = nil // the next listing shows where the old file is
		return false
	}
	if !t.handOver(ctx, t) {
		t.notify(replaced)
	}
	t.next.Cursor = new(query.Cursor)
	return t.run(ctx, path, false, 0)
}

// advance moves next past a record of a log that has no cursor.
func (t *tail) advance(source *query.Source, rec *query.Record) {
	if t.vanished {
		t.vanished = false
		t.notify(notice.Newf(notice.RecordsMissed, t.name, "the log was missing for a time; following it from the beginning, so records may be repeated"))
	}
	if source.Topic() == nil {
		t.next.Range.From = query.Bound{Kind: query.AtOffset, N: rec.ID.Offset + 1}
		return
	}
	if t.next.Spans == nil {
		t.next.Spans = map[int]reader.Span{}
	}
	t.next.Spans[rec.ID.Partition] = reader.Span{From: rec.ID.Offset + 1, To: math.MaxUint64}
}
