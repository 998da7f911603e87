package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// files is the backend of a log or topic in local files.
type files struct {
	store.Location
	verifiable
	writer *partition.Partition // nil unless it is open
	limit  int                  // the largest record that writer accepts, in bytes
	strict bool                 // writer records the validation mode strict, and not frame

	strictFrom strictStart // where the source's strict validation began, when it was last looked up

	dropLog *slog.Logger             // receives what retention drops; nil if writer has no retention
	dropped partition.RetentionStats // what has been reported of that
}

// address is the absolute path. Other hosts can use the same path, so for a source on a cluster it includes the host.
func (f *files) address(from endpoint) (string, error) {
	path := f.Join().String()
	if abs, err := filepath.Abs(vfs.Reach(f.FS(), path)); err == nil {
		path = abs
	}
	if !from.Can(store.Replication) {
		return path, nil
	}
	host, err := os.Hostname()
	return host + ":" + path, err
}

// refuseForeign returns an error for a plain file whose lines are not records, such as a compressed file.
func (f *files) refuseForeign(ctx context.Context) error {
	log, err := segment.Locate(f.FS(), f.Path())
	if err != nil || !log.Plain {
		return err
	}
	return foreign.Check(ctx, f.FS(), f.Path(), segment.PlainPair(f.Path()).Index, foreign.ReadLines)
}

func (f *files) hashes(c *merkle.Checkpoint) (merkle.HashSource, error) {
	tree, err := merkle.OpenTree(f.FS(), f.Path(), c)
	return tree.Read, err
}

func (f *files) open(ctx context.Context, l *link, start uint64) error {
	if l.preparing { // package partition does not create a directory inside an audit topic
		if err := ignore(vfs.Like(f.FS(), f.Dir().Path()).Mkdir(f.Path(), 0), fs.ErrExist); err != nil {
			return err
		}
	}
	// Compare the logs first, because opening a writer changes partition.json even in a destination that has diverged.
	// Other errors of the comparison are ignored: they may result from a crash, which opening the writer repairs.
	if err, ok := errors.AsType[*DivergedError](l.compare(ctx, false)); ok {
		return err
	}
	if err := l.decideLimits(ctx); err != nil {
		return err
	}
	// The log keeps its validation mode until a new record needs the other one. The writer reports an unreadable file.
	meta, found, _ := segment.ReadMeta(l.fs, f.Path())
	f.strict = !found || meta.Validate == segment.ValidateStrictName
	return l.damagedCopy(f.openWriter(l, start, 0))
}

// openWriter opens the log for writing, or creates it at the offset start. It raises the record
// size limit to size bytes if that exceeds the default.
func (f *files) openWriter(l *link, start uint64, size int) error {
	// Refuse a plain file as the destination. A record that a crash has cut short looks like a whole one there, so the
	// copy could not resume safely.
	if info, err := f.Stat(); err == nil && !info.Dir || err != nil && foreign.LinesName(f.Path()) {
		return fmt.Errorf("%s: %w: the destination cannot be a plain file; specify a directory, without an extension such as .jsonl", l.to, fs.ErrInvalid)
	}
	c, err := l.source.checkpoint()
	if err != nil {
		return err
	}
	l.limits.mu.RLock()
	defer l.limits.mu.RUnlock()
	opts := l.writer
	f.dropLog, f.dropped = nil, partition.RetentionStats{}
	if l.limits.mask&partition.RetentionLimits != 0 {
		opts = partition.Options{Override: settings.Limits &^ l.limits.mask}
		f.dropLog = l.Logger
		if !l.Groups {
			private.Of(&opts).WaiveHolds(mirrorfile.CopiedGroups)
		}
	}
	if l.partitions > 0 { // a new partition is as accessible as the rest of its topic
		opts.Mode, err = vfs.PermLike(l.fs, l.job.to.Join(filename.Topic).Path(), 0)
		if err != nil {
			return err
		}
		// Storing topic.json syncs the names of all partitions, before any record is copied.
		private.Of(&opts).SetParentSynced()
	}
	// Only a preparing link may postpone its syncs. One that copies must sync even an idle partition, because a killed
	// run may have stored a checkpoint, an ID or idempotency keys without a sync, and this run reports them as copied.
	if l.preparing {
		private.Of(&opts).PostponeSyncs()
	}
	if f.strict {
		private.Of(&opts).PromiseStrict()
	}
	f.limit = max(size, jsonl.DefaultMaxBytes)
	opts.MaxRecordBytes = f.limit
	opts.TailCache = -1
	opts.AllowNetwork = l.AllowNetwork
	opts.Logger = l.Logger
	if l.Logger != notice.NoLogger {
		opts.Logger = slog.New(writerLog{l.Logger.Handler(), l.job})
	}
	opts.FS = l.fs
	f.writer, err = private.Of(&opts).OpenMirror(f.Path(), start, l.identity.Log, c != nil)
	return err
}

