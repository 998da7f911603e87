package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/deadletter"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// Values of [Copy.Kind].
const (
	CopyDeadLetters = "dead_letters"
	CopyQuarantine  = "quarantine"
	CopySegment     = "segment"
)

// Copy is a file or log that keeps the content of records after a trim. Its JSON keys are stable.
type Copy struct {
	Kind    string `json:"kind"`
	Path    string `json:"path"`              // the path of the dead-letter partition, quarantine file or restored records file
	Group   string `json:"group,omitempty"`   // the consumer group that owns the dead letters
	Records uint64 `json:"records,omitempty"` // the number of dead letters, pending or not, that hold a trimmed record
	Others  uint64 `json:"others,omitempty"`  // the number of other dead letters at Path, which Remove also deletes
	Remove  string `json:"remove"`            // a shell command that deletes the copies

	// Blocker names a pending dead letter on a cluster that Remove must spare, if copies follow it. Remove leaves those too.
	Blocker string `json:"blocker,omitempty"`
}

// Copies lists the dead letters, quarantine files and restored segments that hold records from
// below offset start of the partition at loc. After an error, it returns what it could read.
func Copies(ctx context.Context, loc store.Location, start uint64) (copies []Copy, err error) {
	if start == 0 {
		return nil, nil
	}
	var listErr error
	if loc.Can(store.Segments) {
		names, err := loc.List()
		for _, name := range names {
			if n := filename.Classify(name); n.Kind == filename.Quarantine && n.Base < start {
				file := filepath.Join(loc.Path(), name)
				copies = append(copies, Copy{Kind: CopyQuarantine, Path: file, Remove: "rm " + human.ShellPath(file)})
			}
		}
		restored, restoredErr := restoredSegments(loc.Path(), names)
		copies, listErr = append(copies, restored...), errors.Join(err, restoredErr)
	}
	paths, err := offsets.Locate(loc)
	if err != nil {
		return copies, errors.Join(listErr, err)
	}
	groups, err := DeadLetterGroups(loc)
	for _, name := range groups {
		c := Copy{Kind: CopyDeadLetters, Path: paths.DeadDir(name, paths.Partition).Path(), Group: name}
		if err = errors.Join(err, c.findDeadLetters(ctx, loc, start)); c.Records > 0 {
			copies = append(copies, c)
		}
	}
	return copies, errors.Join(listErr, err)
}

// restoredSegments lists the trimmed segments that are in the directory again, as after the
// restore of a backup. No trim removes them. names is the listing of the directory.
func restoredSegments(path string, names []string) (copies []Copy, err error) {
	meta, _, err := segment.ReadMeta(vfs.OS, path)
	if err != nil {
		return nil, err
	}
	pairs, err := segment.LocalLog{Path: path}.Segments(vfs.OS).Pairs()
	for _, pair := range pairs[:len(pairs)-len(segment.Retained(pairs, meta.Start))] {
		if meta.Dropping.Contains(pair.Base) {
			continue // the next writer finishes that trim
		}
		c := Copy{Kind: CopySegment, Remove: "rm"}
		for _, name := range filename.SegmentFiles(pair.Base) {
			if _, found := slices.BinarySearch(names, name); found {
				file := filepath.Join(path, name)
				c.Path, c.Remove = cmp.Or(c.Path, file), c.Remove+" "+human.ShellPath(file)
			}
		}
		if c.Path != "" {
			copies = append(copies, c)
		}
	}
	return copies, err
}

// findDeadLetters completes c for the partition at loc, also after an error. The command c.Remove spares the pending dead
// letters of newer records, even those that arrive before it runs.
func (c *Copy) findDeadLetters(ctx context.Context, loc store.Location, start uint64) error {
	tally, err := countDeadLetters(ctx, c.Path, start, math.MaxUint64)
	c.Records = tally.copies
	// A trim frees the space, but drops only whole segments of a local log. No other log can be erased.
	if loc.Can(store.Segments) && (err != nil || tally.between+tally.after > 0) {
		c.Others = tally.empty
		c.Remove = fmt.Sprintf("jlq erase --where '.offset < %d' --execute %s", start, human.ShellPath(c.Path))
		return err
	}
	if tally.between > 0 {
		// A trim cannot leave a hole, so it must end before the first dead letter that is still needed. If that is unknown,
		// its number is 0, and the command deletes nothing.
		needed, found, pendingErr := firstPending(ctx, loc, c.Group, start)
		if pendingErr != nil || found && needed.Number < tally.end {
			var countErr error
			tally, countErr = countDeadLetters(ctx, c.Path, start, needed.Number)
			c.Blocker, err = needed.Name, cmp.Or(err, pendingErr, countErr)
		}
	}
	c.Others = tally.between
	c.Remove = fmt.Sprintf("jlq trim --before %d --execute %s", tally.end, human.ShellPath(c.Path))
	return err
}

// firstPending returns the group's oldest pending dead letter of a record from offset start on, in the partition at loc.
func firstPending(ctx context.Context, loc store.Location, name string, start uint64) (_ group.DeadLetter, found bool, _ error) {
	g, err := group.Open(loc.Path(), name, &group.Options{OnMismatch: reader.MismatchIgnore})
	if err != nil {
		return group.DeadLetter{}, false, err
	}
	for letter, err := range g.DeadLetters(ctx) {
		if err != nil || letter.Offset >= start {
			return letter, err == nil, err
		}
	}
	return group.DeadLetter{}, false, nil
}

// letterTally counts the dead letters of a partition, apart from erased ones.
type letterTally struct {
	copies         uint64 // those that hold a trimmed record
	between, after uint64 // the others, before and after the last copy
	empty          uint64 // the others that stand for a trimmed record without holding it
	end            uint64 // the offset after the last copy, and after the erased dead letters that follow it directly
}

// countDeadLetters reads the dead-letter partition at path, up to its offset limit. The records below offset start are
// trimmed.
func countDeadLetters(ctx context.Context, path string, start, limit uint64) (tally letterTally, err error) {
	p, err := partition.OpenReader(path, &partition.Options{OnMismatch: reader.MismatchWarn})
	if deadletter.None(err) {
		return tally, nil
	}
	if err != nil {
		return tally, err
	}
	defer p.Close()
	for rec, err := range p.Records(partition.Earliest) {
		if err == nil && rec.Offset >= limit {
			break
		}
		var letter group.Letter
		var erased bool
		if err == nil {
			erased, err = private.Of(p.Log()).Erased(rec.Offset, rec.Data)
		}
		if err == nil && !erased {
			err = errors.Join(rec.Decode(&letter), context.Cause(ctx))
		}
		switch {
		case err != nil:
			return tally, err
		case erased:
		case letter.Offset >= start:
			tally.after++
		case letter.Data() == nil:
			tally.after++
			tally.empty++
		default:
			tally.copies++
			tally.between += tally.after
			tally.after = 0
		}
		if tally.after == 0 {
			tally.end = rec.Offset + 1
		}
	}
	return tally, nil
}
