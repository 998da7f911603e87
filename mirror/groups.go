package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/partition"
)

// copyWithGroups reads the groups and settings of the source, copies the records, and then stores the groups and settings in
// the destination. In that order, no copied offset lies beyond the copied records. If j.Follow is set, it instead copies
// the groups repeatedly beside the records. A group that cannot be copied stops neither the records nor the other
// groups.
func (j *job) copyWithGroups(ctx context.Context) error {
	if !j.Follow {
		source, readErr := j.snapshot(ctx, j.from)
		if err := j.copyRecords(ctx); err != nil {
			return err
		}
		if readErr != nil {
			return fmt.Errorf("the groups and settings are not copied: %w; to copy only the records, add --groups=false", readErr)
		}
		return j.storeGroups(ctx, source)
	}
	following, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() {
		for !j.started.Load() && sleep(following, retry) == nil {
		}
		var stored *snapshot
		for following.Err() == nil {
			source, err := j.snapshot(following, j.from)
			if err == nil && !reflect.DeepEqual(source, stored) {
				if err = j.storeGroups(following, source); err == nil {
					stored = source
				}
			}
			if err != nil && following.Err() == nil {
				for line := range strings.Lines(err.Error()) {
					j.warnOnce(strings.TrimSpace(line))
				}
			}
			j.groupsTried.Store(true)
			_ = sleep(following, poll) // the loop checks the context
		}
	})
	return j.copyRecords(ctx)
}

