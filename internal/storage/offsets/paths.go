package offsets

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/remote"
	"example.com/jlq/internal/storage/rotation"
)

const (
	maxTopicBytes = 1 << 20
	topicFormat   = 1
)

// Place holds the paths of a log's consumer group files.
type Place struct {
	Path       string // the topic, partition directory or plain file
	Dir        string // the directory that contains File
	File       string // offsets.json
	Lock       string // the file whose lock guards File
	Groups     string // parent of each group's lock directory
	Dead       string // directory of the dead letters
	Topic      string // the topic's name; "" outside a topic
	Partition  int    // the selected partition; -1 for a whole topic
	Partitions int    // the count in topic.json; 0 outside a topic
	Audit      bool   // topic.json requires a signing key
	Bare       bool   // the log is a plain file
}

// Key returns the key of a partition in the offsets file.
func (p Place) Key(partition int) string {
	if p.Topic == "" {
		return strconv.Itoa(partition)
	}
	return p.Topic + "-" + strconv.Itoa(partition)
}

// Prev returns the path of the previous version of the offsets file.
func (p Place) Prev() string { return p.File + filename.PrevExt }

// Model is the file of the log whose owner, group and mode the files of its
// consumer groups inherit. The directory is no substitute: it is often readable
// by users who must not read the records that dead letters contain.
func (p Place) Model() string {
	switch {
	case p.Bare:
		return p.Path
	case p.Topic != "":
		return filepath.Join(p.Dir, filename.Topic)
	}
	return filepath.Join(p.Dir, filename.Partition)
}

// inherit returns the view of fsys that creates the offsets file and its lock.
func (p Place) inherit(fsys vfs.FS) vfs.FS { return vfs.Like(fsys, p.File, p.Model(), p.Path) }

// MembersDir returns the directory of a group's membership files.
func (p Place) MembersDir(group string) string { return remote.Join(p.Groups, group, filename.Members) }

// ClaimDir is the directory whose lock is the claim on a partition.
func (p Place) ClaimDir(group string, partition int) string {
	return remote.Join(p.Groups, group, strconv.Itoa(partition))
}

// DeadDir is the partition directory of a group's dead letters.
func (p Place) DeadDir(group string, partition int) string {
	return remote.Join(p.Dead, group, strconv.Itoa(partition))
}

// Locate returns the group paths of an existing log. It follows symbolic links,
// so all names of a log share the same groups. Two hard links to one file are
// separate logs. A nil fsys means the operating system.
func Locate(fsys vfs.FS, path string) (Place, error) {
	if fsys == nil {
		fsys = vfs.OS
	}
	info, err := fsys.Stat(path)
	if errors.Is(err, fs.ErrNotExist) && rotatedAway(fsys, path) {
		return bareAt(path), nil
	} else if err != nil {
		return Place{}, err
	}
	switch {
	case info.Mode.IsRegular():
		return locateBare(fsys, path)
	case !info.Mode.IsDir():
		return Place{}, &fs.PathError{Op: "open", Path: path, Err: vfs.ErrNotRegular}
	}
	topic, ok, err := readTopic(fsys, path)
	if err != nil {
		return Place{}, err
	}
	if ok {
		return dirAt(path, topic, -1), nil
	}
	place, ok, err := inTopic(fsys, path)
	if err != nil || ok {
		return place, err
	}
	return dirAt(path, topicMeta{}, 0), nil
}

// rotatedAway reports whether a missing path is a plain file with groups that was rotated
// and not yet created again.
func rotatedAway(fsys vfs.FS, path string) bool {
	if _, err := fsys.Stat(bareAt(path).File); err != nil {
		return false
	}
	set, err := rotation.Siblings(fsys, path)
	return err == nil && len(set) > 0
}

