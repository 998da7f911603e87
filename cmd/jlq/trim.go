package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/service/trim"
	"example.com/jlq/internal/service/ui"
	groupfiles "example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

const trimLong = `trim drops the oldest segments of a partition. By default it is a dry run that shows
which segments would be dropped and why. --execute takes the writer lock and drops them.
To trim while a writer is running, use 'jlq append --keep-bytes' or a related flag.

Without --before, --max-age or a --keep flag, trim uses the limits that 'jlq config'
stored. With any of them, it ignores all stored settings. Byte limits count the
uncompressed size of the records. In a mirror's copy, trim ignores the limits that came from
the source, until another program appends to it.

If several limits are set, the strictest applies. Only whole segments are dropped, so
up to one segment more than the limit can remain. If the limits keep none of the active
segment, it is sealed and dropped too. Once an eighth of it exceeds a limit, it is sealed
for a later trim to drop. Regular trims thus keep a log without segment limits at about
twice the limit, if less than the limit is written between them. Offsets never change and
are never reused.

--max-age counts from the last append to each segment, which it takes from the times of
the segment's files. Saving or touching the records file does not change it. Copying all
files of a segment without their times (cp without -p), or repairing it, resets it. A time
in the future is replaced by that of the next segment with a valid time. If there is none,
the segment does not expire.

To use the timestamps in the records, pass --before @TIME; see --time-field.
trim then reads the records that it would drop and stops at the first one at or after
TIME, so it is safe on a log that is not in time order. It drops a record whose time is
missing or doubtful only if a later record, or the last append to its segment, is before TIME.
On a machine outside UTC, trim needs --zone if TIME, or a record's time that it reads, has no
zone.

trim keeps records that a registered consumer group has not consumed, and names the
group. --max-held-bytes and --max-held-age limit this protection, and --force disables
it. The dry run shows how many records each group would lose. If offsets.json cannot be
read, nothing is dropped without --force. In a backup, trim does not wait for copied groups that
were not used there. A copy counts as a backup once 'jlq mirror' has updated it from the
original.

On a topic, the limits apply to each partition separately. --before takes a time or a
record ID. With an ID, only that partition is trimmed.

A reader that is already inside a dropped segment can finish it. Later reads report the
number of dropped records and the new first offset.

Dead letters, including dismissed ones, quarantine files such as BASE.torn-POSITION, and
trimmed segments that were restored from a backup keep their copies of dropped records. trim
names them, with a command that deletes them, also if there is nothing more to drop. With
--json, the key "copies" lists them. On a cluster, the command leaves the copies that follow a
pending dead letter of a newer record, and "blocker" names that dead letter.

A log on a cluster has no segments, so trim drops exactly the records that exceed the
limits, also while writers are running. --keep-segments does not apply. --max-age counts
from when a server stored each record. --keep-bytes reads the records to keep, unless an
earlier trim or writer has measured them. The sizes in the output are estimates.

In object storage, each object is a segment, and its age counts from its upload. trim only
records the new start, and deletes nothing. Without a limit, it drops the oldest objects that
a lifecycle rule has expired. A mirror may be running.

In an audit log with a signed policy (see 'jlq help config'), stored limits drop only what that
policy allows too. So do --max-age and --keep-records if they are no stricter than the policy.
Any other drop needs --signing-key, or the log would fail 'jlq verify'. The key signs only a
limit on the command line, and JLQ_SIGNING_KEY does not apply. A mirror's copy cannot be signed,
so its stored limits need no key.

trim changes nothing in any partition, and exits with code 4, if it warns of one of these:

  * A limit whose unit is in doubt. Write 6min for 6m, and 500B for a small size such as 500.
  * An empty --before, an empty variable in place of any limit, or a TIME in the future.
  * With --before @TIME, damage that puts the cutoff in doubt.
  * A drop from an audit log that no key or policy authorizes.

A dry run still shows the plan. To proceed despite a warning, add --fail-on-warning=false.
A warning that only says why records stay, such as a missing timestamp, does not stop a trim.

The exit code is 1 if there is nothing to drop, also if a segment was sealed. It is 6 if a
writer holds the lock, and there is something to drop or seal.`

