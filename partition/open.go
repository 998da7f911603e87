package partition

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"strings"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

var errClosed = fmt.Errorf("partition: %w", fs.ErrClosed)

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
// path may also be a URL; see [example.com/jlq/cluster].
func Open(path string, opts *Options) (*Partition, error) {
	o := opts.withDefaults()
	if err := errors.Join(o.writer().Check(), o.Retention.check(), o.checkShared()); err != nil {
		return nil, err
	}
	p := &Partition{opts: o, loc: store.Resolve(o.FS, path)}
	if !p.loc.Can(store.Segments) {
		if err := p.openStore(); err != nil {
			return nil, err
		}
		return p, nil
	}
	p.handoff = newHandoff(o.LockWait, func(err error) { o.Logger.Info("waiting for the write lock", "log", path, "error", err) })
	if o.SigningKey != nil {
		p.signing = &signing{key: o.SigningKey, losses: lossWatch{p: p}}
	}
	if err := p.open(p.loc.Path()); err != nil {
		return nil, errors.Join(err, p.locks.Release())
	}
	p.logRecovery(&p.recovery)
	if o.Retention.any() && !p.opts.hasSegmentLimit() {
		// The disk would fill up unnoticed, so this is reported even without a Logger.
		cmp.Or(opts.Logger, slog.Default()).Warn("retention keeps everything, because it drops only sealed segments and no segment limit is set: "+
			"set SegmentBytes, SegmentRecords or SegmentAge, or call Roll", "log", path)
	} else if o.Compress && !p.opts.hasSegmentLimit() {
		o.Logger.Warn("new records stay uncompressed until the log is rolled, because no segment limit is set", "log", path)
	}
	return p, nil
}

// logRecovery reports what a recovery did, if anything.
func (p *Partition) logRecovery(report *RecoveryReport) {
	if lines := report.Lines(); len(lines) > 0 {
		level := slog.LevelInfo
		if report.UnsignedTo > 0 || report.Warning != "" { // unsigned records may have been added by hand
			level = slog.LevelWarn
		}
		p.opts.Logger.Log(context.Background(), level, strings.Join(lines, "; "), "log", p.place.Path)
	}
}

// OpenReader opens a log read-only. It takes no lock and writes nothing, so it
// works while any process appends, and on a damaged log. Methods that modify the
// log return [ErrReadOnly]. opts may be nil.
func OpenReader(path string, opts *Options) (*Partition, error) {
	o := opts.withDefaults()
	log, err := reader.Open(path, o.reader())
	if err != nil {
		return nil, err
	}
	return &Partition{opts: o, loc: private.Of(log).Location(), place: private.Of(log).Place(), log: log, appender: readOnly{}}, nil
}

// open finds or creates the log, locks it, recovers it and starts the writer.
// After an error, the caller must release the locks.
func (p *Partition) open(path string) error {
	if err := p.find(path); err != nil {
		return err
	}
	if err := p.applyConfig(); err != nil {
		return err
	}
	active, next, err := p.recoverAtOpen()
	if err != nil {
		return err
	}
	if err := vfs.CheckGroup(p.opts.FS, active.Records); err != nil {
		p.opts.Logger.Warn(err.Error(), "log", path)
	}
	p.live = segment.NewLive(active.Base, next, active.End())
	live, pairs := p.live, p.pairs
	if p.opts.Shared {
		live, pairs = nil, nil // only the files show what other processes append
	}
	p.log, err = private.Of(p.opts.reader()).Attach(p.loc, p.place, live, pairs)
	if err != nil {
		return errors.Join(err, active.Close())
	}
	p.pairs = nil
	if p.opts.Retention.any() || p.opts.Compress { // before the writer starts, because a roll calls wake
		p.retention.rolled = make(chan struct{}, 1)
	}
	if p.signing != nil && !p.opts.Shared {
		p.signing.start(p.warn)
	}
	renewal := merkle.Never
	if p.signing != nil {
		renewal = p.signing.untilDue()
	}
	opts := private.Of(new(p.opts.writer()))
	opts.SetAllowEmpty(p.opts.mirror.on)
	p.appender = fileAppender{opts.NewWriter(active, p.live, p.owner())}
	if p.opts.Shared {
		p.unlockShared()
	}
	retains := p.opts.Retention.any() || p.opts.Compress
	if !retains && !p.opts.SearchIndex && renewal == merkle.Never {
		return nil
	}
	ctx, stop := context.WithCancel(context.Background())
	p.retention.stop = stop
	if renewal != merkle.Never {
		p.retention.running.Go(func() { p.signIdle(ctx, renewal) })
	}
	if retains {
		p.retention.running.Go(func() { p.retentionLoop(ctx) })
	}
	if p.opts.SearchIndex {
		p.search.mark = p.searchMark()
		p.retention.running.Go(func() { p.searchLoop(ctx) })
	}
	return nil
}

// recoverAtOpen runs the recovery of Open and saves its report.
func (p *Partition) recoverAtOpen() (a *segment.Active, next uint64, err error) {
	var report RecoveryReport
	try := func() (err error) {
		a, next, report, err = p.recover()
		return err
	}
	if p.opts.Shared {
		err = p.handoff.wait(p.releaseOnError(try))
	} else {
		err = try()
	}
	if p.place.Bare {
		report.Created = p.recovery.Created
	}
	p.recovery = report
	return a, next, err
}

// locate finds the files of an existing log, for an operation that does not open it.
func (p *Partition) locate(loc store.Location) (err error) {
	if err := loc.Need("open", store.Segments); err != nil {
		return err
	}
	p.loc = loc
	p.place, err = segment.Locate(loc.FS(), loc.Path())
	return err
}

