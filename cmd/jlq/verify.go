package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

type verifyCommand struct {
	*app
	readFlags
	json         bool
	publicKeys   []string
	checkpoints  []string
	recursive    bool
	strict       bool
	signedWithin time.Duration
	retainedFrom *uint64
	ifEmpty      error // the result for an empty stream; not nil if the command has no LOG
}

func (a *app) verifyCmd() *cobra.Command {
	c := &verifyCommand{app: a}
	cmd := &cobra.Command{
		Use:   "verify LOG…",
		Short: "check a log for damage, and an audit log for tampering",
		Long: `verify reads the whole log and prints each problem with its offset, position, length
and remedy. It finds invalid records, index mismatches, torn tails, NUL bytes, missing
segments and a damaged batch journal. A partly written atomic batch is a torn tail. The exit
code is 4 if there is a problem. A byte order mark and the blank lines that 'jlq repair'
leaves for lost records are notes, not problems.

verify changes nothing and takes no lock, so a writer can keep running. One edit is one
problem, however many records it moved. For a topic it checks every partition, including
hidden ones.

` + eachLogHelp + `

Plain files and streams:

Records must be valid JSON. For a file, also a compressed one or stdin, verify prints
FILE:LINE for each invalid line and byte order mark, and the command that writes a clean copy.
The copy has no marks, and keeps whole records that are long, joined or indented. Further
hints say what it drops. UTF-16 and formats such as indented JSON are checked too, but fail
because they are not JSON lines. --input accepts the format that it names. A string with half
of a surrogate pair is valid, but other programs can refuse it, so stderr names such lines.

Partitions and topics:

Records are validated in the mode that partition.json names.
A partition has a checksum for each block of about 64 KiB, so verify also finds an edit
that leaves valid JSON, and names the block's records. The summary says how many bytes
have no checksum: the latest records of a running writer, or those that lack a .crc file
(see 'jlq repair --add-checksums'). A plain file has no checksums.
In object storage, verify reads every object, and reports each one that is missing or changed.

Records that 'jlq erase' has changed are notes of the kind "erased", with the time and reason.
After 100 ranges, one more note counts the rest. An unfinished erasure, an erased record that
an old copy has brought back, and a damaged list of erasures are problems of the kind "erasure".

Output:

The summary goes to stderr. With --json, each problem has the keys kind, path, offset,
records, position, length and reason. A note also has "note":true, and an invalid line of a
file has "line", counted from 1. The blank lines that repair left have the kind "gap" and one
more key, "saved": the path of the file to which repair copied the damaged bytes.

Audit logs:

An audit log (see 'jlq help audit') is also compared with its signed checkpoint. verify names
every range that was edited, inserted, deleted, reordered or truncated. If the stored hashes
were changed too, it names a wider range. A wrong key and missing audit files also fail.

An audit log needs --public-key, because anyone can sign a log with another key. Without it,
verify exits with code 2. To check only for damage, pass --strict=false, which needs no key.

Only --checkpoint detects a rollback, or a log that was changed and signed again. The file
holds any number of earlier outputs of 'jlq audit checkpoint'. The log's current public key
is enough, even if the key was rotated since.

The summary states which records were verified, trimmed, unsigned, adopted, or written before
'jlq audit init'. A partial line that a crash has left does not fail. With --json, each
partition ends with a note of the kind "audit". Its "audit" object has the keys ok, trusted,
path, origin, time, key, signed, verified, trimmed, unsigned, pre_init, adopted, saved and
omitted (problems that are not shown). Ranges are {"from":N,"to":M} and exclude M. The key
ends_early is present, and true, if the log ends before its checkpoint and no record differs.
saved has at most 1,000 entries, and saved_omitted counts any others.

Unauthorized changes:

` + strictLong,
		Example: `  jlq verify orders
  jlq verify --json app.jsonl | jq -r .reason | sort | uniq -c
  jlq verify ledger --public-key shop.key.pub --checkpoint saved.checkpoint`,
		Args: a.wantLogs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cmp.Or(c.refuseSmall(c.app, cmd), c.checkStrictFlags(cmd)); err != nil {
				return err
			}
			c.ifEmpty = wantArgs(1, -1, "a LOG")(cmd, args)
			return c.eachLog(cmd.Context(), c.orStdin(args), c.recursive, c.notLines, func(path string) error { return c.runLog(cmd.Context(), store.Resolve(nil, path)) })
		},
	}
	c.readFlags.add(cmd)
	c.addInput(cmd)
	addRecursive(cmd, &c.recursive)
	c.addStrictFlags(cmd)
	cmd.Flags().BoolVar(&c.json, "json", false, "print one JSON object per line")
	cmd.Flags().StringArrayVar(&c.publicKeys, "public-key", nil, "require an audit log signed by the key in `FILE` (repeatable)")
	cmd.Flags().StringArrayVar(&c.checkpoints, "checkpoint", nil, "require that the log extends the checkpoints in `FILE` (repeatable)")
	return cmd
}

