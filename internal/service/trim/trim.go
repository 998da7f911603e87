// Package trim drops the oldest records of one log for a caller that has no writer open. It chooses the steps that suit
// the log's backend. Package partition decides which segments the limits keep.
package trim

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"slices"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// Job describes a trim. If it has several limits, the strictest applies.
type Job struct {
	partition.Retention

	// Before, if set, returns an offset below which the records of log may be dropped. keptBecause is the reason that the
	// plan gives for the segment at that offset, or "" for the usual one.
	Before func(ctx context.Context, log *reader.Log) (offset uint64, keptBecause string, err error)
	// All drops every record.
	All bool
	// Expired, for a log in object storage, drops the oldest objects that a lifecycle rule has expired. It replaces Before.
	Expired bool
	// Stored says that the limits are the log's stored settings. Anyone can edit those, so the trim of an audit log then
	// stays within its signed policy.
	Stored bool
	// Backup says that the log is a backup, so the trim does not wait for the groups that a mirror has copied to it.
	Backup bool

	Execute    bool                  // otherwise Run only plans the trim
	Force      bool                  // also drop records that a consumer group has not consumed
	SigningKey *partition.SigningKey // if set, the trim of an audit log is signed

	// These have the same meaning as in [partition.Options].
	MaxRecordBytes int
	AllowNetwork   bool
	Logger         *slog.Logger
	Progress       func(done, total int64)
}

// Result is what a trim did or would do.
type Result struct {
	partition.TrimPlan

	// ExpiredBelow is the offset below which the objects have expired, or 0. Only [Job.Expired] sets it.
	ExpiredBelow uint64
	// VersionsRemain reports that earlier versions of the expired objects still hold their records.
	VersionsRemain bool
}

// Run trims the log at loc, which must not be a whole topic. Its errors are those of [partition.Partition.ApplyTrim].
// If the result is Done despite an error, the segments are dropped but some of their files remain.
func (j Job) Run(ctx context.Context, loc store.Location) (Result, error) {
	if loc.Can(store.Archival) {
		return j.runOnArchive(ctx, loc)
	}
	if j.SigningKey != nil { // Opening an empty log with a key would make it an audit log.
		if err := loc.Need("sign", store.Signing); err != nil {
			return Result{}, err
		}
		if err := merkle.CheckSigner(loc.FS(), loc.Path(), j.SigningKey); err != nil {
			return Result{}, err
		}
	}

	// A local log with nothing to drop or seal is never locked. On a cluster, a dry run would only measure the records twice.
	local := loc.Can(store.Segments)
	policy, plan, err := j.plan(ctx, loc, local || !j.Execute)
	if dropped, _, _ := plan.Dropped(); err != nil || !j.Execute || local && dropped == 0 && !plan.Seals {
		return Result{TrimPlan: plan}, err
	}
	var p *partition.Partition
	if local {
		p, err = j.reopen(loc)
	} else {
		p, err = partition.Open(loc.Path(), j.options(partition.Options{Override: partition.AllSettings, NoCreate: true, Progress: j.Progress}))
	}
	if err != nil {
		return Result{}, err
	}
	plan, err = p.ApplyTrim(policy)
	closeErr := p.Close()
	if local {
		closeErr = offsets.AdviseTrim(closeErr)
	}
	return Result{TrimPlan: plan}, cmp.Or(err, closeErr)
}

// options completes opts with what every step of the job needs.
func (j Job) options(opts partition.Options) *partition.Options {
	opts.Logger = j.Logger
	if j.Backup {
		private.Of(&opts).WaiveHolds(mirrorfile.CopiedGroups)
	}
	return &opts
}

// reopen opens a local log for writing. After a crash, its recovery needs disk space, so it may spend the reserve as the
// trim itself does.
func (j Job) reopen(loc store.Location) (p *partition.Partition, err error) {
	open := func() (err error) {
		p, err = private.Of(j.options(partition.Options{AllowNetwork: j.AllowNetwork, SigningKey: j.SigningKey})).Reopen(loc.Path())
		return err
	}
	if err = open(); !vfs.NoSpace(err) {
		return p, err
	}
	// The reserve is among the files of the consumer groups. A log whose groups cannot be located has none to spend.
	if groups, locateErr := offsets.Locate(loc); locateErr == nil {
		err = offsets.SpendReserve(groups, err, open)
	}
	return p, offsets.AdviseTrim(err)
}

// runOnArchive is Run for a log in object storage, which has no writer to open.
func (j Job) runOnArchive(ctx context.Context, loc store.Location) (r Result, err error) {
	log, err := loc.OpenArchive(ctx)
	if err != nil {
		return r, err
	}
	var expired *store.Damage
	if j.Expired {
		expired, err = log.Expired(ctx)
		if err != nil {
			return r, err
		}
		if expired != nil {
			r.ExpiredBelow = expired.Offset + expired.Records
		}
		j.Before = func(context.Context, *reader.Log) (uint64, string, error) {
			return r.ExpiredBelow, "has not expired", nil
		}
	}
	_, r.TrimPlan, err = j.plan(ctx, loc, true)
	if err != nil {
		return r, err
	}
	if expired != nil {
		divided := func(s partition.TrimSegment) bool {
			return s.Base < r.ExpiredBelow && r.ExpiredBelow < s.Base+s.Records
		}
		if slices.ContainsFunc(r.Segments, divided) {
			return r, expired // It names the page of the catalog that cannot be divided.
		}
		// The versions of the youngest object are the last to be removed.
		gone, err := log.Missing(ctx, r.ExpiredBelow-1)
		if err != nil {
			return r, err
		}
		r.VersionsRemain = gone == nil
	}
	if j.Execute && r.NewStart > r.Start {
		err = log.Trim(ctx, r.NewStart)
		r.Done = err == nil
	}
	return r, err
}

// plan returns the policy for the log at loc and, with dryRun, its outcome. It does not take the writer lock.
func (j Job) plan(ctx context.Context, loc store.Location, dryRun bool) (policy partition.TrimPolicy, plan partition.TrimPlan, err error) {
	if err := integrity.Format(loc.Path(), foreign.Verify); err != nil {
		return policy, plan, err
	}
	p, err := partition.OpenReader(loc.Path(), j.options(partition.Options{MaxRecordBytes: j.MaxRecordBytes, Progress: j.Progress}))
	if err != nil {
		return policy, plan, err
	}
	defer p.Close() // read-only
	policy = partition.TrimPolicy{Retention: j.Retention, Force: j.Force, Sign: j.SigningKey != nil}
	private.Of(&policy).SetContext(ctx)
	if j.Stored {
		private.Of(&policy).SetRoutine()
	}
	if j.Before != nil {
		offset, keptBecause, err := j.Before(ctx, p.Log())
		if err != nil {
			return policy, plan, err
		}
		policy.Before = offset
		private.Of(&policy).SetBeforeReason(keptBecause)
	}
	if j.All {
		policy.Before = math.MaxUint64
	}
	if dryRun {
		plan, err = p.PlanTrim(policy)
	}
	return policy, plan, err
}
