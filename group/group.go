package group

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// Group is a handle for joining and administering a consumer group. It keeps no
// files open and needs no Close. It is safe for concurrent use.
type Group struct {
	groupKey //lint:ignore U1000 private.Of uses it

	name      string
	opts      Options
	src       source
	fileLimit int // the process's open-file limit, or 0 if unknown

	warned notice.Collector // the notices that the logger has received
}

// Open returns a handle for the named group of the topic, partition directory or
// JSON-lines file at path. It takes no lock and writes nothing. The group need
// not be registered yet. A log in object storage cannot have groups, so Open refuses it.
func Open(path, name string, opts *Options) (*Group, error) {
	o := opts.withDefaults()
	if err := offsets.CheckName(name); err != nil {
		return nil, fmt.Errorf("group: %w", err)
	}
	if o.Ordered && o.Parallel {
		return nil, fmt.Errorf("group: %w: Ordered cannot be combined with Parallel; set Workers to handle several partitions at once", fs.ErrInvalid)
	}
	if slices.Contains(o.Tags, "") {
		return nil, fmt.Errorf("group: %w: Tags has an empty tag; set no tags to consume all records, or use Where to select an empty field", fs.ErrInvalid)
	}
	o.FS = vfs.Anchor(o.FS, path)
	loc := store.Resolve(o.FS, path)
	if err := loc.Writable("consume"); err != nil {
		return nil, err
	}
	src, err := newSource(loc)
	if err != nil {
		return nil, err
	}
	return &Group{name: name, opts: o, fileLimit: vfs.OpenLimit(), src: src}, nil
}

// OpenOn is like [Open] for a partition that is already open in this process.
// Members read recent records from the writer's memory, and appends wake them
// directly. The partition must stay open while the group is in use.
func OpenOn(p *partition.Partition, name string, opts *Options) (*Group, error) {
	o := *cmp.Or(opts, &Options{})
	o.FS = cmp.Or(o.FS, private.Of(p.Log()).OS()) // The working directory may have changed since p was opened.
	g, err := Open(p.Path(), name, &o)
	if err != nil {
		return nil, err
	}
	g.src.shared = unchecked(p.Log())
	return g, nil
}

// holderFile returns the file that names the process that has claimed a partition. Locking this file locks the
// partition for the group. Like all files that the group creates, it gets the owner, group and mode of the log.
func (g *Group) holderFile(number int) store.Location {
	return g.src.paths.ClaimDir(g.name, number).Join(filename.Holder).Like(g.src.paths.Model())
}

func (g *Group) membersDir() store.Location {
	return g.src.paths.MembersDir(g.name).Like(g.src.paths.Model())
}

// DeadPath lets tests find the directory that holds the group's dead letters for a
// partition. The directory may not exist.
func (g *privateGroup) DeadPath(number int) string { return g.src.paths.DeadDir(g.name, number).Path() }

// source is the topic, partition or plain file that a group consumes.
type source struct {
	loc    store.Location // the log, as the caller named it
	fs     vfs.FS         // the file system of loc
	paths  offsets.Paths  // where the log keeps the files of its groups
	id     string         // tells the log from a later one of the same name; "" if that is not checked
	shared *reader.Log    // the log of a partition that is open in this process, or nil
}

func newSource(loc store.Location) (source, error) {
	paths, err := offsets.Locate(loc)
	s := source{loc: loc, fs: loc.FS(), paths: paths}
	if err == nil {
		s.id, err = loc.RootID()
		if errors.Is(err, fs.ErrNotExist) {
			// The ID cannot be read, so do without its check. Failing here would also block the partitions that do
			// exist.
			s.id, err = "", nil
		}
	}
	return s, err
}

// pinned reports whether the group was opened on a single partition of a topic, and returns that partition's
// number.
func (s *source) pinned() (number int, ok bool) {
	return s.paths.Partition, s.paths.Topic != "" && s.paths.Partition >= 0
}

// partitions returns the numbers of the partitions to consume, in ascending order. It omits those that an operator
// has hidden from consumers.
func (s *source) partitions() ([]int, error) {
	all, hidden, err := s.allPartitions()
	return slices.DeleteFunc(all, func(n int) bool { return slices.Contains(hidden, n) }), err
}

// allPartitions returns the numbers of the partitions that are not deleted, in ascending order. hidden lists the
// partitions of the topic that an operator has hidden from consumers.
func (s *source) allPartitions() (all, hidden []int, _ error) {
	if s.paths.Topic == "" {
		return []int{0}, nil, nil
	}
	meta, err := topicfile.Read(s.paths.Dir)
	if err != nil {
		return nil, nil, err
	}
	all = meta.All()
	if only, pinned := s.pinned(); pinned {
		all = slices.DeleteFunc(all, func(n int) bool { return n != only })
	}
	return all, meta.Hidden.Consumers, nil
}

// log returns the location of a partition.
func (s *source) log(number int) store.Location {
	if s.paths.Topic == "" {
		return s.loc
	}
	return s.paths.Dir.Join(strconv.Itoa(number))
}

// key returns the key of a partition in the offsets file.
func (s *source) key(number int) string { return s.paths.Key(number) }

// open opens a partition for reading. own reports whether the caller must close it. A last line without a newline is
// not a record here. It may still grow, and if it were delivered now, the rest of it never would be. The returned log
// verifies no checksums, so delivery must read through a [reader.Log.View] that does.
func (s *source) open(number int, o *Options) (log *reader.Log, own bool, err error) {
	if s.shared != nil {
		return s.shared, false, nil
	}
	log, err = reader.Open(s.log(number).Path(), o.forReader(s.fs))
	if err != nil || s.id == "" {
		return log, true, err
	}
	// Check that the log was not deleted and created again. A member that was cut off from a cluster can miss
	// that, and then reopens its partitions here.
	id, err := s.loc.RootID()
	if err == nil && id != s.id {
		err = s.loc.Error("open", segment.ErrRecreated)
	}
	if err != nil {
		return nil, true, errors.Join(err, log.Close())
	}
	return log, true, nil
}

func (o *Options) forReader(fsys vfs.FS) *reader.Options {
	return &reader.Options{
		WholeLines: true, OnMismatch: reader.MismatchIgnore,
		MaxRecordBytes: o.MaxRecordBytes, Poll: o.Poll, Logger: o.Logger, FS: fsys,
	}
}
