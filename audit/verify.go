package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
)

// VerifyOptions configures [Verify].
type VerifyOptions struct {
	privateKey //lint:ignore U1000 private.Of uses it

	// PublicKeys are the trusted keys. One of them must have signed the log's current
	// checkpoint.
	PublicKeys []*PublicKey

	// UseLogKey allows PublicKeys to be empty. The log is then checked against the key
	// that its own history names. That finds accidents, but does not identify
	// the signer.
	UseLogKey bool

	// Checkpoint, unless it is nil, holds one or more earlier results of [Checkpoint] or [PlainCheckpoint].
	// The log must extend each of them. They must be signed by one of PublicKeys, or by
	// a key in the log's authenticated history. An empty non-nil slice is an error.
	Checkpoint []byte

	// CheckpointReader, unless it is nil, supplies more checkpoints like those of Checkpoint. It can
	// be of any size. Most of it is read after the log, so it must not yield a checkpoint that was
	// signed after the call began.
	CheckpointReader io.Reader

	// NoStrict checks only that the signed records are intact. Changes that the key holder did not authorize,
	// such as added lines and trims, then pass, and Verify does not wait for a running writer's signature.
	NoStrict bool

	// SignedWithin, unless it is 0, is the greatest age that the latest signature of each
	// partition may have. Ages are in whole seconds. It needs PublicKeys.
	SignedWithin time.Duration

	// RetainedFrom, if not nil, is an offset from which each partition must have its records, even if the signed policy
	// allows them to be trimmed, or their erasure is signed. It is for a copy that must keep records longer than its source.
	RetainedFrom *uint64

	// MaxRecordBytes is the size limit of a record, which should be that of the log's writers. 0 means
	// the default of [partition.Options].
	MaxRecordBytes int

	// Progress, if not nil, receives the bytes read so far and the size of the partition
	// in dir. It is called on another goroutine, but never concurrently.
	Progress func(dir string, done, total int64)

	// FS replaces the operating system's file system in jlq's own tests. Other programs leave it nil.
	FS vfs.FS

	onVerified   func(checkpoint []byte) // receives the checkpoint of each partition that passes; may be nil
	onUnfinished func(Problem)           // receives the findings that work in progress can explain; may be nil
}

type privateKey = private.Key[*privateOptions]

// privateOptions has the functions that only this module calls.
type privateOptions VerifyOptions

// Bind implements [private.Of].
func (*privateOptions) Bind(o *VerifyOptions) *privateOptions { return (*privateOptions)(o) }

// OnVerified makes Verify call receive, in the order of the partitions, with each checkpoint that the records were found
// to match. Like the result of [Checkpoint], it is safe to publish. The log as a whole may still fail.
func (o *privateOptions) OnVerified(receive func(checkpoint []byte)) { o.onVerified = receive }

// OnUnfinished makes Verify call receive with each finding that a writer, mirror or erasure causes while it works. Those
// findings stay in the report, because a crash or an attacker can cause them too. All are notes, except for those of a
// signed erasure that is pending, and those of records in a mirror's copy whose checkpoint has not arrived.
func (o *privateOptions) OnUnfinished(receive func(Problem)) { o.onUnfinished = receive }

