package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

const compressLong = `compress converts the sealed segments of a partition or topic to BASE.jsonl.zst, in the
seekable zstd format. Every jlq command reads them as before, and so do zstdcat and
zstdgrep. The active segment is never compressed; 'jlq roll' seals it.

compress needs neither the writer lock nor a signing key, so writers, readers and trims
can keep running. It verifies each segment, and compares the new file with the original
before it removes the original. It keeps the modification time, mode and, if permitted,
owner. It needs free space for one converted segment. After Ctrl-C or a crash, run it
again to continue. It skips damaged segments and symbolic links.

--before selects the segments that 'jlq trim --before' would drop, but ignores consumer
groups. On a topic, it takes a time or a record ID. Size limits such as --keep-bytes count
uncompressed bytes, so compression does not change which records are kept.

--undo restores the original files byte for byte. A writer with --compress, or with that
setting stored by 'jlq config', compresses them again.

--json prints one object per partition, with the keys log, undo, segments, bytes,
compressed_bytes, unchanged, excluded and, if there are any, skipped.

The exit code is 1 if no sealed segment is selected, and 4 if a segment is damaged. It is
0 if the segments were already converted.`

type compressCommand struct {
	*app
	before  beforeFlags
	undo    bool
	json    bool
	network bool
}

func (a *app) compressCmd() *cobra.Command {
	c := &compressCommand{app: a}
	cmd := &cobra.Command{
		Use:        "compress LOG",
		SuggestFor: []string{"decompress", "uncompress", "zstd", "archive"},
		Short:      "compress sealed segments with zstd, or restore them",
		Long:       compressLong,
		Example: `  jlq compress orders
  jlq compress --before @-7d orders
  jlq compress --undo orders`,
		Args: wantArgs(1, 1, "one LOG"),
		RunE: func(cmd *cobra.Command, args []string) error {
			loc, err := c.before.parse(cmd, store.Resolve(nil, args[0]))
			if err != nil {
				return err
			}
			return c.eachPartition(cmd.Context(), loc, true, c.run)
		},
	}
	c.before.add(cmd, "convert only segments that end before `OFFSET|@TIME`")
	f := cmd.Flags()
	f.BoolVar(&c.undo, "undo", false, "restore the uncompressed files")
	f.BoolVar(&c.json, "json", false, "print one JSON object per partition")
	f.BoolVar(&c.network, "allow-network", false, networkUsage)
	return cmd
}

func (c *compressCommand) run(ctx context.Context, loc store.Location) error {
	path := loc.Given()
	how, verb := partition.CompressOptions{Undo: c.undo}, "compress"
	if c.undo {
		verb = "decompress"
	}
	if c.before.text != "" {
		p, err := c.openReadOnly(loc, readFlags{}, nil)
		if err != nil {
			return err
		}
		offset, err := c.before.offset(ctx, p.Log())
		if err := cmp.Or(err, p.Close()); err != nil {
			return named(path, err)
		}
		how.Before = &offset
	}
	bar := c.ui.Progress(verb + " " + path)
	r, err := partition.Compress(ctx, path, &partition.Options{Logger: c.logger(), AllowNetwork: c.network, Progress: bar.Set}, how)
	bar.Finish()
	worked := r.Segments+len(r.Skipped) > 0
	if err != nil && !worked {
		return damaged(loc, noLog(loc, err))
	}
	if c.json {
		err = cmp.Or(err, c.out.WriteJSON(struct {
			Log  string `json:"log"`
			Undo bool   `json:"undo"`
			partition.CompressReport
		}{path, c.undo, r}))
	}
	damage := false
	for _, s := range r.Skipped {
		c.report("%s: skipped segment %d: %s", path, s.Base, s.Reason)
		damage = damage || s.Damaged
	}
	nothing := fmt.Sprintf("%s: nothing to %s", path, verb)
	switch segments := ui.Count(r.Segments, "segment"); {
	case r.Segments > 0 && c.undo:
		c.report("%s: decompressed %s from %s to %s", path, segments, ui.Bytes(r.CompressedBytes), ui.Bytes(r.Bytes))
	case r.Segments > 0:
		c.report("%s: compressed %s from %s to %s (ratio %.1f)", path, segments,
			ui.Bytes(r.Bytes), ui.Bytes(r.CompressedBytes), float64(r.Bytes)/float64(r.CompressedBytes))
	case worked, err != nil:
	case r.Unchanged > 0 && c.undo:
		c.report("%s: %s already uncompressed", nothing, ui.Count(r.Unchanged, "sealed segment"))
	case r.Unchanged > 0:
		c.report("%s: %s already compressed", nothing, ui.Count(r.Unchanged, "sealed segment"))
	case r.Excluded > 0:
		return missing("%s: no sealed segment ends before %s; use a later --before, or omit it", nothing, c.before.text)
	case c.undo:
		return missing("%s: the log has no sealed segment", nothing)
	default:
		return &usageError{
			err:  missing("%s: the log has no sealed segment", nothing),
			hint: "run 'jlq roll " + human.ShellPath(path) + "' to seal the active segment, or append with --segment-bytes",
		}
	}
	if err == nil && damage {
		c.hint("run 'jlq verify " + human.ShellPath(path) + "' for details")
		return silent(exitInvalid)
	}
	return err
}
