package index

import (
	"context"
	"io/fs"

	"example.com/jlq/internal/base/vfs"
)

// defaultProblems is the default of Options.MaxProblems.
const defaultProblems = 100

// Options configure [BuildFile], [CheckFile] and [RemoveFile]. A nil *Options selects
// the defaults.
type Options struct {
	// FS replaces the operating system's file system in jlq's own tests. Other programs leave it nil.
	FS vfs.FS

	// Progress is called before each block is read and once at the end, with the current
	// position in the records file and its size.
	Progress func(done, total int64)

	// Perm is the mode of a new index. 0 means the mode of the index that it replaces,
	// or else the mode of the records file.
	Perm fs.FileMode

	// Locked indicates that the caller already holds the locks on both files. Otherwise
	// BuildFile and RemoveFile take them, to exclude writers.
	Locked bool

	// Unproven is the number of bytes at the end of the records whose entries may not have
	// been synced before a power loss. BuildFile checks that all those entries increase,
	// in addition to the checks of [Trusted].
	Unproven int64

	// MaxProblems is the number of problems after which CheckFile stops. 0 means 100, and
	// a negative number means no limit.
	MaxProblems int
}

// withDefaults returns a copy of o with defaults applied. o may be nil.
func (o *Options) withDefaults() Options {
	var c Options
	if o != nil {
		c = *o
	}
	if c.FS == nil {
		c.FS = vfs.OS
	}
	if c.Progress == nil {
		c.Progress = func(done, total int64) {}
	}
	if c.MaxProblems == 0 {
		c.MaxProblems = defaultProblems
	}
	return c
}

// stepper returns the callback that a window runs before each read. It reports progress
// out of size bytes and checks for cancellation.
func (o *Options) stepper(ctx context.Context, size int64) func(int64) error {
	return func(position int64) error {
		o.Progress(position, size)
		return context.Cause(ctx)
	}
}

// Report is the result of [BuildFile] or [CheckFile].
type Report struct {
	Records uint64 // records in the index
	End     int64  // position after the last indexed line
	Tail    int64  // bytes after the last newline of the records file

	// Behind is the number of complete lines after End. It is always 0 after BuildFile.
	// CheckFile leaves Behind and Tail at 0 if an entry is wrong.
	Behind uint64

	Added    uint64 // records whose entries were written
	Rebuilt  bool   // a new index was written
	Extended bool   // entries were appended to the existing index
	Reason   string // why the index was rebuilt

	// Stopped reports that CheckFile reached MaxProblems before the end of the index.
	Stopped bool

	size int64 // size of the records file
}
