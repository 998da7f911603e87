package partition

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
	"example.com/jlq/writer"
)

// SigningKey signs the checkpoints of an audit log. Package
// [example.com/jlq/audit] creates and loads keys. A key is immutable, and several
// logs can share one. Its methods are:
//
//	Public() *PublicKey // the audit.PublicKey that verifies its signatures
//	String() string     // its name and short hash, never the secret
type SigningKey = merkle.Key

// InitAudit makes a new or existing partition an audit log, and signs the records
// that it has with [Options.SigningKey]. It opens the log as [Open] does, and reports
// to [Options.Progress]. It is safe to interrupt, and to repeat with the same key.
// member is zero, except for a new partition that its topic does not list yet.
func (v *privateOptions) InitAudit(ctx context.Context, path string, member merkle.Member) error {
	o := (*Options)(v).withDefaults()
	if o.SigningKey == nil {
		return fmt.Errorf("%s: %w", path, ErrNoKey)
	}
	o.initAudit, o.member = ctx, member
	o.Retention, o.Compress, o.Override = Retention{}, false, AllSettings
	p, err := Open(path, &o)
	if err != nil {
		return err
	}
	if o.policy != nil {
		err = private.Of(p).SignPolicy(*o.policy)
	}
	return errors.Join(err, p.Close())
}

// RotateKey replaces the signing key of an audit log, which must be open with its
// current key. Both keys sign the checkpoint that records the change. Writers that
// have the old key then fail with [ErrWrongKey]. After an error, either key may be
// current, and the log must be reopened.
func (p *Partition) RotateKey(next *SigningKey) error {
	if err := p.needWriter("rotate the key of", store.Signing); err != nil {
		return err
	}
	switch {
	case next == nil:
		return fmt.Errorf("%s: %w: the new key is nil", p.path, fs.ErrInvalid)
	case !p.audit.audited.Load():
		return fmt.Errorf("%s: %w", p.path, ErrNotAudit)
	case p.audit.signing == nil:
		return fmt.Errorf("%s: %w", p.path, ErrNoKey)
	}
	return p.Writer().Alone(func(writer.Turn) error { return p.audit.signing.rotate(next) })
}

// auditor keeps an audit log signed. It determines whether a log is an audit log, signs the
// records that recovery finds unsigned, and refuses appends that could not be signed. Every
// partition has an auditor, which does nothing for an ordinary log.
type auditor struct {
	*target
	meta    *metaWriter // nil unless the log is a partition directory that is open for writing
	signing *signing    // nil unless the log is open for writing with a signing key

	audited      atomic.Bool // the log is an audit log; not determined for a read-only partition
	inAuditTopic atomic.Bool // the log is not an audit log, but its topic requires signatures
}

// admit returns an error if an append could not be signed.
func (a *auditor) admit() error {
	if a.signing != nil {
		if !a.signing.failed.Load() {
			return nil
		}
		return a.signing.flush() // appends are refused for as long as the stored records cannot be signed
	}
	if (a.audited.Load() || a.inAuditTopic.Load()) && !a.opts.mirror.on {
		return fmt.Errorf("%s: %w", a.path, ErrNoKey)
	}
	return nil
}

// detect determines whether the locked log is an audit log. It runs before
// recovery, so that a writer with the wrong key or sync mode changes nothing.
func (a *auditor) detect(meta *segment.Meta) error {
	if !a.audited.Load() && (meta == nil || !meta.Audit) {
		// A crash, a repair or an older version may have left partition.json without the mark.
		if _, err := a.opts.FS.Lstat(filepath.Join(a.path, filename.Checkpoint)); err != nil {
			// The conversion of a topic may have been interrupted before this partition.
			if _, numbered := offsets.ParsePartition(filepath.Base(a.path)); numbered {
				place, err := offsets.Locate(a.loc)
				if errors.Is(err, syscall.EIO) {
					return err
				}
				a.inAuditTopic.Store(err == nil && place.Audit) // a damaged topic.json does not block a partition
			}
			return ignoreMissing(err)
		}
		// An interrupted init may not have synced the checkpoint's name. That name must
		// be durable before partition.json marks the log.
		if err := a.opts.FS.SyncDir(a.path); err != nil {
			return err
		}
	}
	a.audited.Store(true)
	if err := a.checkAuditOptions(); err != nil {
		return err
	}
	return a.loadSigner(meta)
}

