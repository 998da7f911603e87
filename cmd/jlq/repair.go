package main

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

const repairLong = `repair prints a plan for a damaged log, and applies it with --execute. It takes the
writer's lock. The exit code is 4 if damage remains. For a topic it repairs each partition.
It also repairs the dead letters of consumer groups.

A writer recovers from a crash automatically when it opens the log. Use repair for other
damage, such as a failing disk, a manual edit or an incomplete copy.

Restoring from a copy:

If you have a copy of the log, start with --from COPY. It restores damaged, edited and missing
records and whole segments, and keeps the records that are newer than the copy. COPY is a
mirror or a copy of the files, in a directory, on a cluster or in a bucket. For a topic it is
the copy of the topic. Dead letters are restored too, unless all their files are gone.
A directory with only the .jsonl and .jsonl.zst files is enough. Such a directory has no ID,
so repair accepts it as a copy of this log if the two share at least 10 different records.

The new bytes must match the log's checksums, and in an audit log its signed hashes. Where
neither survives, COPY must have the log's ID and match its index and the neighboring records,
and the bytes are reported as unconfirmed. The next record that both logs have must be equal.
If there is none, repair says so: check that COPY never had appends of its own.
Records that replace the blank lines of an earlier repair must match the lengths and checksums
that it kept in BASE.index.recount. Without such a checksum, they are unconfirmed too.
Erased records stay erased. Whatever --from cannot restore stays as it is, and the exit code
is 4. If COPY only lacks records whose loss an earlier repair has accepted, that is a warning.
Even a dry run needs room in $TMPDIR for the restored bytes of one segment.

Accepting a loss:

Without --from, repair accepts the loss of damaged and missing records. It gives
up a missing segment if you first create its .jsonl file, empty. If a sealed segment has no
index and lacks its last records, as after a restore from a copy that ends within it, repair
requires --renumber. It then gives up all offsets up to the next segment, so first put back
any segment that you have moved. Later segments keep their offsets.

repair first copies all damaged bytes to BASE.torn-POSITION. It replaces each lost record
with a blank line, so later records keep their positions and offsets. It truncates damage
at the end of the log, and rebuilds a wrong or missing index. In a plain file, only NUL
bytes and an incomplete last line count as damage. For other lines that are not JSON, verify
prints the command that writes a clean copy. A file of another format, such as gzip, UTF-16,
concatenated JSON or CSV, is left unchanged, and the exit code is 2.

Keep the .torn files: without them, verify reports the blank lines as damage. A checksum block
of about 64 KiB that has lost a record gets a new checksum, so verify misses any other change in
it. --from still restores such a change by the old checksum, unless you used --accept-edits, or
repair has truncated that block at the end of the log.

Accepting an edit:

Valid records that differ from what was written may be an edit or a flipped bit. repair keeps
their checksum, so that --from can still restore them, repairs the rest, and exits with code 4.
If lines have changed their length or number, it leaves their whole segment unchanged.

--accept-edits computes new checksums for the current content, also in dead letters. --from
can then no longer undo the edit. Dead letters and copies keep the old content, so use
'jlq erase' to remove data. A plain file has no checksums, and does not need the flag.

A deleted line then becomes a blank line, and a line that was added to a sealed segment moves to
a .torn file. The old index and checksums show where they were. If that is ambiguous, if lines
were moved or were inserted into the last segment, or if the number of lost records is unknown,
repair names the offsets that may change and requires --renumber. It moves consumer groups so
that they skip no record. Among lines of equal length, an edit can go unnoticed: at the end
of a segment, a deletion looks like a truncation, of which repair warns, and an insertion
like an append.

repair erases records again that an older file has brought back. If such a line could be
another record, it stops. Use --from then, or keep the line with --renumber and erase again.

An editor saves a compressed segment without its seek table, which makes it unreadable. If the
whole file can be decoded, repair compresses it again, and treats any edit as in a plain
segment. Even a dry run then needs room for a compressed copy in $TMPDIR.

If an editor changed a live log, BASE.unsaved-N holds the original records from offset N
up to the save. To undo the edit, stop the writer and pass that file to --from. To keep the
edit instead, use --accept-edits, and append only the missing records from the file.

Interrupted writes and copies:

repair drops a partly written atomic batch, as a writer does. It forgets the idempotency keys
of lost, changed or renumbered records, and those in the damaged parts of the batch journal,
partition.json.batches. Repeating such an append stores its records again.

A copy of a live log mixes files from different moments. repair makes the index, checksums,
search index and partition.json agree with the records. It removes an incomplete .jsonl
file beside the complete .jsonl.zst file, and resets groups that are past the end of the log.

With --execute, repair removes temporary files that an interrupted command has left of a
segment, such as BASE.index.tmp. It keeps those of a segment that it cannot repair.

Audit logs:

repair rebuilds the stored hashes of an audit log if the records lead to the signed root.
It needs no key. If a signed record was changed or lost, it keeps the hashes and checksums
as evidence, and both repair and verify fail until --from restores the original.

The copy of a live audit log often ends before its checkpoint, exactly as a truncated log
does. If you know that the log is such a copy, --rewind returns it to the latest earlier
checkpoint that its records match. The records after that checkpoint become unsigned, and
the next writer adopts them, so --rewind fails if one differs from its stored hash or checksum.
A program that copies in name order, such as rsync or restic, leaves a suitable checkpoint in
the copy unless the log rolls meanwhile. To be certain, save the output of
'jlq audit checkpoint' before each copy, and pass it with --checkpoint.`

