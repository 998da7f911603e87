package inspect

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"

	"example.com/jlq/group"
	"example.com/jlq/internal/offsets"
	"example.com/jlq/internal/segment"
	"example.com/jlq/internal/shellword"
	"example.com/jlq/internal/vfs"
	"example.com/jlq/partition"
)

// Values of [Copy.Kind].
const (
	CopyDeadLetters = "dead_letters"
	CopyQuarantine  = "quarantine"
)

// Copy is a place that keeps the content of records after a trim. Its JSON keys are stable.
type Copy struct {
	Kind    string `json:"kind"`
	Path    string `json:"path"`              // the dead-letter partition or the quarantine file
	Group   string `json:"group,omitempty"`   // the owner of the dead letters
	Records uint64 `json:"records,omitempty"` // dead letters that hold a dropped record, pending or not
	Others  uint64 `json:"others,omitempty"`  // the other dead letters there, which Remove also deletes
	Remove  string `json:"remove"`            // a shell command that deletes the copies
}

// Copies lists the dead letters and quarantine files that hold records from below offset start
// of the partition at path. After an error, it returns what it could read.
func Copies(ctx context.Context, path string, start uint64) (copies []Copy, err error) {
	if start == 0 {
		return nil, nil
	}
	names, listErr := vfs.OS.List(path)
	for _, name := range names {
		if base, ok := segment.ParseQuarantineName(name); ok && base < start {
			file := filepath.Join(path, name)
			copies = append(copies, Copy{Kind: CopyQuarantine, Path: file, Remove: "rm " + shellword.Quote(file)})
		}
	}
	place, err := offsets.Locate(vfs.OS, path)
	if err != nil {
		return copies, errors.Join(listErr, err)
	}
	groups, err := DeadLetterGroups(path)
	for _, name := range groups {
		c := Copy{Kind: CopyDeadLetters, Path: place.DeadDir(name, place.Partition), Group: name}
		c.Remove = "jlq trim --keep-records 0 --execute " + shellword.Quote(c.Path)
		if err = errors.Join(err, c.countDeadLetters(ctx, start)); c.Records > 0 {
			copies = append(copies, c)
		}
	}
	return copies, errors.Join(listErr, err)
}

// countDeadLetters sets c.Records and c.Others.
func (c *Copy) countDeadLetters(ctx context.Context, start uint64) error {
	p, err := partition.OpenReader(c.Path, nil)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, partition.ErrNotLog) {
		return nil // the group has no dead letters in this partition
	}
	if err != nil {
		return err
	}
	defer p.Close()
	for rec, err := range p.Records(partition.Earliest) {
		var letter group.Letter
		if err == nil {
			err = errors.Join(rec.Decode(&letter), context.Cause(ctx))
		}
		if err != nil {
			return err
		}
		if letter.Offset < start && letter.Data() != nil {
			c.Records++
		} else {
			c.Others++
		}
	}
	return nil
}
