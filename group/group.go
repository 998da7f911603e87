package group

import (
	"cmp"
	"fmt"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// Group is a handle for joining and administering a consumer group. It keeps no
// files open and needs no Close. It is safe for concurrent use.
type Group struct {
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

// Name returns the name of the group.
func (g *Group) Name() string { return g.name }

// holderFile returns the file that names the process that has claimed a partition. Locking this file locks the
// partition for the group. Like all files that the group creates, it gets the owner, group and mode of the log.
func (g *Group) holderFile(number int) store.Location {
	return g.src.paths.ClaimDir(g.name, number).Join(filename.Holder).Like(g.src.paths.Model())
}

func (g *Group) membersDir() store.Location {
	return g.src.paths.MembersDir(g.name).Like(g.src.paths.Model())
}

// DeadPath returns the directory that holds the group's dead letters for a
// partition. The directory may not exist.
func (g *Group) DeadPath(number int) string { return g.src.paths.DeadDir(g.name, number).Path() }