type repairCommand struct {
	*app
	readFlags
	how  partition.RepairOptions
	json bool

	checkpoints []string

	warnedOfCopies bool
}

func (a *app) repairCmd() *cobra.Command {
	c := &repairCommand{app: a}
	cmd := &cobra.Command{
		Use:   "repair LOG",
		Short: "repair a damaged log (dry run unless --execute is given)",
		Long:  repairLong,
		Example: `  jlq repair orders
  jlq repair --from orders-backup --execute orders
  jlq repair --execute orders && jlq verify orders
  jlq repair --accept-edits --execute orders
  jlq repair --execute --rewind --checkpoint saved.checkpoint ledger`,
		Args: wantArgs(1, 1, "one LOG"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := c.refuseSmall(c.app, cmd); err != nil {
				return err
			}
			loc := store.Resolve(nil, args[0])
			if cmd.Flags().Changed("from") {
				return c.restore(cmd, loc)
			}
			if len(c.checkpoints) > 0 && !c.how.Rewind {
				return &usageError{errors.New("--checkpoint needs --rewind"), "to compare a log with a checkpoint, use 'jlq verify'"}
			}
			saved, err := readCheckpoints(c.checkpoints)
			if err != nil {
				return err
			}
			c.how.Checkpoint = string(saved)
			if audited, err := isAuditLog(loc); err != nil {
				return err
			} else if audited {
				c.report("%s is an audit log: repair does not check who signed it, and cannot make changed or lost records verify", args[0])
				c.hint("run 'jlq verify " + human.ShellPath(args[0]) + " --public-key FILE.pub' to check them; keep a copy of damaged files as evidence")
			}
			return c.eachPartition(cmd.Context(), loc, false, c.run)
		},
	}
	c.readFlags.add(cmd)
	cmd.Flags().BoolVar(&c.how.Execute, "execute", false, "apply the repair instead of only printing it")
	cmd.Flags().StringVar(&c.how.From, "from", "", "restore damaged and missing records from `COPY`, and accept no loss")
	a.readVariablesIf(cmd.Flags().Lookup("from"), func([]string) bool { return false })
	cmd.Flags().BoolVar(&c.how.AcceptEdits, "accept-edits", false, "accept changed records, and give them new checksums")
	cmd.Flags().BoolVar(&c.how.Renumber, "renumber", false, "allow a repair that may change the offsets of records")
	cmd.Flags().BoolVar(&c.how.AddChecksums, "add-checksums", false, "compute checksums for the records of a partition that have none")
	cmd.Flags().BoolVar(&c.how.Rewind, "rewind", false, "return the copy of a live audit log to an earlier checkpoint if it ends before its own")
	cmd.Flags().StringArrayVar(&c.checkpoints, "checkpoint", nil, "let --rewind use the checkpoints in `FILE` (repeatable)")
	a.readVariablesIf(cmd.Flags().Lookup("checkpoint"), func([]string) bool { return c.how.Rewind })
	cmd.Flags().BoolVar(&c.json, "json", false, "print one JSON object per line")
	return cmd
}

