package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/mirror"
)

const mirrorLong = `mirror copies a partition, a plain file or a topic, with its offsets and bytes unchanged.
It creates TO if necessary. Either log can be on a cluster, as nats://HOST:PORT/NAME. A
local TO is a directory. To resume or update a copy, run the same command again.

Either log can also be in object storage, as s3://BUCKET/PREFIX. The AWS_* variables and
files give the endpoint, region and credentials. With -f, records wait for up to --max-lag,
so that the objects are large. With --object-lock, nobody can delete an object for that long
after it is written. The bucket must have Object Lock. If the oldest objects of FROM have
expired or are in cold storage, --skip-expired starts a new copy after the last of them.

Only durable records are copied. If the writer of FROM does not use --sync always, mirror
syncs the file itself. It also copies the records that a crash has left out of the index. If
it cannot read those, it copies the rest and exits with code 4; -f only warns.
The checkpoints of an audit log are copied too, without a key.
Idempotency keys are copied from one directory to another, so a load that is repeated after
a restore stores nothing twice. A cluster or bucket neither gets nor gives them; mirror warns.

mirror also copies the offsets, dead letters and redrives of the consumer groups, and the
stored settings, unless a bucket or a single partition of a topic would have to hold them.
Groups and settings that were used or changed in TO stay as they are. --groups=false copies
only the records, as for an auditor or for consumers that start over in TO. An explicit
--groups insists on every group: the exit code is 4 if one was used in TO, and the retention
of TO waits for the copied groups too.

An update of an existing copy registers a consumer group named mirror-ID with FROM, so that
retention keeps the records that are not copied yet. With -f or a bucket as TO, the first copy
does so too. Otherwise nothing is registered if FROM is a plain file or itself a copy, unless a
local TO had that group before. The group outlives the command: run 'jlq group delete' when you
retire TO. If FROM has a stored limit and the group cannot be registered, mirror copies and
exits with code 2. --no-hold registers no group.

Records that 'jlq erase' has changed are copied as they are now. If TO already has their old
content, it keeps that, so that one mistake cannot destroy the backup too. Each run then names
them and exits with code 1; -f only warns. --erasures erases them in TO, with its dead letters
and quarantine files. On a cluster or in a bucket that is impossible: mirror to a new
destination, delete the old one, and run 'jlq group delete' for its group mirror-ID in FROM.
TO remembers the erasures that it has not applied, and a restore from it applies them. With
--erasures=false, an update exits with code 0, and a restore brings the records back.
docs/11-erase.md shows how to undo an erasure for good.

mirror drops records from a local TO only by a retention limit that 'jlq config' has set there,
and reports each drop. A limit that mirror has copied does not apply. Neither does one that came
with a copy of the files, or that another program stored. Each run warns of those, until you
store the value again or unset it. 'jlq config TO' marks the limits that do not apply.
A restore leaves out the limits that were set in the backup, unless --groups is given.

With --all, FROM and TO are directories of logs, prefixes in a bucket, or cluster URLs without
a log name. Logs in subdirectories keep their paths. The copy of a plain file loses its
extension. A log that fails is reported, the others are still copied, and the exit code is not
0. With -f, mirror adds new logs and retries failed ones. It skips links to other directories,
and a directory within FROM that 'mirror --all' has filled from FROM.

mirror checks each record before it stores it. It stops with exit code 4 at a record that
fails its checksum, and if the records of an audit log do not lead to the signed root.
Records that no writer signs within 3 seconds, as after a crash, are copied unsigned, with
a warning. mirror only appends. If TO lacks a segment or has one of the wrong size, it copies
the new records and exits with code 4. 'jlq repair --from' restores either log from the other.

TO must be an earlier state of FROM. mirror exits with code 4 if TO is longer, if FROM was
trimmed past the end of TO, or if the last 1,000 records that both hold differ. TO gets the
ID of FROM. A TO that began as another log is refused, unless its records match.
In object storage, the comparison covers at most the last four objects, unless the IDs differ.

With --check, mirror changes nothing. It reads all of both logs, and prints each range that
differs, is damaged or is missing. Writers and another mirror may be running. The exit code is:

  0  identical: TO holds every record that FROM had when the check began
  1  behind: TO lacks only the latest records, erasures or other changes
  4  different: records differ, TO has others or lacks earlier ones, or a log is damaged

With -f, mirror also copies new records and partitions until it is interrupted.`

// longCheck is the size in bytes from which a check interrupts the progress bar of a copy.
const longCheck = 64 << 20

