package main

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"example.com/jlq/cmd/jlq/internal/shell"
	"example.com/jlq/group"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jq"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/render"
	groupfiles "example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

const consumeLong = `consume prints the records that a consumer group has not consumed, and commits the
group's offsets to offsets.json (see 'jlq help group'). Each record is delivered at least once,
to one consumer of the group. A record is consumed once it is written to stdout or the
--exec command succeeds. Unconsumed records are delivered again to the next consumer.

The consumers of a group share the partitions of a topic. Each partition has one consumer
at a time. If other consumers hold all partitions, consume waits. With --no-wait, or
after --timeout, it names a holder and exits with code 6.

On a cluster, a dead consumer keeps its partitions until its lease ends. If they have unconsumed
records, consume waits for that and takes them over, even without -f or after --idle-timeout.
It waits for a live consumer only until that renews its lease, for up to a fifth of --lease.

Start and end:

A new group starts at the first record, or at -o. An existing group resumes at its
committed offsets. Without -f, consume stops at the end offset that each partition had
when it was first read. With -f, it waits for new records. On a signal it finishes the
records in flight, commits, and exits with code 130 or 143.

-o A:B, -o :B, -o @T1:T2 and --until TIME stop before that record, also in an existing group.
Later records stay unconsumed. consume never waits for an end beyond the log, and refuses -f
with an end. A whole topic needs times. A time ends each partition at its first unconsumed
record that is not earlier. In a rotated plain file, an offset refers to the newest file.

Selecting records:

Records that --where, --level or --tag reject count as consumed. If the selection looks like a
mistake, as when no record has its field, consume warns and prints the command that takes
the group back to where this run started. Use --no-commit to try a selection first.

A record that --where or --level cannot judge becomes a dead letter with the cause. That is a
line that is not JSON, or a result that depends on a value such as "12ms" in .ms > 5, on a
level number that fits no scale, or on a record inside a wrapper of journald, Docker or OTLP.
Without -f, any other gap in what consume reads also gives exit code 4 (see
'jlq help warnings').

With --jq, a record on which the program fails becomes a dead letter at once, after any
output it produced. halt_error ends consume without consuming the record. halt consumes it.

Running a command:

--exec runs a command for each record (sh -c, or cmd /c on Windows). The command gets the
record and a newline on stdin. Its environment has JLQ_LOG, JLQ_GROUP, JLQ_PARTITION,
JLQ_OFFSET and JLQ_ATTEMPTS (starting at 1). Exit code 0 acknowledges the record. Codes
126 and 127 (not executable, not found) stop consume. Any other code schedules a retry.

Commands run one at a time. First attempts are in offset order within each partition, but
later records pass one that waits for a retry. --parallel N runs up to N commands at once,
in any order. To keep the order, use --ordered.

--timeout and --idle-timeout count only the time during which no command runs. To limit
a command's run time, use "timeout 10 CMD" on Linux, or "perl -e 'alarm 10; exec @ARGV' CMD".

A command's stdin is a pipe, and a kill of consume cannot cut the record short. For that, a
large record needs room in memory on Linux, or in $TMPDIR on macOS. Otherwise consume warns.

Retries and dead letters:

The delay before a retry starts at --retry-delay and doubles each time.
After --max-attempts the record becomes a dead letter (see 'jlq help dead'), which stores the
last line of the command's stderr. The default attempts take three seconds in all, so give a
service --retry-for, such as 24h. Otherwise a short outage makes dead letters of its backlog.

Dead letters are reported on stderr: on exit, and with -f also as they happen, at most once
a minute. Without -f, the exit code is 4 if the run made a dead letter. With -f, it is 4 only
if --jq, a filter or -F failed on a record.

Without --fields, -F csv and -F tsv stop with code 4 at a key that the first record lacked.
That record stays uncommitted, so the next run starts a new table with it.

Keeping the order:

With --ordered, no record is delivered before all earlier ones of its partition are finished.
A retry holds up only its own partition, and --parallel N works on N partitions at once. If
the wait is long, consume names the record. The wait does not count towards a timeout.

Where a record would become a dead letter, consume stops instead. It lets the running commands
end, commits, and exits with code 4. The error names the record, its last failure, and a
command that skips it. Otherwise the next run begins with that record and all its attempts.

An ordered consumer also stops before a gap, where records were trimmed or a rotated file is
gone. The error names the reset that accepts the loss.

The group stays ordered until it is deleted, for every consumer: with or without the flag, in Go
and over HTTP. --ordered=false suspends the order for one run. consume warns if such a run has
finished records out of order.

Signals and restarts:

consume does not pass a signal on to a command. A command that fails after the signal costs
no attempt, and its record is delivered again after a restart. If consume is killed or gets a
second signal, the running commands and their children are killed too. Processes that a
finished command left in the background keep running. A command cannot read the terminal.
In a rebalance or after a signal, each partition is handed over as soon as its own commands
have ended.

A restart does not repeat the records that succeeded after a failing one, and attempt
counts continue, for up to 1,024 unfinished records per partition. The retry delay is
not stored. After a kill, the work since the last commit (--commit-every) is repeated. If
consume is killed again before it has passed that work, it says so, and runs the records
that were in flight one at a time, to find one that crashes it.

Rotated, changed and removed records:

If a plain file is rotated, the group finishes the old file and continues at offset 0 of the
next. If the old file is gone, or a partition cannot be read, consume reports it and exits with
an error: without -f after the other partitions, and with -f after a few seconds.

If a block of records does not match its checksum, consume delivers none of them, commits
nothing past them, and exits with code 4. Restore it with 'jlq repair --from', or accept
an intended edit with 'jlq repair --accept-edits', which an audit log does not allow. With
--on-mismatch warn, consume reports the block and delivers its records. It omits records that
'jlq erase' erased. A record that 'jlq repair' has given up becomes a dead letter.

If retention removed records before the group consumed them, consume reports them, continues,
and exits with code 2. An ordered consumer stops before them, with code 4.

A full disk or an outage:

An existing group of a partition or topic can consume and commit on a full disk, and has a
reserve of space for dead letters. Without -f, if a dead letter cannot be written, consume
finishes the other records, commits, and exits with code 2. With -f, any lack of space or of
file descriptors, or the outage of a cluster, is a pause. consume warns, keeps trying, and
says when it has resumed. It does stop if the stdout of its commands is full, or after a
--cluster-timeout that you have set.`

