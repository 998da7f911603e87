package mirror

import (
	"context"
	"fmt"
	"io/fs"
	"reflect"
	"slices"
	"sync"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/settings"
)

// ownLimits holds the limits by which a job may drop records from a local destination.
type ownLimits struct {
	// mu guards the other fields. It is held for reading while a writer is opened, because the writer reads the values
	// of the limits from settings that the job may be about to replace.
	mu      sync.RWMutex
	decided bool
	mask    settings.Mask
}

// decideLimits finds the limits that a user set in the destination, once for each job, and records them in the ledger.
// It must precede the first writer, after which the destination no longer looks newly created.
func (l *link) decideLimits(ctx context.Context) error {
	j := l.job
	j.limits.mu.Lock()
	defer j.limits.mu.Unlock()
	if j.limits.decided || j.lettersOf != nil {
		return nil
	}
	dest, err := j.readSettings(j.to)
	if err != nil {
		return err
	}
	if dest.settings.Has(settings.Limits) {
		// Leave no ledger in a directory that the writer may refuse because it is not a log.
		if _, err := j.fs.Stat(dest.paths.Model()); err != nil {
			return ignore(err, fs.ErrNotExist)
		}
		j.limits.mask, err = j.recordLimits(dest, l.createdByUser(ctx, dest))
	}
	j.limits.decided = err == nil
	return err
}

// createdByUser reports whether the destination, whose settings are in dest, is an empty log of its own, to which no
// mirror has written. 'jlq config' could not know that it would become a copy, so the ledger lacks its limits. A copy of
// the source's files would have the source's ID.
func (l *link) createdByUser(ctx context.Context, dest *snapshot) bool {
	if l.destID == "" || l.destID == l.identity.Log || dest.ledger.Limits.Checked != (mirrorfile.Place{}) || len(dest.ledger.Copied) > 0 {
		return false
	}
	hasRecords, err := mirrorfile.HasGrown(ctx, dest.paths.Dir, 0)
	return err == nil && !hasRecords
}

// recordLimits lists each limit of dest in its ledger as own or inert, and returns those that apply. If claimAll is set,
// all of them are its own.
func (j *job) recordLimits(dest *snapshot, claimAll bool) (own settings.Mask, err error) {
	here, err := mirrorfile.PlaceOf(dest.paths.Dir)
	if err != nil {
		return 0, err
	}
	known := &dest.ledger.Limits
	own = known.Owned(dest.settings, here)
	if claimAll {
		own = dest.settings.Among(settings.Limits)
	}
	// A limit is doubtful if neither 'jlq config' nor a mirror is known to have stored it.
	var doubtful settings.Mask
	copiedWhole := dest.ledger.Has(filename.Config, mirrorfile.Digest(dest.settings))
	for s, value := range mirrorfile.Each(dest.settings, ^own) {
		inDoubt, recorded := known.Doubtful[s.String()]
		if !recorded || !slices.Contains(known.Inert[s.String()], value) {
			inDoubt = !copiedWhole
		}
		if inDoubt {
			doubtful |= s
		}
	}

	want := mirrorfile.Limits{Checked: here}
	for s, value := range mirrorfile.Each(dest.settings, settings.Limits) {
		if own&s != 0 {
			want.Claim(s, value, here)
		} else {
			want.AddInert(s, value, doubtful&s != 0)
		}
	}
	if !reflect.DeepEqual(want, *known) {
		err = mirrorfile.Update(dest.paths, func(l *mirrorfile.Ledger) {
			for s := range mirrorfile.Each(dest.settings, settings.Limits) {
				if claim, ok := l.Limits.Own[s.String()]; ok && claim != known.Own[s.String()] { // A user has just confirmed it.
					want.Claim(s, claim.Value, claim.Place)
				}
			}
			l.Limits = want
		})
		if err != nil {
			return 0, err
		}
	}
	// Limits that this job is about to replace drop nothing, and need no warning. If the source's settings cannot be
	// read, they replace none, and the copy of the groups reports that.
	if source, err := j.readSettings(j.from); err == nil && j.withGroups && j.planSettings(source, dest).stale {
		return 0, nil
	}
	// Each limit has its own commands, because the user may have set only some of them. A backup can fill its disk
	// meanwhile, so every run warns, even without a logger.
	for s := range mirrorfile.Each(dest.settings, doubtful) {
		message := fmt.Sprintf("mirror does not apply %[1]v, because 'jlq config' is not known to have set it in this copy; "+
			"to drop records here by that limit, confirm it with 'jlq config --%[1]v %[2]s %[3]s', or else remove it with 'jlq config --unset %[1]v %[3]s'",
			s, dest.settings.Text(s), human.ShellPath(dest.paths.Dir.String()))
		if _, repeated := j.warned.LoadOrStore(message, true); !repeated { // A follower of many logs reopens them.
			notice.OrDefault(j.Logger).Warn(message, "log", j.to.String())
		}
	}
	return own, nil
}

// listCopiedLimits records that the limits of a destination are all copied, and have the values of one of the
// given versions of its settings. No writer that is opened later applies any limit.
func (j *job) listCopiedLimits(paths offsets.Paths, versions ...settings.Values) error {
	var want mirrorfile.Limits
	for _, c := range versions {
		for s, value := range mirrorfile.Each(c, settings.Limits) {
			want.AddInert(s, value, false)
		}
	}
	j.limits.mu.Lock()
	defer j.limits.mu.Unlock()
	j.limits.mask, j.limits.decided = 0, true
	var err error
	want.Checked, err = mirrorfile.PlaceOf(paths.Dir)
	if err != nil {
		return err
	}
	return mirrorfile.Update(paths, func(l *mirrorfile.Ledger) { l.Limits = want })
}

// reportDrops logs what retention has dropped since the last call.
func (f *files) reportDrops() {
	if f.dropLog == nil || f.writer == nil {
		return
	}
	now, before := f.writer.Stats().Retention, f.dropped
	f.dropped = now
	if now.Segments > before.Segments {
		f.dropLog.Info(fmt.Sprintf("retention dropped %s with %s (%s)", human.Count(now.Segments-before.Segments, "segment"),
			human.Count(now.Records-before.Records, "record"), human.Bytes(now.Bytes-before.Bytes)), "log", f.String())
	}
}