func (a *app) mirrorCmd() *cobra.Command {
	var opts mirror.Options
	var check, groups bool
	maxLag := ageFlag(mirror.DefaultMaxLag)
	// Only a follower that uploads to a bucket waits for more records.
	waits := func(args []string) bool { return opts.Follow && len(args) == 2 && isBucketURL(args[1]) }
	cmd := &cobra.Command{
		Use:        "mirror FROM TO",
		SuggestFor: []string{"backup", "restore", "replicate"},
		Short:      "copy a log to another directory, or to or from a cluster or bucket",
		Long:       mirrorLong,
		Example: `  jlq mirror orders orders-backup
  jlq mirror --check orders orders-backup
  jlq mirror app.jsonl app-backup
  jlq mirror --erasures orders orders-backup`,
		Args: wantArgs(2, 2, "FROM and TO"),
		RunE: func(cmd *cobra.Command, args []string) error {
			opts.MaxLag = time.Duration(maxLag)
			opts.Groups = groups && cmd.Flags().Changed("groups")
			opts.NoGroups = !groups
			opts.NoErasures = !opts.Erasures && cmd.Flags().Changed("erasures")
			switch {
			case a.buckets.objectLock > 0 && !isBucketURL(args[1]):
				return badUsage(cmd, "--object-lock needs a TO of the form s3://BUCKET/PREFIX")
			case cmd.Flags().Changed("max-lag") && !waits(args):
				return badUsage(cmd, "--max-lag needs --follow and a TO of the form s3://BUCKET/PREFIX; other copies do not wait")
			case opts.SkipExpired && (check || !isBucketURL(args[0])):
				return badUsage(cmd, "--skip-expired needs a FROM of the form s3://BUCKET/PREFIX, and does not apply to --check")
			case opts.Erasures && check:
				return badUsage(cmd, "--check changes nothing, so it cannot be combined with --erasures")
			case !check:
				return a.mirror(cmd.Context(), args[0], args[1], opts)
			case opts.Follow:
				return badUsage(cmd, "--check compares the logs once, so it cannot be combined with --follow")
			}
			return a.checkMirror(cmd.Context(), args[0], args[1], opts)
		},
	}
	cmd.Flags().BoolVarP(&opts.Follow, "follow", "f", false, "keep copying new records and partitions")
	cmd.Flags().BoolVar(&groups, "groups", true, "copy consumer groups, dead letters and stored settings")
	cmd.Flags().BoolVar(&opts.NoHold, "no-hold", false, "register no group that makes the retention of FROM wait for TO")
	cmd.Flags().BoolVar(&opts.Erasures, "erasures", false, "also erase in TO what FROM erased after it was copied; =false keeps it without an error")
	cmd.Flags().BoolVar(&opts.All, "all", false, "copy every log beneath a directory or prefix, or of a cluster")
	cmd.Flags().BoolVar(&check, "check", false, "compare the logs completely, and change nothing")
	cmd.Flags().Var(&maxLag, "max-lag", "with -f, upload each record to object storage within this time")
	a.readVariablesIf(cmd.Flags().Lookup("max-lag"), waits)
	cmd.Flags().Var(&a.buckets.objectLock, "object-lock", "make each new object undeletable for this long, such as 2555d")
	cmd.Flags().BoolVar(&opts.SkipExpired, "skip-expired", false, "start a new copy after the expired or cold objects of FROM")
	cmd.Flags().BoolVar(&opts.AllowNetwork, "allow-network", false, networkUsage)
	return cmd
}

func (a *app) mirror(ctx context.Context, from, to string, opts mirror.Options) error {
	if err := checkNewName(to); err != nil {
		return err
	}
	// An audit log is read twice, and each pass gets its own bar.
	var bar *ui.Progress
	var phase string
	var copied time.Time // when the last batch was stored
	show := func(label string, done, total int64) {
		if label != phase {
			bar.Finish()
			bar, phase = a.ui.Progress(label), label
		}
		bar.Set(done, total)
	}
	opts.Logger = a.logger()
	opts.Checking = func(done, total int64) {
		if copied.IsZero() || total-done > longCheck && time.Since(copied) > time.Second {
			show("checking", done, total)
		}
	}
	opts.Progress = func(r mirror.Result) {
		total := int64(0) // a follower that has caught up has no end to show
		if r.Behind > 0 || !opts.Follow {
			total = r.Bytes + int64(float64(r.Bytes)/float64(r.Records)*float64(r.Behind))
		}
		copied = time.Now()
		show("copying", r.Bytes, total)
	}
	failed, keptErased := 0, 0
	done := func(to string, r mirror.Result, err error) {
		bar.Finish()
		bar, phase = nil, ""
		upToDate := err == nil || errors.Is(err, mirror.ErrErasedKept) || errors.Is(err, mirror.ErrNoHold)
		if upToDate || r.Records+r.Erased > 0 {
			a.report("%s: %s", to, copiedText(r))
		}
	}
	opts.LogDone = func(from, to string, r mirror.Result, err error) {
		done(to, r, err)
		if errors.Is(err, mirror.ErrErasedKept) {
			keptErased++
		} else if err != nil {
			failed++
			if opts.Follow {
				a.report("%v; mirror keeps trying this log", notice.WithPath(from, err))
			}
		}
	}
	r, err := mirror.Copy(ctx, from, to, &opts)
	if !opts.All {
		done(to, r, err)
	}
	bar.Finish()
	if opts.All && r.Logs > 1 && failed+keptErased == 0 {
		a.report("%s: %s in %s", to, copiedText(r), ui.Count(r.Logs, "log"))
	}
	switch {
	case err == nil || quiet(err):
	case failed > 0 && !opts.Follow:
		err = a.summarize(err, "the copy is incomplete: %s failed", ui.Count(failed, "log"))
	case errors.Is(err, mirror.ErrErasedKept):
		if opts.All {
			err = fmt.Errorf("%s: %w in %s", to, mirror.ErrErasedKept, ui.Count(keptErased, "log"))
		}
		return &codeError{exitMissing, &usageError{err: err, hint: "to keep them on purpose, add --erasures=false"}}
	case strings.Contains(err.Error(), "\n"):
		err = a.summarize(err, "the copy is incomplete")
	case !opts.All:
		err = noMirrorLog(store.Resolve(nil, from), err)
	}
	if e, ok := errors.AsType[*mirror.DivergedError](err); ok {
		hint := "check the order of FROM and TO; --check lists the differences; to start over, mirror to a new destination"
		if e.Gap {
			hint = "keep TO for its older records, and mirror to a new destination; if FROM has a group mirror-ID for TO, delete it"
		}
		return &codeError{exitInvalid, &usageError{err: err, hint: hint}}
	}
	return err
}

