package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/internal/service/ui"
	committed "example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

const importLong = `import copies the records of a two-file partition, or the consumer offsets of EQueue,
into LOG. Use 'jlq append' for any other JSON lines.

FROM is one of:
  x.records   A partition of the queue that jlq is derived from. x.index holds the byte
              positions as unsigned 64-bit integers. You can also specify it as x.
  FILE.json   Offsets by group: {"G":{"topic1-3":89055}} or {"G":{"topic1":{"3":89055}}}

Records are first validated and compared with their index. Nothing is stored if the
index does not match or a record is not JSON. --wrap stores each record as a JSON
string. --validate frame stores non-JSON records unchanged, but tools such as jq cannot
read them. If a crash left the index too short, all complete lines are imported. A last
line without a newline is skipped. A blank line before a record needs --wrap.

Records keep their offsets, so LOG must be new or start with the same records. To resume
an interrupted import, run it again. Exit code 0 means that all records are durable.
FROM is never modified. Stored settings apply as in 'jlq append'; see 'jlq help config'.
JLQ_ variables do not set the flags of import that replace those settings.

Offsets are imported for the topic with the same name as LOG. If LOG is not a topic,
select one entry with --topic, such as topic1-3. EQueue stores the last consumed offset,
or -1 for none. jlq stores the next offset to read, so 89055 becomes 89056. Group names
are converted to lower case. The import fails if a group is already registered at a
different offset, or if an offset is past the end of LOG. Import the records first.

The binary chunk files of EQueue and the .NET file queue are not supported. To migrate
them, pipe the old consumer's messages into 'jlq append', one per line. Switch the
producers when the old queue is drained.`

type importCommand struct {
	*app
	validate choice
	wrap     bool
	topic    string
	max      sizeFlag
	network  bool
	settings settingFlags
	key      signingKeyFlag
}

func (a *app) importCmd() *cobra.Command {
	c := &importCommand{app: a, validate: newChoice("strict", "frame"), max: 16 << 20}
	cmd := &cobra.Command{
		Use:   "import FROM LOG",
		Short: "import records or consumer offsets from another queue",
		Long:  importLong,
		Example: `  jlq import queue.records orders
  jlq import --wrap queue.records orders
  jlq import consume-offsets.json orders`,
		Args: wantArgs(2, 2, "FROM and a LOG"),
		RunE: c.run,
	}
	f := cmd.Flags()
	f.Var(&c.validate, "validate", validateUsage)
	f.BoolVar(&c.wrap, "wrap", false, "store each record as a JSON string")
	f.StringVar(&c.topic, "topic", "", "import the offsets of `TOPIC` (default: the name of LOG); use TOPIC-N if LOG is not a topic")
	f.Var(&c.max, "max-record", maxRecordUsage)
	c.settings.add(cmd, partition.AllSettings)
	f.BoolVar(&c.network, "allow-network", false, networkUsage)
	c.key.add(cmd)
	return cmd
}

func (c *importCommand) run(cmd *cobra.Command, args []string) error {
	ctx, from, to := cmd.Context(), args[0], args[1]
	records, err := recordsToImport(from)
	if err != nil {
		return err
	}
	loc := store.Resolve(nil, to)
	if records != "" {
		return c.importRecords(ctx, records, loc)
	}
	if info, err := os.Stat(from); err == nil && info.IsDir() {
		return &usageError{err: fmt.Errorf("import %s: is a directory", from), hint: "specify a .records file or a consumer offsets file"}
	}
	return c.importOffsets(from, loc)
}

// recordsToImport returns the records file that the argument FROM stands for, or "" if there is none.
func recordsToImport(from string) (string, error) {
	if filepath.Ext(from) == filename.LegacyRecordsExt {
		return from, nil
	}
	records := strings.TrimSuffix(from, filename.IndexExt) + filename.LegacyRecordsExt
	info, err := os.Stat(records)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return textIf(err == nil && info.Mode().IsRegular(), records), err
}

