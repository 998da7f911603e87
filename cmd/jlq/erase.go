package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"example.com/jlq/erase"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
)

const eraseLong = `erase removes records, or a text such as a password, from a local partition or topic. By
default it is a dry run that shows the offsets. --execute changes the log, which cannot be
undone. Offsets and byte positions stay, so groups, cursors and running readers continue.

With OFFSETs or --where, each record becomes a blank line of the same length. An OFFSET is
as in 'jlq get': N, -N, @TIME or a range, and in a topic a record ID such as orders-0@42.
While the log grows, -N names another record on each run. @TIME must be the time of exactly
one record, to the second or better. Consumers and queries that parse records omit erased
ones, and get reports them.

erase changes nothing if a record is selected only because a field is missing, null or of
another type, or because of a doubtful time or level. It then exits with code 2, also in a dry
run, and says how the filter can avoid the guess. To select records without a field,
say so, as in '!exists(.ts) || .ts < @-30d'. --where takes only a full expression. For pairs
such as customer=c-17, erase prints their full form and exits with code 3.
erase also refuses a record that is selected only by reading a string as a number, such as "7"
for .id == 7. To select it, write number(.id) == 7, or .id in [7, "7"] to leave out "007".
On a machine outside UTC, erase needs --zone if a TIME, or a record's time that it compares, has
no zone.

With --text or --text-file, each occurrence in a JSON string or key becomes as many * as it
had bytes, however it is escaped, and the record stays valid. Case matters. An accented letter
matches both as one character and with combining marks, as in a Mac's file names. In a line that
is not JSON, every occurrence is masked. One outside a string, such as a number, cannot be,
so erase lists those records for you to erase whole. Prefer --text-file, because other users
and the shell's history can see arguments. One final newline of the file is ignored.

The log remembers the offsets, the time and --reason, but never the text or the filter. Only
--json reads an environment variable. After Ctrl-C or a crash, run the command again to finish.

erase also changes dead letters and quarantine files, and discards the search index of each
changed segment. It removes that segment's BASE.zst.bad, and leftover .tmp files. It names
what it finds but cannot reach, such as an editor's backup or a mirror. If such a file in the
log's directory has the text or a selected record, erase does the rest and exits with code 4.
It does the same if it cannot check a file that is named after a segment. An existing mirror
keeps the records until you run 'jlq mirror --erasures'. Freed disk blocks, snapshots and what
consumers have read are out of reach. Hashes of a record remain in an audit log, in saved
positions and with idempotency keys, and can confirm a guess of the record.

Writers can keep running. To reach the active segment, erase seals it. Only a writer with
--shared allows that. Beside any other, erase changes the sealed segments and lists the rest.

An audit log needs --signing-key, and allows only whole records. Its checkpoints and the proofs
of other records stay valid. A log on a cluster, in a bucket or in a plain file is refused.

An empty variable can select every record. erase therefore changes nothing, and exits with
code 4, for the range :, a search for an empty text, or a suspicious cutoff. It does the same if
a warning says that it may have selected the wrong records, as for !exists(.a) if no record has
that field. To erase anyway, pass --fail-on-warning=false. If erase may only have missed
something, or cannot test or mask a record, it does the rest and exits with code 4. An explicit
--fail-on-warning also turns exit code 1 into 4 after a warning.

--json prints one object with the keys log, executed, partitions and, if not empty, unreached.

The exit code is 0 also if the OFFSETs were erased before, or if only earlier work was left. It
is 1 if nothing matches, as when --where or --text is repeated, or if an OFFSET does not exist.
It is 4 for damage, after a warning, or if selected data may remain in the log's directory.
It is 6 if a writer holds the lock.`

// eraseCommand holds the flags of 'jlq erase'.
type eraseCommand struct {
	*app
	opts         erase.Options
	where        whereFlag
	texts, files []string // a repeated flag is refused, because a text that is ignored would stay in the log
	key          signingKeyFlag
	json         bool
	cautious     bool // --fail-on-warning
}

