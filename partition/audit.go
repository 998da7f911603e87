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
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/erasure"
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

// InitAudit makes a new or existing partition an audit log, and signs its existing records with [Options.SigningKey]. It
// opens the log as [Open] does, and reports to [Options.Progress]. It is safe to interrupt, and to repeat with the same
// key. The parameter member gives the topic and number of a new partition that its topic does not list yet, and is zero
// for any other log.
func (v *privateOptions) InitAudit(ctx context.Context, path string, member merkle.Member) error {
	o := (*Options)(v).withDefaults()
	if o.SigningKey == nil {
		return fmt.Errorf("%s: %w", path, ErrNoKey)
	}
	o.initAudit = ctx
	o.member = member
	o.Retention = Retention{}
	o.Compress = false
	o.Override = AllSettings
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
		return fmt.Errorf("%s: %w: the new key is nil", p.local.Path, fs.ErrInvalid)
	case !p.audit.audited.Load():
		return fmt.Errorf("%s: %w", p.local.Path, ErrNotAudit)
	case p.audit.signing == nil:
		return fmt.Errorf("%s: %w", p.local.Path, ErrNoKey)
	}
	return p.Writer().Alone(func(writer.Turn) error { return p.audit.signing.rotate(next) })
}

// SetPolicy sets the rules for trimming and re-signing an audit log, which InitAudit signs after it has signed the
// records. nil means none.
func (o *privateOptions) SetPolicy(policy *merkle.Policy) { o.policy = policy }

// signableLimits returns the retention limits of o as the policy of a new audit log, or nil if they cannot all be signed.
// A policy would stop every drop by another limit, and so fill the disk.
func (o *Options) signableLimits() *merkle.Policy {
	r := &o.Retention
	if !r.any() || r.MaxBytes > 0 || r.MaxSegments > 0 {
		return nil
	}
	return &merkle.Policy{MaxAge: r.MaxAge, MaxRecords: r.MaxRecords}
}

// SignPolicy signs the given policy, which then determines what may be trimmed without the signing key. The log must
// be an audit log that is open with its key.
func (v *privatePartition) SignPolicy(policy merkle.Policy) error {
	p := (*Partition)(v)
	return p.audit.signAlone(p.Writer(), func(s *merkle.Signer) error { return s.SetPolicy(policy, p.audit.meta.current().Start) })
}

// AcceptChanges records in the signed history that the key holder accepts the given changes, which a verification of
// the log has reported as problems. The log must be an audit log that is open with its key.
func (v *privatePartition) AcceptChanges(changes []merkle.Event) error {
	p := (*Partition)(v)
	return p.audit.signAlone(p.Writer(), func(s *merkle.Signer) error {
		for _, e := range changes {
			if err := s.AcceptChange(e); err != nil {
				return err
			}
		}
		return nil
	})
}

// auditor keeps an audit log signed. It determines whether a log is an audit log, signs the
// records that recovery finds unsigned, and refuses appends that could not be signed. Every
// partition has an auditor, which does nothing for an ordinary log.
type auditor struct {
	*target
	meta    *metaWriter // nil unless the log is a partition directory that is open for writing
	signing *signing    // nil unless the log is open for writing with a signing key

	firstPolicy  *merkle.Policy // is signed if this writer creates the audit log; may be nil
	storedLimits Setting        // the retention limits that this writer took from the stored settings

	audited      atomic.Bool // the log is an audit log; not determined for a read-only partition
	inAuditTopic atomic.Bool // the log is not an audit log, but its topic requires signatures
}

// detect determines whether the locked log is an audit log, and if so loads its signer. It runs
// before recovery, so that a writer with the wrong key or sync mode changes nothing. meta is the
// content of partition.json, or nil if that file is missing.
func (a *auditor) detect(meta *segment.Meta) error {
	if !a.audited.Load() && (meta == nil || !meta.Audit) {
		// A crash, a repair or an older version may have left partition.json without its audit
		// flag, so the presence of a checkpoint decides.
		if _, err := a.opts.FS.Lstat(filepath.Join(a.local.Path, filename.Checkpoint)); err != nil {
			// The partition has no checkpoint. Its topic may still require signatures, if making that an audit log was
			// interrupted before it reached this partition.
			if _, numbered := offsets.ParsePartition(filepath.Base(a.local.Path)); numbered {
				topic, err := offsets.Locate(a.loc)
				if errors.Is(err, syscall.EIO) {
					return err
				}
				a.inAuditTopic.Store(err == nil && topic.Audit) // a damaged topic.json does not block a partition
			}
			return ignoreMissing(err)
		}
		// An interrupted InitAudit may not have synced the directory entry of the checkpoint. That
		// entry must be durable before partition.json gets its audit flag.
		if err := a.opts.FS.SyncDir(a.local.Path); err != nil {
			return err
		}
	}
	a.audited.Store(true)
	if err := a.checkAuditOptions(); err != nil {
		return err
	}
	return a.loadSigner(meta)
}

