package partition

import (
	"errors"
	"fmt"
	"io/fs"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/segment"
)

// lockedDir is the content of a locked partition directory.
type lockedDir struct {
	meta  *segment.Meta   // nil without partition.json
	found []segment.Files // all segments
	chain []segment.Files // the segments that recovery checks
}

// lockAndList locks a partition directory and reads its content.
func (p *Partition) lockAndList() (d lockedDir, err error) {
	if err = p.locks.Take(p.opts.FS, p.place.Path); err != nil {
		return d, err
	}
	if d.meta, err = p.readMeta(); err != nil {
		return d, err
	}
	if d.found, err = p.store().List(); err != nil {
		return d, err
	}
	if d.chain, err = p.chain(d.meta, d.found); err != nil {
		return d, err
	}
	return d, p.lockRecords(d.chain)
}

// recoverDir locks a partition directory and recovers its active segment.
func (p *Partition) recoverDir() (*segment.Active, uint64, RecoveryReport, error) {
	d, err := p.lockAndList()
	if err != nil {
		return nil, 0, RecoveryReport{}, err
	}
	if err := p.detectAudit(d.meta); err != nil {
		return nil, 0, RecoveryReport{}, err
	}
	mode := p.mode()
	if d.meta == nil {
		mode.Start = firstBase(d.found, d.chain)
	}
	if err := p.syncName(d.meta); err != nil {
		return nil, 0, RecoveryReport{}, err
	}
	a, next, report, err := segment.RecoverChain(p.opts.FS, p.place.Path, d.chain, p.recoverOptions(d.meta, mode))
	if err != nil {
		return nil, 0, RecoveryReport{}, err
	}
	if err := p.lockRecovered(d.chain, a); err != nil {
		return nil, 0, RecoveryReport{}, errors.Join(err, a.Close())
	}
	if err := a.SaveChecksums(true); err != nil {
		p.warn(err.Error())
	}
	report.Created = report.Created && d.meta == nil
	p.initMeta(d, mode.Takeover(d.meta, segment.Mark{Base: a.Base, Position: a.End()}), a)
	if err := p.recoverAudit(next, &report); err != nil {
		return nil, 0, RecoveryReport{}, errors.Join(err, a.Close())
	}
	// Finish an interrupted trim. Recovery has synced the directory, so the start
	// offset cannot revert. After a failure, the next trim tries again.
	if report.Trimmed, err = p.removeDropped(); err != nil {
		p.logTrim(&TrimPlan{}, err)
	}
	return a, next, report, nil
}

// lockRecovered locks the segment that recovery chose, which may be a new one.
func (p *Partition) lockRecovered(chain []segment.Files, a *segment.Active) error {
	if err := p.lockActive(chain, a); err != nil {
		return err
	}
	return a.LockedBy(&p.locks)
}

// initMeta records the retained segments and the metadata after recovery.
func (p *Partition) initMeta(d lockedDir, m segment.Meta, a *segment.Active) {
	kept := d.found
	if d.meta != nil {
		kept = kept[len(segment.FilesBelow(kept, d.meta.Start)):]
	}
	p.pairs = upTo(kept, a.Pair)
	if p.meta == nil {
		p.meta = &metaWriter{fs: p.opts.FS, dir: p.place.Path, perm: p.opts.Mode.Perm()}
	}
	p.meta.restart(m)
}

func (p *Partition) readMeta() (*segment.Meta, error) {
	meta, ok, err := segment.ReadMeta(p.opts.FS, p.place.Path)
	if err != nil || !ok {
		return nil, err
	}
	return &meta, nil
}

// away returns the error for a missing segment.
func (p *Partition) away(base uint64) error {
	return &SegmentAwayError{Path: p.store().Pair(base).Records, Base: base}
}

// firstBase returns the start offset of a log without partition.json. Like
// readers, it uses the first records file, because the log may have been trimmed.
func firstBase(found, chain []segment.Files) uint64 {
	for _, f := range found {
		if f.HasRecords {
			return f.Base
		}
	}
	return chain[0].Base // recovery creates it
}

// refuseForeign checks a directory without segments. It keeps a mistyped path, or
// a topic that lost its topic.json, from becoming a partition.
func (p *Partition) refuseForeign(meta *segment.Meta) error {
	if meta != nil {
		return nil
	}
	if err := segment.CheckTopicLost(p.opts.FS, p.place.Path); err != nil {
		return err
	}
	names, err := p.opts.FS.List(p.place.Path)
	if err != nil {
		return err
	}
	for _, name := range names {
		if filename.Classify(name).BeforePartition() {
			continue
		}
		return &fs.PathError{Op: "append", Path: p.place.Path,
			Err: fmt.Errorf("%w: the directory holds other files (%s); use an empty or new directory", ErrNotLog, name)}
	}
	return nil
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// mode returns the guarantees of this writer, as partition.json records them.
func (p *Partition) mode() segment.Meta {
	w := p.opts.writer()
	return segment.Meta{
		Format: segment.Format, Sync: w.Sync.String(), Validate: w.Validate.String(), Batch: w.BatchBytes(),
		Audit: p.audited.Load(),
	}
}

func (p *Partition) recoverOptions(meta *segment.Meta, mode segment.Meta) segment.RecoverOptions {
	limit := p.lineLimit(meta)
	return segment.RecoverOptions{
		Meta: meta, Mode: mode, MaxLine: limit, Perm: p.opts.Mode.Perm(),
		Strict: func(rec []byte) error { return jsonl.CheckStrict(rec, limit) },
	}
}

// syncName makes the log's directory entry durable before any record is
// acknowledged. Existing files prove nothing: a user, a copy or a killed writer
// may have created the directory without a sync. If partition.json exists, an
// earlier writer has passed this step, so an unreadable parent is not an error.
func (p *Partition) syncName(meta *segment.Meta) error {
	err := vfs.SyncParent(p.opts.FS, p.place.Path)
	if meta != nil && errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}
