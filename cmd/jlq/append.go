package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

const appendLong = `append reads JSON lines from files or stdin, validates them and stores each line as a
record. The last line does not need a newline. Blank lines are ignored, but an explicit
--on-bad fail rejects one that comes before a record.

FILEs are stored in the order given, except that the files of a rotated log, as a shell lists
them for app.log*, are stored oldest first if app.log exists. 'jlq cat' reads them in that
order too. For another order, pipe them in from 'jlq cat --order partition'.

Input can be compressed, in UTF-16, or in any framing of 'jlq help input'. With --compact,
--wrap-text, --validate frame or an --on-bad other than fail, the framing is not detected:
pass --input. An array on one line is one record unless you pass --input array. Where records
are not lines, messages count records from 1, and an --on-bad FILE gets the converted record.
--input docker, journald, otlp and logfmt store the records without their envelopes. A record
that has no time gets the envelope's as an added member.

If LOG does not exist, append creates it. A name that ends in .jsonl, .ndjson or
.records becomes a plain file. Any other name becomes a partition directory.
If LOG is a file of another format, such as gzip, UTF-16, indented JSON or CSV, append
leaves it unchanged and exits with code 2.

Records are stored as soon as the input pauses. By default an invalid line stops the
command after the preceding lines are stored; see --on-bad. append reports the number
of stored records even if it fails. Exit code 0 means that all of them are durable.

--wrap-text stores a line that is not JSON as {"time":…,"msg":…}, with the time at which it
was read. Use it for a program's output, so that a warning or stack trace does not end the
pipe. msg omits a final carriage return, and has \xNN for each byte that is not UTF-8. A line
that does not fit in --max-record is stored as text in several records, all but the last
with "partial":true. If --on-bad is set, it receives the lines longer than that limit instead.

After a signal, append reads a pipe until it closes, for at most --drain, so the last records
of a program that received the same signal are stored. A second signal stops it at once. The
exit code is 128 plus the signal's number. If a pipe is then within a line, that line is stored
if it is a whole object or array, and otherwise goes to an --on-bad FILE. --wrap-text stores it
with "partial":true if the pipe has closed, or if its start is stored because it is oversized.

--ack prints one line for each input record, in input order: its offset, or - if it was
blank, skipped or not confirmed as stored. For JSON lines, output line N therefore belongs
to input line N, counted across all FILEs in the order in which they are stored, without the
blank lines at the end of each. After a failure the output ends early, and the remaining records
are not acknowledged. A line that --wrap-text splits gets the offset of its last record.

--sync selects which failures a record survives once --ack has acknowledged it:
  always    A process crash or a power loss. This is the default.
  interval  A process crash. A power loss can lose the records of the last second
            plus the duration of one fsync.
  os        A process crash. A power loss can lose all records of this run, up to
            the last 64 to 256 MiB.

--idempotency-key makes the command safe to repeat. Run it with the same key, flags and input
until it succeeds, and each record is stored once, in order. A repeat skips the stored records,
and --ack prints their original offsets, or ? if the log has forgotten them. Longer input
continues after them. Other or shorter input fails with exit code 1. --expect-offset applies
only if the key has stored nothing.

--atomic stores all input or none of it, up to 32 MiB in one partition, or 1,000 records on a
cluster. It stores at the end of the input, so an error or a signal before then stores nothing.
If a key was first stored with --atomic, longer input fails too.

Either flag syncs every batch, and refuses a plain file as LOG. If a pipe ends within a record,
append drops that record and fails, so the last line needs a newline unless it is an object or
array. A pipe whose writer fails between records looks complete, so prefer a FILE.

Recovery never truncates a plain file, so a partial line from a crash stays in it. Run
'jlq repair --execute FILE' first to quarantine that line.

If LOG is a topic (see 'jlq help topic'), records are distributed round-robin. With
--key, records with the same value of a field, such as user.id, go to the same partition
in order. Records without the field are distributed round-robin and counted in the
report. --ack prints record IDs such as orders-0@42.

A partition keeps appending to one segment unless a retention limit, --segment-bytes,
--segment-records or --segment-age is set. If a new segment cannot be created, append prints
a warning and continues in the old one. --compress compresses the sealed segments.

append applies the settings that 'jlq config' stored. A flag replaces that one setting for
this run and stores nothing. A limit of 0, --compress=false or --search-index=false turns
the setting off.

--keep-bytes, --keep-records, --keep-segments and --max-age drop the oldest segments
while append runs; see 'jlq help trim'. The strictest limit applies. append derives the
segment limits that they need, unless you set those. Records that a consumer group
has not consumed are kept, up to --max-held-bytes and --max-held-age. append reports
what it dropped and which groups prevented a drop. It refuses a limit whose unit is in doubt:
write 6min for 6m, and 500B for 500.

An audit log requires --signing-key and --sync always; see 'jlq help audit'. With a key,
a new log becomes an audit log, and an existing ordinary log is refused. If --max-age and
--keep-records are the only limits of a new audit log, append signs them as its policy; see
'jlq help config'. Anyone can edit a stored limit, so append refuses to create an audit log that
would use one. Give that limit as a flag too.

By default append locks the log until it exits. It fails with exit code 6 if another
writer holds the lock. With --shared it locks the log for each batch and waits up to one
minute for the lock, so batches from several processes can be interleaved. Input that
arrives during the wait forms one batch. --expect-offset applies to the first batch.
Give all shared writers the same --sync and --validate, because each switch between
settings costs as much as opening the log.`

