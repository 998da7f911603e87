package offsets

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/position"
)

// maxJournalBytes limits the journal, which every reader of the offsets reads whole.
const maxJournalBytes = 1 << 20

// These are the fixed parts of a journal line. No valid group or partition name contains one of them.
const (
	groupField     = `{"group":"`
	partitionField = `","partition":"`
	entryField     = `","entry":`
	sumField       = `,"sum":"`
	lineEnd        = `"}` + "\n"
)

// version identifies the offsets.json that a journal line extends. It consists of a hash of that file and the file's
// modification time. The time distinguishes the file from one with the same bytes that was restored or written again.
// The time is in whole seconds, because tar does not preserve fractions.
type version string

func versionOf(data []byte, modified time.Time) version {
	return version(fmt.Sprintf("%s %d ", position.Check(data), modified.Unix()))
}

// sum returns the checksum of a journal line that extends v. text is the part of the line before its "sum"
// field.
func (v version) sum(text []byte) string { return position.Check(append([]byte(v), text...)) }

// appendLine appends to dst the journal line that stores a group's entry for the partition key.
func (v version) appendLine(dst []byte, group, key string, e Entry) ([]byte, error) {
	entry, err := json.Marshal(e)
	if err != nil {
		return dst, err
	}
	text := append([]byte(groupField+group+partitionField+key+entryField), entry...)
	return append(append(dst, text...), sumField+v.sum(text)+lineEnd...), nil
}

// journalFile is the journal as a reader found it.
type journalFile struct {
	exists   bool
	lines    []byte
	modified time.Time // the modification time of offsets.json
}

// readJournal reads the journal. Call it before reading offsets.json, so that an update in between leaves an
// offsets.json that includes the journal's commits. In the other order, a reader without the lock could miss
// them in both files.
func readJournal(fsys vfs.FS, p Paths) (journalFile, error) {
	lines, err := vfs.ReadFile(fsys, p.Journal(), maxJournalBytes)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return journalFile{}, nil
	case errors.Is(err, vfs.ErrTooLarge): // jlq never writes so large a journal, so its lines are ignored.
		return journalFile{exists: true}, nil
	case err != nil:
		return journalFile{}, err
	}
	base, err := fsys.Stat(p.File)
	if errors.Is(err, fs.ErrNotExist) {
		return journalFile{exists: true}, nil
	}
	return journalFile{exists: true, lines: lines, modified: base.ModTime}, err
}

// replay applies to f the last valid journal line for each group and partition. f was decoded from data, the bytes of
// offsets.json. Journal lines do not depend on each other, so one that is incomplete or was written for another
// offsets.json is simply skipped.
func (j journalFile) replay(data []byte, f *File) {
	if len(j.lines) == 0 {
		return
	}
	v, done := versionOf(data, j.modified), map[string]bool{}
	for _, line := range slices.Backward(slices.Collect(bytes.Lines(j.lines))) {
		// An interrupted write can leave part of a line without a newline in front of this one. Drop that part.
		line = line[max(0, bytes.LastIndex(line, []byte(groupField))):]
		name, _, _ := bytes.Cut(line, []byte(entryField))
		if done[string(name)] {
			continue
		}
		text, sum, _ := bytes.Cut(line, []byte(sumField))
		if string(sum) != v.sum(text)+lineEnd {
			continue
		}
		group, key, e, err := decodeLine(line)
		if old, ok := f.Lookup(group, key); err == nil && ok && old.Gen == e.Gen {
			f.Set(group, key, e)
			done[string(name)] = true
		}
	}
}

// ignored returns a warning if the journal has a commit that is ahead of its entry in f, and otherwise nil. The journal
// must have been replayed into f already. Any such commit was therefore skipped, because it was written for another
// version of offsets.json.
func (j journalFile) ignored(p Paths, f *File) *Fallback {
	seen, groups := map[string]bool{}, map[string]bool{}
	for _, line := range slices.Backward(slices.Collect(bytes.Lines(j.lines))) {
		name, _, _ := bytes.Cut(line, []byte(entryField))
		if seen[string(name)] || !bytes.HasSuffix(line, []byte(lineEnd)) {
			continue
		}
		seen[string(name)] = true
		group, key, e, err := decodeLine(line)
		if old, ok := f.Lookup(group, key); err == nil && ok && old.Gen == e.Gen && old.Next < e.Next {
			groups[group] = true
		}
	}
	if len(groups) == 0 {
		return nil
	}
	return &Fallback{File: p.Journal(), Prev: p.File, Err: fmt.Errorf(
		"ignored the last commits of %s, because the offsets file was edited, restored or copied without its time",
		strings.Join(slices.Sorted(maps.Keys(groups)), ", "))}
}

func decodeLine(line []byte) (group, key string, e Entry, err error) {
	err = decodeAll(line, func(d decoder) error {
		return d.object(func(name string) (err error) {
			switch name {
			case "group":
				group, err = value[string](d)
			case "partition":
				key, err = value[string](d)
			case "entry":
				e, err = d.entry()
			default:
				err = d.skip()
			}
			return err
		})
	})
	return group, key, e, err
}

// remove removes the journal. Its valid lines must be durable in offsets.json.
func (j journalFile) remove(fsys vfs.FS, p Paths) error {
	if !j.exists {
		return nil
	}
	return fsys.Remove(p.Journal())
}

// syncJournal syncs the journal, which may have lines that their writers have not synced yet.
func syncJournal(fsys vfs.FS, p Paths) error {
	f, err := fsys.Open(p.Journal(), os.O_WRONLY, 0) // Windows can sync only a file that is open for writing.
	if errors.Is(err, fs.ErrPermission) {
		f, err = fsys.Open(p.Journal(), os.O_RDONLY, 0)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