// run repairs a partition or a plain file, and then the partition's dead letters.
func (c *repairCommand) run(ctx context.Context, loc store.Location) error {
	result := c.repair(ctx, loc.Given(), c.how, false)
	if result != nil && exitCode(result) != exitInvalid {
		return result
	}
	dirs, err := inspect.DeadLetterLogs(loc)
	how := partition.RepairOptions{Execute: c.how.Execute, AcceptEdits: c.how.AcceptEdits, Renumber: c.how.Renumber}
	for _, dir := range dirs {
		result = c.lastError(result, c.repair(ctx, dir, how, true))
	}
	return cmp.Or(result, err)
}

// repair repairs one log. Dead letters are mentioned only if they need a repair.
func (c *repairCommand) repair(ctx context.Context, path string, how partition.RepairOptions, deadLetters bool) error {
	bar := c.ui.Progress("repair " + path)
	opts := &partition.Options{MaxRecordBytes: int(c.max), Logger: c.logger(), Progress: bar.Set}
	report, details, err := private.Of(opts).Repair(ctx, path, how)
	bar.Finish()
	// Skip dead letters that a running consumer has locked, that are empty, or that are intact.
	if deadLetters && (errors.Is(err, partition.ErrLocked) || errors.Is(err, partition.ErrNotLog) || err == nil && len(report.Actions)+len(report.Left) == 0) {
		return nil
	}
	if err != nil && report.Begun {
		c.report("%s: the repair was interrupted, which loses no records; run it again to finish", path)
	}
	if isDecodable(err) {
		c.complain(err)
		c.hint("run 'jlq verify " + human.ShellPath(path) + "' to check the records; if they need a clean copy, it prints the command")
	}
	if err != nil {
		return err
	}
	if err := c.print(report); err != nil {
		return err
	}
	invalid, err := c.hasInvalidLine(ctx, path)
	if err == nil && (!invalid || len(report.Actions)+len(report.Left)+len(report.Shifts) > 0) {
		err = c.summarize(path, report, details)
	}
	if invalid {
		c.report("%s: repair does not change lines that are not JSON; run 'jlq verify %s' to list them and to get the command that writes a clean copy", path, human.ShellPath(path))
	}
	return err
}

// hasInvalidLine reports whether path is a plain file with a line that verify rejects as a record.
func (c *repairCommand) hasInvalidLine(ctx context.Context, path string) (bool, error) {
	if dir, err := integrity.PartitionOf(path); err != nil || dir != "" {
		return false, err
	}
	p, err := c.openReadOnly(store.Local(nil, path), c.readFlags, nil)
	if err != nil {
		return false, err
	}
	defer p.Close() // it was only read
	for found, err := range p.Verify(ctx) {
		if err != nil || found.Kind == partition.KindRecord {
			return err == nil, err
		}
	}
	return false, nil
}

// print writes the actions to stdout.
func (c *repairCommand) print(report partition.RepairReport) (err error) {
	for _, a := range report.Actions {
		if c.json {
			err = cmp.Or(err, c.out.WriteJSON(a))
		} else {
			err = cmp.Or(err, c.out.WriteLine(recordfmt.AppendVisible(nil, []byte(a.String())), "\n"))
		}
	}
	if c.json { // otherwise the summary reports what prevents the repair
		for _, reason := range report.Shifts {
			err = cmp.Or(err, c.out.WriteJSON(map[string]string{"action": "renumber", "reason": reason}))
		}
		for _, reason := range report.Left {
			err = cmp.Or(err, c.out.WriteJSON(map[string]string{"action": "left", "reason": reason}))
		}
	}
	return cmp.Or(err, c.out.Flush())
}

