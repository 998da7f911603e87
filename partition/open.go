package partition

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// Open opens a partition directory or a JSON-lines file for appending and
// reading. If path does not exist, Open creates a plain file if the name ends in
// .jsonl, .ndjson or .records, and a directory otherwise. opts may be nil.
//
// Open takes the write lock. If another writer holds it, Open fails with
// [ErrLocked], or waits if [Options.Shared] is set. It then recovers from any
// crash; see [Partition.Recovery]. It refuses a file of another format with
// [ErrForeignFormat].
//
// Open applies the log's stored [Config]. If that is invalid, the error is a
// [*ConfigError]. Open refuses a backup that package mirror keeps current if it would sign it, or drop records by a
// limit that the backup has copied from its source.
//
// A relative path keeps its meaning if the process later changes its working directory.
// path may also be a URL; see [example.com/jlq/cluster].
func Open(path string, opts *Options) (*Partition, error) {
	o := opts.withDefaults()
	if err := errors.Join(o.writer().Check(), o.Retention.check(), o.limits().CheckAges(), o.checkShared()); err != nil {
		return nil, err
	}
	o.FS = vfs.Anchor(o.FS, path)
	p := &Partition{target: target{opts: o, loc: store.Resolve(o.FS, path)}}
	if !p.loc.Can(store.Segments) {
		if err := p.openStore(); err != nil {
			return nil, err
		}
		return p, nil
	}
	lockWaiter := newHandoff(o.LockWait, func(err error) { o.Logger.Info("waiting for the write lock", "log", path, "error", err) })
	if err := p.openFiles(lockWaiter); err != nil {
		return nil, errors.Join(err, p.releaseLocks())
	}
	p.owner.logRecovery(&p.recovery)
	if p.opts.Retention.MaxSegments > 0 && !p.opts.hasSegmentLimit() {
		// A default size would shorten a log that is rolled by hand, such as once a day. Warn even without a Logger,
		// because the disk would otherwise fill up unnoticed.
		notice.OrDefault(o.Logger).Warn("retention counts segments, but no segment limit is set, so the log grows until it is rolled; "+
			"set SegmentBytes, or store it with 'jlq config --segment-bytes'", "log", path)
	} else if o.Compress && !p.opts.hasSegmentLimit() {
		o.Logger.Warn("new records stay uncompressed until the log is rolled, because no segment limit is set", "log", path)
	}
	return p, nil
}

// OpenReader opens a log read-only. It takes no lock and writes nothing, so it
// works while any process appends, and on a damaged log. Methods that modify the
// log return [ErrReadOnly]. opts may be nil.
func OpenReader(path string, opts *Options) (*Partition, error) {
	o := opts.withDefaults()
	o.FS = vfs.Anchor(o.FS, path)
	log, err := reader.Open(path, o.reader())
	if err != nil {
		return nil, err
	}
	p := &Partition{target: target{opts: o, loc: private.Of(log).Location()}, log: log, appender: readOnly{}}
	p.initWithoutLocks()
	return p, nil
}

// initWithoutLocks completes a partition that owns no local files, because it is read-only or on
// a cluster. p.log and p.appender must be set.
func (p *Partition) initWithoutLocks() {
	p.local = private.Of(p.log).Local()
	p.audit = &auditor{target: &p.target}
	p.trimmer = &trimmer{target: &p.target, audit: p.audit, stats: &p.stats, log: p.log, appender: p.appender}
}