// loadSigner makes the signer continue from the checkpoint on disk, which another shared writer may
// have replaced. It fails if that checkpoint does not extend the last one that this writer saw. It
// does nothing without a signing key. meta is the content of partition.json, or nil.
func (a *auditor) loadSigner(meta *segment.Meta) error {
	s, fsys, dir := a.signing, a.opts.FS, a.local.Path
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
		// The other writer may have been killed before it synced the directory. A power loss would
		// then restore the previous checkpoint, which says that the log was closed cleanly,
		// although this writer's records follow it.
		if !c.Closed {
			if err := fsys.SyncDir(dir); err != nil {
				return err
			}
		}
	}
	s.signer = signer
	s.err = nil
	return nil
}

// unsyncedCheckpoint reports whether the signer has loaded a checkpoint that a killed writer may not have made durable.
// The spare checkpoint is written after the directory is synced, so an equal one rules that out.
func (a *auditor) unsyncedCheckpoint() bool {
	if a.signing == nil || !a.audited.Load() {
		return false
	}
	spare, err := merkle.ReadSpare(a.opts.FS, a.local.Path)
	return err != nil || !bytes.Equal(spare.Note, a.signing.signer.Signed().Note)
}

// recover signs the records below offset next that the checkpoint does not cover, and adds their
// range to report. For a new audit log, it writes the first checkpoint, with a.firstPolicy. segments lists the log's
// segments. recover does nothing without a signing key.
//
// The effect of a power loss before each step:
//
//	write the hashes      nothing has changed
//	write the checkpoint  the hashes are ignored, and the next attempt overwrites them
//	flag partition.json   the next writer finds the checkpoint and sets the audit flag
func (a *auditor) recover(segments []segment.Pair, next uint64, report *RecoveryReport) (err error) {
	s, dir, explicit := a.signing, a.local.Path, a.opts.initAudit != nil
	if s == nil {
		return nil
	}
	// Remember a failure. A shared writer stays open after one, and must repeat the recovery before its next batch.
	defer func() {
		s.err = err
		s.needsRecovery = err != nil
	}()
	topic, err := offsets.Locate(a.loc)
	if err != nil {
		return err
	}
	member := a.opts.member
	if member.Topic == "" && topic.Topic != "" {
		member = merkle.Member{Topic: topic.Topic, Partition: topic.Partition, Partitions: topic.Partitions}
	}
	if !a.audited.Load() {
		// Only InitAudit may sign a log that already has records or belongs to a topic. Otherwise,
		// someone who removed the audit files would get any content signed.
		if !explicit && (next > 0 || topic.Topic != "") {
			return fmt.Errorf("%s: %w", dir, ErrNotAudit)
		}
		// Signing a stored limit would let anyone who can write the directory choose what the log may lose. Not signing
		// it would make the log fail its verification after the first drop.
		if a.storedLimits != 0 {
			return fmt.Errorf("%s: %w: a new audit log cannot sign the stored %v, because anyone can edit the stored limits; "+
				"give the writer max-age or keep-records itself, or run 'jlq config --unset %[3]v %s'",
				dir, fs.ErrInvalid, a.storedLimits, human.ShellPath(dir))
		}
		s.signer = merkle.Create(a.opts.FS, dir, a.opts.Mode.Perm(), s.key, a.meta.current().Start)
		s.signer.Join(member)
	} else if was := s.signer.Signed().Member; explicit && was.Topic == "" ||
		was.Topic == member.Topic && was.Partition == member.Partition && was.Partitions < member.Partitions && a.countIsSigned(topic.Path, member) {
		// A checkpoint states the log's topic, partition number and partition count. Only two changes of these are
		// accepted: joining a topic, and a higher count. Signing any other would approve a moved or removed partition.
		s.signer.Join(member)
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
		hash := a.hashStored
		if !a.audited.Load() {
			hash = a.hashFirst
		}
		if err := hash(cmp.Or(a.opts.initAudit, context.Background()), s.signer, segments, next); err != nil {
			return fmt.Errorf("cannot sign the records from offset %d: %w", from, err)
		}
	}
	// The new checkpoint says that the log is closed. Before its first append, this writer signs another, which says that
	// the log is open.
	s.signer.SetClosed(true)
	if a.firstPolicy != nil && !a.audited.Load() {
		err = s.signer.SignFirst(*a.firstPolicy)
	} else {
		err = s.signer.Adopt()
	}
	if vfs.IsDiskFull(err) && next == from && a.audited.Load() && !explicit {
		// Every record is already signed, so only warn. The log must open on a full disk, so that retention can make
		// room.
		a.warn("cannot renew the signature: " + err.Error())
		s.signer.SetClosed(s.signer.Signed().Closed)
	} else if err != nil {
		return err
	}
	if a.audited.Load() && next > from { // the first signature of a log adopts nothing
		report.UnsignedFrom, report.UnsignedTo = from, next
	}
	return a.setAudited()
}

