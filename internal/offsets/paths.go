package offsets

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"

	"example.com/jlq/internal/vfs"
)

const (
	fileName  = "offsets.json"
	topicName = "topic.json"

	maxTopicBytes = 1 << 20
	topicFormat   = 1
)

// Place holds the paths of a log's consumer group files.
type Place struct {
	Path      string // the topic, partition directory or plain file
	Dir       string // the directory that contains File
	File      string // offsets.json
	Lock      string // the file whose lock guards File
	Groups    string // directory of the groups' own directories
	Dead      string // directory of the dead letters
	Topic     string // the topic's name; "" outside a topic
	Partition int    // the selected partition; -1 for a whole topic
	Bare      bool   // the log is a plain file
}

// Key returns the key of a partition in the offsets file.
func (p Place) Key(partition int) string {
	if p.Topic == "" {
		return strconv.Itoa(partition)
	}
	return p.Topic + "-" + strconv.Itoa(partition)
}

// Prev returns the path of the previous version of the offsets file.
func (p Place) Prev() string { return p.File + ".prev" }

// Model is the file of the log whose owner, group and mode the files of its
// consumer groups inherit. The directory is no substitute: it is often readable
// by users who must not read the records that dead letters contain.
func (p Place) Model() string {
	switch {
	case p.Bare:
		return p.Path
	case p.Topic != "":
		return filepath.Join(p.Dir, topicName)
	}
	return filepath.Join(p.Dir, "partition.json")
}

// inherit returns the view of fsys that creates the offsets file and its lock.
func (p Place) inherit(fsys vfs.FS) vfs.FS { return vfs.Like(fsys, p.File, p.Model(), p.Path) }

// MembersDir returns the directory of a group's membership files.
func (p Place) MembersDir(group string) string { return filepath.Join(p.Groups, group, "members") }

// ClaimDir is the directory whose lock is the claim on a partition.
func (p Place) ClaimDir(group string, partition int) string {
	return filepath.Join(p.Groups, group, strconv.Itoa(partition))
}

// DeadDir is the partition directory of a group's dead letters.
func (p Place) DeadDir(group string, partition int) string {
	return filepath.Join(p.Dead, group, strconv.Itoa(partition))
}

// Locate returns the group paths of an existing log. It follows symbolic links,
// so all names of a log share the same groups. Two hard links to one file are
// separate logs. A nil fsys means the operating system.
func Locate(fsys vfs.FS, path string) (Place, error) {
	if fsys == nil {
		fsys = vfs.OS
	}
	info, err := fsys.Stat(path)
	if err != nil {
		return Place{}, err
	}
	switch {
	case info.Mode.IsRegular():
		return locateBare(fsys, path)
	case !info.Mode.IsDir():
		return Place{}, &fs.PathError{Op: "open", Path: path, Err: vfs.ErrNotRegular}
	}
	name, ok, err := readTopic(fsys, path)
	if err != nil {
		return Place{}, err
	}
	if ok {
		return dirAt(path, name, -1), nil
	}
	place, ok, err := inTopic(fsys, path)
	if err != nil || ok {
		return place, err
	}
	return dirAt(path, "", 0), nil
}

// locateBare is Locate for a bare file. Where a person, or an older version, left
// offsets beside a link to it, nobody knows whether they or those beside the file
// count: to leave them out would begin a group anew without a word.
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

func dirAt(dir, topic string, partition int) Place {
	file := filepath.Join(dir, fileName)
	return Place{
		Path: dir, Dir: dir, File: file, Lock: file + ".lock",
		Groups: filepath.Join(dir, "groups"), Dead: filepath.Join(dir, "dead"),
		Topic: topic, Partition: partition,
	}
}

func bareAt(path string) Place {
	file := path + "." + fileName
	return Place{
		Path: path, Dir: filepath.Dir(path), File: file, Lock: file + ".lock",
		Groups: path + ".groups", Dead: path + ".dead", Bare: true,
	}
}

// inTopic finds the topic that a partition directory lies in, by its name or,
// where that is a symbolic link, by what it leads to: whoever trims a
// partition under another name must not miss who still needs it.
func inTopic(fsys vfs.FS, path string) (Place, bool, error) {
	place, ok, err := partitionOf(fsys, path)
	if err != nil || ok {
		return place, ok, err
	}
	full := path
	if base := filepath.Base(path); base == "." || base == ".." {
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

// followed is what path denotes where it is a symbolic link, else path itself.
// Links in front of its last element lead to the same directory in any case.
func followed(fsys vfs.FS, path string) (string, error) {
	info, err := fsys.Lstat(path)
	if err != nil || info.Mode&fs.ModeSymlink == 0 {
		return path, err
	}
	return filepath.EvalSymlinks(path)
}

// partitionOf takes path for DIR/NUMBER where DIR is a topic.
func partitionOf(fsys vfs.FS, path string) (Place, bool, error) {
	number, ok := ParsePartition(filepath.Base(path))
	if !ok {
		return Place{}, false, nil
	}
	dir := filepath.Dir(filepath.Clean(path))
	topic, ok, err := readTopic(fsys, dir)
	if err != nil || !ok {
		return Place{}, false, err
	}
	return dirAt(dir, topic, number), true, nil
}

// readTopic returns the name in the topic.json of dir; ok is false where there
// is none.
func readTopic(fsys vfs.FS, dir string) (name string, ok bool, err error) {
	path := filepath.Join(dir, topicName)
	data, err := vfs.ReadFile(fsys, path, maxTopicBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return "", false, nil
	}
	if err != nil {
		return "", false, err
	}
	if name, err = parseTopic(data); err != nil {
		return "", false, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	return name, true, nil
}

// parseTopic reads what this package needs of a topic.json.
func parseTopic(data []byte) (string, error) {
	var version struct {
		Format int `json:"format"`
	}
	if err := json.Unmarshal(data, &version); err != nil {
		return "", err
	}
	if version.Format > topicFormat {
		return "", fmt.Errorf("%w: format %d; the highest supported format is %d", ErrNewerFormat, version.Format, topicFormat)
	}
	var topic struct {
		Name string `json:"name"`
	}
	if err := json.Unmarshal(data, &topic); err != nil {
		return "", err
	}
	return topic.Name, CheckName(topic.Name)
}