// openFiles opens a local log for writing. After an error, the caller must release the locks.
func (p *Partition) openFiles(lockWaiter *handoff) error {
	// Find or create the log, and complete the options with its stored settings.
	t := &p.target
	created, err := t.findOrCreate()
	if err != nil {
		return err
	}
	configured, err := t.applyConfig()
	if err != nil {
		return err
	}
	if err := t.protectBackup(configured); err != nil {
		return err
	}
	t.opts.deriveSegmentLimits()

	// Lock the log and recover it.
	var meta *metaWriter
	var journal *batchJournal
	if !t.local.Plain {
		perm := t.opts.Mode.Perm()
		meta = &metaWriter{fs: t.opts.FS, dir: t.local.Path, perm: perm}
		journal = &batchJournal{target: t, file: batches.NewJournal(t.opts.FS, t.local.Path, perm), meta: meta}
	}
	p.audit = &auditor{target: t, meta: meta, firstPolicy: t.opts.signableLimits(), storedLimits: configured & RetentionLimits}
	if t.opts.SigningKey != nil {
		p.audit.signing = &signing{key: t.opts.SigningKey, losses: lossWatch{target: t, meta: meta}}
	}
	postponed := &postponedSyncs{}
	p.trimmer = &trimmer{target: t, audit: p.audit, stats: &p.stats, meta: meta, journal: journal, postponed: postponed}
	p.owner = &fileOwner{target: t, audit: p.audit, trimmer: p.trimmer, meta: meta, journal: journal, postponed: postponed, created: created, handoff: lockWaiter}
	r, err := p.owner.recoverAtOpen()
	if err != nil {
		return err
	}
	p.recovery = r.report
	if err := vfs.CheckGroup(t.opts.FS, r.active.Records); err != nil {
		t.warn(err.Error())
	}

	// Attach the reader. It learns of new records from the writer's memory, unless the log is
	// shared, because only the files show what other processes append.
	live := segment.NewLive(r.active.Base, r.next, r.active.End())
	readerLive, segments := live, r.segments
	if t.opts.Shared {
		readerLive, segments = nil, nil
	}
	p.log, err = private.Of(t.opts.reader()).Attach(t.loc, t.local, readerLive, segments)
	if err != nil {
		return errors.Join(err, r.active.Close())
	}
	p.owner.live = live
	p.owner.log = p.log

	b := &p.background
	if t.keepsTimes() && !t.opts.SearchIndex {
		b.times = newTimeKeeper(t, live, r.active.End())
	}

	// Start the signer and the writer.
	renewal := merkle.Never
	if s := p.audit.signing; s != nil {
		if !t.opts.Shared {
			s.start(t.warn)
		}
		renewal = s.untilDue()
	}
	// The locks are released first, because a goroutine of the writer may take them at once, to roll
	// an expired segment.
	if t.opts.Shared {
		p.owner.unlockShared()
	}
	rolled := make(wakeup, 1)
	opts := private.Of(new(t.opts.writer()))
	opts.SetAllowEmpty(t.opts.mirror.on)
	w := opts.NewWriter(r.active, live, p.owner.hooks(rolled))
	p.appender = fileAppender{w}
	p.trimmer.log = p.log
	p.trimmer.appender = p.appender
	p.trimmer.writer = w
	p.trimmer.live = live

	// Start the background jobs.
	if renewal != merkle.Never {
		b.start(func(ctx context.Context) { p.audit.renewWhileIdle(ctx, w, renewal) })
	}
	if t.opts.Retention.any() || t.opts.Compress {
		b.retainer = &retainer{target: t, trimmer: p.trimmer, appender: p.appender, configured: configured, wakeup: rolled}
		if t.opts.Compress {
			b.retainer.compressor = &compressor{target: t, log: p.log, closed: &p.closed, stats: &p.stats}
		}
		b.start(b.retainer.run)
	}
	if t.opts.SearchIndex {
		b.indexer = &indexer{target: t, live: live, stats: &p.stats}
		b.indexer.lastEnd = b.indexer.logEnd()
		b.start(b.indexer.run)
	}
	if b.times != nil {
		b.start(b.times.run)
	}
	return nil
}

// findOrCreate sets t.local, and rejects a log that must not be written with t.opts.
// If nothing exists at the path, it creates an empty log and reports that.
func (t *target) findOrCreate() (created bool, err error) {
	found, err := segment.Locate(t.opts.FS, t.loc.Path())
	if errors.Is(err, fs.ErrNotExist) && !t.opts.NoCreate {
		return true, t.create(t.loc.Path())
	}
	if err != nil {
		return false, err
	}
	t.local = found
	if err := t.checkOptions(); err != nil {
		return false, err
	}
	if err := t.refuseNetwork(); err != nil {
		return false, err
	}
	return false, t.refuseSegment()
}

