package mirror

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/deadletter"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/offsets"
)

// outdated reports whether have, the copy of the dead letters want, is to be updated.
func (j *job) outdated(want, have deadState) bool {
	unapplied := have.backlog(want).all()
	if j.Erasures && (unapplied != nil || have.erased.listed.Pending() != nil) {
		return true
	}
	return !sameLetters(want, have) || !sameBytes(unapplied, have.erased.remembered)
}

// backlog returns the erasures of the dead letters want that their copy d has not applied.
func (d deadState) backlog(want deadState) backlog {
	return backlogOf(want.erased, d.erased, d.start, d.next)
}

// eraseInLetters applies the erasures of one partition of the destination to its dead letters. Those are copied after
// the records were erased, and a source that only remembers an erasure still has the record in them.
func (j *job) eraseInLetters(ctx context.Context, paths offsets.Paths, number int) error {
	if slices.Contains(paths.Deleted, number) {
		return nil
	}
	to := j.to
	if paths.Partition < 0 {
		to = to.partition(number)
	}
	list, err := erasure.Load(to.Location)
	if err != nil || list == nil {
		return err
	}
	latest := list.Latest() // The dead letters are listed under this erasure.
	letters := deadletter.Erasure{Source: list, Time: latest.Time, Reason: latest.Reason, Execute: true, AllowNetwork: j.AllowNetwork, Logger: j.Logger}
	_, err = deadletter.Erase(ctx, to.Location, letters)
	return err
}

// warnOfLetters names the dead letters that the destination keeps after Options.Erasures without Options.Groups. The
// erasures of the log itself do not cover a dead letter whose record was trimmed, or a text in its error.
func (j *job) warnOfLetters(ctx context.Context) error {
	paths, err := offsets.Locate(j.to.Location)
	if err != nil {
		return err
	}
	_, hasGroups := j.from.backend.(groupStore)
	if names, err := paths.Dead.List(); len(names) == 0 || !hasGroups {
		return ignore(err, fs.ErrNotExist)
	}
	source, err := j.snapshot(ctx, j.from)
	if err != nil {
		return err
	}
	dest, err := j.snapshot(ctx, j.to)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(dest.groups)) {
		if err := cmp.Or(source.groups[name].err, dest.groups[name].err); err != nil {
			j.warnOnce("cannot compare the dead letters, so those of the copy may hold erased records", "log", j.to.String(), "group", name, "error", err)
			continue
		}
		j.warnErased(source, dest, name)
	}
	return nil
}

// warnErased warns of dead letters of the named group that were deleted or erased in the source but remain in the
// copy. A mirror never deletes them itself, but a user who deletes a dead letter may need its record erased everywhere.
func (j *job) warnErased(source, dest *snapshot, name string) {
	copied := dest.groups[name]
	for _, number := range slices.Sorted(maps.Keys(copied.dead)) {
		have := copied.dead[number]
		want, exists := source.groups[name].dead[number]
		if exists && !(j.Erasures && j.Groups) {
			letters := j.child(want.at, have.at)
			letters.lettersOf = j
			letters.warnOfBacklog(letters.to, have.backlog(want))
		}
		if !exists {
			if copied.entries != nil && !replaceable(source, dest, offsetsItem(name), offsetsDigest(copied.entries)) {
				continue // a consumer of the copy may have written these dead letters
			}
			want.start, want.next = have.next, have.next
		}
		end := min(want.start, have.next)
		if end <= have.start || have.next > want.next {
			continue
		}
		path := human.ShellPath(have.at.String())
		remedy := fmt.Sprintf("run: jlq trim --before %d --execute %s", end, path)
		if _, segmented := j.to.backend.(directory); segmented && want.next > want.start { // a trim drops only whole segments
			remedy = "stop the mirror, remove that directory, and start the mirror again"
		}
		j.noticeOnce(notice.DeadLettersKept, newEndpoint(have.at), "the copy keeps %s that the source has deleted; to erase the records there too, %s",
			human.Count(end-have.start, "dead letter"), remedy)
	}
}