// trimCommand holds the flags and the state of 'jlq trim'.
type trimCommand struct {
	*app
	readFlags
	keep   settingFlags
	before beforeFlags
	key    signingKeyFlag
	// variables is the clause that ends a message about dropped records if environment variables selected them.
	variables string
	zone      *zoneFlag

	job      trim.Job
	json     bool
	cautious bool // --fail-on-warning

	rehearsed map[string]rehearsal // by the path of the partition
	refused   bool                 // a warning forbids any change
}

func (a *app) trimCmd() *cobra.Command {
	c := &trimCommand{app: a}
	cmd := &cobra.Command{
		Use:   "trim LOG",
		Short: "drop the oldest segments (dry run unless --execute is given)",
		Long:  trimLong,
		Example: `  jlq trim --keep-bytes 20G orders
  jlq trim --before @-30d --execute orders
  jlq trim --max-age 7d --max-held-age 30d --execute orders
  jlq trim --keep-records 0 --execute orders`,
		Args: wantArgs(1, 1, "one LOG"),
		RunE: c.run,
	}
	c.readFlags.add(cmd)
	f := cmd.Flags()
	c.before.add(cmd, "drop segments that end before `OFFSET|@TIME`")
	c.keep.add(cmd, partition.RetentionLimits|holdLimits)
	c.key.add(cmd)
	cmd.Flag("signing-key").Usage = "sign the trim of an audit log with the secret key in `FILE`"
	f.BoolVar(&c.job.Execute, "execute", false, "drop the segments instead of showing a dry run")
	f.BoolVar(&c.job.Force, "force", false, "also drop records that a consumer group has not consumed")
	addStopIfWarned(cmd, &c.cautious)
	f.BoolVar(&c.json, "json", false, "print one JSON object")
	f.BoolVar(&c.job.AllowNetwork, "allow-network", false, networkUsage)
	return cmd
}

func (c *trimCommand) run(cmd *cobra.Command, args []string) (err error) {
	loc := store.Resolve(nil, args[0])
	c.variables = c.namingVariables(cmd, append(deletingFlags(), "time-field", "time-layout", "zone")...)
	c.zone = zoneOf(cmd)
	for _, s := range []partition.Setting{partition.SettingMaxBytes, partition.SettingMaxAge} {
		if c.keep.zero(s) {
			return &usageError{err: fmt.Errorf("trim: --%v must be greater than 0", s), hint: "to drop all records, use --keep-records 0"}
		}
	}
	unlimited := c.before.text == "" && c.keep.given&partition.RetentionLimits == 0
	archival := loc.Can(store.Archival)
	if archival && c.key != "" {
		return &usageError{errors.New("trim: a copy in object storage cannot be signed"), authorizeCopy}
	}
	c.job.Expired = unlimited && archival
	c.job.Stored = unlimited && !archival
	dest, destErr := mirrorfile.Find(loc) // After an error, every group holds its records.
	c.job.Backup = dest.IsBackup()
	if c.job.Stored {
		if c.key != "" {
			return badUsage(cmd, "--signing-key needs --before, --max-age or a --keep flag, because anyone can edit the stored limits")
		}
		stored, _, err := partition.ReadConfig(loc.Given(), nil)
		if err = cmp.Or(err, destErr); err != nil {
			return noLog(loc, err)
		}
		inert := dest.Inert(settings.Values(stored))
		stored = partition.Config(settings.Values(stored).With(inert, settings.Values{}))
		if err := c.keep.overlay(&stored); err != nil {
			return err
		}
		c.keep.values = settings.Values(stored)
		if copied := inert & partition.RetentionLimits; copied != 0 && !c.keep.values.Has(partition.RetentionLimits) {
			return &usageError{fmt.Errorf("trim: %s is a mirror's copy without a limit of its own; %v may come from its source", loc.Given(), copied),
				"to drop records here, store a limit with 'jlq config', even if it has the same value, or give one to trim"}
		}
		if !c.keep.values.Has(partition.RetentionLimits) {
			return &usageError{err: errors.New("trim: no limit is set"), hint: "add --before, --keep-records, --keep-bytes, --keep-segments or --max-age, or store a limit with 'jlq config'"}
		}
	}
	if loc, err = c.before.parse(cmd, loc); err != nil {
		return err
	}
	if c.before.bound.Kind == query.AtTime {
		c.warnOfCutoff("--before "+c.before.text, c.before.bound.Time)
	}
	c.job.SigningKey, err = c.key.load(c.app)
	if err != nil {
		return err
	}
	c.job.Retention = retentionOf(c.keep.values)
	c.job.All = c.keep.zero(partition.SettingMaxRecords) || c.keep.zero(partition.SettingMaxSegments)
	if c.before.text != "" {
		c.job.Before = c.resolveBefore
	}
	c.job.MaxRecordBytes = int(c.max)
	c.job.Logger = c.logger()
	var refusal error
	if c.cautious {
		c.rehearsed = map[string]rehearsal{}
		if err := c.eachPartition(cmd.Context(), loc, false, c.rehearse); err != nil {
			return err
		}
		refusal = c.stopIfWarned()
	}
	c.refused = refusal != nil
	if c.refused && c.job.Execute {
		return refusal
	}
	err = c.eachPartition(cmd.Context(), loc, true, func(ctx context.Context, loc store.Location) error {
		err := c.trim(ctx, loc)
		if errors.Is(err, reader.ErrNoTime) { // Nothing is old enough yet, which is no failure if another partition is trimmed.
			return &codeError{exitMissing, err}
		}
		return err
	})
	if code := exitCode(err); c.refused && (code == exitOK || code == exitMissing) {
		c.complain(err)
		return refusal
	}
	return err
}

