package mirror

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/partition"
)

// maxHoldPause is the longest time between two attempts to update the mirror's consumer group in
// the source.
const maxHoldPause = 5 * time.Minute

// locateHold returns the name of the consumer group that keeps records in the source until this destination has them,
// and where the source stores its groups. The name is derived from the destination's address.
func (j *job) locateHold() (name string, paths offsets.Paths, err error) {
	to, err := j.to.address(j.from)
	if err == nil {
		paths, err = offsets.Locate(j.from.Location)
	}
	sum := sha256.Sum256([]byte(to))
	return fmt.Sprintf("mirror-%x", sum[:4]), paths, err
}

// storedHold returns the offsets of the consumer group that this mirror has in the source. It
// returns nil if there is none or it cannot be read.
func (j *job) storedHold() map[string]offsets.Entry {
	name, paths, err := j.locateHold()
	if err != nil {
		return nil
	}
	file, _, err := offsets.Read(paths)
	if err != nil {
		return nil
	}
	return file.Groups[name]
}

// deleteHoldCommand returns the command that deletes the group name from the source, whose group files are at paths.
func (j *job) deleteHoldCommand(name string, paths offsets.Paths) string {
	owner := j.from.String()
	if isPartition(paths) {
		owner = paths.Dir.String()
	}
	return fmt.Sprintf("jlq group delete %s %s", human.ShellPath(owner), name)
}

// retirement says how to give up the destination. A group that it left behind would fill the disk of the source.
func (j *job) retirement() string {
	const advice = "delete this one"
	if j.All {
		return advice + ", and its group mirror-ID in each source log with 'jlq group delete'"
	}
	name, paths, err := j.locateHold()
	if err != nil || j.storedHold() == nil {
		return advice
	}
	return fmt.Sprintf("%s and run '%s'", advice, j.deleteHoldCommand(name, paths))
}