func (a *app) eraseCmd() *cobra.Command {
	c := &eraseCommand{app: a}
	cmd := &cobra.Command{
		Use:        "erase LOG [OFFSET…]",
		SuggestFor: []string{"redact", "mask", "scrub", "forget"},
		Short:      "erase records or a text (dry run unless --execute is given)",
		Long:       eraseLong,
		Example: `  jlq erase orders 184467
  jlq erase --execute --reason 'ticket 4711' orders orders-0@42
  jlq erase --where '.customer == "c-17"' --execute orders
  jlq erase --text hunter2 orders
  echo hunter2 >secret; jlq erase --text-file secret --execute orders`,
		Args: wantArgs(1, -1, "a LOG"),
		RunE: func(cmd *cobra.Command, args []string) error { return c.run(cmd, args[0], args[1:]) },
	}
	f := cmd.Flags()
	f.StringArrayVar(&c.where.Exprs, "where", nil, "erase the records that match `EXPR` (see 'jlq help filter'); if repeated, all must match")
	f.StringArrayVar(&c.texts, "text", nil, "replace `STRING` by asterisks")
	f.StringArrayVar(&c.files, "text-file", nil, "replace the text in `FILE` by asterisks; - is stdin")
	f.StringVar(&c.opts.Reason, "reason", "", "store `TEXT` as the reason for the erasure")
	c.key.add(cmd)
	cmd.Flag("signing-key").Usage = "sign the erasure in an audit log with the secret key in `FILE`"
	addTimeFlags(cmd)
	f.BoolVar(&c.opts.Execute, "execute", false, "change the log instead of showing a dry run")
	addStopIfWarned(cmd, &c.cautious)
	f.BoolVar(&c.json, "json", false, "print one JSON object")
	f.BoolVar(&c.opts.AllowNetwork, "allow-network", false, networkUsage)
	return cmd
}

func (c *eraseCommand) run(cmd *cobra.Command, path string, args []string) error {
	loc := store.Resolve(nil, path)
	what, err := c.selection(cmd, loc, args)
	if err != nil {
		return err
	}
	if c.cautious { // Only the arguments as they were typed show some slips, such as 6m for months.
		if err := c.stopIfWarned(); err != nil {
			return err
		}
	}
	c.opts.SigningKey, err = c.key.load(c.app)
	if err != nil {
		return err
	}
	bar := c.ui.Progress("erase " + path)
	c.opts.Times, c.opts.Logger, c.opts.Progress = timeSearchOf(cmd), c.logger(), bar.Set
	c.opts.IgnoreWarnings = !c.cautious
	report, err := erase.Run(cmd.Context(), path, what, &c.opts)
	bar.Finish()
	if errors.Is(err, erase.ErrWarned) {
		c.opts.Execute = false // The report is that of a dry run.
	}
	if err != nil && report.Partitions == nil {
		return c.explain(loc, err)
	}
	if err := c.print(path, report); err != nil {
		return err
	}
	switch {
	case err != nil:
		return c.explain(loc, err)
	case !report.Found() && c.cautious && cmd.Flags().Changed(failOnWarning) && c.ui.Notices.Affected():
		return errWarned // As in a read with this flag, a doubtful result of nothing is a failure too.
	case !report.Found() && strings.TrimSpace(what.Text) != what.Text:
		return missing("%s: nothing to erase: no record matches; the text begins or ends with white space, which must match too", path)
	case !report.Found():
		return missing("%s: nothing to erase: no record matches", path)
	case !c.opts.Execute:
		c.report("%s: this was a dry run; add --execute to apply", path)
	}
	return nil
}

// selection converts the flags and the OFFSET arguments.
func (c *eraseCommand) selection(cmd *cobra.Command, loc store.Location, args []string) (what erase.Selection, err error) {
	switch forms := min(len(args), 1) + min(len(c.where.Exprs), 1) + len(c.texts) + len(c.files); {
	case forms == 0:
		return what, badUsage(cmd, "select what to erase with an OFFSET, --where, --text or --text-file")
	case forms > 1:
		return what, badUsage(cmd, "give either OFFSETs, --where, one --text or one --text-file")
	case len(c.where.Exprs) > 0:
		for _, expr := range c.where.Exprs {
			if strings.TrimSpace(expr) == "" {
				return what, badUsage(cmd, "--where is empty")
			}
		}
		what.Where, err = c.where.compileFull(cmd)
		if err != nil {
			return what, err
		}
		compiled := private.Of(what.Where).Compiled()
		if compiled.HasTime() && strings.LastIndex(timeSearchOf(cmd).Field, "@") > 0 {
			return what, badUsage(cmd, "--where would ignore the zone in --time-field for its other fields; give it with --zone, or select a range such as @:2026-01-31")
		}
		for text, t := range compiled.Cutoffs() {
			c.warnOfCutoff(text, t)
		}
		if compiled.SearchesEmpty() {
			c.report("--where searches for an empty text, which is in every string")
		}
		return what, nil
	case len(c.texts) > 0:
		what.Text = c.texts[0]
	case len(c.files) > 0:
		what.Text, err = c.readText(cmd.Context(), c.files[0])
		if err != nil {
			return what, fmt.Errorf("--text-file: %w", err)
		}
	}
	if len(args) == 0 && what.Text == "" {
		return what, badUsage(cmd, "the text is empty")
	}
	for _, text := range args {
		r, err := query.ParseRange(text, zoneOf(cmd).now())
		if err != nil {
			return what, &usageError{err: err}
		}
		if _, whole, err := within(loc, r.Partition); err != nil {
			return what, err
		} else if whole {
			return what, ambiguousOffset(loc, text)
		}
		if r.To.Kind == query.AtTime {
			c.warnOfCutoff(text, r.To.Time)
		} else if text == ":" || strings.HasSuffix(text, "@:") {
			c.report("both ends of the range are empty, so it selects every record; if you mean that, write start:end")
		}
		what.Ranges = append(what.Ranges, r)
	}
	return what, nil
}