// copiedText describes the result of a copy.
func copiedText(r mirror.Result) string {
	text := ui.Records(r.Records)
	if r.DeadLetters > 0 {
		text += ", " + ui.Count(r.DeadLetters, "dead letter")
	}
	if r.Groups > 0 {
		text += " and the offsets of " + ui.Count(r.Groups, "group")
	}
	text += " copied"
	if r.Erased > 0 {
		text += ", " + ui.Records(r.Erased) + " erased or masked"
	}
	return text
}

// summarized is an error whose details were printed. They still decide the exit code.
type summarized struct {
	summary string
	err     error
}

func (e *summarized) Error() string { return e.summary }
func (e *summarized) Unwrap() error { return e.err }

// summarize prints the lines of err, one for each log or group, and returns it with a new message.
func (a *app) summarize(err error, format string, args ...any) error {
	for line := range strings.Lines(err.Error()) {
		a.report("%s", strings.TrimSpace(line))
	}
	return &summarized{fmt.Sprintf(format, args...), err}
}

// noMirrorLog is like noLog, but points out --all.
func noMirrorLog(loc store.Location, err error) error {
	if errors.Is(err, mirror.ErrManyLogs) {
		return &usageError{err, "add --all for every log, or name one of them"}
	}
	return noLog(loc, err)
}

func (a *app) checkMirror(ctx context.Context, from, to string, opts mirror.Options) error {
	bar := a.ui.Progress("checking")
	opts.Logger, opts.Checking = a.logger(), bar.Set
	r, err := mirror.Check(ctx, from, to, &opts)
	bar.Finish()
	for _, f := range r.Findings {
		if f.Verdict == mirror.Identical {
			a.report("%s", f)
		} else if err := a.out.WriteLine([]byte(ui.Visible(f.String())), "\n"); err != nil {
			return err
		}
	}
	if err := a.out.Flush(); err != nil {
		return err
	}
	if r.Omitted > 0 {
		a.report("%d more findings are not shown", r.Omitted)
	}
	switch compared := ui.Records(r.Compared) + " compared"; {
	case err != nil && opts.All && !quiet(err):
		return a.summarize(err, "the check is incomplete: %s", compared)
	case err != nil:
		return noLog(store.Resolve(nil, to), noMirrorLog(store.Resolve(nil, from), err))
	case r.Verdict == mirror.Identical:
		a.report("%s is identical to %s: %s", to, from, compared)
		return nil
	case r.Verdict == mirror.Behind:
		return missing("%s is behind %s, and otherwise identical: %s", to, from, compared)
	case r.Omitted == 0 && onlyTrimmed(r.Findings):
		return &codeError{exitInvalid, &usageError{
			err:  fmt.Errorf("%s is different from %s, because it starts later: %s", to, from, compared),
			hint: "the check passes once FROM has dropped those records too; to copy them, mirror to a new destination",
		}}
	default:
		return &codeError{exitInvalid, &usageError{
			err:  fmt.Errorf("%s is different from %s, or one of them is damaged: %s", to, from, compared),
			hint: "restore a damaged log from the other with 'jlq repair --from COPY LOG'; if only TO is wrong, mirror to a new destination",
		}}
	}
}

// onlyTrimmed reports whether there are differences, and all are records that only the copy has dropped.
func onlyTrimmed(findings []mirror.Finding) (found bool) {
	for _, f := range findings {
		if f.Reason == notice.TrimmedCopy {
			found = true
		} else if f.Verdict == mirror.Different {
			return false
		}
	}
	return found
}