// rehearsal is what the trim of one partition reuses from its plan.
type rehearsal struct {
	before      uint64 // the offset of --before, which can take long to find
	keptBecause string
	err         error // why there is no plan; it does not stop the trims of other partitions
}

// rehearse plans the trim of one partition if that can cause a warning, and prints only the warnings.
func (c *trimCommand) rehearse(ctx context.Context, loc store.Location) error {
	needsAuthority := c.needsAuthority(loc)
	if !needsAuthority && c.before.bound.Kind != query.AtTime {
		return nil
	}
	var r rehearsal
	job := c.job
	job.Execute = false
	if job.Before != nil {
		job.Before = func(ctx context.Context, log *reader.Log) (_ uint64, _ string, err error) {
			r.before, r.keptBecause, err = c.resolveBefore(ctx, log)
			return r.before, r.keptBecause, err
		}
	}
	result, err := c.runJob(ctx, job, loc)
	if ctx.Err() != nil {
		return cmp.Or(err, context.Cause(ctx))
	}
	r.err = err
	c.rehearsed[loc.Given()] = r
	if err == nil && needsAuthority && result.Unauthorized {
		c.warnOfUnauthorized(loc, false)
	}
	return nil
}

// needsAuthority reports whether the partition at loc may be an audit log from which this trim must not drop more than
// its policy allows. Objects that have expired are gone already, and the stored limits of a copy cannot be signed.
func (c *trimCommand) needsAuthority(loc store.Location) bool {
	if c.job.SigningKey != nil || c.job.Expired {
		return false
	}
	if audited, err := audit.Enabled(loc.Given()); err == nil && !audited {
		return false
	}
	return !c.job.Stored || !mirrorfile.MayBeCopy(loc)
}

// resolveBefore is the [trim.Job.Before] of --before.
func (c *trimCommand) resolveBefore(ctx context.Context, log *reader.Log) (offset uint64, keptBecause string, err error) {
	offset, err = c.before.offset(ctx, log)
	switch {
	case c.before.bound.Kind == query.AtTime:
		keptBecause = "has or follows a record that is not known to be older than " + c.zone.stamp(c.before.bound.Time.Truncate(time.Second))
	case offset == 0:
		keptBecause = "is not below offset 0"
	}
	return offset, keptBecause, err
}

// runJob runs job on one partition. If that fails before anything is dropped, it adds a hint to the error.
func (c *trimCommand) runJob(ctx context.Context, job trim.Job, loc store.Location) (trim.Result, error) {
	path := loc.Given()
	bar := c.ui.Progress("measure " + path)
	job.Progress = bar.Set
	result, err := job.Run(ctx, loc)
	bar.Finish()
	switch {
	case err == nil, result.Done:
		return result, err
	case errors.Is(err, jsonl.ErrNoZone):
		return result, &usageError{err, zoneHint}
	case errors.Is(err, partition.ErrLocked):
		return result, &usageError{err, "stop the writer first, or let it trim: store limits with 'jlq config' and restart it"}
	case loc.Can(store.Segments), auditHint(loc, err) != "": // Only a local log can be repaired.
		return result, damaged(loc, named(path, noLog(loc, err)))
	}
	return result, named(path, noLog(loc, err))
}