const (
	validateUsage  = "strict requires one RFC 8259 JSON value in UTF-8; frame accepts any non-empty line without NUL bytes"
	maxRecordUsage = "maximum size of a record in bytes"
	modeUsage      = "`OCTAL` permissions of new files (default: those of the log, or 0600 for a new log); directories also get search permission"
	networkUsage   = "allow writing to a network file system, where locks and fsync may be unreliable"
)

type appendCommand struct {
	*app
	ingest.Appender
	sync, validate, input choice
	onBad, expect, mode   string
	ack                   bool
	key                   fieldFlag
	max                   sizeFlag
	settings              settingFlags
	signingKey            signingKeyFlag

	opts     partition.Options
	loc      store.Location
	isTopic  bool
	logs     []*partition.Partition // every partition that can receive records
	poisoned poisonWarnings
}

func (a *app) appendCmd() *cobra.Command {
	c := &appendCommand{app: a, sync: newChoice("always", "interval", "os"), validate: newChoice("strict", "frame"), max: 16 << 20}
	c.input = newChoice(frame.Kinds...)
	cmd := &cobra.Command{
		Use:   "append LOG [FILE…|-]",
		Short: "append JSON lines to a log",
		Long:  appendLong,
		Example: `  echo '{"total":12}' | jlq append orders
  app | jlq append --ack orders
  app 2>&1 | jlq append --wrap-text orders
  jlq append --on-bad bad.lines orders old.jsonl.gz more.jsonl
  jlq append --compact app.jsonl pretty.json
  app | jlq append --max-age 30d orders
  app | jlq append --key customer topic
  jlq append --idempotency-key 2026-03-01 orders more.jsonl
  jlq append --atomic orders more.jsonl`,
		Args: wantArgs(1, -1, "a LOG"),
		RunE: c.run,
	}
	f := cmd.Flags()
	f.Var(&c.sync, "sync", "durability of acknowledged records (see 'jlq help append')")
	f.Var(&c.validate, "validate", validateUsage)
	f.Var(&c.input, "input", "how the input delimits records (see 'jlq help input')")
	f.BoolVar(&c.Compact, "compact", false, "read JSON values that may span lines, and store each on one line without whitespace")
	f.BoolVar(&c.WrapText, "wrap-text", false, `store a line that is not JSON as {"time":…,"msg":…}`)
	f.StringVar(&c.onBad, "on-bad", "fail", "action for an invalid line: `fail|skip|FILE`; FILE receives the line unchanged")
	f.Var(&c.max, "max-record", maxRecordUsage)
	f.StringVar(&c.expect, "expect-offset", "", "store nothing and exit with code 1 unless the first record gets offset `N`")
	f.BoolVar(&c.Atomic, "atomic", false, "store all of the input or none of it")
	f.StringVar(&c.IdempotencyKey, "idempotency-key", "", "name the input `KEY`, so that a repeat stores only the records that are missing")
	f.BoolVar(&c.opts.Shared, "shared", false, "lock the log per batch, so that other --shared writers can append")
	c.key.add(cmd, "key", "select the partition of a topic by the value of `FIELD`")
	f.BoolVar(&c.ack, "ack", false, "print the offset of each record once it is as durable as --sync requires, or - if it is not stored")
	c.settings.add(cmd, partition.AllSettings)
	f.StringVar(&c.mode, "mode", "", modeUsage)
	c.signingKey.add(cmd)
	f.BoolVar(&c.opts.AllowNetwork, "allow-network", false, networkUsage)
	return cmd
}