// consumeCommand holds the flags and the state of 'jlq consume'.
type consumeCommand struct {
	*app
	loc                  store.Location // path, resolved to its kind of storage
	path, group          string
	opts                 group.Options
	read                 readFlags
	format               formatFlags
	jq                   jqFlags
	where                whereFlag
	offsets              rangeFlag
	since, until         momentFlag
	limit                countFlag
	timeout, idleTimeout ageFlag
	follow, exitAtEnd    bool
	exec                 string
	parallel             int
	onMismatch           choice

	start string   // where a new group starts, as an OFFSET of group reset; "" if no flag says so
	end   group.To // where a run without --follow stops

	command *shell.Runner   // runs --exec; nil without that flag
	printer *render.Printer // prints the records; nil with --exec
	events  *render.Events  // shows how much --where has scanned; nil without a filter, or with --follow
	runner  *jq.Runner      // runs --jq; nil without that flag
	filter  *filter.Filter  // combines --where and --level; nil without those flags
	member  *group.Member
	idle    *idle.Timer // ends the run after --timeout or --idle-timeout; nil without those flags
	invalid uint64      // the number of records on which --where, --jq or -F failed
	code    int         // exit code of the partition errors reported so far

	deadReported uint64 // the number of dead letters that were reported
}

func (a *app) consumeCmd() *cobra.Command {
	c := &consumeCommand{app: a, limit: -1, onMismatch: newChoice("fail", "warn"), opts: group.Options{TagField: "tag"}}
	cmd := &cobra.Command{
		Use:   "consume LOG -g GROUP",
		Short: "read records as a member of a consumer group",
		Long:  consumeLong,
		Example: `  jlq consume -g billing orders
  jlq consume -f -g mailer --retry-for 24h --exec 'mail shop@example.com' orders
  jlq consume -g replica --ordered -o :1000 --exec 'cat >>replica.jsonl' orders
  jlq consume -f -g audit -o end --where 'level() == "error"' app.jsonl`,
		Args: func(cmd *cobra.Command, args []string) error {
			if c.group != "" || len(args) == 0 || len(args) > 2 {
				return wantArgs(1, 1, "one LOG")(cmd, args)
			}
			name := "GROUP"
			if len(args) == 2 { // written like group show LOG GROUP
				name = args[1]
			}
			return &usageError{err: errors.New("consume: -g GROUP is required"), hint: fmt.Sprintf("run 'jlq consume -g %s %s'; a new name creates a new group", human.ShellQuote(name), human.ShellPath(args[0]))}
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			c.path, c.loc = args[0], store.Resolve(nil, args[0])
			if err := c.configure(cmd); err != nil {
				return err
			}
			if err := c.refuseOutput(c.path); err != nil {
				return err
			}
			return c.run(cmd)
		},
	}
	f := cmd.Flags()
	f.StringVarP(&c.group, "group", "g", "", "consumer `GROUP`: a-z, 0-9, and . _ - after the first character")
	c.format.add(cmd)
	c.jq.add(cmd)
	c.offsets.add(cmd, "start `OFFSET` of a new group: start, end, N, -N or @TIME (default start); A:B, :B and @T1:T2 also give an end")
	addTimeFlags(cmd)
	f.Var(&c.since, "since", "start time of a new group; same as -o @TIME (see 'jlq help time')")
	f.Var(&c.until, "until", "stop at the first unconsumed record at or after TIME; same as -o @:TIME")
	f.BoolVar(&c.opts.Ordered, "ordered", false, "never pass a failing record: wait for its retries, and exit with code 4 after the last; the group remembers it, and =false overrides that for one run")
	f.VarP(&c.limit, "number", "n", "consume at most N records (default all)")
	f.BoolVarP(&c.follow, "follow", "f", false, "wait for new records at the end of the log")
	f.Var(&c.timeout, "timeout", "exit with code 6 if no record arrives for this long")
	f.Var(&c.idleTimeout, "idle-timeout", "exit with code 0 if no record arrives for this long")
	f.BoolVarP(&c.exitAtEnd, "exit-at-end", "e", false, "stop at the end of the log, even with -f")
	f.BoolVar(&c.opts.NoWait, "no-wait", false, "exit with code 6 if other consumers hold all partitions")
	f.BoolVar(&c.opts.NoCommit, "no-commit", false, "neither commit nor claim partitions, so the next run gets the same records; works on read-only logs")
	f.VarPF((*ageFlag)(&c.opts.CommitEvery), "commit-every", "", "interval between commits (default 1s); consume also commits on exit").DefValue = ""
	f.Var(&c.onMismatch, "on-mismatch", "stop before records that do not match their checksum, or warn and deliver them")
	c.read.add(cmd)
	c.where.add(cmd)
	f.StringArrayVar(&c.opts.Tags, "tag", nil, "consume only records whose --tag-field is `VALUE`; repeat for several values")
	(*fieldFlag)(&c.opts.TagField).add(cmd, "tag-field", "`FIELD` that --tag matches")
	f.StringVar(&c.exec, "exec", "", "run `CMD` for each record instead of printing it; exit code 0 acknowledges the record")
	f.IntVar(&c.parallel, "parallel", 1, "with --exec, run up to `N` commands at once: in any order, or with --ordered one for each partition")
	f.IntVar(&c.opts.MaxAttempts, "max-attempts", 5, "dead-letter a record, or with --ordered stop, after `N` attempts; -1 means no limit")
	f.VarPF((*ageFlag)(&c.opts.RetryFor), "retry-for", "", "with --exec, retry a failing record for this long; --max-attempts then limits only crashes").DefValue = ""
	f.VarPF((*ageFlag)(&c.opts.RetryDelay), "retry-delay", "", "with --exec, delay before the first retry; doubles with each attempt (default 200ms)").DefValue = ""
	return cmd
}

