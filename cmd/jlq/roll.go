package main

import (
	"context"
	"errors"
	"os"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

func (a *app) rollCmd() *cobra.Command {
	return &cobra.Command{
		Use:        "roll LOG",
		SuggestFor: []string{"seal", "rotate"},
		Short:      "seal the active segment and start a new one",
		Long: `roll seals the active segment of a partition and starts a new one. It takes the writer lock
and runs crash recovery first. If the active segment is empty, roll does nothing and exits
with code 1.

A sealed segment gets no more records, so you can compress it, or move it and restore it
later. 'jlq erase' and 'jlq repair' can still change its files, even without changing their
sizes, so a backup must compare modification times.

On a topic, roll processes every partition. Empty active segments cause exit code 1 only
if no segment was sealed.

roll drops and compresses nothing, whatever settings are stored with the log. To make
writers roll by themselves, use 'jlq config --segment-bytes'.`,
		Example: `  jlq roll orders
  jlq append --segment-bytes 64M orders more.jsonl`,
		Args: wantArgs(1, 1, "one LOG"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.eachPartition(cmd.Context(), store.Resolve(nil, args[0]), true, a.roll)
		},
	}
}

func (a *app) roll(_ context.Context, loc store.Location) error {
	path := loc.Given()
	if err := refuseForeign(path); err != nil {
		return err
	}
	p, err := private.Of(&partition.Options{Logger: a.logger()}).Reopen(path)
	if err != nil {
		return damaged(loc, noLog(loc, err))
	}
	files := private.Of(p.Log()).Files()
	sealed := files[len(files)-1]
	// Once the segment is sealed, another process may compress it.
	info, err := os.Stat(sealed.Records)
	if err == nil {
		err = p.Roll()
	}
	_, next := p.Bounds()
	if closeErr := p.Close(); closeErr != nil && !errors.Is(err, partition.ErrPoisoned) {
		return errors.Join(err, closeErr)
	}
	if errors.Is(err, partition.ErrEmptySegment) {
		return missing("%s: active segment %d is empty; there is nothing to seal", path, next)
	}
	if err != nil {
		return err
	}
	a.report("%s: sealed segment %d, %s, %s; the next one begins at offset %d", path, sealed.Base, ui.Records(next-sealed.Base), ui.Bytes(info.Size()), next)
	return nil
}
