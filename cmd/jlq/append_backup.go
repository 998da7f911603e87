package main

import (
	"context"
	"fmt"
	"strings"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/service/trim"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// refuseCopiedLimits fails if the log at loc is a local backup that holds more than the limits that it copied from its
// source allow. A writer would apply those limits, and the backup may have the only copy of the older records. The
// command's flags replace the stored settings in given.
func (a *app) refuseCopiedLimits(ctx context.Context, loc store.Location, given settings.Mask) error {
	if !loc.Can(store.Segments) {
		return nil
	}
	// The writer creates a missing log, and reports settings that it cannot read.
	stored, _, err := partition.ReadConfig(loc.Given(), nil)
	if err != nil || !settings.Values(stored).Has(partition.RetentionLimits&^given) {
		return nil
	}
	// A partition must remain writable if its topic.json is damaged, so an unknown role counts as that of an original.
	dest, err := mirrorfile.Find(loc)
	if err != nil || !dest.IsBackup() {
		return nil
	}
	copied := dest.Inert(stored) & partition.RetentionLimits &^ given
	if copied == 0 {
		return nil
	}

	// A group only postpones the drop, so the plan ignores the groups.
	job := trim.Job{Retention: retentionOf(settings.Values{}.With(copied, settings.Values(stored))), Stored: true, Force: true}
	exceeded := false
	err = a.eachPartition(ctx, loc, false, func(ctx context.Context, part store.Location) error {
		plan, err := job.Run(ctx, part)
		_, records, _ := plan.Dropped()
		exceeded = exceeded || records > 0 || plan.Seals
		return err
	})
	if err != nil || !exceeded {
		return err
	}
	var names, flags []string
	for s := range mirrorfile.Each(stored, copied) {
		names = append(names, s.String())
		flags = append(flags, "--"+s.String(), settings.Values(stored).Text(s))
	}
	limits := strings.Join(flags, " ")
	return &usageError{
		err: fmt.Errorf("%s is a backup, and a writer would drop its older records by %s, which it copied from its source", loc.Given(), limits),
		hint: fmt.Sprintf("if it replaces its source, keep those records with 'jlq config --unset %s %s', or confirm the limit with 'jlq config %s %[2]s'",
			strings.Join(names, ","), human.ShellPath(loc.Given()), limits),
	}
}