// countIsSigned reports whether the last partition of the topic in dir has a checkpoint, signed with this writer's key,
// that states the partition count m.Partitions. Anyone can raise the count in topic.json, and signing that count unchecked
// would let a forged partition pass as part of the topic.
func (a *auditor) countIsSigned(dir string, m merkle.Member) bool {
	m.Partition = m.Partitions - 1
	c, err := merkle.ReadCheckpoint(a.opts.FS, filepath.Join(dir, strconv.Itoa(m.Partition)))
	return err == nil && c.Member == m && c.Verify(a.signing.key.Public()) == nil
}

// hashFirst is [auditor.hashStored] for the first signature of a log. It fails if an erasure is unfinished or runs
// meanwhile, because that erasure would then change signed records.
func (a *auditor) hashFirst(ctx context.Context, signer *merkle.Signer, pairs []segment.Pair, next uint64) error {
	before, err := erasure.Load(a.loc)
	if err != nil {
		return err
	}
	if err := a.hashStored(ctx, signer, pairs, next); err != nil {
		return err
	}
	after, err := erasure.Load(a.loc)
	if err != nil || before.Pending() == nil && len(after.Entries()) == len(before.Entries()) {
		return err
	}
	return fmt.Errorf("%s: an erasure is running or was interrupted; finish it with 'jlq repair --execute %s', and try again", a.local.Path, human.ShellPath(a.local.Path))
}