// writerLog is the log handler for a writer of the destination. During a pause it drops repeats, because each attempt
// opens a new writer, which meets the same shortage.
type writerLog struct {
	slog.Handler
	job *job
}

func (h writerLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	return writerLog{h.Handler.WithAttrs(attrs), h.job}
}

func (h writerLog) Handle(ctx context.Context, r slog.Record) error {
	if seen := h.job.repeats.Load(); seen != nil {
		text := r.Message
		for attr := range r.Attrs {
			text += " " + attr.String()
		}
		if _, repeated := seen.LoadOrStore(text, true); repeated {
			return nil
		}
	}
	return h.Handler.Handle(ctx, r)
}

func (f *files) setID(_ context.Context, id position.ID) error {
	return position.WriteID(f.FS(), f.Path(), id, 0)
}

// follow needs no check of an idle destination, because f.writer holds its lock, and checks its files at each append.
func (f *files) follow(ctx context.Context, l *link, _ time.Time) error {
	return l.followEach(ctx, func(context.Context) error {
		f.reportDrops()
		return nil
	})
}

// moveStart makes an empty log begin at start, by removing partition.json and renaming the empty
// records file. Without a partition.json, a log starts at its first records file, so a crash leaves
// an empty log at the old or the new offset.
func (f *files) moveStart(_ context.Context, l *link, start uint64) error {
	fsys, dir := f.FS(), f.Path()
	set, old := segment.LocalLog{Path: dir}.Segments(fsys), segment.PairAt(dir, l.next)
	move := func() error {
		// Another writer may have appended between closing the log and locking it again.
		found, err := set.List()
		if err != nil {
			return err
		}
		info, err := fsys.Stat(old.Records)
		if err != nil {
			return err
		}
		if len(found) > 1 || info.Size > 0 {
			return diverged(l.from, l.to, "it has records besides those that were copied")
		}
		if err := fsys.Remove(f.Join(filename.Partition).Path()); err != nil {
			return err
		}
		if err := fsys.SyncDir(dir); err != nil {
			return err
		}
		if err := set.RemoveOptional(old); err != nil {
			return err
		}
		if err := fsys.Remove(old.Index); err != nil {
			return err
		}
		if err := fsys.SyncDir(dir); err != nil {
			return err
		}
		if err := fsys.Rename(old.Records, set.Pair(start).Records); err != nil {
			return err
		}
		return fsys.SyncDir(dir)
	}
	if err := f.close(); err != nil {
		return err
	}
	var locks segment.Locks
	err := locks.Take(fsys, dir)
	if err == nil {
		err = move()
	}
	if err = errors.Join(err, locks.Release()); err != nil {
		return err
	}
	return f.openWriter(l, start, f.limit)
}

func (f *files) append(_ context.Context, l *link, _ []byte, records [][]byte, _ *merkle.Checkpoint) (stored int, err error) {
	unchecked, strictAfter, err := f.countUnchecked(l, records)
	if err != nil {
		return 0, err
	}
	if unchecked > 0 {
		records = records[:unchecked]
	}
	longest := 0
	for _, record := range records {
		longest = max(longest, len(record))
	}
	if err = f.adaptWriter(l, longest, unchecked == 0); err == nil {
		stored, err = f.appendKeyed(l, records)
	}
	if errors.As(err, new(*partition.ConflictError)) {
		return 0, l.otherWriter(l.next)
	} else if err != nil {
		return 0, l.notStored(l.next, err)
	}
	if stored == unchecked && strictAfter { // These may be the last records, and the log must end in the source's mode.
		err = f.adaptWriter(l, 0, true)
	}
	return stored, err
}

// adaptWriter opens the writer again, unless it accepts records of size bytes and has the given validation mode. The size
// limit is raised only when a record needs it, because it stays in partition.json and a higher one slows crash recovery.
func (f *files) adaptWriter(l *link, size int, strict bool) error {
	if size <= f.limit && strict == f.strict {
		return nil
	}
	if err := f.close(); err != nil {
		return err
	}
	f.strict = strict
	return f.openWriter(l, l.start, max(size, f.limit))
}