// readText returns the text in a file or on stdin. It reads on another goroutine, because a signal does not interrupt
// the read of a terminal or a pipe.
func (c *eraseCommand) readText(ctx context.Context, name string) (string, error) {
	const limit = 1 << 20
	var data []byte
	read := func() (err error) {
		from := c.stdin
		if name != stdinArg {
			file, err := os.Open(name)
			if err != nil {
				return err
			}
			defer file.Close() // it is only read
			from = file
		}
		data, err = charset.ReadAll(from, limit+1)
		return err
	}
	done := make(chan error, 1)
	go func() { done <- read() }()
	select {
	case <-ctx.Done():
		return "", context.Cause(ctx)
	case err := <-done:
		if err != nil {
			return "", err
		}
	}
	if len(data) > limit {
		return "", fmt.Errorf("the text is longer than %d bytes", limit)
	}
	// An editor may end the line with CRLF. No record would match with that.
	text, ended := strings.CutSuffix(string(data), "\n")
	if ended {
		text = strings.TrimSuffix(text, "\r")
	}
	return text, nil
}

// eraseElsewhere is the alternative for a log that is not local.
const eraseElsewhere = "copy it with 'jlq mirror URL DIR', erase in DIR, mirror DIR to a new URL, and delete the old log; or erase in the local log that it is a copy of"

// explain adds an exit code and a hint to an error of [erase.Run].
func (c *eraseCommand) explain(loc store.Location, err error) error {
	path := loc.Given()
	log := human.ShellPath(path)
	switch {
	case errors.Is(err, erase.ErrWarned):
		return &codeError{exitInvalid, &usageError{err, "to erase what is selected anyway, add --fail-on-warning=false"}}
	case errors.Is(err, partition.ErrLocked) && c.key != "": // signing needs the lock, whatever the segment
		return &usageError{err, "stop the writer, or restart it with 'jlq append --shared'; then repeat the command"}
	case errors.Is(err, partition.ErrLocked):
		return &usageError{err, "stop the writer, restart it with 'jlq append --shared', or wait until it starts a new segment; then repeat the command"}
	case errors.Is(err, partition.ErrNoSegments):
		return &usageError{
			fmt.Errorf("%s is a plain file, and erase works only on a partition or topic", path),
			"copy it with 'jlq append NEW " + log + "', erase in NEW, and delete the file",
		}
	case errors.Is(err, jsonl.ErrNoZone):
		return &usageError{err, zoneHint}
	case hasType[*filter.GuessError](err):
		guess, _ := errors.AsType[*filter.GuessError](err)
		test := guess.ExplicitTest()
		return &usageError{err, "to erase such records too, give their offsets" + textIf(test != "", ", or test for them with "+test)}
	case errors.Is(err, partition.ErrNoKey):
		return &usageError{err, "pass the secret key with --signing-key FILE"}
	case errors.Is(err, partition.ErrNotAudit):
		return &usageError{err, "omit --signing-key"}
	case errors.Is(err, query.ErrTooFew):
		return &codeError{exitMissing, err}
	case hasType[*partition.SegmentAwayError](err), auditHint(loc, err) != "":
		return damaged(loc, err)
	case errors.Is(err, partition.ErrChecksum): // A plain repair keeps the checksum of a changed record.
		return &usageError{err, ui.EditHint(loc) + "; then repeat the command"}
	case ui.Corrupt(err) && lostTopic(err) == "":
		return &usageError{err, ui.RepairHint(path) + "; then repeat the command"}
	case errors.Is(err, erase.ErrIncomplete):
		return &codeError{exitInvalid, err}
	}
	if e, ok := errors.AsType[*partition.RangeError](err); ok && e.Gone() > 0 {
		return &usageError{err, fmt.Sprintf("the range %d:%d reaches the record's dead letters; --where and --text also reach quarantine files", e.Offset, e.Offset+1)}
	}
	return noLog(loc, err)
}