// summarize prints the outcome and the next step to stderr.
func (c *repairCommand) summarize(path string, r partition.RepairReport, details integrity.Report) error {
	n, lost, editorHint, flags := len(r.Actions), uint64(0), "", "--execute"
	uncounted := len(r.Shifts) > 0 // the actions count neither deleted lines nor the records of absent segments
	if c.how.AcceptEdits {
		flags = "--accept-edits " + flags
	}
	if c.how.AddChecksums {
		flags = "--add-checksums " + flags
	}
	if c.how.Rewind {
		flags = "--rewind " + flags
		for _, file := range c.checkpoints {
			flags += " --checkpoint " + human.ShellPath(file)
		}
	}
	var cut int64 // bytes that the index does not list
	for _, a := range details.Actions {
		if a.Action == partition.ActionCut && a.Lost == 0 {
			cut += a.Length
			uncounted = true
		}
		if a.Action == partition.ActionRewind {
			lost = max(lost, a.Lost) // other actions may have counted the same records
			uncounted = true
		} else {
			lost += a.Lost
		}
		uncounted = uncounted || a.Cause == integrity.LostEnd
		// An editor's change can be undone only before the repair.
		if editorHint == "" && !a.Done && a.Position == 0 && (a.Action == partition.ActionFill || a.Action == partition.ActionIndex) {
			editorHint = integrity.EditorHint(path, a.Offset)
		}
	}
	for _, base := range details.Unaccepted {
		if editorHint == "" {
			editorHint = integrity.EditorHint(path, base)
		}
	}
	for _, text := range r.Shifts {
		c.report("%s", text)
	}
	if details.Renumbers {
		c.report("cursors and offsets that other programs have saved may then name other records; mirror the log to a new destination")
	}
	if len(r.Shifts) > 0 {
		flags = "--renumber " + flags
	}
	for _, text := range r.Left {
		c.report("cannot be repaired: %s", text)
	}
	if len(r.Missing) > 0 {
		c.hint(render.MissingSegmentHint(path, r.Missing[0]))
	}
	c.hint(editorHint)
	if n > 0 || len(details.Unaccepted) > 0 {
		for _, hint := range integrity.UnsavedHints(path) {
			c.hint(hint)
		}
	}
	if details.NeedsCopy && !r.Done && c.how.From == "" {
		c.hint(integrity.CopyHint(path))
	}
	if r.Edited && !c.warnedOfCopies {
		c.warnedOfCopies = true
		c.report("dead letters, quarantine files and copies of the log keep the content from before the edit; " +
			"to remove data from all files of a log, see 'jlq help erase'")
	}
	var loss string
	if !uncounted {
		loss = ", " + ui.Records(lost) + " lost"
	} else if lost > 0 {
		loss = ", at least " + ui.Records(lost) + " lost"
	}
	if cut > 0 {
		loss += ", " + ui.Count(cut, "byte") + " cut from the end"
	}
	switch {
	case n == 0 && len(r.Left) == 0 && len(r.Shifts) == 0:
		c.report("%s: nothing to repair", path)
		return nil
	case r.Done && n > 0:
		c.report("%s: %s done%s", path, ui.Count(n, "repair"), loss)
	case len(r.Shifts) > 0 && !c.how.Renumber:
		purpose := "keep those lines" // which may be erased records
		if details.Renumbers {
			purpose = "accept the new offsets"
		}
		c.report("%s: nothing was changed; run 'jlq repair %s %s' to %s", path, flags, human.ShellPath(path), purpose)
	case n > 0:
		c.report("%s: %s planned%s; nothing was changed; run 'jlq repair %s %s' to apply the plan", path, ui.Count(n, "repair"), loss, flags, human.ShellPath(path))
	}
	if r.Done && len(r.Left) == 0 {
		return nil
	}
	return silent(exitInvalid)
}