// locateBare is Locate for a plain file. It fails if there is a separate offsets file
// next to a symbolic link, left by a user or an older version. Either file could be
// current, and ignoring one could silently restart a group.
func locateBare(fsys vfs.FS, path string) (Place, error) {
	target, err := followed(fsys, path)
	if err != nil {
		return Place{}, err
	}
	place := bareAt(target)
	if target == path {
		return place, nil
	}
	left := bareAt(path).File
	beside, err := fsys.Stat(left)
	if errors.Is(err, fs.ErrNotExist) {
		return place, nil
	}
	if err != nil {
		return Place{}, err
	}
	if kept, err := fsys.Stat(place.File); err == nil && kept.Same(beside) {
		return place, nil
	}
	return Place{}, &fs.PathError{Op: "read", Path: left, Err: fmt.Errorf("%w: this log's offsets belong in %s; move the file there or remove it", ErrLeft, place.File)}
}

func dirAt(dir string, topic topicMeta, partition int) Place {
	file := remote.Join(dir, filename.Offsets)
	return Place{
		Path: dir, Dir: dir, File: file, Lock: file + filename.LockExt,
		Groups: filepath.Join(dir, filename.Groups), Dead: filepath.Join(dir, filename.Dead),
		Topic: topic.Name, Partition: partition, Partitions: topic.Partitions, Audit: topic.Audit,
	}
}

func bareAt(path string) Place {
	file := path + "." + filename.Offsets
	return Place{
		Path: path, Dir: filepath.Dir(path), File: file, Lock: file + filename.LockExt,
		Groups: path + "." + filename.Groups, Dead: path + "." + filename.Dead, Bare: true,
	}
}

// inTopic finds the topic that contains a partition directory. It also follows a
// symbolic link, so that a trim through the link sees the topic's consumer groups.
func inTopic(fsys vfs.FS, path string) (Place, bool, error) {
	place, ok, err := partitionOf(fsys, path)
	if err != nil || ok {
		return place, ok, err
	}
	full := filepath.Clean(path) // a trailing slash would hide a symbolic link
	if base := filepath.Base(full); base == "." || base == ".." {
		if full, err = filepath.Abs(path); err != nil {
			return Place{}, false, err
		}
		if place, ok, err = partitionOf(fsys, full); err != nil || ok {
			return place, ok, err
		}
	}
	target, err := followed(fsys, full)
	if err != nil || target == full {
		return Place{}, false, err
	}
	return partitionOf(fsys, target)
}

// followed returns the target of path if it is a symbolic link, and path otherwise.
// Links in earlier elements need no resolving, because they reach the same directory.
func followed(fsys vfs.FS, path string) (string, error) {
	info, err := fsys.Lstat(path)
	if err != nil || info.Mode&fs.ModeSymlink == 0 {
		return path, err
	}
	return filepath.EvalSymlinks(path)
}

// partitionOf locates path if it has the form DIR/NUMBER and DIR is a topic.
func partitionOf(fsys vfs.FS, path string) (Place, bool, error) {
	number, ok := ParsePartition(filepath.Base(filepath.Clean(path)))
	if !ok {
		return Place{}, false, nil
	}
	dir := remote.Dir(filepath.Clean(path))
	topic, ok, err := readTopic(fsys, dir)
	if err != nil || !ok {
		return Place{}, false, err
	}
	return dirAt(dir, topic, number), true, nil
}

// topicMeta is the part of topic.json that a Place needs.
type topicMeta struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Audit      bool   `json:"audit"`
}

// readTopic reads dir's topic.json. ok is false if the file is missing.
func readTopic(fsys vfs.FS, dir string) (topic topicMeta, ok bool, err error) {
	path := filepath.Join(dir, filename.Topic)
	data, err := vfs.ReadFile(fsys, path, maxTopicBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return topicMeta{}, false, nil
	}
	if err != nil {
		return topicMeta{}, false, err
	}
	if topic, err = parseTopic(data); err != nil {
		return topicMeta{}, false, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	return topic, true, nil
}

// parseTopic checks the format of a topic.json and parses it.
func parseTopic(data []byte) (topicMeta, error) {
	var version struct {
		Format int `json:"format"`
	}
	if err := json.Unmarshal(data, &version); err != nil {
		return topicMeta{}, err
	}
	if version.Format > topicFormat {
		return topicMeta{}, fmt.Errorf("%w: format %d; the highest supported format is %d", ErrNewerFormat, version.Format, topicFormat)
	}
	var topic topicMeta
	if err := json.Unmarshal(data, &topic); err != nil {
		return topicMeta{}, err
	}
	return topic, CheckName(topic.Name)
}
