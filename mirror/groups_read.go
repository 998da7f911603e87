package mirror

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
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
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

const maxRedriveBytes = 256 << 20

// noRedrives is the content of a redrive.json that means the same as a missing file.
var noRedrives = []byte(`{"format":1}` + "\n")

// holdPattern matches the groups of mirrors, which describe other destinations.
var holdPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^mirror-[0-9a-f]{8}$`) })

// snapshot is what [Options.Groups] copies, as one log had it at one time.
type snapshot struct {
	place       offsets.Place
	groups      map[string]groupState
	settings    partition.Config
	settingsErr error // why the settings are unknown
	ledger      ledger

	// Removing the last group or setting leaves its file. A missing file is new, or was lost.
	hasOffsets, hasSettings bool
}

// groupState is one group in the form that a copy has. A partition of a topic becomes a log of
// its own, so its number is 0.
type groupState struct {
	entries map[string]offsets.Entry // nil if the group is not registered; its dead letters remain
	dead    map[int]deadState        // by partition
	err     error                    // why the group cannot be copied
}

// deadState describes the dead letters of one partition.
type deadState struct {
	at          store.Location
	id          position.ID
	start, next uint64
	last        string // the check of the last dead letter
	redrive     []byte // nil without redrives
}

// portable returns the entries without what belongs to a claim or to a plain file, or nil
// for nil. The count of rotations stays, because dead letters refer to it.
func portable(entries map[string]offsets.Entry) map[string]offsets.Entry {
	entries = maps.Clone(entries)
	for key, e := range entries {
		e.Gen, e.Held, e.File = 0, false, offsets.PlainFile{Rotations: e.File.Rotations}
		entries[key] = e
	}
	return entries
}

func offsetsItem(group string) string { return path.Join(filename.Groups, group) }

func redriveItem(group string, number int) string {
	return path.Join(filename.Dead, group, strconv.Itoa(number))
}

// offsetsDigest returns "" if the group is not registered.
func offsetsDigest(entries map[string]offsets.Entry) string {
	if entries == nil {
		return ""
	}
	var text []byte
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		e := entries[key]
		text = fmt.Appendln(text, key, e.Next, e.Attempts, e.Progress.Acked, e.Progress.Nacks)
	}
	return position.Check(text)
}

// redriveDigest returns "" if there are no redrives.
func redriveDigest(data []byte) string {
	if data == nil || bytes.Equal(data, noRedrives) {
		return ""
	}
	return position.Check(data)
}

// digests returns the digest of each item of a group.
func (g groupState) digests(name string) map[string]string {
	digests := map[string]string{offsetsItem(name): offsetsDigest(g.entries)}
	for number, d := range g.dead {
		digests[redriveItem(name, number)] = redriveDigest(d.redrive)
	}
	return digests
}

// replaceable reports whether a version of an item in the destination holds nobody's work.
// That is so if a mirror stored it there, or copied it from there to the source, as before
// a migration that is now reversed.
func replaceable(source, dest *snapshot, item, digest string) bool {
	return dest.ledger.has(item, digest) || source.ledger.has(item, digest)
}

// snapshot reads the groups and settings of a log. It reads offsets before dead letters, which
// therefore include those that the offsets have passed.
func (j *job) snapshot(ctx context.Context, log end) (_ *snapshot, err error) {
	s := &snapshot{groups: map[string]groupState{}}
	s.place, err = offsets.Locate(log.Location)
	if err != nil {
		return nil, err
	}
	s.ledger, err = readLedger(s.place)
	if err != nil {
		return nil, err
	}
	var settingsFile string
	s.settings, settingsFile, s.settingsErr = partition.ReadConfig(log.Path(), &partition.Options{FS: j.fs})
	_, err = s.place.Dir.Join(filepath.Base(s.place.File)).Stat()
	if ignore(err, fs.ErrNotExist) != nil {
		return nil, err
	}
	s.hasOffsets, s.hasSettings = err == nil, settingsFile != ""
	file, fallback, err := offsets.Read(s.place)
	if err != nil {
		return nil, err
	}
	if fallback != nil {
		s.hasOffsets = true
		j.warnOnce(fallback.String())
	}
	for name, entries := range file.Groups {
		if holdPattern().MatchString(name) {
			continue
		}
		if isPartition(s.place) {
			e, ok := entries[s.place.Key(s.place.Partition)]
			if entries = map[string]offsets.Entry{}; ok {
				entries["0"] = e
			}
		}
		g := groupState{entries: portable(entries)}
		if mark := entries["0"].File.Mark; s.place.Bare && mark.Head != "" {
			// A file that is gone is harmless only if it had no records.
			rotated, found, err := rotation.Remaining(j.fs, s.place.Path, mark)
			g.err = err
			if err == nil && (len(rotated) > 0 || !found) {
				g.err = errors.New("its offset is in a rotated file, whose records are not copied; run its consumer until it reaches the current file, or delete the group")
			}
		}
		s.groups[name] = g
	}

	names, err := s.place.Dead.List()
	if ignore(err, fs.ErrNotExist) != nil {
		return nil, err
	}
	for _, name := range names {
		if offsets.CheckName(name) != nil {
			continue
		}
		g := s.groups[name]
		g.dead, err = j.readDead(ctx, s.place, name)
		g.err = cmp.Or(g.err, err)
		if g.err != nil || len(g.dead) > 0 {
			s.groups[name] = g
		}
	}
	return s, nil
}

// isPartition reports whether place is that of one partition of a topic.
func isPartition(place offsets.Place) bool { return place.Topic != "" && place.Partition >= 0 }

// readDead describes the dead letters of a group.
func (j *job) readDead(ctx context.Context, place offsets.Place, group string) (map[int]deadState, error) {
	names, err := place.Dead.Join(group).List()
	if err != nil {
		return nil, ignore(err, fs.ErrNotExist)
	}
	dead := map[int]deadState{}
	for _, name := range names {
		number, ok := offsets.ParsePartition(name)
		if !ok || isPartition(place) && number != place.Partition {
			continue
		}
		d := deadState{at: place.DeadDir(group, number)}
		// A redrive that fails is settled after its new dead letter is stored, so this is read first.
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
		log, err := j.read(newEnd(d.at), false)
		if errors.Is(err, partition.ErrNotLog) || errors.Is(err, fs.ErrNotExist) {
			continue // the consumer crashed before its first dead letter
		} else if err != nil {
			return nil, err
		}
		var last []byte
		var unpublished uint64
		d.start, d.next, err = log.Bounds(ctx)
		if err == nil && d.next > d.start {
			last, err = log.Get(d.next - 1)
		}
		d.last = position.Check(last)
		if err == nil {
			// A power loss can remove the index entry of a dead letter that an offset has passed.
			unpublished, _, err = log.Behind()
			d.next += unpublished
		}
		if err == nil {
			d.id, err = private.Of(log.Log).ID(ctx)
		}
		if err = errors.Join(err, log.Close()); err != nil {
			return nil, err
		}
		if isPartition(place) {
			number = 0
		}
		dead[number] = d
	}
	return dead, nil
}

// sameLetters reports whether b, a copy of the dead letters a, has their ID and ends with the same one.
func sameLetters(a, b deadState) bool {
	return a.next == b.next && (a.last == b.last || a.start == a.next) && (a.id == b.id || a.id == "")
}