// create durably creates an empty plain file, or creates the directory of a partition.
func (t *target) create(path string) error {
	if filepath.Ext(path) == filename.IndexExt {
		return &fs.PathError{Op: "append", Path: path, Err: fmt.Errorf("%w: the .index extension is reserved for index files", ErrNotLog)}
	}
	t.local = segment.LocalLog{Path: path, Plain: foreign.LinesName(path)}
	if err := t.checkOptions(); err != nil {
		return err
	}
	if err := t.refuseNetworkDir(vfs.Parent(path)); err != nil {
		return err
	}
	if !t.local.Plain {
		if err := t.refuseNewMember(); err != nil {
			return err
		}
		// A mirror, which copies another log, may recreate a partition that lost its files. Recovery warns of that.
		if !t.opts.mirror.on {
			if err := t.refuseLost(true); err != nil {
				return err
			}
		}
		if err := t.opts.FS.Mkdir(path, vfs.DirPerm(t.opts.filePerm())); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		return nil // recovery, which runs next, makes the new directory durable
	}
	if err := t.refuseSegment(); err != nil {
		return err
	}
	f, err := t.opts.FS.Open(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, t.opts.filePerm())
	switch {
	case err == nil:
		err = f.Close()
	case errors.Is(err, fs.ErrExist):
		err = nil // another process created it first; the lock decides which one writes
	default:
		return err
	}
	return errors.Join(err, t.opts.FS.SyncDir(filepath.Dir(path)))
}

// checkOptions rejects options that conflict with the kind of the log or with each other.
func (t *target) checkOptions() error {
	o := &t.opts
	if t.local.Plain && (o.hasSegmentLimit() || o.Retention.any() || o.Compress) {
		return &fs.PathError{Op: "open", Path: t.local.Path, Err: ErrNoSegments}
	}
	if o.SigningKey != nil {
		return t.checkAuditOptions()
	}
	return nil
}

// checkAuditOptions rejects options that an audit log cannot have.
func (t *target) checkAuditOptions() error {
	if t.local.Plain {
		return fmt.Errorf("%s: %w: a plain file cannot be signed; import it into a partition directory", t.local.Path, ErrNotAudit)
	}
	if t.opts.Sync != SyncAlways {
		return fmt.Errorf("%s: %w: an audit log needs the sync mode always, not %s", t.local.Path, fs.ErrInvalid, t.opts.Sync)
	}
	return nil
}

// refuseSegment returns an error if the log is a plain file that is really a segment of a
// partition. Writing to it would bypass the partition's lock and durable watermark.
func (t *target) refuseSegment() error {
	if !t.local.Plain || !segment.OwnedByPartition(t.opts.FS, t.local.Path) {
		return nil
	}
	return &fs.PathError{Op: "open", Path: t.local.Path,
		Err: errors.New("is a file of a partition; use the partition directory instead")}
}

// refuseNetwork returns an error if the log is on a network file system, unless the options allow
// that.
func (t *target) refuseNetwork() error {
	if t.local.Plain {
		return t.refuseNetworkDir(filepath.Dir(t.local.Path))
	}
	return t.refuseNetworkDir(t.local.Path)
}

// refuseNetworkDir returns an error if dir is on a network file system, unless the options allow
// that. Call it before creating files there.
func (t *target) refuseNetworkDir(dir string) error {
	n, ok := t.opts.FS.(vfs.Networker)
	if !ok || t.opts.AllowNetwork {
		return nil
	}
	kind, err := n.Network(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // creating the log gives a clearer error
	}
	if err == nil && kind != "" {
		err = &fs.PathError{Op: "append", Path: t.local.Path, Err: fmt.Errorf("%w (%s)", ErrNetwork, kind)}
	}
	return err
}