// loadSigner brings the signer up to the log's checkpoint, which another shared writer
// may have replaced. meta may be nil.
func (a *auditor) loadSigner(meta *segment.Meta) error {
	s, fsys, dir := a.signing, a.opts.FS, a.path
	if s == nil {
		return nil
	}
	c, err := merkle.ReadCheckpoint(fsys, dir)
	if err != nil {
		return err
	}
	var last *merkle.Checkpoint
	if s.signer != nil {
		last = s.signer.Signed()
	}
	if last != nil && s.err == nil && bytes.Equal(last.Note, c.Note) {
		return nil
	}
	signer, err := merkle.Load(fsys, dir, a.opts.Mode.Perm(), s.key, c)
	if err != nil {
		return err
	}
	if last != nil {
		extends, err := merkle.Extends(fsys, dir, c, last, cmp.Or(meta, &segment.Meta{}).Start)
		if err != nil {
			return err
		}
		if !extends {
			return fmt.Errorf("%s: %w: the log was rolled back or replaced while it was open", dir, ErrAuditMismatch)
		}
		// The other writer may have been killed before it synced the checkpoint's name. A power loss
		// would then bring back a clean close, with this writer's records after it.
		if !c.Closed {
			if err := fsys.SyncDir(dir); err != nil {
				return err
			}
		}
	}
	s.signer, s.err = signer, nil
	return nil
}

// recover signs the records below next that recovery found unsigned, and adds
// them to report. For a new audit log, it writes the first checkpoint.
//
// The effect of a power loss before each step:
//
//	write the hashes      nothing has changed
//	write the checkpoint  the hashes are ignored, and the next attempt overwrites them
//	mark partition.json   the next writer finds the checkpoint and adds the mark
func (a *auditor) recover(segments []segment.Pair, next uint64, report *RecoveryReport) (err error) {
	s, dir, explicit := a.signing, a.path, a.opts.initAudit != nil
	if s == nil {
		return nil
	}
	defer func() { s.err, s.needsRecovery = err, err != nil }() // for the next batch of a shared writer
	place, err := offsets.Locate(a.loc)
	if err != nil {
		return err
	}
	member := a.opts.member
	if member.Topic == "" && place.Topic != "" {
		member = merkle.Member{Topic: place.Topic, Partition: place.Partition, Partitions: place.Partitions}
	}
	if !a.audited.Load() {
		// Otherwise, removing the audit files would get any content signed.
		if !explicit && (next > 0 || place.Topic != "") {
			return fmt.Errorf("%s: %w", dir, ErrNotAudit)
		}
		s.signer = merkle.Create(a.opts.FS, dir, a.opts.Mode.Perm(), s.key, a.meta.current().Start)
		s.signer.Join(member)
	} else if was := s.signer.Signed().Member; explicit && was.Topic == "" ||
		was.Topic == member.Topic && was.Partition == member.Partition && was.Partitions < member.Partitions && a.countIsSigned(place.Path, member) {
		s.signer.Join(member) // any other change would approve a moved or removed partition
	}

	from := s.signer.Next()
	if next < from {
		return fmt.Errorf("%s: %w: the signed records from offset %d on are missing", dir, ErrAuditMismatch, next)
	}
	if start := a.meta.current().Start; start > from {
		return fmt.Errorf("%s: %w: records %d to %d were trimmed before they were signed", dir, ErrAuditMismatch, from, start-1)
	}
	if err := s.losses.observe(s.signer); err != nil {
		return err
	}
	if next > from {
		if err := a.hashStored(cmp.Or(a.opts.initAudit, context.Background()), s.signer, segments, next); err != nil {
			return fmt.Errorf("cannot sign the records from offset %d: %w", from, err)
		}
	}
	s.signer.SetClosed(true) // until the first append
	if err := s.signer.Adopt(); vfs.IsDiskFull(err) && next == from && a.audited.Load() && !explicit {
		a.warn("cannot renew the signature: " + err.Error()) // the log must open, so that retention can make room
		s.signer.SetClosed(s.signer.Signed().Closed)
	} else if err != nil {
		return err
	}
	if !a.audited.Swap(true) {
		return a.meta.change(func(m *segment.Meta) { m.Audit = true })
	}
	if next > from {
		report.UnsignedFrom, report.UnsignedTo = from, next
	}
	return nil
}