func (c *appendCommand) run(cmd *cobra.Command, args []string) error {
	path, files, started := args[0], without(c.expandWildcards(args[1:]), isDesktopFile), time.Now()
	c.loc = store.Resolve(nil, path)
	if len(files) == 0 {
		files = []string{"-"}
	}
	if c.ack { // The printed offsets are valid JSON, and would be stored as records.
		files = c.withoutOutput(files)
		if err := c.refuseOutput(files[0]); err != nil {
			return err
		}
	}
	if err := cmp.Or(c.settings.configure("append", c.loc, &c.opts), c.configure(), checkAppendArgs(path, files)); err != nil {
		return err
	}
	if err := c.refuseRejectsAsInput(files); err != nil {
		return err
	}
	// A log that is among its own inputs is refused in its turn, and must not receive its rotated files before that.
	if !slices.ContainsFunc(files, func(name string) bool { return filepath.Clean(name) == filepath.Clean(path) }) {
		c.orderRotated(files, args[1:], true) // The order is stored for good, so it must be no guess.
	}
	c.RejectBlank = c.onBad == "fail" && cmd.Flags().Changed("on-bad")
	pipes := make([]*pipeInput, len(files))
	for i, name := range files {
		pipes[i] = c.openPipe(name)
		if pipes[i] != nil {
			pipes[i].failAtEnd = true
			defer pipes[i].Close() // read-only
		}
	}
	// The log is opened first, so that no input is consumed if it cannot be stored.
	err := c.openDestination()
	if errors.Is(err, partition.ErrLocked) && !c.opts.Shared {
		return &usageError{err: err, hint: "to append from several processes, pass --shared to all of them"}
	}
	if err != nil {
		return damaged(c.loc, err)
	}
	if c.opts.SigningKey != nil {
		c.settings.warnOfUnsigned(c.app, c.loc)
	}
	rejects, err := c.openOutputs()
	for i := 0; i < len(files) && err == nil; i++ {
		err = c.appendFile(cmd.Context(), files[i], pipes[i])
	}
	if err == nil && (c.Atomic || c.IdempotencyKey != "") {
		// A signal may be what ended the input. The wait for it at most doubles the time of a short run.
		err = c.shutdown.await(min(signalGrace, time.Since(started)))
	}
	if err == nil {
		err = c.Finish()
	}
	for _, closeErr := range []error{c.To.Close(), closeRejects(rejects)} {
		// A failure to make data durable outranks the error that ended the input.
		if closeErr != nil && !errors.Is(err, partition.ErrPoisoned) {
			c.reportFailure(err)
			err = closeErr
		}
	}
	c.reportFailure(err)
	c.reportResult(path, c.namingVariables(cmd, deletingFlags()...))
	if errors.Is(err, frame.ErrMalformed) {
		return silent(exitUsage) // for append, code 4 means a record that --on-bad can skip
	}
	if err != nil {
		return silent(exitCode(err))
	}
	return nil
}

// configure applies the flags to the Appender.
func (c *appendCommand) configure() (err error) {
	o := &c.opts
	c.poisoned.Handler = c.logger().Handler()
	o.Logger, o.MaxRecordBytes = slog.New(&c.poisoned), int(c.max)
	if c.input.value != "auto" {
		c.Input = frame.Kind(c.input.value)
	}
	if c.WrapText && c.Compact {
		hint := textIf(c.Input != frame.Values, "use --input values to read both text and JSON that spans lines")
		return &usageError{errors.New("append: --wrap-text cannot be combined with --compact"), hint}
	}
	c.Key = string(c.key)
	if c.ack {
		c.Ack = c.printAcks
	}
	if c.onBad != "fail" {
		c.Skip = func(e *ingest.InvalidError) {
			if c.Result.Skipped < invalidLinesShown {
				c.report("%s", invalidLineText(e))
			}
			if c.Result.Skipped == 0 {
				c.hint(c.inputHint(e))
			}
		}
	}
	if c.expect != "" {
		offset, err := strconv.ParseUint(c.expect, 10, 64)
		if err != nil {
			return usagef("append: invalid --expect-offset %q; expected a non-negative integer", c.expect)
		}
		c.Expect = &offset
	}
	o.Sync, err = partition.ParseSync(c.sync.value)
	if err != nil {
		return err
	}
	o.Validate, err = partition.ParseValidate(c.validate.value)
	if err != nil {
		return err
	}
	o.SigningKey, err = c.signingKey.load(c.app)
	if err != nil {
		return err
	}
	if o.SigningKey != nil && o.Sync != partition.SyncAlways {
		return &usageError{fmt.Errorf("append: --sync %s cannot be combined with a signing key, because only durable records are signed", o.Sync), "use --sync always"}
	}
	o.Mode, err = parseMode("append", c.mode)
	return err
}

