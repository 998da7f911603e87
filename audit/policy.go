package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// turnWait is how long a change of the history waits for a shared writer to end its batch.
const turnWait = 5 * time.Second

// Policy is what the key holder lets happen without the key. Records may be trimmed once either
// limit releases them, and the zero Policy releases none. There are no limits of bytes or
// segments, because a checkpoint cannot prove them.
type Policy struct {
	// MaxAge releases records this long after they were signed, plus up to 1/32 of MaxAge. Records from before the
	// first policy with a MaxAge count as signed with that policy. 0 means no limit. An age that
	// [partition.Retention] refuses is refused here too.
	MaxAge time.Duration `json:"max_age_ns"`
	// MaxRecords releases all but this number of the newest signed records. 0 means no limit.
	MaxRecords uint64 `json:"keep_records"`
	// SignInterval makes a writer that has the log open renew a signature of this age, even if
	// nothing was appended. It is 0, which means never, or at least a second.
	SignInterval time.Duration `json:"sign_interval_ns"`
}

// SignPolicy calls change with the signed policy of the partition or topic at path, or with the
// zero Policy, and signs the result with opts.SigningKey unless change fails. The policy drops
// nothing: it bounds [partition.Retention], and decides which trims pass a strict [Verify]. It
// authorizes no earlier trim. Partitions that are added to a topic inherit it.
//
// SignPolicy works beside shared writers. It fails with [partition.ErrLocked] if another writer
// has the log open. If it is interrupted in a topic, call it again with the same change.
func SignPolicy(ctx context.Context, path string, opts *partition.Options, change func(*Policy) error) error {
	o, dirs, err := signable(store.Resolve(cmp.Or(opts, &partition.Options{}).FS, path), opts)
	if err != nil {
		return err
	}
	signed, err := merkle.SignedPolicy(o.FS, dirs[0], o.SigningKey)
	if err != nil {
		return err
	}
	policy := Policy(*cmp.Or(signed, &merkle.Policy{}))
	if err := change(&policy); err != nil {
		return err
	}
	if policy.MaxAge < 0 || policy.SignInterval != 0 && policy.SignInterval < time.Second {
		return fmt.Errorf("%s: %w: the age limit must not be negative, and the signing interval must be 0 or at least 1s", path, fs.ErrInvalid)
	}
	if signed == nil || signed.MaxAge != policy.MaxAge {
		if err := settings.CheckAge("Policy.MaxAge", policy.MaxAge); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	for i, dir := range dirs {
		err := amend(ctx, dir, o, func(p *partition.Partition) error { return private.Of(p).SignPolicy(merkle.Policy(policy)) })
		if err != nil && i > 0 {
			err = fmt.Errorf("%w; only some partitions have the new policy, so sign it again", err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ReadPolicy returns the policy of a partition, or of the first partition of a topic. It returns
// nil if none was signed. It does not check the signature; [Verify] does. The error matches
// [ErrNotAudit] for an ordinary log.
func ReadPolicy(path string) (*Policy, error) {
	dirs, _, err := members(store.Resolve(nil, path))
	if err != nil || len(dirs) == 0 {
		return nil, err
	}
	dir := dirs[0]
	c, err := merkle.CheckpointAt(dir)
	if err != nil {
		return nil, err
	}
	a, err := merkle.AuthorityAt(dir, c)
	return (*Policy)(a.Policy), err
}

// signable returns the options for amend, and the partitions of a log or a whole topic. There is
// at least one, and opts has the current key of each.
func signable(loc store.Location, opts *partition.Options) (o partition.Options, dirs []string, err error) {
	if o, err = writerOptions(loc.String(), opts); err != nil {
		return o, nil, err
	}
	if dirs, _, err = partitions(loc); err != nil {
		return o, nil, err
	}
	if len(dirs) == 0 {
		return o, nil, fmt.Errorf("%s: the topic has no partitions, so nothing can be signed", loc)
	}
	for _, dir := range dirs {
		if err := merkle.CheckSigner(o.FS, dir, o.SigningKey); err != nil {
			return o, nil, err
		}
	}
	o.Shared, o.LockWait = true, cmp.Or(o.LockWait, turnWait)
	o.Retention, o.Compress = partition.Retention{}, false
	return o, dirs, refuseMember(loc)
}

// amend opens a partition with its key for the duration of do.
func amend(ctx context.Context, dir string, o partition.Options, do func(*partition.Partition) error) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	p, err := private.Of(&o).Reopen(dir)
	if err != nil {
		return err
	}
	return errors.Join(do(p), p.Close())
}