func (c *importCommand) importRecords(ctx context.Context, from string, loc store.Location) error {
	to := loc.Given()
	if c.topic != "" {
		return usagef("import: --topic applies only to consumer offsets, but %s contains records", from)
	}
	if err := checkNewName(to); err != nil {
		return err
	}
	validate, err := partition.ParseValidate(c.validate.value)
	if err != nil {
		return err
	}
	opts := partition.Options{Validate: validate, MaxRecordBytes: int(c.max), AllowNetwork: c.network, Logger: c.logger()}
	if err := c.settings.configure("import", loc, &opts); err != nil {
		return err
	}
	opts.SigningKey, err = c.key.load(c.app)
	if err != nil {
		return err
	}
	var bar *ui.Progress
	n, err := ingest.ImportRecords(ctx, from, loc, ingest.ImportOptions{
		Log:  opts,
		Wrap: c.wrap,
		Progress: func(pass string) func(done, total int64) {
			bar.Finish()
			bar = c.ui.Progress(pass)
			return bar.Set
		},
	})
	bar.Finish()
	if n != nil && n.Dropped > 0 {
		c.report("%s: retention dropped %s", to, ui.Records(n.Dropped))
	}
	switch {
	case n != nil && n.Existing > 0:
		c.report("%s: %s imported, %d already present", to, ui.Records(n.Stored), n.Existing)
	case n != nil:
		c.report("%s: %s imported", to, ui.Records(n.Stored))
	case errors.Is(err, ingest.ErrSourceIndex):
		return &codeError{exitInvalid, &usageError{err: err, hint: "if the records are correct, rename " + index.Path(from) + " to import every line"}}
	case errors.Is(err, ingest.ErrBlankLine):
		hint := fmt.Sprintf("--wrap stores each line as a JSON string; if the offsets may change, run 'jlq append %s %s'", human.ShellPath(to), human.ShellPath(from))
		return &codeError{exitInvalid, &usageError{err: err, hint: hint}}
	case errors.Is(err, ingest.ErrNotUTF8):
		return withRemedies(err, "", notice.Remedyf("use %s instead of --wrap to store the record unchanged", notice.Option("validate", "frame")))
	case hasType[*partition.CorruptError](err), hasType[*partition.SegmentAwayError](err), auditHint(loc, err) != "":
		return damaged(loc, err)
	case errors.Is(err, partition.ErrTooLarge):
		return &usageError{err: err, hint: "use --max-record to raise the size limit"}
	case hasType[*partition.SyntaxError](err):
		return &usageError{err: err, hint: "--wrap stores each record as a JSON string; --validate frame stores any non-empty line without NUL bytes unchanged"}
	}
	return err
}

func (c *importCommand) importOffsets(from string, loc store.Location) error {
	imported, skipped, err := ingest.ImportOffsets(from, loc, c.topic, &partition.Options{Logger: c.logger()})
	switch selection, ok := errors.AsType[*ingest.SelectionError](err); {
	case ok && len(selection.Choices) > 0:
		return &usageError{err: err, hint: "use --topic to select one of: " + strings.Join(selection.Choices, ", ")}
	case errors.Is(err, ingest.ErrNotOffsets):
		return &usageError{err: err, hint: fmt.Sprintf("import reads records only from a .records file; for JSON lines, run 'jlq append %s %s'", human.ShellPath(loc.Given()), human.ShellPath(from))}
	case errors.Is(err, committed.ErrRegistered):
		return &usageError{err: err, hint: "run 'jlq group reset' to move the group or 'jlq group delete' to remove it"}
	case err != nil:
		return noLog(loc, err)
	}
	for _, o := range imported {
		c.report("%s: group %s resumes at offset %d of partition %s", loc.Given(), o.Group, o.Next, o.Partition)
	}
	if skipped > 0 {
		c.report("%s: skipped %s of other topics or partitions", from, ui.Count(skipped, "offset"))
	}
	return nil
}
