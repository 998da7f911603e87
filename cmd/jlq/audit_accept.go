package main

import (
	"github.com/spf13/cobra"

	"example.com/jlq/audit"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
)

func (a *app) auditAcceptCmd() *cobra.Command {
	var (
		flags   auditWriteFlags
		execute bool
	)
	cmd := &cobra.Command{
		Use:   "accept LOG",
		Short: "accept unsigned changes (dry run unless --execute is given)",
		Long: `accept lists the changes that fail 'jlq verify' because the key holder did not
authorize them: adopted and unsigned records, trims, and deleted or hidden partitions. With
--execute, it signs the listed changes into the log's history. They then no longer fail, and
'jlq audit prove' proves the accepted records.

Read the records first. A crash leaves less than a second of appends. It cannot leave records
that were added after a clean close. --execute lists the changes again and accepts those, so
compare its list with the one that you reviewed.

Never sign a mirror, because it could no longer follow its source. Accept the changes in the
source, and run 'jlq mirror' again. If only the mirror has them, mirror to a new destination.

accept verifies the whole log, and refuses one that has any other problem. It works beside
shared writers. Stop any other writer first. The exit code is 1 if there is nothing to accept.`,
		Example: `  jlq audit accept ledger --signing-key shop.key
  jlq audit accept ledger --signing-key shop.key --execute`,
		Args: wantArgs(1, 1, "one LOG"),
		RunE: func(cmd *cobra.Command, args []string) error {
			path := args[0]
			opts, err := flags.options(a, cmd)
			if err != nil {
				return err
			}
			loc := store.Resolve(nil, path)
			changes, err := audit.Pending(cmd.Context(), path, opts)
			if err != nil {
				return auditError(loc, noLog(loc, err))
			}
			if len(changes) == 0 {
				a.report("%s: nothing to accept", path)
				return silent(exitMissing)
			}
			for _, c := range changes {
				if err := a.out.WriteLine(recordfmt.AppendVisible(nil, []byte(c.Path+": "+c.Reason)), "\n"); err != nil {
					return err
				}
			}
			if err := a.out.Flush(); err != nil {
				return err
			}
			if !execute {
				a.report("%s: would accept %s; add --execute to apply", path, ui.Count(len(changes), "change"))
				return nil
			}
			if err := audit.Accept(cmd.Context(), path, opts, changes); err != nil {
				return auditError(loc, err)
			}
			a.report("%s: accepted %s", path, ui.Count(len(changes), "change"))
			return nil
		},
	}
	flags.add(cmd)
	cmd.Flags().BoolVar(&execute, "execute", false, "sign the acceptance instead of showing a dry run")
	return cmd
}
