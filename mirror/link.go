package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/remote"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// link copies one partition. It belongs to one goroutine.
type link struct {
	*job
	from, to   string
	number     int // in its topic
	partitions int // the count in the destination's topic.json; 0 outside a topic

	source  *reader.Log
	local   *partition.Partition // the destination, unless it is on a cluster
	cluster remote.Log
	limit   int // the largest record that the destination accepts, in bytes

	start, next uint64             // the bounds of the destination
	last        []byte             // the SHA-256 of its last record; nil if that was never read
	signed      *merkle.Checkpoint // its checkpoint, or nil
	frontier    *merkle.Frontier   // the tree of signed; nil until this link has stored a checkpoint

	end      uint64    // the next offset of the source, as of the last catchUp
	waiting  time.Time // since when the record at next has awaited its signature; zero if it has not
	identity vfs.Info  // of a local source when it was opened
}

// run copies the partition once, or until ctx ends if the job follows.
func (l *link) run(ctx context.Context) error {
	err := l.limited(ctx, func() error {
		err := l.open(ctx)
		if err == nil {
			l.started.Store(true)
			err = l.catchUp(ctx)
		}
		if err == nil && !l.Follow {
			err = l.awaitSignature(ctx)
		}
		if err == nil {
			var lines uint64
			if lines, _, err = l.source.Behind(); lines > 0 {
				l.Logger.Warn("lines without index entries are not copied; if the writer crashed, start it or run 'jlq repair'", "log", l.from, "lines", lines)
			}
		}
		if err != nil || !l.Follow {
			return l.close(err) // within the limit, because a topic can have thousands of partitions
		}
		return nil
	})
	if err != nil || !l.Follow {
		return err
	}
	return l.close(l.follow(ctx))
}

// follow copies new records until an error occurs or ctx ends.
func (l *link) follow(ctx context.Context) error {
	var waiter reader.Waiter
	defer waiter.Close() // it only watches
	for {
		err := waiter.Wait(ctx, nil, poll, reader.Place{Log: l.source, Next: l.next})
		if err == nil {
			err = l.reopenReplaced(ctx)
		}
		if err == nil {
			err = l.limited(ctx, func() error { return l.catchUp(ctx) })
		}
		if err != nil {
			return err
		}
	}
}

// reopenReplaced fails if a local source was moved or deleted, and compares the logs again
// if it was replaced. Otherwise the reader would keep the old files open and stay idle.
func (l *link) reopenReplaced(ctx context.Context) error {
	if remote.IsURL(l.from) {
		return nil
	}
	info, err := l.fs.Stat(l.from)
	for began := time.Now(); errors.Is(err, fs.ErrNotExist) && time.Since(began) < l.patience; {
		if !sleep(ctx, retry) {
			return context.Cause(ctx)
		}
		info, err = l.fs.Stat(l.from)
	}
	if err != nil || info.Same(l.identity) {
		return err
	}
	err, l.source = l.source.Close(), nil
	if err := cmp.Or(err, l.openSource()); err != nil {
		return err
	}
	return l.compare(ctx, true)
}

// close closes both logs. It returns err, unless that is nil.
func (l *link) close(err error) error {
	if l.local != nil {
		err = cmp.Or(err, l.local.Close())
	}
	if l.source != nil {
		err = cmp.Or(err, l.source.Close())
	}
	l.local, l.source = nil, nil
	return err
}

func (l *link) read(path string, wholeLines bool) (*reader.Log, error) {
	return reader.Open(path, &reader.Options{FS: l.fs, MaxRecordBytes: math.MaxInt32, WholeLines: wholeLines, Logger: l.Logger})
}

func (l *link) openSource() (err error) {
	if !remote.IsURL(l.from) {
		if l.identity, err = l.fs.Stat(l.from); err != nil {
			return err
		}
	}
	l.source, err = l.read(l.from, l.Follow)
	return err
}

// open opens both logs, creates the destination if necessary, and checks that it can be continued.
func (l *link) open(ctx context.Context) error {
	if err := l.openSource(); err != nil {
		return err
	}
	start, _, err := l.source.Bounds(ctx)
	if err != nil {
		return err
	}
	if remote.IsURL(l.to) {
		if err := l.openCluster(start); err != nil {
			return err
		}
		return l.compare(ctx, true)
	}
	// Opening a writer changes partition.json, so a wrong destination is refused before
	// that. Other errors may be the result of a crash, which the writer repairs.
	if err, ok := errors.AsType[*DivergedError](l.compare(ctx, false)); ok {
		return err
	}
	if err := l.openLocal(start, 0); err != nil {
		return err
	}
	return l.compare(ctx, true)
}

