package offsets

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"syscall"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/internal/storage/store"
)

const (
	maxTopicBytes = 1 << 20
	topicFormat   = 1
)

// Paths locates the consumer group files of a log.
type Paths struct {
	Dir    store.Location // the directory that contains File
	Groups store.Location // parent of each group's lock directory
	Dead   store.Location // directory of the dead letters

	Path       string // the topic, partition directory or plain file
	File       string // offsets.json, for messages and local file operations
	Lock       string // the local file whose lock guards File
	Topic      string // the topic's name; "" outside a topic
	Partition  int    // the selected partition; -1 for a whole topic
	Partitions int    // the count in topic.json; 0 outside a topic
	Deleted    []int  // the partitions that topic.json lists as deleted
	Audit      bool   // topic.json requires a signing key
	Plain      bool   // the log is a plain file

	protocol protocol
}

// Key returns the key of a partition in the offsets file.
func (p Paths) Key(partition int) string {
	if p.Topic == "" {
		return strconv.Itoa(partition)
	}
	return p.Topic + "-" + strconv.Itoa(partition)
}

// Prev returns the path of the previous version of the offsets file.
func (p Paths) Prev() string { return p.File + filename.PrevExt }

// Journal returns the path of the journal of the offsets file.
func (p Paths) Journal() string { return p.File + filename.JournalExt }

// Model returns the path of the file whose owner, group and mode are given to the files of the log's consumer groups. The
// log's directory cannot serve as that model: its mode often admits users who must not read the records, and dead letters
// contain records.
func (p Paths) Model() string {
	switch {
	case p.Plain:
		return p.Path
	case p.Topic != "":
		return filepath.Join(p.Path, filename.Topic)
	}
	return filepath.Join(p.Path, filename.Partition)
}

// inherit returns a view of the file system in which new files get the owner and mode of offsets.json, or of the log if
// that file is missing.
func (p Paths) inherit() vfs.FS { return vfs.Like(p.Dir.FS(), p.File, p.Model(), p.Path) }

// MembersDir returns the directory of a group's membership files.
func (p Paths) MembersDir(group string) store.Location { return p.Groups.Join(group, filename.Members) }

// ClaimDir returns the directory that a member of group locks in order to claim a partition.
func (p Paths) ClaimDir(group string, partition int) store.Location {
	return p.Groups.Join(group, strconv.Itoa(partition))
}

// DeadDir returns the partition directory of a group's dead letters.
func (p Paths) DeadDir(group string, partition int) store.Location {
	return p.Dead.Join(group, strconv.Itoa(partition))
}

// Locate returns the paths of the consumer group files of an existing log. It follows symbolic links,
// so all names of a log share the same groups. Two hard links to one file are
// separate logs.
func Locate(log store.Location) (Paths, error) {
	if !log.Can(store.Segments) { // A backend without segments has no plain files and no links.
		if _, err := log.Stat(); err != nil {
			return Paths{}, err
		}
		paths, err := locateDir(log, partitionOf)
		paths.protocol = compareAndSwap{}
		return paths, err
	}
	fsys, path := log.FS(), log.Path()
	info, err := fsys.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		// The path may be a plain file that was just rotated and not yet created again. Accept it if it has an offsets
		// file and rotated files.
		paths := PlainAt(fsys, path)
		if _, err := fsys.Stat(paths.File); err == nil {
			if set, err := rotation.Siblings(fsys, path); err == nil && len(set) > 0 {
				return paths, nil
			}
		} else if errors.Is(err, syscall.EIO) {
			return Paths{}, err
		}
	}
	switch {
	case err != nil:
		return Paths{}, err
	case info.Mode.IsRegular():
		return locatePlain(fsys, path)
	case !info.Mode.IsDir():
		return Paths{}, &fs.PathError{Op: "open", Path: path, Err: vfs.ErrNotRegular}
	}
	return locateDir(log, partitionByAnyName)
}

// In returns the paths for dir, which is a topic with the given name, or a standalone partition if topic is
// "". Unlike [Locate] it reads nothing, so the log may be damaged or missing.
func In(dir store.Location, topic string) Paths {
	paths := dirAt(dir, topicMeta{Name: topic}, 0)
	if !dir.Can(store.Segments) {
		paths.protocol = compareAndSwap{}
	}
	return paths
}

// locateDir returns the paths for dir, which is a topic or a partition. inTopic reports whether dir is a partition of a
// topic, and if so returns its paths.
func locateDir(dir store.Location, inTopic func(store.Location) (Paths, bool, error)) (Paths, error) {
	topic, ok, err := readTopic(dir)
	if err != nil {
		return Paths{}, err
	}
	if ok {
		return dirAt(dir, topic, -1), nil
	}
	paths, ok, err := inTopic(dir)
	if err != nil || ok {
		return paths, err
	}
	return dirAt(dir, topicMeta{}, 0), nil
}

