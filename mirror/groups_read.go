package mirror

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/deadletter"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

const maxRedriveBytes = 256 << 20

// noRedrives is the content of a redrive.json that means the same as a missing file.
var noRedrives = []byte(`{"format":1}` + "\n")

// holdPattern matches the names of the consumer groups that mirrors register in a source. They are
// not copied, because they track other destinations.
var holdPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^mirror-[0-9a-f]{8}$`) })

// snapshot holds the groups, dead letters and settings of one log, as read at one time.
type snapshot struct {
	paths       offsets.Paths // where the log keeps the files of its groups
	groups      map[string]groupState
	settings    settings.Values
	settingsErr error // why the settings are unknown
	// ledger records which offsets and settings a mirror has stored in this log.
	ledger mirrorfile.Ledger
	// backupLimits are the limits that a user set in this log while it is a copy. They are not meant for a restored log.
	backupLimits settings.Mask

	// holds are the consumer groups of mirrors, which groups omits.
	holds []string

	// These report whether the offsets file and the settings file exist. Removing the last group or
	// setting leaves its file, so a missing file never existed or was lost.
	hasOffsets, hasSettings bool
}

// groupState is the state of one consumer group, as it is stored in a copy. If only one partition
// of a topic is copied, it becomes a log of its own and has the number 0 here.
type groupState struct {
	entries map[string]offsets.Entry // offsets by partition; nil for a deleted group that left dead letters
	ordered bool                     // the group's members keep the order of each partition
	dead    map[int]deadState        // dead letters by partition number
	err     error                    // why the group cannot be copied
}

// deadState describes the dead letters of one partition.
type deadState struct {
	at          store.Location // the log that holds the dead letters
	id          position.ID
	start, next uint64   // the bounds of that log
	last        string   // short hash of the last dead letter
	erased      erasures // the erasures of that log
	redrive     []byte   // content of redrive.json; nil without redrives
}

// portable returns a group's entries without the fields that apply only to the source's own consumers and files: those
// that describe a claim of the partition or its crashes, and the identity of a plain file. The count of how often that
// file was rotated stays, because dead letters refer to it. The result is nil if entries is nil.
func portable(entries map[string]offsets.Entry) map[string]offsets.Entry {
	entries = maps.Clone(entries)
	for key, e := range entries {
		e.Gen, e.Held, e.Leases, e.Suspects = 0, false, false, offsets.Suspects{}
		e.File = offsets.PlainFile{Rotations: e.File.Rotations}
		entries[key] = e
	}
	return entries
}

func redriveItem(group string, number int) string {
	return path.Join(filename.Dead, group, strconv.Itoa(number))
}

// redriveDigest returns a short hash of the content of a redrive.json, or "" if there are no
// redrives.
func redriveDigest(data []byte) string {
	if data == nil || bytes.Equal(data, noRedrives) {
		return ""
	}
	return position.Check(data)
}

func (g groupState) offsetsDigest() string { return mirrorfile.OffsetsDigest(g.entries, g.ordered) }

// digests returns short hashes of the group's offsets and of each partition's redrive state. The
// keys are the names that these have in jlq-mirror.json.
func (g groupState) digests(name string) map[string]string {
	digests := map[string]string{mirrorfile.OffsetsItem(name): g.offsetsDigest()}
	for number, d := range g.dead {
		digests[redriveItem(name, number)] = redriveDigest(d.redrive)
	}
	return digests
}

// replaceable reports whether the destination's version of an item, such as the offsets of a group, can be overwritten
// without losing anyone's work. digest identifies the version. It can be overwritten if a mirror stored it in the
// destination, or copied it from the destination to the source in a migration that is now being reversed.
func replaceable(source, dest *snapshot, item, digest string) bool {
	return dest.ledger.Has(item, digest) || source.ledger.Has(item, digest)
}

// snapshot reads the groups and settings of a log. A group stores a dead letter before it commits past the failed
// record. snapshot therefore reads the offsets first, so that it misses no dead letter of a record below them.
func (j *job) snapshot(ctx context.Context, log endpoint) (_ *snapshot, err error) {
	s := &snapshot{groups: map[string]groupState{}}
	s.paths, err = offsets.Locate(log.Location)
	if err != nil {
		return nil, err
	}
	s.ledger, err = mirrorfile.Read(s.paths)
	if err != nil {
		return nil, err
	}
	s.readConfig(j.fs, log)
	s.findBackupLimits()
	_, err = s.paths.Dir.Join(filepath.Base(s.paths.File)).Stat()
	if ignore(err, fs.ErrNotExist) != nil {
		return nil, err
	}
	s.hasOffsets = err == nil
	file, fallback, err := offsets.Read(s.paths)
	if err != nil {
		return nil, err
	}
	if fallback != nil {
		s.hasOffsets = true
		j.warnOnce(fallback.String())
	}
	for name, entries := range file.Groups {
		if holdPattern().MatchString(name) {
			s.holds = append(s.holds, name)
			continue
		}
		if isPartition(s.paths) {
			e, ok := entries[s.paths.Key(s.paths.Partition)]
			entries = map[string]offsets.Entry{}
			if ok {
				entries["0"] = e
			}
		}
		g := groupState{entries: portable(entries), ordered: file.IsOrdered(name)}
		if file := entries["0"].File.Fingerprint; s.paths.Plain && file.Head != "" {
			// If another program rotates the plain file, only the current file is copied, so the group's offset must
			// refer to that file.
			rotated, found, err := rotation.Remaining(j.fs, s.paths.Path, file)
			g.err = err
			if err == nil && (len(rotated) > 0 || !found) {
				g.err = errors.New("its offset is in a rotated file, whose records are not copied; run its consumer until it reaches the current file, or delete the group")
			}
		}
		s.groups[name] = g
	}
	slices.Sort(s.holds) // Snapshots are compared.

	names, err := s.paths.Dead.List()
	if ignore(err, fs.ErrNotExist) != nil {
		return nil, err
	}
	for _, name := range names {
		if offsets.CheckName(name) != nil {
			continue
		}
		g := s.groups[name]
		g.dead, err = j.readDead(ctx, s.paths, name)
		g.err = cmp.Or(g.err, err)
		if g.err != nil || len(g.dead) > 0 {
			s.groups[name] = g
		}
	}
	return s, nil
}

// isPartition reports whether paths were located for a single partition of a topic.
func isPartition(paths offsets.Paths) bool { return paths.Topic != "" && paths.Partition >= 0 }

// readDead describes the dead letters of a group.
func (j *job) readDead(ctx context.Context, paths offsets.Paths, group string) (map[int]deadState, error) {
	names, err := paths.Dead.Join(group).List()
	if err != nil {
		return nil, ignore(err, fs.ErrNotExist)
	}
	dead := map[int]deadState{}
	for _, name := range names {
		number, ok := offsets.ParsePartition(name)
		if !ok || isPartition(paths) && number != paths.Partition {
			continue
		}
		d := deadState{at: paths.DeadDir(group, number)}
		// Read the redrive state before the dead letters. A failed redrive stores a new dead letter and then marks the
		// old one as no longer pending. The other order could see that mark and yet miss the new dead letter.
		file := d.at.Join(filename.Redrive)
		d.redrive, err = file.Read(maxRedriveBytes)
		if ignore(err, fs.ErrNotExist) != nil {
			return nil, err
		} else if err == nil && !json.Valid(d.redrive) {
			return nil, &partition.CorruptError{Path: file.String(), End: int64(len(d.redrive)),
				Err: errors.New("invalid redrive state; restore the file, or remove it to make all dead letters pending again")}
		}
		if redriveDigest(d.redrive) == "" {
			d.redrive = nil
		}
		log, err := j.read(newEndpoint(d.at), nil)
		if deadletter.None(err) {
			continue
		} else if err != nil {
			return nil, err
		}
		var unpublished uint64
		d.start, d.next, err = log.Bounds(ctx)
		if err == nil && d.next > d.start {
			d.last, err = private.Of(log.Log).CheckBefore(d.next)
		}
		if err == nil {
			d.erased, err = log.erasures()
		}
		if err == nil {
			// Count the lines that cannot be read yet too, because the group may have committed past their failed records.
			unpublished, _, err = log.Behind()
			d.next += unpublished
		}
		if err == nil {
			d.id, err = private.Of(log.Log).ID(ctx)
		}
		if err = errors.Join(err, log.Close()); err != nil {
			return nil, err
		}
		if isPartition(paths) {
			number = 0
		}
		dead[number] = d
	}
	return dead, nil
}

// sameLetters reports whether the dead-letter log b is an up-to-date copy of a: it has the same ID,
// and ends with the same dead letter, unless an erasure has changed that.
func sameLetters(a, b deadState) bool {
	changed := a.erased.listed.Changes(a.next-1, a.next) || b.erased.listed.Changes(a.next-1, a.next)
	return a.next == b.next && (a.last == b.last || a.start == a.next || changed) && (a.id == b.id || a.id == "")
}