// checkFlags rejects invalid values and combinations.
func (c *consumeCommand) checkFlags(cmd *cobra.Command) error {
	switch changed := cmd.Flags().Changed; {
	case c.timeout > 0 && c.idleTimeout > 0:
		return errors.New("--timeout (exit code 6) cannot be combined with --idle-timeout (exit code 0)")
	case slices.Contains(c.opts.Tags, ""):
		return errors.New("--tag is empty; give a value, or remove --tag to consume all records")
	case c.exec == "" && changed("parallel"):
		return errors.New("--parallel requires --exec")
	case c.exec == "" && changed("retry-delay"):
		return errors.New("--retry-delay requires --exec")
	case c.exec == "" && changed("retry-for"):
		return errors.New("--retry-for requires --exec")
	case c.exec == "":
		return nil
	case c.opts.NoCommit:
		return errors.New("--exec cannot be combined with --no-commit, because acknowledgements would be lost")
	case c.jq.text != "" || c.jq.raw:
		return errors.New("--jq cannot be combined with --exec, which receives the stored bytes")
	case changed("format"):
		return errors.New("-F cannot be combined with --exec, which receives the stored bytes")
	case c.parallel < 1:
		return fmt.Errorf("--parallel %d: must be at least 1", c.parallel)
	case c.opts.MaxAttempts == 0 || c.opts.MaxAttempts < -1:
		return fmt.Errorf("--max-attempts %d: must be at least 1, or -1 for no limit", c.opts.MaxAttempts)
	}
	return nil
}