// trim runs the job on one partition, and prints its result.
func (c *trimCommand) trim(ctx context.Context, loc store.Location) error {
	path := loc.Given()
	job := c.job
	if r, ok := c.rehearsed[path]; r.err != nil {
		return r.err
	} else if ok && job.Before != nil {
		job.Before = func(context.Context, *reader.Log) (uint64, string, error) { return r.before, r.keptBecause, nil }
	}
	result, failed := c.runJob(ctx, job, loc)
	if result.VersionsRemain {
		c.report("%s: earlier versions behind delete markers still hold records below offset %d; after the trim, jlq no longer reads them", path, result.ExpiredBelow)
	}
	if failed != nil && !result.Done {
		return failed
	}
	if err := c.printResult(ctx, loc, &result); err != nil {
		return err
	}
	if n, _, _ := result.Dropped(); n == 0 && failed == nil {
		return silent(exitMissing)
	}
	if loc.Can(store.Archival) && !c.job.Expired {
		c.report("%s: trim deletes no object; use a lifecycle rule or the store's tools for that", path)
	}
	return failed // If set, the segments are dropped but some of their files remain.
}

// authorizeCopy tells how the trim of a copy passes a verification.
const authorizeCopy = "the key holder can sign a policy or a trim that covers these records in the source; then run the mirror"

// warnOfUnauthorized says that no signed policy allows the trim of the audit log at loc, which is done or only planned.
func (c *trimCommand) warnOfUnauthorized(loc store.Location, done bool) {
	remedy := "add --signing-key to authorize it"
	switch {
	case mirrorfile.MayBeCopy(loc):
		remedy = authorizeCopy
	case done:
		remedy = "the key holder can accept it with 'jlq audit accept'"
	case c.job.Stored:
		remedy = "sign the limits with 'jlq config --signing-key', or give trim a limit and --signing-key"
	}
	c.report("%s: no signed policy allows this trim, so it fails 'jlq verify'; %s", loc.Given(), remedy)
}

// printResult prints the plan on stdout and a summary on stderr.
func (c *trimCommand) printResult(ctx context.Context, loc store.Location, result *trim.Result) (err error) {
	path, plan := loc.Given(), &result.TrimPlan
	n, records, bytes := plan.Dropped()
	copies, copiesErr := inspect.Copies(ctx, loc, plan.NewStart)
	var copiesUnknown string
	if copiesErr != nil {
		copiesUnknown = copiesErr.Error()
	}
	if c.json {
		err = c.out.WriteJSON(struct {
			Log      string `json:"log"`
			Segments int    `json:"dropped_segments"`
			Records  uint64 `json:"dropped_records"`
			Bytes    int64  `json:"dropped_bytes"`
			*partition.TrimPlan
			Copies        []inspect.Copy `json:"copies,omitempty"`
			CopiesUnknown string         `json:"copies_unknown,omitempty"`
		}{path, n, records, bytes, plan, copies, copiesUnknown})
	} else {
		err = cmp.Or(c.out.WriteText(trimTable(plan, c.zone.location())), c.out.Flush())
	}
	if err != nil {
		return err
	}
	for _, h := range plan.Held {
		c.report("%s: group %s still needs offset %d; %s", path, h.Name, h.Offset, heldAdvice(loc, h.Name))
	}
	if plan.Unauthorized && !c.refused { // Otherwise the rehearsal has warned.
		c.warnOfUnauthorized(loc, plan.Done)
	}
	lost := "would lose"
	if plan.Done {
		lost = "lost"
	}
	if plan.HoldsUnknown != "" {
		c.report("%s: cannot determine which groups %s records: %s", path, lost, plan.HoldsUnknown)
	}
	for _, l := range plan.Lost {
		c.report("%s: group %s %s %s starting at offset %d", path, l.Name, lost, ui.Records(l.Records), l.Offset)
	}
	for _, kept := range copies {
		if kept.Kind != inspect.CopyDeadLetters {
			what := "a quarantine file"
			if kept.Kind == inspect.CopySegment {
				what = "a segment that was trimmed and then restored"
			}
			c.report("%s: %s keeps data from below offset %d; to delete it, run: %s", path, what, plan.NewStart, kept.Remove)
			continue
		}
		others := ""
		if kept.Others > 0 {
			others = " and " + ui.Count(kept.Others, "other dead letter")
		}
		c.report("%s: the dead letters of group %s, including dismissed ones, keep %s from below offset %d; to delete those%s, stop the group's consumers and run: %s",
			path, kept.Group, ui.Records(kept.Records), plan.NewStart, others, kept.Remove)
		if kept.Blocker != "" {
			c.report("%s: that command leaves the copies that follow the pending dead letter %s; redrive or skip it, and run trim again", path, kept.Blocker)
		}
	}
	if copiesErr != nil {
		c.report("%s: cannot determine whether dead letters or other files keep dropped records: %v", path, copiesErr)
	}
	size, onDisk := ui.Bytes(bytes), int64(0)
	for _, s := range plan.Segments[:n] {
		onDisk += cmp.Or(s.CompressedBytes, s.Bytes)
	}
	if onDisk != bytes {
		size += ", " + ui.Bytes(onDisk) + " on disk"
	}
	dropped := fmt.Sprintf("%s, %s (%s)", ui.Count(n, "segment"), ui.Records(records), size)
	if plan.Ranges {
		dropped = fmt.Sprintf("%s (about %s on each replica)", ui.Records(records), size)
	}
	if plan.Seals && plan.NewStart < plan.Next {
		if c.job.Execute {
			c.report("%s: sealed the active segment, so that a later trim can drop it", path)
		} else {
			c.report("%s: --execute would seal the active segment, so that a later trim can drop it", path)
		}
	}
	switch {
	case c.job.Expired && result.ExpiredBelow == 0:
		c.report("%s: nothing to drop: no object has expired", path)
	case plan.Ranges && len(plan.Segments) == 0:
		c.report("%s: nothing to drop: there are no records", path)
	case plan.Ranges && n == 0:
		c.report("%s: nothing to drop: the range from offset %d %s", path, plan.Start, plan.Segments[0].Reason)
	case len(plan.Segments) == 0:
		c.report("%s: nothing to drop: there are no segments", path)
	case n == 0:
		c.report("%s: nothing to drop: segment %d %s", path, plan.Segments[0].Base, plan.Segments[0].Reason)
	case plan.Done:
		c.report("%s: dropped %s; the log now starts at offset %d%s", path, dropped, plan.NewStart, c.variables)
	default:
		c.report("%s: would drop %s; the log would start at offset %d%s%s", path, dropped, plan.NewStart, c.variables,
			textIf(!c.refused, "; add --execute to apply"))
	}
	return nil
}