// replaceEarlierHold deletes the group that the source, whose group files are at paths, has for another path of a local
// destination. Nothing would advance that group. It then records the current group, name, in the destination's ledger.
func (j *job) replaceEarlierHold(name string, paths offsets.Paths) error {
	if _, ok := j.to.backend.(groupStore); !ok {
		return nil
	}
	dest, err := offsets.Locate(j.to.Location)
	if err != nil || isPartition(dest) {
		return err
	}
	ledger, err := mirrorfile.Read(dest)
	if err != nil {
		return err
	}
	here, err := mirrorfile.PlaceOf(dest.Dir)
	earlier, current := ledger.Hold, mirrorfile.Claim{Value: name, Place: here}
	if err != nil || earlier == current {
		return err
	}
	// A copy of the files has the ledger too, and a new backup at the earlier path has taken over the group.
	was := store.Local(j.fs, earlier.Path)
	_, err = was.Stat()
	renamed := errors.Is(err, fs.ErrNotExist) && earlier.Is(here)
	_, local := j.to.backend.(directory)
	if local && earlier.Value != name && holdPattern().MatchString(earlier.Value) && (renamed || sameDir(was, dest.Dir)) {
		_, err := offsets.Update(paths, 0, func(f *offsets.File) error {
			delete(f.Groups, earlier.Value)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return mirrorfile.Update(dest, func(l *mirrorfile.Ledger) { l.Hold = current })
}

// needsHold reports whether the job registers its consumer group with the source. A first copy to a directory or a
// cluster does not, because a copy that is made once and forgotten would fill the disk of the source.
func (j *job) needsHold(ctx context.Context) bool {
	_, toBucket := j.to.backend.(lifecycle)
	switch _, hasGroups := j.from.backend.(groupStore); {
	case j.NoHold, !hasGroups:
		return false
	case j.Follow, toBucket:
		return true
	}
	paths, err := offsets.Locate(j.from.Location)
	if err != nil || paths.Plain { // A plain file has no retention.
		return false
	}
	if j.from.Can(store.Segments) {
		// No writer uses a directory that has only records files.
		if _, err := j.fs.Stat(paths.Model()); errors.Is(err, fs.ErrNotExist) {
			return false
		}
	}
	return (j.updatesBackup(ctx) || j.wasHeld()) && !j.lostOffsets(ctx)
}

// wasHeld reports whether the destination is a copy for which an earlier update has registered the job's consumer group.
// The source lacks that group after a restore, and its first writer would drop records that are not copied yet.
func (j *job) wasHeld() bool {
	name, _, err := j.locateHold()
	if err != nil {
		return false
	}
	dest, err := j.readSettings(j.to)
	return err == nil && dest.ledger.Hold.Value == name && dest.ledger.Role(dest.paths) == mirrorfile.Copy
}

// lostOffsets reports whether the source may have lost groups that the destination has copied. After a new hold, those
// groups would seem to be deleted and not lost.
func (j *job) lostOffsets(ctx context.Context) bool {
	if j.storedHold() != nil {
		return false
	}
	dest, err := j.readSettings(j.to)
	if err != nil || len(dest.ledger.Copied) == 0 {
		return false
	}
	if dest, err = j.snapshot(ctx, j.to); err != nil {
		return true
	}
	source, err := j.snapshot(ctx, j.from)
	if err != nil {
		return false // The update of the hold reports a source that cannot be read.
	}
	return slices.ContainsFunc(groupNames(source, dest), func(name string) bool { return j.lostGroup(source, dest, name) })
}

// unheld returns the error for a copy whose consumer group could not be registered, because of cause. It returns nil if
// the source has no stored retention limit, or if the job follows, which ends only with another error.
func (j *job) unheld(cause error) error {
	source, err := j.readSettings(j.from)
	if j.Follow || err != nil {
		return nil // A source whose ledger cannot be read is a copy.
	}
	if !source.settings.Has(partition.RetentionLimits &^ mirrorfile.Unapplied(j.from.Location, source.settings)) {
		return nil
	}
	// The cause is not wrapped, because the copy has not failed for that reason.
	return fmt.Errorf("%s: %w: %v; allow this user to write there, or add --no-hold to accept that retention can drop uncopied records",
		j.from, ErrNoHold, cause)
}

// hold keeps a consumer group of the source at the next offset of the destination until stop is
// called, so that retention keeps the records that are not copied yet. It advances an existing group,
// and creates a missing one only if registers is set. stop returns [ErrNoHold] if that failed and the source has a limit.
//
// It writes offsets.json directly, because package group cannot commit in a partition that topic.json hides from
// consumers, and the mirror copies such partitions too.
func (j *job) hold(registers bool) (stop func() error) {
	stop = func() error { return nil }
	if _, ok := j.from.backend.(groupStore); !ok {
		return stop
	}
	_, toBucket := j.to.backend.(lifecycle)
	warned := false
	warn := func(err error) {
		// An update of a source that it may only read would warn at every run, even if that source keeps all records.
		expected := j.Follow || toBucket || j.earlierHold != nil
		if expected && !warned {
			j.Logger.Warn("cannot update the mirror's consumer group, so retention does not follow the copy", "log", j.from.String(), "error", err)
		}
		warned = true
	}
	var sameSource func() error
	name, paths, err := j.locateHold()
	if err == nil {
		sameSource, err = j.from.pin()
	}
	if err != nil {
		if registers {
			warn(err)
			return func() error { return j.unheld(err) }
		}
		return stop
	}
	file, _, failed := offsets.Read(paths) // failed is the error of the last attempt
	existed := file.Groups[name] != nil
	j.earlierHold = file.Groups[name]
	if !existed && !registers {
		return stop
	}
	// If the offsets could not be read, assume that the group existed. Only a group that this call created may be
	// deleted.
	existed = existed || failed != nil

	var saved map[int]progress // nil until an update succeeds
	update := func(last bool) error {
		copied := j.positions()
		at := copied
		if isPartition(paths) {
			// Only one partition is copied, but the group would keep the records of the whole topic. So move its
			// offsets in the other partitions to their ends.
			at = j.withOthers(paths, at[0])
		}
		// At the last update, delete a group that this call created if the copy never started. It would only block
		// retention.
		release := last && !existed && !j.started.Load()
		if saved != nil && maps.Equal(at, saved) && !release {
			return nil
		}
		// Stop if the source was deleted and created again, because the offsets belong to the old log.
		if err := sameSource(); err != nil {
			return err
		}
		if j.lostOffsets(context.Background()) {
			return errors.New("the log has lost its offsets")
		}
		_, err := offsets.Update(paths, 0, func(f *offsets.File) error {
			// If the group is missing because the whole source was deleted, do not register it again.
			if f.Groups[name] == nil && len(copied) > 0 {
				present, err := j.sourcePresent(copied)
				if err != nil {
					return err
				}
				release = release || !present
			}
			if release {
				delete(f.Groups, name)
				return nil
			}
			f.Register(name) // a group without offsets keeps every record
			for i, p := range at {
				key := paths.Key(i)
				e, _ := f.Lookup(name, key)
				f.Set(name, key, offsets.Entry{Log: p.log, Next: p.published, Gen: e.Gen})
			}
			return nil
		})
		if err != nil {
			return err
		}
		saved = at
		j.mu.Lock()
		defer j.mu.Unlock()
		j.result.Group = name
		if release {
			j.result.Group = ""
		}
		return nil
	}
	announced := existed && !j.NoHold
	recorded := false
	attempt := func(last bool) {
		if failed = update(last); failed != nil {
			warn(failed)
		}
		if !recorded && saved != nil && j.started.Load() {
			recorded = true
			if err := j.replaceEarlierHold(name, paths); err != nil {
				j.Logger.Warn("cannot record the mirror's consumer group; if this copy gets another path, delete its earlier group", "log", j.to.String(), "error", err)
			}
		}
		if !announced && saved != nil && j.started.Load() {
			announced = true
			j.Logger.Info(fmt.Sprintf("group %s keeps the records that are not copied yet; when you stop updating %s, run '%s'",
				name, j.to, j.deleteHoldCommand(name, paths)), "log", j.from.String())
		}
	}

	// A failed attempt can take the whole timeout of a cluster or a lock. So the copy waits for at
	// most one, and later attempts in the background back off.
	if failed == nil {
		attempt(false) // protect the records before the copy begins to read them
	} else {
		warn(failed)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for pause := poll; ; attempt(false) {
			pause = min(4*pause, maxHoldPause)
			if failed == nil {
				pause = poll
			}
			if sleep(ctx, pause) != nil {
				return
			}
		}
	})
	return func() error {
		cancel()
		running.Wait()
		if failed == nil {
			attempt(true)
		}
		if registers && saved == nil && j.earlierHold == nil {
			return j.unheld(failed)
		}
		return nil
	}
}

// sourcePresent reports whether the path of the source still leads to any of the copied logs.
func (j *job) sourcePresent(copied map[int]progress) (bool, error) {
	for i, p := range copied {
		log := j.from
		if j.ofTopic {
			log = log.partition(i)
		}
		now, err := log.Identify(context.Background())
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		// Only an equal ID shows that it is the copied log. A directory without an ID may be a new log that is being
		// created.
		if err != nil || now.Log == p.log {
			return err == nil, err
		}
	}
	return false, nil
}

// withOthers returns the offsets for the mirror's consumer group in the source, when only one partition of a topic is
// copied. That partition gets the progress given in own. Each other partition gets the offset of its end, so that the
// group does not keep retention from dropping its records. Partitions that cannot be read are omitted, so their records
// stay.
func (j *job) withOthers(paths offsets.Paths, own progress) map[int]progress {
	at := map[int]progress{}
	if own != (progress{}) {
		at[paths.Partition] = own
	}
	m, _ := topicfile.Read(paths.Dir)
	for _, i := range m.All() {
		if i == paths.Partition {
			continue
		}
		next, err := j.nextOffset(context.Background(), newEndpoint(paths.Dir).partition(i))
		if err == nil {
			at[i] = progress{next: next, end: next, published: next}
		} else if errors.Is(err, store.ErrUnavailable) {
			break // reading each remaining partition would also wait for the timeout
		}
	}
	return at
}