// runLog verifies a stream, file, partition or topic.
func (c *verifyCommand) runLog(ctx context.Context, loc store.Location) error {
	if err := c.refuseOutput(loc.Given()); err != nil {
		return err
	}
	if len(c.publicKeys) > 0 {
		return c.runAudit(ctx, loc)
	}
	if len(c.checkpoints) == 0 && c.mustDecode(loc.Given()) {
		return c.runStream(ctx, loc.Given())
	}
	audited, err := isAuditLog(loc)
	switch {
	case err != nil:
		return err
	case audited && c.strict:
		return needsPublicKey(loc)
	case audited, len(c.checkpoints) > 0:
		return c.runAudit(ctx, loc)
	}
	err = c.eachPartition(ctx, loc, false, c.run)
	if other, ok := errors.AsType[*foreign.Error](err); ok && other.Format.Compression == "" {
		c.complain(err)
		return silent(exitInvalid) // its lines are not valid records
	}
	return err
}

func (c *verifyCommand) run(ctx context.Context, loc store.Location) error {
	path := loc.Given()
	bar := c.ui.Progress("verify " + path)
	defer bar.Finish()
	p, err := c.openReadOnly(loc, c.readFlags, bar.Set)
	if err != nil {
		return err
	}
	defer p.Close() // it was only read
	var read partition.Verified
	var problems, notes int
	var absent, edited partition.Problem // the first problems that may deserve a hint
	plainFile, advice := private.Of(p.Log()).Local().Plain, ""
	lines := fileLines{indexed: exists(index.Path(path)), shifted: !plainFile}
	var halves halfPairs
	var addHalf func(line uint64)
	if plainFile {
		if err := c.warnOfFormat(ctx, path); err != nil {
			return err
		}
		addHalf = halves.add
	}
	for found, err := range private.Of(p).Verify(ctx, &read, addHalf) {
		if err == nil {
			err = c.showAt(found, lines.find(found))
		}
		if err != nil {
			return err
		}
		if found.Note {
			notes++
			continue
		}
		problems++
		// There can be millions of these, so the summary gives their advice once.
		if advice == "" && (found.Kind == partition.KindNUL || found.Kind == partition.KindRecord && !plainFile) {
			advice = "; " + integrity.LossAdvice(path)
		}
		if absent.Kind == "" && found.Kind == partition.KindSegment {
			absent = found
		}
		if edited.Kind == "" && found.Position == 0 && found.Records > 0 && !plainFile && found.Kind != partition.KindObject && found.Kind != partition.KindErasure {
			edited = found
		}
	}
	bar.Finish()
	if err := c.out.Flush(); err != nil {
		return err
	}

	c.reportHalfPairs(path, halves, "line")
	if read.Unchecksummed > 0 {
		advice = " (" + ui.Bytes(read.Unchecksummed) + " without a checksum)" + advice
	}
	c.report("%s: %s%s", path, verifySummary(problems, 0, notes, read), advice)
	if problems == 0 {
		if lines.marked {
			c.hintCleanCopy(path, frame.Format{Kind: frame.Lines}, &integrity.CleanCopy{Marks: true})
		}
		return nil
	}
	for _, hint := range integrity.UnsavedHints(path) {
		c.hint(hint)
	}
	if _, err := os.Stat(absent.Path); absent.Kind != "" && errors.Is(err, fs.ErrNotExist) {
		c.hint(render.MissingSegmentHint(path, absent.Offset))
	}
	if edited.Kind != "" {
		c.hint(integrity.EditorHint(path, edited.Offset))
	}
	if lines.invalid && plainFile {
		c.complain(c.examineAndHint(ctx, path))
	}
	return silent(exitInvalid)
}