// heldAdvice says how to get past a group that keeps the partition at loc from being trimmed.
func heldAdvice(loc store.Location, group string) string {
	if !groupfiles.NearlyFull(loc) {
		return "use --force to drop it anyway"
	}
	// The group may only lack the space for a dead letter, and --force would drop its backlog.
	owner := loc.Given()
	if groups, err := groupfiles.Locate(loc); err == nil && groups.Topic != "" {
		owner = groups.Path
	}
	return fmt.Sprintf("if its consumer waits for disk space, %s; if the group is no longer used, run 'jlq group delete %s %s'",
		groupfiles.SpaceAdvice(0), human.ShellPath(owner), human.ShellQuote(group))
}

// trimTable lists segments. It omits the middle of a long run with the same action.
func trimTable(plan *partition.TrimPlan, zone *time.Location) string {
	const shown = 10
	segments, first, about := plan.Segments, "segment", ""
	if plan.Ranges {
		first, about = "offset", "~"
	}
	t := ui.NewTable("llllll")
	t.Add(first, "records", "bytes", "last append", "action", "reason")
	for len(segments) > 0 {
		run := 1
		for run < len(segments) && segments[run].Action == segments[0].Action {
			run++
		}
		for i := 0; i < run; i++ {
			s := &segments[i]
			size, last := about+ui.Bytes(s.Bytes), "-"
			if s.Away {
				size = "missing"
			} else if s.CompressedBytes > 0 {
				size += " (" + ui.Bytes(s.CompressedBytes) + " on disk)"
			}
			if !s.LastAppend.IsZero() {
				last = s.LastAppend.In(zone).Format(time.RFC3339)
			}
			t.Add(ui.Int(s.Base), ui.Int(s.Records), size, last, s.Action, s.Reason)
			if omitted := run - i - 1 - shown; i == shown && omitted > shown {
				t.Add("…", "", "", "", s.Action, fmt.Sprintf("%d more segments; use --json to list all", omitted))
				i += omitted
			}
		}
		segments = segments[run:]
	}
	return t.Text("")
}