// storeGroups gives the destination the groups and settings of source. It stores the dead letters first, then the offsets,
// which may lie past the dead-lettered records, and the settings last. The next call can thus continue after a crash at
// any step.
func (j *job) storeGroups(ctx context.Context, source *snapshot) error {
	refused := map[string]error{}
	for name, g := range source.groups {
		refused[name] = g.err
		if g.err == nil {
			refused[name] = j.awaitRecords(ctx, g.entries)
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	dest, err := j.snapshot(ctx, j.to)
	if err != nil {
		return err
	}

	// The ledger records which versions of the offsets and settings a mirror stored, and only those may be replaced.
	// Before anything is stored, list both the old and the new versions in it, so that the next call may replace either
	// after a crash.
	saved := dest.ledger
	ledger := saved
	ledger.Copied = maps.Clone(saved.Copied)
	signed, err := exists(dest.paths.Dir.Join(filename.Checkpoint))
	if err != nil {
		return err
	}
	ledger.Backup = j.toBackup && (len(source.groups) > 0 || source.hasSettings || signed || dest.paths.Audit)
	save := func() error {
		if reflect.DeepEqual(ledger, saved) {
			return nil
		}
		saved = ledger
		saved.Copied = maps.Clone(ledger.Copied)
		return mirrorfile.Update(dest.paths, func(l *mirrorfile.Ledger) {
			l.Copied, l.Unused, l.Chosen, l.Declined = ledger.Copied, ledger.Unused, ledger.Chosen, ledger.Declined
			l.Backup = ledger.Backup
		})
	}
	var changed []string
	for _, name := range groupNames(source, dest) {
		var stale bool
		if refused[name] == nil {
			stale, refused[name] = j.planGroup(source, dest, name)
		}
		if stale && refused[name] == nil {
			changed = append(changed, name)
			old := dest.groups[name].digests(name)
			for item, digest := range source.groups[name].digests(name) {
				ledger.Copied[item] = []string{old[item], digest}
			}
		}
	}
	settings := j.planSettings(source, dest)
	if settings.stale {
		ledger.Copied[filename.Config] = []string{mirrorfile.Digest(dest.settings), mirrorfile.Digest(settings.usable)}
	}
	if err := save(); err != nil {
		return err
	}

	updated := map[int]bool{} // the partitions that may have new dead letters
	for _, name := range changed {
		for number, d := range source.groups[name].dead {
			if refused[name] == nil {
				updated[number] = updated[number] || j.outdated(d, dest.groups[name].dead[number])
				refused[name] = j.storeDead(ctx, dest.paths, name, number, d, dest.groups[name].dead[number])
			}
		}
	}
	var errs []error
	for _, number := range slices.Sorted(maps.Keys(updated)) {
		if j.Erasures && updated[number] {
			errs = append(errs, j.eraseInLetters(ctx, dest.paths, number))
		}
	}
	if !j.NoErasures {
		errs = append(errs, j.eraseRememberedInLetters(ctx, source, dest.paths))
	}
	changed = slices.DeleteFunc(changed, func(name string) bool { return refused[name] != nil })
	storedOffsets, raced, err := j.storeOffsets(source, dest, changed)
	if err != nil {
		return errors.Join(append(errs, err)...)
	}
	for _, name := range raced {
		refused[name] = j.used("the group was used or changed during the copy, and is left as it is")
	}
	// Store the settings last. They may turn on retention, which must see the groups' offsets to keep their unread
	// records.
	errs = append(errs, j.storeSettings(settings, source, dest, &ledger))

	copied := 0
	for _, name := range groupNames(source, dest) {
		if used, ok := errors.AsType[usedError](refused[name]); ok && !j.Groups {
			j.warnOnce(fmt.Sprintf("group %s is not copied: %s", name, used.reason), "log", j.to.String())
			j.warnOfErasedLetters(source, dest, name)
			continue
		}
		if err := refused[name]; err != nil {
			errs = append(errs, fmt.Errorf("group %s is not copied: %w", name, err))
			continue
		}
		j.warnErased(source, dest, name)
		digests := source.groups[name].digests(name)
		// Record the digest of the offsets as they were stored. They can differ from those of the source, because an
		// offsets file that reaches its size limit omits some acknowledgments.
		if slices.Contains(changed, name) {
			digests[mirrorfile.OffsetsItem(name)] = mirrorfile.OffsetsDigest(storedOffsets.Groups[name], storedOffsets.IsOrdered(name))
		}
		for item, digest := range digests {
			ledger.Copied[item] = []string{digest}
			if digest == "" {
				delete(ledger.Copied, item)
			}
		}
		if source.groups[name].entries != nil {
			copied++
		}
	}
	j.mu.Lock()
	j.result.Groups = copied
	j.mu.Unlock()
	return errors.Join(append(errs, save())...)
}

// groupNames returns the sorted names of the groups of both logs.
func groupNames(a, b *snapshot) []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(a.groups)), maps.Keys(b.groups))
	slices.Sort(names)
	return slices.Compact(names)
}

// awaitRecords waits until the destination holds every record that a consumer group has reached. entries holds the group's
// committed offsets in the source.
func (j *job) awaitRecords(ctx context.Context, entries map[string]offsets.Entry) error {
	for key, e := range entries {
		topicName, number, err := offsets.ParseKey(key)
		if err != nil {
			return err
		}
		need := max(e.Next, e.Progress.End())
		for waited := time.Duration(0); ; waited += retry {
			j.mu.Lock()
			next := j.at[number].next
			j.mu.Unlock()
			if next >= need {
				break
			}
			if waited%poll == 0 { // check whether the source has the records at all
				from := j.from
				if topicName != "" {
					m, err := topicfile.Read(from.Location)
					if err != nil {
						return err
					}
					from = from.partition(number)
					if m.Name != topicName || !m.Has(number) {
						break // the entry is for another topic or a deleted partition, so no records will come
					}
				}
				end, err := j.nextOffset(ctx, from)
				if err != nil {
					return err
				}
				if end < need || !j.Follow {
					return fmt.Errorf("%s: the group has reached offset %d, which is past the end of the log; reset it with 'jlq group reset'", from, need)
				}
			}
			if err := sleep(ctx, retry); err != nil {
				return err
			}
		}
	}
	return nil
}

// usedError reports a group that is left as it is, because someone uses it in the destination.
type usedError struct{ *DivergedError }

