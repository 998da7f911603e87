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
	"example.com/jlq/internal/mirrorfile"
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

// partitionOf returns the partition of the log e that has the given number in a snapshot.
func (j *job) partitionOf(e endpoint, number int) endpoint {
	if j.ofTopic {
		return e.partition(number)
	}
	return e
}

// eraseInLetters applies the erasures of one partition of the destination to its dead letters. Those are copied after
// the records were erased, and a source that only remembers an erasure still has the record in them.
func (j *job) eraseInLetters(ctx context.Context, paths offsets.Paths, number int) error {
	if slices.Contains(paths.Deleted, number) {
		return nil
	}
	to := j.partitionOf(j.to, number)
	list, err := erasure.Load(to.Location)
	if err != nil {
		return err
	}
	return j.applyToLetters(ctx, to, list)
}

// eraseRememberedInLetters erases the dead letters of the records that arrived erased because the source remembers their
// erasure. A backup that was updated without its groups remembers no erasure of the dead letters themselves.
func (j *job) eraseRememberedInLetters(ctx context.Context, source *snapshot, paths offsets.Paths) error {
	if source.paths.Plain {
		return nil
	}
	withLetters := map[int]bool{}
	for _, g := range source.groups {
		for number := range g.dead {
			withLetters[number] = !slices.Contains(paths.Deleted, number)
		}
	}
	for _, number := range slices.Sorted(maps.Keys(withLetters)) {
		if !withLetters[number] {
			continue
		}
		remembered, err := erasure.LoadUnapplied(j.partitionOf(j.from, number).Location)
		if err != nil {
			return err
		}
		if remembered == nil {
			continue
		}
		to := j.partitionOf(j.to, number)
		listed, err := erasure.Load(to.Location)
		if err != nil {
			return err
		}
		applied := erasure.Without(remembered, erasure.Without(remembered, listed))
		if err := j.applyToLetters(ctx, to, applied); err != nil {
			return err
		}
	}
	return nil
}

// applyToLetters applies list, which has erasures of the partition to, to its dead letters. Where records cannot be
// erased, it names the partition if any dead letter would change.
func (j *job) applyToLetters(ctx context.Context, to endpoint, list *erasure.List) error {
	if list == nil {
		return nil
	}
	_, erasable := to.backend.(eraser)
	latest := list.Latest() // The dead letters are listed under this erasure.
	letters := deadletter.Erasure{Source: list, Time: latest.Time, Reason: latest.Reason, Execute: erasable, AllowNetwork: j.AllowNetwork, Logger: j.Logger}
	count, err := deadletter.Erase(ctx, to.Location, letters)
	if kept := count.Erased + count.Masked; kept > 0 && !erasable {
		j.keepsErased.Store(true)
		j.noticeOnce(notice.ErasedKept, to, "the copy holds erased records in %s; nothing can be erased there, so mirror to a directory, and from that to a new destination; then %s",
			human.Count(kept, "dead letter"), j.retirement())
	}
	return err
}

// warnOfLetters names the dead letters that the destination keeps after a copy without the groups. The
// erasures of the log itself do not cover a dead letter whose record was trimmed, or a text in its error.
func (j *job) warnOfLetters(ctx context.Context) error {
	if !j.bothHoldGroups() || j.to.inTopic() && !j.Erasures {
		return nil
	}
	paths, err := offsets.Locate(j.to.Location)
	if err != nil {
		return err
	}
	if names, err := paths.Dead.List(); len(names) == 0 {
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

// warnOfErasedLetters names the dead letters of the named group that were erased in the source but not in the copy.
func (j *job) warnOfErasedLetters(source, dest *snapshot, name string) {
	copied := dest.groups[name].dead
	for _, number := range slices.Sorted(maps.Keys(copied)) {
		have := copied[number]
		// Dead letters with another ID were written by a consumer of the copy, so their offsets mean something else.
		if want, exists := source.groups[name].dead[number]; exists && !replaced(have.id, want.id) {
			letters := j.child(want.at, have.at)
			letters.lettersOf = j
			letters.warnOfBacklog(letters.to, have.backlog(want))
		}
	}
}

// warnErased warns of dead letters of the named group that were deleted or erased in the source but remain in the
// copy. A mirror never deletes them itself, but a user who deletes a dead letter may need its record erased everywhere.
func (j *job) warnErased(source, dest *snapshot, name string) {
	if !j.Erasures || !j.withGroups { // Otherwise dest was read before this job erased them.
		j.warnOfErasedLetters(source, dest, name)
	}
	copied := dest.groups[name]
	for _, number := range slices.Sorted(maps.Keys(copied.dead)) {
		have := copied.dead[number]
		want, exists := source.groups[name].dead[number]
		if !exists {
			if copied.entries != nil && !replaceable(source, dest, mirrorfile.OffsetsItem(name), copied.offsetsDigest()) {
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