// locatePlain returns the paths for a plain file. If path is a symbolic link, they are beside its target. It
// fails if a user or an older release has left a separate offsets file beside the link. Either file could be
// current, and ignoring one could silently restart a group.
func locatePlain(fsys vfs.FS, path string) (Paths, error) {
	target, err := followLink(fsys, path)
	if err != nil {
		return Paths{}, err
	}
	paths := PlainAt(fsys, target)
	if target == path {
		return paths, nil
	}
	left := PlainAt(fsys, path).File
	beside, err := fsys.Stat(left)
	if errors.Is(err, fs.ErrNotExist) {
		return paths, nil
	}
	if err != nil {
		return Paths{}, err
	}
	if kept, err := fsys.Stat(paths.File); err == nil && kept.Same(beside) {
		return paths, nil
	}
	return Paths{}, &fs.PathError{Op: "read", Path: left, Err: fmt.Errorf("%w: this log's offsets belong in %s; move the file there or remove it", ErrLeft, paths.File)}
}

func dirAt(dir store.Location, topic topicMeta, partition int) Paths {
	file := dir.Join(filename.Offsets).String()
	return Paths{
		Dir: dir, Groups: dir.Join(filename.Groups), Dead: dir.Join(filename.Dead),
		Path: dir.Path(), File: file, Lock: file + filename.LockExt, protocol: lockAndRename{},
		Topic: topic.Name, Partition: partition, Partitions: topic.Partitions, Deleted: topic.Deleted, Audit: topic.Audit,
	}
}

// PlainAt returns the paths for a plain file. Unlike [Locate] it reads nothing, so the file may be missing.
func PlainAt(fsys vfs.FS, path string) Paths {
	file := path + "." + filename.Offsets
	return Paths{
		Dir: store.Local(fsys, path).Dir(), Groups: store.Local(fsys, path+"."+filename.Groups), Dead: store.Local(fsys, path+"."+filename.Dead),
		Path: path, File: file, Lock: file + filename.LockExt, protocol: lockAndRename{}, Plain: true,
	}
}

// partitionByAnyName returns the paths for dir if it is a partition of a topic. It also recognizes one if dir is "." or a
// symbolic link, so that a trim of the log under such a name sees the topic's consumer groups.
func partitionByAnyName(dir store.Location) (Paths, bool, error) {
	fsys, path := dir.FS(), dir.Path()
	paths, ok, err := partitionOf(dir)
	if err != nil || ok {
		return paths, ok, err
	}
	full := filepath.Clean(path) // A trailing slash would hide a symbolic link.
	if base := filepath.Base(full); base == "." || base == ".." {
		if full, err = filepath.Abs(vfs.Reach(fsys, path)); err != nil {
			return Paths{}, false, err
		}
		if paths, ok, err = partitionOf(store.Local(fsys, full)); err != nil || ok {
			return paths, ok, err
		}
	}
	target, err := followLink(fsys, full)
	if err != nil || target == full {
		return Paths{}, false, err
	}
	return partitionOf(store.Local(fsys, target))
}

// followLink returns the target of path if it is a symbolic link, and path otherwise.
// Links in the parent directories of path need no resolving, because the same directory is reached either way.
func followLink(fsys vfs.FS, path string) (string, error) {
	info, err := fsys.Lstat(path)
	if err != nil || info.Mode&fs.ModeSymlink == 0 {
		return path, err
	}
	target, err := filepath.EvalSymlinks(vfs.Reach(fsys, path))
	return vfs.LocalPath(target), err
}

// partitionOf returns the paths for log, and true, if its name has the form DIR/NUMBER and DIR is a topic.
func partitionOf(log store.Location) (Paths, bool, error) {
	log = log.Join() // Join cleans the name.
	number, ok := ParsePartition(filepath.Base(log.Name()))
	if !ok {
		return Paths{}, false, nil
	}
	dir := log.Dir()
	topic, ok, err := readTopic(dir)
	if err != nil || !ok {
		return Paths{}, false, err
	}
	return dirAt(dir, topic, number), true, nil
}

// topicMeta is the part of topic.json that Paths needs.
type topicMeta struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Deleted    []int  `json:"deleted"`
	Audit      bool   `json:"audit"`
}

// readTopic reads dir's topic.json. ok is false if the file is missing.
func readTopic(dir store.Location) (topic topicMeta, ok bool, err error) {
	file := dir.Join(filename.Topic)
	data, err := file.Read(maxTopicBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return topicMeta{}, false, nil
	}
	if err != nil {
		return topicMeta{}, false, err
	}
	// Read the format on its own first, because a newer version may have changed the type of any other field.
	var version struct {
		Format int `json:"format"`
	}
	err = human.Unmarshal(data, &version)
	if err == nil && version.Format > topicFormat {
		err = fmt.Errorf("%w: format %d; the highest supported format is %d", ErrNewerFormat, version.Format, topicFormat)
	}
	if err == nil {
		err = human.Unmarshal(data, &topic)
	}
	if err == nil {
		err = CheckName(topic.Name)
	}
	return topic, err == nil, file.Error("open", err)
}