// refuseNewMember returns an error if a new numbered directory would lie in a topic that cannot accept it: the topic
// has deleted that partition, or the topic or the new partition is signed, and the topic could not verify that
// partition. Package topic creates the directories of its own partitions, so this does not affect them.
func (t *target) refuseNewMember() error {
	number, numbered := offsets.ParsePartition(filepath.Base(t.local.Path))
	if !numbered {
		return nil
	}
	parent, err := offsets.Locate(store.Local(t.opts.FS, vfs.Parent(t.local.Path)))
	if err != nil || parent.Partition >= 0 {
		return nil // the parent is not a topic, or its topic.json is damaged, which does not block a partition
	}
	if parent.Audit || t.opts.SigningKey != nil {
		return fmt.Errorf("%s: topic %s has no such partition; add one with 'jlq topic add-partition', or restore a lost one from a copy", t.local.Path, parent.Topic)
	}
	if slices.Contains(parent.Deleted, number) { // the topic's next change would delete the directory again
		return fmt.Errorf("%s: partition %d of topic %s was deleted; add another with 'jlq topic add-partition'", t.local.Path, number, parent.Topic)
	}
	return nil
}

// refuseLost returns an error if the log, which has no files, is a partition that its topic lists.
// A topic lists a partition only after creating its files, so they were lost, and starting again
// would reuse record IDs. created reports that the directory was missing too.
func (t *target) refuseLost(created bool) error {
	topic, err := offsets.Locate(t.loc)
	if number, numbered := offsets.ParsePartition(filepath.Base(t.local.Path)); numbered && errors.Is(err, fs.ErrNotExist) {
		// The partition's directory does not exist, so look for the topic in its parent.
		topic, err = offsets.Locate(t.loc.Join().Dir())
		if topic.Partition >= 0 {
			return nil // the parent is not a topic
		}
		topic.Partition = number
	}
	if errors.Is(err, syscall.EIO) {
		return err
	}
	// A damaged topic.json does not block a partition.
	if err != nil || topic.Partition >= topic.Partitions || slices.Contains(topic.Deleted, topic.Partition) {
		return nil
	}
	// A topic.json that was written by hand has no lock file beside it, and may list partitions
	// whose directories never existed.
	if _, err := t.opts.FS.Lstat(filepath.Join(topic.Path, filename.TopicLock)); created && err != nil {
		return ignoreMissing(err)
	}
	if t.opts.mirror.on { // a mirror can restore the records from the log that it copies
		t.warn(fmt.Sprintf("partition %d of topic %s has lost its files, and is copied again; check that its disk is mounted", topic.Partition, topic.Topic))
		return nil
	}
	return &fs.PathError{Op: "append", Path: t.local.Path, Err: fmt.Errorf(
		"%w: partition %d of topic %s has lost its files; mount its disk, or restore it from a copy; if the records are gone for good, see 'jlq help topic'",
		ErrNotLog, topic.Partition, topic.Topic)}
}

// Reopen opens an existing partition directory for maintenance, such as a roll or a trim. It keeps
// the sync mode, validation and record limit of the last writer, and ignores the stored settings.
func (o *privateOptions) Reopen(dir string) (*Partition, error) {
	given := (*Options)(o).withDefaults()
	t, err := locate(store.Resolve(given.FS, dir), given)
	if err != nil {
		return nil, err
	}
	if t.local.Plain {
		return nil, fmt.Errorf("%s: %w", dir, ErrNoSegments)
	}
	opts, err := o.Inherit(dir)
	if err != nil {
		return nil, err
	}
	return Open(dir, &opts)
}

// Inherit returns a copy of o with the sync mode, validation and record limit of the last
// writer of the partition in dir, so that maintenance does not change the guarantees
// recorded in partition.json. The result overrides the stored settings, so nothing is
// dropped or compressed in the background.
func (o *privateOptions) Inherit(dir string) (Options, error) {
	opts := Options(*o)
	opts.Override = AllSettings
	loc := store.Resolve(o.FS, dir)
	meta, known, err := segment.ReadMeta(loc.FS(), loc.Path())
	if err != nil || !known {
		return opts, err
	}
	opts.MaxRecordBytes = int(min(meta.Batch-1, math.MaxInt))
	opts.mirror.strict = meta.Mirror && meta.Validate == segment.ValidateStrictName
	opts.Sync, err = ParseSync(meta.Sync)
	if err == nil {
		opts.Validate, err = ParseValidate(meta.Validate)
	}
	return opts, err
}
