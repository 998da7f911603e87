package partition

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
)

// recoverDir locks a partition directory and recovers its active segment.
func (p *Partition) recoverDir() (*segment.Active, uint64, RecoveryReport, error) {
	if err := p.locks.Take(p.opts.FS, p.place.Path); err != nil {
		return nil, 0, RecoveryReport{}, err
	}
	meta, err := p.readMeta()
	if err != nil {
		return nil, 0, RecoveryReport{}, err
	}
	found, err := p.store().List()
	if err != nil {
		return nil, 0, RecoveryReport{}, err
	}
	chain, err := p.chain(meta, found)
	if err != nil {
		return nil, 0, RecoveryReport{}, err
	}
	if err := p.lockRecords(chain); err != nil {
		return nil, 0, RecoveryReport{}, err
	}
	if err := p.detectAudit(meta); err != nil {
		return nil, 0, RecoveryReport{}, err
	}
	mode, limit := p.mode(), p.lineLimit(meta)
	if meta == nil {
		// Like readers, start at the first records file, because the log may have been trimmed.
		mode.Start = chain[0].Base // if there is none, recovery creates this one
		if i := slices.IndexFunc(found, func(f segment.Files) bool { return f.HasRecords }); i >= 0 {
			mode.Start = found[i].Base
		}
	} else {
		found = found[len(segment.FilesBelow(found, meta.Start)):]
	}
	opts := segment.RecoverOptions{
		Meta: meta, Mode: mode, MaxLine: limit, Perm: p.opts.Mode.Perm(),
		Strict: func(rec []byte) error { return jsonl.CheckStrict(rec, limit) },
	}
	if err := p.syncDirEntry(meta); err != nil {
		return nil, 0, RecoveryReport{}, err
	}
	isNew := meta == nil && len(found) == 0
	if isNew {
		if err := p.identifyNew(); err != nil {
			return nil, 0, RecoveryReport{}, err
		}
	}
	a, next, report, err := p.recoverChain(chain, opts)
	if err != nil {
		return nil, 0, RecoveryReport{}, err
	}
	if err := p.lockActive(chain, a); err != nil {
		return nil, 0, RecoveryReport{}, errors.Join(err, a.Close())
	}
	if err := a.SaveChecksums(true); err != nil {
		p.warn(err.Error())
	}
	report.Created = report.Created && meta == nil
	sealed, _ := segment.FindBase(found, a.Base)
	p.pairs = append(segment.WithRecords(found[:sealed]), a.Pair)
	if p.meta == nil {
		p.meta = &metaWriter{fs: p.opts.FS, dir: p.place.Path, perm: p.opts.Mode.Perm()}
	}
	p.meta.restart(mode.Takeover(meta, segment.Mark{Base: a.Base, Position: a.End()}))
	if err := p.recoverAudit(next, &report); err != nil {
		return nil, 0, RecoveryReport{}, errors.Join(err, a.Close())
	}
	// Finish an interrupted trim. Recovery has synced the directory, so the start
	// offset cannot revert. After a failure, the next trim tries again.
	report.Trimmed, err = p.removeDropped()
	if err != nil {
		p.logTrim(&TrimPlan{}, err)
	}
	if !isNew {
		p.identifyExisting()
	}
	return a, next, report, nil
}

func (p *Partition) readMeta() (*segment.Meta, error) {
	meta, ok, err := segment.ReadMeta(p.opts.FS, p.place.Path)
	if err != nil || !ok {
		return nil, err
	}
	return &meta, nil
}

// missingSegment returns the error for a segment whose files were moved or lost.
func (p *Partition) missingSegment(base uint64) error {
	return &SegmentAwayError{Path: p.store().Pair(base).Records, Base: base}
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
	return p.refuseLost()
}

// refuseLost keeps a partition without files from starting again, which would reuse its record IDs.
// A topic lists a partition only after it has created its files.
func (p *Partition) refuseLost() error {
	place, err := offsets.Locate(p.loc)
	if number, numbered := offsets.ParsePartition(filepath.Base(p.place.Path)); numbered && errors.Is(err, fs.ErrNotExist) {
		if place, err = offsets.Locate(p.loc.Join().Dir()); place.Partition >= 0 {
			return nil // the parent is not a topic
		}
		place.Partition = number
	}
	if errors.Is(err, syscall.EIO) {
		return err
	}
	// A damaged topic.json does not block a partition.
	if err != nil || place.Partition >= place.Partitions || slices.Contains(place.Deleted, place.Partition) {
		return nil
	}
	// A topic.json that a person wrote has no lock file, and may precede the directories.
	if _, err := p.opts.FS.Lstat(filepath.Join(place.Path, filename.TopicLock)); p.recovery.Created && err != nil {
		return ignoreMissing(err)
	}
	if p.opts.mirror.on { // it brings the history back
		p.warn(fmt.Sprintf("partition %d of topic %s has lost its files, and is copied again; check that its disk is mounted", place.Partition, place.Topic))
		return nil
	}
	return &fs.PathError{Op: "append", Path: p.place.Path, Err: fmt.Errorf(
		"%w: partition %d of topic %s has lost its files; mount its disk, or restore it from a copy; if the records are gone for good, see 'jlq help topic'",
		ErrNotLog, place.Partition, place.Topic)}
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

// syncDirEntry makes the log's directory entry durable before any record is acknowledged. Existing
// files prove nothing: a user, a copy or a killed writer may have created the directory without a
// sync. If partition.json exists, an earlier writer has passed this step, so an unreadable parent
// is not an error.
func (p *Partition) syncDirEntry(meta *segment.Meta) error {
	err := vfs.SyncParent(p.opts.FS, p.place.Path)
	if meta != nil && errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}