// countIsSigned reports whether the last partition of the topic in dir was signed as such. Anyone
// can raise the count in topic.json, and signing it would make room for a planted partition.
func (a *auditor) countIsSigned(dir string, m merkle.Member) bool {
	m.Partition = m.Partitions - 1
	c, err := merkle.ReadCheckpoint(a.opts.FS, filepath.Join(dir, strconv.Itoa(m.Partition)))
	return err == nil && c.Member == m && c.Verify(a.signing.key.Public()) == nil
}

// hashStored reads the records that signer lacks, up to offset next, and adds them.
func (a *auditor) hashStored(ctx context.Context, signer *merkle.Signer, pairs []segment.Pair, next uint64) (err error) {
	meta := a.meta.current()
	log, err := reader.Open(a.path, &reader.Options{FS: a.opts.FS, MaxRecordBytes: a.lineLimit(&meta), Logger: a.opts.Logger})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	if c := signer.Signed(); c != nil && c.Size > 0 && c.Next() > meta.Start {
		if err := checkLastSigned(a.opts.FS, log, c); err != nil {
			return err
		}
	}
	pairs = segment.Retained(pairs, signer.Next())
	var done, total int64
	for _, pair := range pairs {
		info, err := a.segments().Stat(pair)
		if err != nil {
			return err
		}
		total += info.Size
	}
	for i, pair := range pairs {
		end := next
		if i+1 < len(pairs) {
			end = min(end, pairs[i+1].Base)
		}
		for block, err := range log.Blocks(signer.Next(), end) {
			if err := cmp.Or(err, context.Cause(ctx)); err != nil {
				return err
			}
			signer.Add(pair.Base, block.Data)
			if signer.Full() {
				if err := signer.Flush(); err != nil {
					return err
				}
			}
			done += int64(len(block.Data))
			if a.opts.Progress != nil && a.opts.initAudit != nil {
				a.opts.Progress(done, total)
			}
		}
		if signer.Next() != end {
			return &fs.PathError{Op: "read", Path: pair.Records, Err: ErrIndexMismatch}
		}
		if err := signer.Flush(); err != nil {
			return err
		}
	}
	return nil
}

// checkLastSigned checks that the last record of c is in place. After an insertion,
// the records that appear unsigned are old ones, and must not be signed a second time.
func checkLastSigned(fsys vfs.FS, log *reader.Log, c *merkle.Checkpoint) error {
	dir := private.Of(log).Place().Path
	tree, err := merkle.OpenTree(fsys, dir, c)
	if err != nil {
		return err
	}
	var signed tlog.Hash
	if err := tree.Read(0, c.Size-1, signed[:]); err != nil {
		return err
	}
	data, err := log.Get(c.Next() - 1)
	if err == nil && tlog.RecordHash(data) != signed {
		err = fmt.Errorf("%s: %w: record %d is not the record that was signed, or its stored hash is damaged, which 'jlq repair' corrects", dir, ErrAuditMismatch, c.Next()-1)
	}
	return err
}

// checkpoint returns the log's checkpoint, or nil if it is not an audit log.
func (a *auditor) checkpoint() (*merkle.Checkpoint, error) {
	if a.meta != nil && !a.audited.Load() { // a writer has determined this in recovery
		return nil, nil
	}
	c, err := merkle.ReadCheckpoint(a.opts.FS, a.path)
	if errors.Is(err, ErrNotAudit) {
		return nil, nil
	}
	return c, err
}

// withTree calls do with the stored tree if the log is an audit log.
func (a *auditor) withTree(do func(*merkle.Tree) error) error {
	c, err := a.checkpoint()
	if c == nil {
		return err
	}
	tree, err := merkle.OpenTree(a.opts.FS, a.path, c)
	if err != nil {
		return err
	}
	return do(tree)
}

// storedCheckpoint is checkpoint for a [store.Log].
func (a *auditor) storedCheckpoint() (*merkle.Checkpoint, error) {
	c, err := merkle.CheckpointAt(a.loc)
	if !errors.Is(err, ErrNotAudit) {
		return c, err
	}
	place, err := offsets.Locate(a.loc)
	if err != nil || !place.Audit {
		return nil, err
	}
	return &merkle.Checkpoint{}, nil // the mirror has not stored the first checkpoint yet
}