func (l *link) openCluster(start uint64) error {
	_, name, err := remote.Find(l.to)
	if err != nil {
		return err
	}
	if l.limit = remote.MaxBytes(l.to); l.partitions == 0 && strings.Contains(name, "/") {
		l.cluster, err = remote.Open(l.to) // only its topic creates a partition
	} else {
		l.cluster, err = remote.OpenOrCreate(l.to, start)
	}
	return err
}

// openLocal opens the destination for records of at least size bytes.
func (l *link) openLocal(start uint64, size int) error {
	// A plain file cannot tell a torn record from a whole one, so a copy could not resume.
	if info, err := l.fs.Stat(l.to); err == nil && !info.Mode.IsDir() || err != nil && foreign.LinesName(l.to) {
		return fmt.Errorf("%s: %w: the destination cannot be a plain file; specify a directory, without an extension such as .jsonl", l.to, fs.ErrInvalid)
	}
	c, err := l.checkpoint(l.from)
	if err != nil {
		return err
	}
	var mode fs.FileMode
	if l.partitions > 0 { // a new partition is as accessible as the rest of its topic
		if mode, err = vfs.PermLike(l.fs, filepath.Join(l.job.to, filename.Topic), 0); err != nil {
			return err
		}
	}
	l.limit = max(size, jsonl.DefaultMaxBytes)
	l.local, err = private.Of(&partition.Options{
		MaxRecordBytes: l.limit, TailCache: -1, Mode: mode, AllowNetwork: l.AllowNetwork, Logger: l.Logger, FS: l.fs,
	}).OpenMirror(l.to, start, c != nil)
	return err
}

// catchUp copies the records and the checkpoint that the source has now.
func (l *link) catchUp(ctx context.Context) error {
	// The checkpoint is read first, so that the bounds include its records.
	c, history, err := l.sourceCheckpoint()
	if err != nil {
		return err
	}
	start, end, err := l.bounds(ctx)
	if err != nil {
		return err
	}
	l.end = max(end, l.next)
	l.advance(l.number, position{l.next, l.end}, 0, 0)
	if end > l.next {
		if l.next > start && l.next > l.start {
			// The source may have been replaced by a longer log.
			if err := l.compareLast(ctx); err != nil {
				return err
			}
		}
		if err := l.syncSource(end); err != nil {
			return err
		}
	}
	before := l.next
	if c != nil {
		err = l.copySigned(ctx, c, history)
	}
	if err == nil && (l.signed == nil || l.abandoned(l.next > before)) {
		err = l.batches(ctx, l.source, l.next, end, l.store)
	}
	if gone, ok := errors.AsType[*partition.RangeError](err); ok && gone.Start > l.next {
		return l.gap(gone.Start)
	} else if err != nil {
		return err
	}
	return l.damaged(l.source, l.source.CheckEnd())
}

// syncSource makes the records of the source below end durable. Waiting for the synced
// position in partition.json would not do: under SyncOS it advances only every 64 MiB.
func (l *link) syncSource(end uint64) error {
	if remote.IsURL(l.from) {
		return nil
	}
	path := l.from
	if !private.Of(l.source).Place().Bare {
		// The mode is read after the bounds. A writer syncs the records of its predecessor
		// before it changes the mode.
		meta, ok, err := segment.ReadMeta(l.fs, l.from)
		if err != nil || ok && meta.Sync == segment.SyncAlwaysName {
			return err
		}
		// A roll has synced every earlier segment.
		if path, _, _, err = l.source.Locate(end - 1); err != nil {
			return err
		}
	}
	flag := os.O_RDONLY
	if runtime.GOOS == "windows" { // it syncs only a file that is open for writing
		flag = os.O_RDWR
	}
	f, err := l.fs.Open(path, flag, 0)
	if err == nil {
		err = errors.Join(f.Sync(), f.Close())
	}
	switch {
	case errors.Is(err, fs.ErrNotExist): // the segment was sealed, and then compressed
	case errors.Is(err, syscall.EROFS), errors.Is(err, syscall.EINVAL): // a read-only medium has nothing to sync
	case errors.Is(err, fs.ErrPermission):
		l.Logger.Warn("cannot sync the source, so the copy may include records that are not durable", "log", l.from, "error", err)
	default:
		return err
	}
	return nil
}