func (e usedError) Unwrap() error { return e.DivergedError }

func (j *job) used(format string, args ...any) error {
	return usedError{&DivergedError{from: j.from.String(), to: j.to.String(), reason: fmt.Sprintf(format, args...)}}
}

// usedInCopy reports whether a copy of the named group would overwrite changes that were made in the destination.
func usedInCopy(source, dest *snapshot, name string) bool {
	want, have := source.groups[name], dest.groups[name]
	// Deleting a group in the destination gives up its work, but leaves the redrive state of its dead letters. That
	// state must then be overwritten even if it was changed.
	if want.entries != nil && have.entries == nil {
		return false
	}
	old := have.digests(name)
	for item, digest := range want.digests(name) {
		if old[item] != digest && old[item] != "" && !replaceable(source, dest, item, old[item]) {
			return true
		}
	}
	return false
}

// planGroup reports whether a group of the destination is to be updated. It fails with a [usedError] if the update
// would overwrite changes made in the destination, or if the group has a consumer there.
func (j *job) planGroup(source, dest *snapshot, name string) (stale bool, err error) {
	want, have := source.groups[name], dest.groups[name]
	if _, ok := source.groups[name]; !ok && have.entries == nil {
		return false, nil
	}
	if j.lostGroup(source, dest, name) {
		return false, diverged(j.from, j.to, "the source has lost its offsets, so the copy keeps the group; restore the source, or delete the group in the copy")
	}
	if item := mirrorfile.OffsetsItem(name); want.entries == nil && have.entries != nil && !replaceable(source, dest, item, have.offsetsDigest()) {
		if dest.ledger.Copied[item] != nil {
			j.Logger.Warn("keeping a group that was deleted in the source, because it was used in the copy", "log", j.to.String(), "group", name)
		}
		return false, nil
	}
	if have.err != nil {
		return false, have.err
	}
	if usedInCopy(source, dest, name) {
		return false, j.used("the group was used or changed in the copy, and is left as it is; "+
			"if the log has moved, stop this mirror; to discard that work, run 'jlq group delete %s %s' and mirror again", human.ShellPath(j.to.String()), name)
	}
	old := have.digests(name)
	for item, digest := range want.digests(name) {
		stale = stale || digest != old[item]
	}
	for number, d := range want.dead {
		stale = stale || j.outdated(d, have.dead[number])
	}
	if !stale {
		return false, nil
	}
	g, err := group.Open(j.to.Path(), name, &group.Options{FS: j.fs})
	if err != nil {
		return false, err
	}
	members, err := g.Members()
	if len(members) > 0 {
		return false, j.used("the group has a consumer in the copy (%s), and is left as it is", members[0])
	}
	return true, err
}

// lostGroup reports whether dest has offsets of the named group that source has lost, rather than deleted or reset.
func (j *job) lostGroup(source, dest *snapshot, name string) bool {
	want, have := source.groups[name].entries, dest.groups[name].entries
	if have == nil || dest.ledger.Copied[mirrorfile.OffsetsItem(name)] == nil {
		return false
	}
	if !source.hasOffsets {
		return want == nil
	}
	// Any consumer creates a lost offsets file again. Only the absence of the mirror's own group then shows the loss.
	if hold := dest.ledger.Hold.Value; hold == "" || j.NoHold || !j.withGroups || slices.Contains(source.holds, hold) {
		return false
	}
	for key, e := range have {
		if want[key].Next < e.Next {
			return true
		}
	}
	return want == nil
}