// checkAppendArgs rejects unusable arguments before anything is stored.
func checkAppendArgs(path string, files []string) error {
	if path == "-" {
		return &usageError{err: errors.New("append: the first argument must be the log, not stdin (-)"), hint: "run 'jlq append LOG -'"}
	}
	for i, name := range files {
		if name == "-" {
			if slices.Contains(files[:i], "-") {
				return usagef("append: stdin (-) can be read only once")
			}
			continue
		}
		info, err := os.Stat(name)
		if err == nil && !info.IsDir() {
			continue
		}
		usage := &usageError{err: fmt.Errorf("%s: is a directory; specify the files to append", name)}
		if err != nil {
			usage.err = fmt.Errorf("%s: %w", name, errors.Unwrap(err))
		}
		// The user may have put the destination last, as with cp.
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && len(files) == 1 {
			usage.hint = fmt.Sprintf("the log comes before the input files; run 'jlq append %s %s'", human.ShellPath(name), human.ShellPath(path))
		}
		return usage
	}
	return checkNewName(path)
}

func (c *appendCommand) openDestination() (err error) {
	path := c.loc.Given()
	bar := c.ui.Progress("index " + path)
	defer bar.Finish()
	c.isTopic, err = topicfile.Exists(c.loc)
	if err != nil {
		return err
	} else if !c.isTopic {
		c.opts.Progress = bar.Set
	}
	c.To = ingest.NewDestination(c.loc, ingest.Options{Log: c.opts, Topic: c.isTopic})
	switch c.To.CheckRouting(c.Routing) {
	case ingest.ErrNeedsPartition:
		return &usageError{err: fmt.Errorf("append --expect-offset: %s is a topic", path), hint: "specify one of its partitions, such as " + topic.PartitionPath(path, 0)}
	case ingest.ErrNeedsTopic:
		return &usageError{err: fmt.Errorf("append: --key requires a topic, and %s is not one", path), hint: "run '" + createTopicCommand(path) + "' to create a topic; the key of an audit log belongs in --signing-key"}
	}
	if err := c.To.CheckLog(c.Routing); err != nil {
		return err
	}
	c.logs, err = c.To.Partitions()
	if err != nil && c.isTopic {
		return topicError(c.loc, errors.Join(err, c.To.Close()))
	} else if err != nil || c.isTopic {
		return err
	}
	if p := c.logs[0]; p.Recovery().Created && c.loc.Can(store.Segments) && !private.Of(p.Log()).Local().Plain && filepath.Ext(p.Path()) != "" {
		c.report("%s: created as a partition directory; for a plain file, use a name that ends in .jsonl, .ndjson or .records", p.Path())
	}
	return nil
}

// openOutputs checks stdout and opens the --on-bad file, if any. The caller closes
// that file even after an error.
func (c *appendCommand) openOutputs() (rejects *os.File, err error) {
	if f, ok := c.out.Raw.(*os.File); ok {
		err = ingest.CheckOutside(c.logs, "stdout", f)
	}
	if err != nil || c.onBad == "fail" || c.onBad == "skip" {
		return nil, err
	}
	if err := integrity.Format(c.onBad, foreign.AppendText); errors.Is(err, foreign.ErrFormat) {
		return nil, &usageError{err: err, hint: "pass a text file or a new file to --on-bad"}
	}
	if rejects, err = os.OpenFile(c.onBad, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600); err != nil {
		return nil, err
	}
	c.Rejects = rejects
	return rejects, ingest.CheckOutside(c.logs, c.onBad, rejects)
}

// closeRejects makes the invalid lines as durable as the stored ones.
func closeRejects(f *os.File) error {
	if f == nil {
		return nil
	}
	info, err := f.Stat()
	if err == nil && info.Mode().IsRegular() {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// appendFile stores the file name, which is read through pipe unless that is nil.
func (c *appendCommand) appendFile(ctx context.Context, name string, pipe *pipeInput) error {
	r := c.stdin
	if pipe != nil {
		name, r = pipe.name, pipe
	} else if name == "-" {
		name = "stdin"
	} else {
		f, err := store.OpenFile(name)
		if err != nil {
			return err
		}
		defer f.Close()
		r = f
	}
	if f, ok := r.(*os.File); ok {
		if ui.IsTerminal(f) {
			c.report("reading records from the terminal; end with Ctrl-D")
		}
		if err := ingest.CheckOutside(c.logs, name, f); err != nil {
			return err
		}
	}
	bar := c.ui.Progress("append " + name)
	defer bar.Finish()
	return c.Append(ctx, name, r, bar.Set)
}
