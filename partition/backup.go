package partition

import (
	"errors"
	"fmt"
	"strings"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
)

// protectBackup fails if the log is a mirror's backup that a writer would damage. configured are the options that come
// from the stored settings. It must precede recovery, which ends the log's role as a copy.
func (t *target) protectBackup(configured Setting) error {
	signs := t.opts.SigningKey != nil && !t.opts.signsBackup
	if t.opts.mirror.on || !signs && configured&RetentionLimits == 0 {
		return nil
	}
	backup, found, err := mirrorfile.FindBackup(t.loc)
	if err != nil || !found {
		return err
	}
	if signs {
		return fmt.Errorf("%s is a backup, and a signature would fork it from its source; sign in the source, "+
			"or replace a lost source with 'jlq mirror %s NEW'", backup.Dir(), human.ShellPath(backup.Dir().String()))
	}

	// A writer would apply the copied limits, and the backup may have the only copy of the older records.
	stored, _, err := readConfig(t.loc)
	if err != nil {
		return err
	}
	copied := backup.Inert(settings.Values(stored)) & configured & RetentionLimits
	if copied == 0 {
		return nil
	}
	values := settings.Values{}.With(copied, settings.Values(stored))
	// If the backup cannot show that a writer has taken it over, a writer that is admitted now could be refused later.
	if backup.IsBackup() {
		// The first writer ends the role of a whole topic, so it must check every partition.
		if exceeded, err := t.anyExceeds(backup.Partitions(), values); err != nil || !exceeded {
			return err
		}
	}
	var flags []string
	for s := range mirrorfile.Each(values, copied) {
		flags = append(flags, "--"+s.String(), values.Text(s))
	}
	return fmt.Errorf("%[1]s is a backup, and a writer would drop its older records by %[2]s, which it copied from its source; "+
		"if it replaces its source, keep those records with 'jlq config --unset %[3]v %[4]s', or confirm the limit with 'jlq config %[2]s %[4]s'",
		backup.Dir(), strings.Join(flags, " "), copied, human.ShellPath(backup.Dir().String()))
}

// anyExceeds reports whether limits would drop records from any of parts, now or after a roll.
func (t *target) anyExceeds(parts []store.Location, limits settings.Values) (bool, error) {
	for _, part := range parts {
		p, err := OpenReader(part.Path(), &Options{FS: part.FS(), MaxRecordBytes: t.opts.MaxRecordBytes, Logger: notice.NoLogger})
		if err != nil {
			return false, err
		}
		// A group only postpones the drop, so the plan ignores the groups.
		policy := TrimPolicy{Retention: Retention{Hold: HoldNothing}, routine: true}
		policy.Retention.setValues(limits)
		plan, err := p.PlanTrim(policy)
		_, records, _ := plan.Dropped()
		if err := errors.Join(err, p.Close()); err != nil {
			return false, err
		}
		if records > 0 || plan.Seals {
			return true, nil
		}
	}
	return false, nil
}

// SetSignsBackup lets a writer with a signing key open a mirror's backup, which the mirror can then no longer update.
func (o *privateOptions) SetSignsBackup() { o.signsBackup = true }