// verifySummary says what was found in the records. unauthorized counts the changes of an audit log that the key
// holder did not authorize. They are among the problems too, except with --strict=false.
func verifySummary(problems, unauthorized, notes int, read partition.Verified) string {
	summary := "no problems"
	if problems > 0 {
		summary = ui.Count(problems, "problem")
	} else if unauthorized > 0 {
		summary = ui.Count(unauthorized, "unauthorized change")
	}
	if notes > 0 {
		summary += " and " + ui.Count(notes, "note")
	}
	return fmt.Sprintf("%s in %s%s, %s", summary, ui.Records(read.Records), erasedText(read.Erased, read.Masked), ui.Bytes(read.Bytes))
}

// erasedText returns what follows a number of records, if some of them are erased or masked.
func erasedText(erased, masked uint64) string {
	switch {
	case erased > 0 && masked > 0:
		return fmt.Sprintf(" (%s erased, %s with erased text)", ui.Int(erased), ui.Int(masked))
	case erased > 0:
		return fmt.Sprintf(" (%s erased)", ui.Int(erased))
	case masked > 0:
		return fmt.Sprintf(" (%s with erased text)", ui.Int(masked))
	}
	return ""
}

// show prints a problem without a line number.
func (c *verifyCommand) show(p partition.Problem) error { return c.showAt(p, 0) }

// showAt prints a problem: "a.jsonl:4: record 3, 13 bytes from position 20: ...". It leaves out a lineNumber of 0.
func (c *verifyCommand) showAt(p partition.Problem, lineNumber uint64) (err error) {
	var line []byte
	if c.json {
		numbered := struct {
			partition.Problem
			Line uint64 `json:"line,omitempty"`
		}{p, lineNumber}
		if line, err = json.Marshal(numbered); err != nil {
			return err
		}
	} else {
		where, length := "offset "+ui.Int(p.Offset), ""
		if p.Records > 0 {
			where = human.RecordRange(p.Offset, p.Records)
		}
		if p.Length > 0 {
			length = ui.Count(p.Length, "byte") + " from "
		}
		switch {
		case slices.Contains(strictKinds, p.Kind), p.Kind == partition.KindBatches, filepath.Base(p.Path) == filename.Erasures:
			where = ""
		case p.Length == 0 && (p.Kind == partition.KindErased || p.Kind == partition.KindErasure && p.Note): // The reason names the records.
			where = ""
		case p.Length > 0 || !slices.Contains(auditKinds, p.Kind):
			where += ", " + length + "position " + ui.Int(p.Position) + ": "
		case p.Records > 0:
			where += ": "
		default:
			where = ""
		}
		if p.Note {
			where = "note: " + where
		}
		text := p.Path + textIf(lineNumber > 0, ":"+ui.Int(lineNumber)) + ": " + where + p.Reason
		line = recordfmt.AppendVisible(make([]byte, 0, len(text)+1), []byte(text))
	}
	if err := c.out.WriteLine(line, "\n"); err != nil || !c.out.Terminal {
		return err
	}
	c.ui.ClearProgress()
	return c.out.Flush() // a terminal shows each problem at once
}

// openReadOnly opens a log without lock, writing nothing.
func (a *app) openReadOnly(loc store.Location, flags readFlags, progress func(done, total int64)) (*partition.Partition, error) {
	if err := integrity.Format(loc.Given(), foreign.Verify); err != nil {
		return nil, err
	}
	p, err := partition.OpenReader(loc.Given(), &partition.Options{MaxRecordBytes: int(flags.max), Logger: a.logger(), Progress: progress})
	return p, noLog(loc, err)
}