// find locates the log, or creates an empty one.
func (p *Partition) find(path string) error {
	place, err := segment.Locate(p.opts.FS, path)
	if errors.Is(err, fs.ErrNotExist) && !p.opts.NoCreate {
		return p.create(path)
	}
	if err != nil {
		return err
	}
	p.place = place
	if err := cmp.Or(p.checkLimits(), p.checkAuditOptions()); err != nil {
		return err
	}
	if err := p.refuseNetwork(); err != nil {
		return err
	}
	return p.refuseSegment()
}

// refuseSegment rejects a segment file as a plain file. Writing to it would
// bypass the partition's lock and durable watermark.
func (p *Partition) refuseSegment() error {
	if !p.place.Bare || !segment.OwnedByPartition(p.opts.FS, p.place.Path) {
		return nil
	}
	return &fs.PathError{Op: "open", Path: p.place.Path,
		Err: errors.New("is a file of a partition; use the partition directory instead")}
}

// create durably creates an empty plain file, or creates the directory of a partition.
func (p *Partition) create(path string) error {
	if filepath.Ext(path) == filename.IndexExt {
		return &fs.PathError{Op: "append", Path: path, Err: fmt.Errorf("%w: the .index extension is reserved for index files", ErrNotLog)}
	}
	p.recovery.Created = true
	p.place = segment.Place{Path: path, Bare: foreign.LinesName(path)}
	if err := cmp.Or(p.checkLimits(), p.checkAuditOptions()); err != nil {
		return err
	}
	if err := p.refuseNetworkDir(vfs.Parent(path)); err != nil {
		return err
	}
	if !p.place.Bare {
		if err := p.refuseNewMember(); err != nil {
			return err
		}
		if !p.opts.mirror.on { // recovery warns a mirror
			if err := p.refuseLost(); err != nil {
				return err
			}
		}
		if err := p.opts.FS.Mkdir(path, vfs.DirPerm(p.opts.filePerm())); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		return nil // recovery makes its name durable
	}
	if err := p.refuseSegment(); err != nil {
		return err
	}
	f, err := p.opts.FS.Open(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, p.opts.filePerm())
	switch {
	case err == nil:
		err = f.Close()
	case errors.Is(err, fs.ErrExist):
		err = nil // another process created it first; the lock decides which one writes
	default:
		return err
	}
	return errors.Join(err, p.opts.FS.SyncDir(filepath.Dir(path)))
}

func (p *Partition) refuseNetwork() error {
	if p.place.Bare {
		return p.refuseNetworkDir(filepath.Dir(p.place.Path))
	}
	return p.refuseNetworkDir(p.place.Path)
}

// refuseNetworkDir rejects a dir on a network file system. Call it before creating files there.
func (p *Partition) refuseNetworkDir(dir string) error {
	n, ok := p.opts.FS.(vfs.Networker)
	if !ok || p.opts.AllowNetwork {
		return nil
	}
	kind, err := n.Network(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // creating the log gives a clearer error
	}
	if err == nil && kind != "" {
		err = &fs.PathError{Op: "append", Path: p.place.Path, Err: fmt.Errorf("%w (%s)", ErrNetwork, kind)}
	}
	return err
}

// recover locks and recovers the log.
func (p *Partition) recover() (a *segment.Active, next uint64, report RecoveryReport, err error) {
	if p.place.Bare {
		return p.recoverPlain()
	}
	return p.recoverDir()
}

func (p *Partition) recoverPlain() (*segment.Active, uint64, RecoveryReport, error) {
	pair := segment.BarePair(p.place.Path)
	// Lock the index too. A writer whose records file was replaced still holds it,
	// and it must not be rebuilt under that writer.
	if err := p.locks.Take(p.opts.FS, pair.Records); err != nil {
		return nil, 0, RecoveryReport{}, err
	}
	err := ignoreMissing(p.locks.Take(p.opts.FS, pair.Index))
	if err != nil {
		return nil, 0, RecoveryReport{}, err
	}
	use := foreign.AppendJSON
	if p.opts.Validate == Frame {
		use = foreign.AppendLines
	}
	if err := foreign.Check(context.Background(), p.opts.FS, pair.Records, pair.Index, use); err != nil {
		return nil, 0, RecoveryReport{}, err
	}
	limit := p.lineLimit(nil)
	a, next, report, err := segment.RecoverBare(p.opts.FS, pair, segment.BareOptions{
		Complete: func(rec []byte) bool { return jsonl.CheckStrict(rec, limit) == nil },
		MaxLine:  limit, Perm: p.opts.Mode.Perm(), Progress: p.opts.Progress,
	})
	if err != nil {
		return nil, 0, RecoveryReport{}, err
	}
	if a.IndexLockedBy(&p.locks) != nil { // recovery has just created the index
		err = p.locks.Take(p.opts.FS, pair.Index)
	}
	if err := errors.Join(err, a.LockedBy(&p.locks), a.IndexLockedBy(&p.locks)); err != nil {
		return nil, 0, RecoveryReport{}, errors.Join(err, a.Close())
	}
	return a, next, report, nil
}

// lineLimit returns the longest record that this writer, or the one that wrote
// meta, can store.
func (p *Partition) lineLimit(meta *segment.Meta) int {
	batch := p.opts.writer().BatchBytes()
	if meta != nil {
		batch = max(batch, meta.Batch)
	}
	return int(min(batch-1, math.MaxInt))
}
