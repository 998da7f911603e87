package topic

import (
	"io/fs"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/partition"
)

// Options configure a topic. A nil *Options selects the defaults. Functions copy
// the options that they receive.
type Options struct {
	privateKey //lint:ignore U1000 private.Of uses it

	// Partition configures each partition. Its Mode, AllowNetwork and FS also apply to
	// the topic's own files.
	Partition partition.Options

	// Name is the topic name that [Create] records; "" means the directory name. It is
	// part of every record [ID].
	Name string

	// reload is how often producers and followers check topic.json for partitions that were added, deleted, or hidden
	// from them; 0 means one second.
	reload time.Duration
}

type privateKey = private.Key[*privateOptions]

// privateOptions has the functions that only this module calls.
type privateOptions Options

func (*privateOptions) Bind(o *Options) *privateOptions { return (*privateOptions)(o) }

// WithReload returns a copy of o with another interval between the checks of topic.json, so that tests need not wait.
func (o *privateOptions) WithReload(every time.Duration) *Options {
	c := Options(*o)
	c.reload = every
	return &c
}

// withDefaults returns a copy with the defaults filled in. o may be nil.
func (o *Options) withDefaults() Options {
	var c Options
	if o != nil {
		c = *o
	}
	if c.Partition.FS == nil {
		c.Partition.FS = vfs.OS
	}
	if c.reload <= 0 {
		c.reload = time.Second
	}
	// A partition is created before topic.json lists it. A missing one was therefore deleted
	// or lost, and must not restart at offset 0.
	c.Partition.NoCreate = true
	return c
}

func (o *Options) fs() vfs.FS { return o.Partition.FS }

func (o *Options) filePerm() fs.FileMode {
	if o.Partition.Mode == 0 {
		return 0o600
	}
	return o.Partition.Mode.Perm()
}
