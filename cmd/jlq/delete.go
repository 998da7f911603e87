package main

import (
	"cmp"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/topic"
)

const deleteLong = `delete removes a whole log with its consumer groups, dead letters, settings and audit
files. LOG is a partition directory or a topic, locally or on a cluster. By default it is a
dry run that shows the affected data and any reasons to refuse. --execute performs the
deletion. To remove single partitions of a topic, use 'jlq topic delete'.

The exit code is 1 if a registered group or a mirror has not consumed every record, if dead
letters are pending, or if the log is damaged. --force overrides these checks.

With --execute, the exit code is 6 if a writer or group member is using the log, even with
--force. A --shared writer is noticed only during an append. On a cluster, a writer is noticed
only if it appends during the second before the deletion. Readers are never noticed.

Files that jlq did not create are listed, and stay with their directory. Those of a desktop,
such as .DS_Store, do not count. delete refuses a plain file.

If a deletion is interrupted, run it again. With --force, delete also removes a topic that
lost its topic.json, and what remains of a log whose streams were removed by other means.

With --json, the keys are done, topic, whole, partitions, groups, dead, kept and against. A
log outside a topic is shown as partition 0.`

func (a *app) deleteCmd() *cobra.Command {
	var (
		what            = topic.Deletion{Log: true}
		execute, asJSON bool
	)
	cmd := &cobra.Command{
		Use:   "delete LOG",
		Short: "delete a whole log (dry run unless --execute is given)",
		Long:  deleteLong,
		Example: `  jlq delete orders
  jlq delete --execute orders
  jlq delete --execute --force orders`,
		Args: wantArgs(1, 1, "one LOG"),
		RunE: func(_ *cobra.Command, args []string) error {
			return a.runDeletion(store.Resolve(nil, args[0]), what, execute, asJSON)
		},
	}
	cmd.Flags().BoolVar(&execute, "execute", false, "perform the deletion instead of showing a dry run")
	cmd.Flags().BoolVar(&what.Force, "force", false, "also delete unconsumed records, pending dead letters or a damaged log")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON object")
	return cmd
}

// runDeletion implements delete and topic delete.
func (a *app) runDeletion(loc store.Location, what topic.Deletion, execute, asJSON bool) error {
	path := loc.Given()
	plan, err := topic.PlanDelete(path, what, nil)
	if advice, ok := err.(interface{ Hint() string }); ok {
		return &usageError{err, advice.Hint()}
	} else if err != nil && what.Log {
		return noLog(loc, err)
	} else if err != nil {
		return topicError(loc, err)
	}
	allowed := len(plan.Against()) == 0 || what.Force
	if execute && allowed {
		a.reportDeletion(path, &plan, "deleting")
		plan, err = topic.Delete(path, what, nil)
		// Delete repeats the checks under its locks, and the topic may have changed.
		if refused, ok := errors.AsType[*topic.RefusedError](err); ok {
			plan, allowed = refused.Plan, false
		} else if err != nil {
			if plan.Done && plan.Whole {
				a.report("%s: deleted, but some files remain; run the command again to remove them", path)
			} else if plan.Done {
				a.report("%s: deleted, but some files remain; the next change to the topic removes them", path)
			}
			return err
		}
	}
	if asJSON {
		err = a.out.WriteJSON(&plan)
	} else {
		t := ui.NewTable("rrrrr")
		t.Add("partition", "start", "next", "records", "bytes")
		for _, p := range plan.Partitions {
			t.Add(ui.Int(p.Partition), ui.Int(p.Start), ui.Int(p.Next), ui.Int(p.Records), ui.Bytes(p.Bytes))
		}
		err = cmp.Or(a.out.WriteText(t.Text("")), a.out.Flush())
	}
	switch {
	case err != nil:
		return err
	case plan.Done && len(plan.Kept) > 0:
		a.report("%s: deleted; the directory stays, because it holds other files", path)
	case plan.Done:
		a.report("%s: deleted", path)
	case allowed:
		a.reportDeletion(path, &plan, "would delete")
		a.hint("nothing was changed; add --execute to apply")
	default:
		a.reportDeletion(path, &plan, "refusing to delete")
		switch {
		case len(plan.Objections) > 0:
			a.hint("if none of it is needed, use --force")
		case what.Log:
			a.hint("let the groups finish consuming and settle their dead letters, or use --force")
		case len(plan.Dead) > 0:
			a.hint("skip the dead letters, or redrive them before you run 'jlq topic hide' (see 'jlq help dead'), or use --force")
		default:
			a.hint("run 'jlq topic hide' and let the groups finish consuming, or use --force")
		}
		return silent(exitMissing)
	}
	return nil
}

func (a *app) reportDeletion(path string, plan *topic.DeletePlan, verb string) {
	records, bytes := plan.Lost()
	what := ui.Count(len(plan.Partitions), "partition")
	switch {
	case plan.Topic == "" && len(plan.Partitions) == 0:
		what = "what remains of the log,"
	case plan.Topic == "" && len(plan.Partitions) == 1:
		what = "the log"
	case plan.Whole:
		what = "the topic and its " + what
	}
	groups := ""
	if len(plan.Groups) > 0 {
		groups = " and " + ui.Count(len(plan.Groups), "group") + ": " + strings.Join(plan.Groups, ", ")
	}
	a.report("%s: %s %s with %s (%s)%s", path, verb, what, ui.Records(records), ui.Bytes(bytes), groups)
	for _, reason := range plan.Against() {
		a.report("%s: %s", path, reason)
	}
	for _, kept := range plan.Kept {
		a.report("%s: %s was not created by jlq, and stays", path, kept)
	}
}