// hashStored reads the records from signer.Next() up to offset next from the files, and adds them
// to signer. pairs lists the segments of the log.
func (a *auditor) hashStored(ctx context.Context, signer *merkle.Signer, pairs []segment.Pair, next uint64) (err error) {
	meta := a.meta.current()
	log, err := reader.Open(a.local.Path, &reader.Options{FS: a.opts.FS, MaxRecordBytes: a.lineLimit(&meta), OnMismatch: reader.MismatchWarn, Logger: a.opts.Logger})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	if c := signer.Signed(); c != nil && c.Size > 0 && c.Next() > meta.Start {
		if err := checkLastSigned(a.opts.FS, log, c, signer.Erased()); err != nil {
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
			if err != nil {
				return err
			}
			if err := context.Cause(ctx); err != nil {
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

// checkLastSigned checks that the last record that c covers is still at its offset. If lines were
// inserted before it, the records that appear unsigned are old ones, and must not be signed a
// second time.
func checkLastSigned(fsys vfs.FS, log *reader.Log, c *merkle.Checkpoint, erased merkle.Erased) error {
	dir := private.Of(log).Local().Path
	tree, err := merkle.OpenTree(fsys, dir, c)
	if err != nil {
		return err
	}
	var signed tlog.Hash
	if err := tree.Read(0, c.Size-1, signed[:]); err != nil {
		return err
	}
	data, err := private.Of(log).Line(nil, c.Next()-1)
	if err == nil && erased.Hash(c.Next()-1, data) != signed {
		err = fmt.Errorf("%s: %w: record %d is not the record that was signed, or its stored hash is damaged, which 'jlq repair' corrects", dir, ErrAuditMismatch, c.Next()-1)
	}
	return err
}

// setAudited records in memory and in partition.json that the log is an audit log, unless that is
// already known. The log's checkpoint must be durable.
func (a *auditor) setAudited() error {
	wasAudited := a.audited.Swap(true)
	if wasAudited {
		return nil
	}
	return a.meta.change(func(m *segment.Meta) { m.Audit = true })
}

// admit is called before an append. It returns an error if the log requires signatures that this writer cannot make.
func (a *auditor) admit() error {
	if a.signing != nil {
		if !a.signing.failed.Load() {
			return nil
		}
		// The last signature failed. Try again, and refuse the append if the stored records still cannot be signed.
		return a.signing.flush()
	}
	if (a.audited.Load() || a.inAuditTopic.Load()) && !a.opts.mirror.on {
		return fmt.Errorf("%s: %w", a.local.Path, ErrNoKey)
	}
	return nil
}

// signAlone applies change to the signer and signs a checkpoint, while w keeps other processes from
// appending. The caller must not hold the locks of a shared log.
func (a *auditor) signAlone(w *writer.Writer, change func(*merkle.Signer) error) error {
	if a.signing == nil {
		return fmt.Errorf("%s: %w", a.local.Path, ErrNoKey)
	}
	return w.Alone(func(writer.Turn) error { return a.signing.signWith(change) })
}

// renewWhileIdle signs the log again whenever its signed policy asks for a fresh signature, even if
// nothing was appended. The first renewal comes after wait. It runs until ctx ends or w fails.
func (a *auditor) renewWhileIdle(ctx context.Context, w *writer.Writer, wait time.Duration) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		if w.Err() != nil {
			return
		}
		err := w.Alone(func(writer.Turn) error {
			err := a.signing.sign()
			wait = a.signing.untilDue()
			return err
		})
		if err != nil && ctx.Err() == nil {
			a.warn("cannot renew the signature: " + err.Error())
			wait = retryRetention
		}
	}
}

// closeShared signs that the log was closed cleanly, if w shares the log with other processes (Options.Shared) and has
// appended with a signing key. Otherwise it does nothing.
func (a *auditor) closeShared(w *writer.Writer) (err error) {
	if a.signing == nil || !a.opts.Shared || !a.signing.appending.Load() {
		return nil
	}
	// A failure to take the locks is ignored: the writer that holds them, or takes them next, signs the close instead.
	_ = w.Alone(func(writer.Turn) error {
		err = a.signing.signClosed(a.warn)
		return nil
	})
	return err
}

// checkpoint returns the log's checkpoint, or nil if it is not an audit log.
func (a *auditor) checkpoint() (*merkle.Checkpoint, error) {
	if a.meta != nil && !a.audited.Load() { // recovery has found that this is an ordinary log
		return nil, nil
	}
	c, err := merkle.ReadCheckpoint(a.opts.FS, a.local.Path)
	if errors.Is(err, ErrNotAudit) {
		return nil, nil
	}
	return c, err
}

// withTree calls do with the stored Merkle tree of an audit log. For any other log, it does
// nothing.
func (a *auditor) withTree(do func(*merkle.Tree) error) error {
	c, err := a.checkpoint()
	if c == nil {
		return err
	}
	tree, err := merkle.OpenTree(a.opts.FS, a.local.Path, c)
	if err != nil {
		return err
	}
	return do(tree)
}

// storedCheckpoint returns the checkpoint of a log on a cluster or in object storage, or nil if it
// is not an audit log. A partition of an audit topic that has no checkpoint yet gets an empty one,
// which covers no record.
func (a *auditor) storedCheckpoint() (*merkle.Checkpoint, error) {
	c, err := merkle.CheckpointAt(a.loc)
	if !errors.Is(err, ErrNotAudit) {
		return c, err
	}
	topic, err := offsets.Locate(a.loc)
	if err != nil || !topic.Audit {
		return nil, err
	}
	return &merkle.Checkpoint{}, nil // the log is a copy whose first checkpoint has not arrived yet
}