// storeDead copies the dead letters of one group and partition, and then the file that says which of them were redriven
// (delivered again) or dropped. The parameter want describes the dead letters of the source. The parameter have describes
// those of the destination, whose group files are at paths.
func (j *job) storeDead(ctx context.Context, paths offsets.Paths, name string, number int, want, have deadState) (err error) {
	to := paths.DeadDir(name, number).Like(paths.Model())
	if j.outdated(want, have) {
		dead := j.child(want.at, paths.DeadDir(name, number))
		dead.lettersOf = j
		dead.Follow, dead.writer.Override = false, partition.AllSettings
		dead.writer.Mode, err = newEndpoint(to).backend.(groupStore).addDead(ctx, want, paths.Model())
		if err != nil {
			return err
		}
		// The last dead letter may not be in the index yet, so repeat the copy until it arrives.
		for began := time.Now(); err == nil; err = sleep(ctx, poll) {
			if err = (&link{job: dead, from: dead.from, to: dead.to}).run(ctx); err != nil || dead.at[0].next >= want.next {
				break
			}
			if err = dead.incomplete(); err != nil {
				break
			}
			if time.Since(began) > j.patience {
				return fmt.Errorf("%s: a crash left dead letters without index entries; run 'jlq repair --execute' on it, or start a consumer", want.at)
			}
		}
		j.mu.Lock()
		j.result.DeadLetters += dead.result.Records
		j.mu.Unlock()
		if errors.As(err, new(*DivergedError)) {
			return fmt.Errorf("%w; to replace these dead letters, first run 'jlq trim --keep-records 0 --execute %s'", err, human.ShellPath(to.String()))
		} else if err != nil {
			return err
		}
	} else if redriveDigest(want.redrive) == redriveDigest(have.redrive) {
		return nil
	}
	// Write redrive.json even if there are no redrives, because a cluster lists only the dead letters that have this
	// file.
	data := want.redrive
	if data == nil {
		data = noRedrives
	}
	return to.Join(filename.Redrive).UpdateShared(0, func(old []byte) ([]byte, error) {
		if now := redriveDigest(old); now != redriveDigest(have.redrive) && now != redriveDigest(data) {
			return nil, j.used("its dead letters were redriven or dropped during the copy")
		}
		return data, nil
	})
}

// storeOffsets replaces the offsets of the named groups at once, and returns the stored file. It leaves out the groups
// that have changed since dest was read, and returns their names in raced.
func (j *job) storeOffsets(source, dest *snapshot, names []string) (stored *offsets.File, raced []string, err error) {
	if len(names) == 0 {
		return nil, nil, nil
	}
	_, err = offsets.Update(dest.paths, 0, func(f *offsets.File) error {
		stored, raced = f, nil
		for _, name := range names {
			want, old := source.groups[name].entries, f.Groups[name]
			digest := mirrorfile.OffsetsDigest(old, f.IsOrdered(name))
			if digest == source.groups[name].offsetsDigest() {
				continue
			}
			if digest != dest.groups[name].offsetsDigest() {
				raced = append(raced, name)
				continue
			}
			delete(f.Groups, name)
			if want != nil {
				f.Register(name)
			}
			f.SetOrdered(name, source.groups[name].ordered)
			for key, e := range want {
				e.Gen = old[key].Gen + 1 // the new generation rejects commits of a consumer that has just joined
				f.Set(name, key, e)
			}
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	for _, name := range names {
		if slices.Contains(raced, name) {
			continue
		}
		want, old := source.groups[name].entries, dest.groups[name].entries
		var was []string
		back := false
		for _, key := range slices.Sorted(maps.Keys(old)) {
			was = append(was, fmt.Sprintf("%s@%d", key, old[key].Next))
			back = back || want[key].Next < old[key].Next
		}
		log := j.Logger.With("log", j.to.String(), "group", name)
		switch {
		case want == nil && old != nil:
			log.Info("deleted a group, as in the source", "was at", strings.Join(was, " "))
		case back:
			log.Info("moved a group back, as in the source", "was at", strings.Join(was, " "))
		case want != nil && old == nil && slices.ContainsFunc(dest.ledger.Copied[mirrorfile.OffsetsItem(name)], func(digest string) bool { return digest != "" }):
			log.Info("copied a group again that was deleted in the copy")
		}
	}
	return stored, raced, offsets.Settle(dest.paths)
}