// configure builds the printer and the group options from the flags.
func (c *consumeCommand) configure(cmd *cobra.Command) error {
	err := c.checkFlags(cmd)
	if err != nil {
		return badUsage(cmd, "%w", err)
	}
	c.command, err = c.groupRunner(cmd, c.exec, c.path, c.group)
	if err != nil {
		return err
	}
	c.runner, err = c.jqRunner(cmd, c.path, &c.jq, &c.format)
	if err == nil && c.exec == "" {
		c.printer, err = c.newPrinter(c.path, &c.format, recordfmt.Options{TimeField: timeFieldOf(cmd).TimeField, Zone: zoneOf(cmd).location(), Human: true})
	}
	if err != nil {
		return err
	}
	if c.printer != nil && c.printer.Layout.Positions() && !c.loc.Can(store.Positions) {
		return notice.WithPath(c.path, store.ErrNoPositions)
	}
	if err := refuseForeign(c.path); err != nil {
		return err
	}

	if err := c.configureRange(cmd); err != nil {
		return err
	}
	if c.where.Given() {
		f, err := c.where.compile(cmd)
		if err != nil {
			return err
		}
		// A group is not read by a query, so its member watches the filter.
		c.filter = private.Of(f).Compiled().From(jsonl.Origin{Name: c.sourceName()})
	}
	if c.exec != "" {
		c.opts.Parallel = c.parallel > 1 && !c.opts.Ordered
	}
	if cmd.Flags().Changed("ordered") && !c.opts.Ordered {
		private.Of(&c.opts).Unorder()
	}
	if c.onMismatch.value == "warn" {
		c.opts.OnMismatch = reader.MismatchWarn
	}
	c.follow = c.follow && !c.exitAtEnd
	c.opts.MaxRecordBytes = int(c.read.max)
	c.opts.BeforeCommit = c.out.Flush // a record must reach stdout before it is committed
	private.Of(&c.opts).CountDead()
	return nil
}

// sourceName returns the value of source(), as a query of the same log has it.
func (c *consumeCommand) sourceName() string {
	place, _ := groupfiles.Locate(c.loc) // joining the group reports the error
	return cmp.Or(place.Topic, filepath.Base(c.path))
}