// Verify checks that a partition or topic holds exactly the records that were signed.
// It hashes the lines of the segment files, and also makes the checks of
// [example.com/jlq/partition.Partition.Verify]. It includes hidden partitions. The log may be in
// object storage.
//
// The error is nil only if the log passes. If the log fails, the error is [Report.Err]
// and the report is complete. Any other error means that Verify could not finish; it
// matches [ErrNotAudit] if the log has no audit files. Unsigned, adopted and trimmed
// records fail unless the key holder has authorized them; see [Accept] and [SignPolicy]. A blank
// line passes in place of a record only if the key holder signed its erasure; see
// [PartitionReport.Erasures].
//
// Verify changes nothing and takes no lock, so the log may be appended to, trimmed and
// compressed meanwhile. It waits for a running writer to sign the last lines, until that
// writer has signed nothing for three seconds. It uses all processors and a bounded amount of memory.
func Verify(ctx context.Context, path string, opts *VerifyOptions) (r Report, err error) {
	o := *cmp.Or(opts, &VerifyOptions{})
	o.FS = cmp.Or(o.FS, vfs.OS)
	if len(o.PublicKeys) == 0 && (!o.UseLogKey || o.SignedWithin != 0) || slices.Contains(o.PublicKeys, nil) {
		return r, fmt.Errorf("verify %s: %w: a public key is required", path, fs.ErrInvalid)
	}
	saved, err := openSaved(&o)
	if err != nil {
		return r, err
	}
	defer func() { // damage to a catalog can stop any step
		if d, ok := errors.AsType[*store.Damage](err); ok {
			r.Problems = append(r.Problems, Problem(integrity.ObjectProblem(d).Public()))
			err = r.Err()
		}
	}()
	loc := store.Resolve(o.FS, path)
	dirs, m, err := members(loc)
	if err != nil {
		return r, err
	}
	if ok, err := audited(dirs, m); !ok {
		return r, cmp.Or(err, fmt.Errorf("%s: %w", path, ErrNotAudit))
	}
	paths, err := offsets.Locate(loc)
	if err != nil {
		return r, err
	}
	fail := func(kind, format string, args ...any) {
		r.Problems = append(r.Problems, Problem{Kind: kind, Path: path, Reason: fmt.Sprintf(format, args...)})
	}
	numbers := []int{paths.Partition}
	if m != nil {
		numbers, r.Deleted = m.All(), m.Deleted
	}

	signedCount, began := 0, time.Now()
	verifiers := make([]*verifier, len(dirs))
	for k, dir := range dirs {
		v := &verifier{opts: &o, loc: dir, dir: dir.Path(), member: merkle.Member{Topic: paths.Topic, Partition: numbers[k]}}
		if err := v.run(ctx); err != nil {
			return r, err
		}
		if v.Key != "" && v.head.Member.Topic == paths.Topic {
			signedCount = max(signedCount, v.head.Member.Partitions)
		}
		verifiers[k] = v
	}
	foreign, err := compareSaved(ctx, saved, verifiers, m)
	if err != nil {
		return Report{}, err
	}
	for _, reason := range foreign {
		fail(KindOrigin, "%s", reason)
	}
	deadline := time.Now().Add(merkle.SignWait) // one for all partitions, because they have all been read
	for _, v := range verifiers {
		if err := v.judge(ctx, began, deadline); err != nil {
			return Report{}, err
		}
		if o.onVerified != nil && v.Key != "" && v.Err() == nil {
			if err := merkle.SyncCheckpoint(v.loc); err != nil {
				return Report{}, err
			}
			o.onVerified(v.head.Note)
		}
		for _, p := range v.Problems {
			if o.onUnfinished != nil && v.isUnfinished(p) {
				o.onUnfinished(p)
			}
		}
		r.Partitions = append(r.Partitions, v.PartitionReport)
	}
	if m == nil {
		return r, r.Err()
	}

	now, err := topicfile.Read(loc) // partitions may have been added meanwhile
	if err != nil {
		return r, err
	}
	r.judgeTopic(path, m, !o.NoStrict)
	if signedCount > now.Partitions {
		fail(KindMember, "partition %d was removed: the topic was signed with %d partitions, but topic.json lists %d", now.Partitions, signedCount, now.Partitions)
	}
	if len(dirs) == 0 {
		fail(KindMember, "all partitions were deleted, so there is no signature to verify")
	}
	return r, r.Err()
}

// Enabled reports whether the partition or topic at path has a checkpoint, or is marked
// as an audit log. It verifies nothing.
func Enabled(path string) (bool, error) {
	dirs, m, err := members(store.Resolve(nil, path))
	if errors.Is(err, ErrNotAudit) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	return audited(dirs, m)
}

func audited(dirs []store.Location, m *topicfile.Meta) (_ bool, first error) {
	if m != nil && m.Audit {
		return true, nil
	}
	for _, loc := range dirs {
		if loc.Can(store.Segments) { // a checkpoint that exists counts even if it cannot be read
			if _, err := loc.FS().Lstat(loc.Join(filename.Checkpoint).Path()); err == nil {
				return true, nil
			}
		}
		switch _, err := merkle.CheckpointAt(loc); {
		case m != nil && errors.As(err, new(*store.Damage)): // the other partitions decide
		case err == nil, errors.Is(merkle.AsMismatch(err), ErrMismatch):
			return true, nil
		case !errors.Is(err, ErrNotAudit):
			first = cmp.Or(first, err)
		}
	}
	return false, first
}

func memberText(m merkle.Member) string {
	if m.Topic == "" {
		return "a log outside any topic"
	}
	return fmt.Sprintf("partition %d of topic %s", m.Partition, m.Topic)
}