func (f *files) signedTree(l *link, c *merkle.Checkpoint) (*merkle.Frontier, error) {
	stored, err := f.hashes(l.signed)
	if err != nil {
		return nil, err
	}
	next := min(l.next, l.signed.Next()) // a repair may have removed signed records
	tree, err := merkle.LoadFrontier(stored, c, next, merkle.TopLevel(next-c.First))
	if isDamage(err) || err == nil && next == l.signed.Next() && !tree.Matches(l.signed) {
		return nil, &merkle.MismatchError{Path: f.String(), Reason: "the stored hashes do not match the checkpoint", Hashes: true}
	}
	return tree, err
}

func (f *files) storeHashes(c *merkle.Checkpoint, level int, first int64, parts hashParts) error {
	name := fmt.Sprint(filename.TilesPrefix, level)
	if level == 0 {
		name = fmt.Sprint(filename.EdgePrefix, c.First+uint64(first))
	}
	like := vfs.Like(f.FS(), f.Join(filename.Partition).Path())
	return vfs.Replace(like, f.Join(name).Path(), 0, func(w io.Writer) error {
		return parts(func(_ int64, hashes []byte) error {
			_, err := w.Write(hashes)
			return err
		})
	})
}

func (f *files) storeCheckpoint(ctx context.Context, _ *link, c *merkle.Checkpoint, history []byte, _ *merkle.Frontier) error {
	err := private.Of(f.writer).CopyCheckpoint(ctx, c, history)
	if errors.Is(err, merkle.ErrMismatch) {
		err = fmt.Errorf("%w; the checkpoint was not copied; run 'jlq verify --public-key' on both logs", err)
	}
	return err
}

func (f *files) storeFile(_ context.Context, name string, data []byte) error {
	return vfs.ReplaceFile(vfs.Like(f.FS(), f.Join(filename.Partition).Path()), f.Join(name).Path(), data, 0)
}

// close closes the writer if it is open, which releases the lock of the log.
func (f *files) close() (err error) {
	if f.writer != nil {
		err = f.writer.Close()
		f.reportDrops()
		f.writer = nil
	}
	return err
}

func (f *files) claimTopic(notTopic error) error {
	if err := f.FS().Mkdir(f.Path(), 0o700); !errors.Is(err, fs.ErrExist) {
		return err
	}
	if info, err := f.Stat(); err != nil || !info.Dir {
		return cmp.Or(err, notTopic)
	}
	names, err := f.List()
	for _, name := range names {
		// Accept only what an interrupted copy of a topic leaves: partitions, the lock file and temporary files.
		if _, numbered := offsets.ParsePartition(name); !numbered && filename.Classify(name).Owner != filename.OfTopic && name != filename.LostAndFound {
			return fmt.Errorf("%w (it contains %s)", notTopic, name)
		}
	}
	return err
}

// addRoot durably creates a directory that receives logs of Options.All.
func (f *files) addRoot() error {
	if err := ignore(f.FS().Mkdir(f.Path(), 0o700), fs.ErrExist); err != nil {
		return err
	}
	return ignore(vfs.SyncParent(f.FS(), f.Path()), fs.ErrPermission)
}

func (f *files) addDead(_ context.Context, _ deadState, model string) (fs.FileMode, error) {
	for _, dir := range []store.Location{f.Dir().Dir(), f.Dir(), f.Location} {
		// A directory that exists is synced too, because an earlier run may have been killed between creating and
		// syncing it.
		if err := ignore(f.FS().Mkdir(dir.Path(), 0), fs.ErrExist); err != nil {
			return 0, err
		}
		if err := f.FS().SyncDir(dir.Dir().Path()); err != nil {
			return 0, err
		}
	}
	return vfs.PermLike(f.FS(), model, 0)
}

func (f *files) storeTopic(_ context.Context, data []byte) error {
	fsys, dir := f.FS(), f.Path()
	// The names of the partitions must be durable before topic.json lists them. If topic.json is up to date, the run
	// that wrote it may have been killed before it synced the directories.
	if err := fsys.SyncDir(dir); err != nil {
		return err
	}
	if data == nil {
		return ignore(vfs.SyncParent(fsys, dir), fs.ErrPermission)
	}
	path, lock := filepath.Join(dir, filename.Topic), filepath.Join(dir, filename.TopicLock)
	created, err := vfs.Like(fsys, path).Open(lock, os.O_RDONLY|os.O_CREATE, 0)
	if err != nil {
		return err
	}
	var locks segment.Locks
	if err = errors.Join(created.Close(), locks.Take(fsys, lock)); err == nil {
		err = vfs.ReplaceFile(vfs.Like(fsys), path, data, 0)
	}
	if err == nil {
		err = vfs.SyncParent(fsys, dir)
	}
	return errors.Join(err, locks.Release())
}
