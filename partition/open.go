package partition

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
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
// [*ConfigError].
//
// A relative path keeps its meaning if the process later changes its working directory.
// path may also be a URL; see [example.com/jlq/cluster].
func Open(path string, opts *Options) (*Partition, error) {
	o := opts.withDefaults()
	if err := errors.Join(o.writer().Check(), o.Retention.check(), o.checkShared()); err != nil {
		return nil, err
	}
	o.FS = vfs.Anchor(o.FS, path)
	p := &Partition{target: target{opts: o, loc: store.Resolve(o.FS, path)}}
	o.Retention.warnOfUnits(o.Logger, p.loc.String())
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
	t.opts.deriveSegmentLimits()

	// Lock the log and recover it.
	var meta *metaWriter
	var journal *batchJournal
	if !t.local.Plain {
		perm := t.opts.Mode.Perm()
		meta = &metaWriter{fs: t.opts.FS, dir: t.local.Path, perm: perm}
		journal = &batchJournal{target: t, file: batches.NewJournal(t.opts.FS, t.local.Path, perm), meta: meta}
	}
	p.audit = &auditor{target: t, meta: meta}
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
	b := &p.background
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
	return nil
}

// openStore opens a log on a cluster for writing, and creates it if necessary.
func (p *Partition) openStore() (err error) {
	if err := p.loc.Writable("open"); err != nil {
		return err
	}
	o := &p.opts
	if o.hasSegmentLimit() || o.Retention.MaxSegments > 0 || o.Compress || o.SearchIndex || o.SigningKey != nil {
		return p.loc.Error("open", fmt.Errorf("segments, compression, search indexes and signing are %w", store.ErrNeedsFiles))
	}
	if o.Retention.any() {
		if err := p.loc.Need("trim", store.Retention); err != nil {
			return err
		}
	}
	p.log, err = reader.Open(p.loc.Path(), o.reader())
	// Create a missing log, unless its name has a slash. Such a log is a partition, which only its
	// topic may create.
	if errors.Is(err, fs.ErrNotExist) && !o.NoCreate && !strings.Contains(p.loc.Name(), "/") {
		var groups []string
		groups, err = offsets.ForgetOrphans(p.loc)
		if err != nil {
			return err
		}
		if len(groups) > 0 {
			o.Logger.Warn("removed the groups of an earlier log of this name, whose stream is gone", "log", p.loc.String(), "groups", strings.Join(groups, " "))
		}
		if _, err := p.loc.OpenOrCreateLog(context.Background(), 0); err != nil {
			return err
		}
		p.recovery.Created = true
		p.log, err = reader.Open(p.loc.Path(), o.reader())
	}
	if err != nil {
		return err
	}
	a := &storeAppender{
		loc: p.loc, log: private.Of(p.log).Remote(), reader: p.log, opts: o.writer(),
		closed: &p.closed, appended: make(wakeup, 1),
	}
	maxBytes := p.loc.MaxBytes()
	private.Of(&a.opts).SetLimit(maxBytes, errPayload(maxBytes))
	p.appender = a
	p.initWithoutLocks()

	// On a cluster, a log with a checkpoint is a copy of an audit log. It refuses appends, because only the original
	// can sign records.
	_, err = p.loc.Join(filename.Checkpoint).Stat()
	if ignoreMissing(err) != nil {
		return errors.Join(err, p.log.Close())
	}
	a.audited = err == nil
	p.audit.audited.Store(a.audited)

	limits, configured, err := p.storeLimits()
	if err != nil {
		return errors.Join(err, p.log.Close())
	}
	if limits.any() {
		r := &retainer{target: &p.target, trimmer: p.trimmer, appender: a, configured: configured, wakeup: a.appended}
		p.background.start(func(ctx context.Context) { r.runStore(ctx, limits) })
	}
	return nil
}
