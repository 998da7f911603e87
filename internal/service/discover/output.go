package discover

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/listed"
	"example.com/jlq/internal/storage/store"
)

// Output recognizes the file that a command prints to. A command that read it would repeat its own results, and never
// end if it followed the file. A nil Output recognizes nothing. It is safe for concurrent use.
type Output struct {
	info   vfs.Info
	notify func(*notice.Notice)

	dirs     sync.Map // the result of Holds for each directory, which costs a system call for each segment
	reported sync.Map // the paths about which notify has been told
}

// NewOutput returns nil unless stdout is a regular file, because a terminal, pipe or device can serve in both
// directions. notify is told once about each log that is left out.
func NewOutput(stdout any, notify func(*notice.Notice)) *Output {
	info, ok := regularFile(stdout)
	if !ok {
		return nil
	}
	return &Output{info: info, notify: notify}
}

// regularFile describes stream. ok is false unless it is a regular file.
func regularFile(stream any) (info vfs.Info, ok bool) {
	file, ok := stream.(*os.File)
	if !ok {
		return info, false
	}
	if kind, err := file.Stat(); err != nil || !kind.Mode().IsRegular() {
		return info, false
	}
	info, err := vfs.StatOS(file)
	return info, err == nil
}

// Is reports whether an open stream, such as stdin, is the output file.
func (o *Output) Is(stream any) bool {
	info, ok := regularFile(stream)
	return o != nil && ok && info.Same(o.info)
}

// IsListed reports whether f is the output file.
func (o *Output) IsListed(f *listed.File) bool { return o != nil && f.Info.Same(o.info) }

// Holds reports whether path leads to the output file, or to a partition or topic with that file as a segment. It is
// false for a path that cannot be examined, so that the attempt to read it reports the cause.
func (o *Output) Holds(path string) bool {
	if o == nil {
		return false
	}
	info, err := vfs.OS.Stat(path)
	if err != nil || !info.Mode.IsDir() {
		return err == nil && info.Same(o.info)
	}
	if holds, known := o.dirs.Load(path); known {
		return holds.(bool)
	}
	dir := store.Local(nil, path)
	kind, err := inspect.DirKind(dir)
	if err != nil || kind == "" {
		return false
	}
	names, err := dir.List()
	holds := err == nil && slices.ContainsFunc(names, func(name string) bool {
		mayBePartition := kind == inspect.KindTopic && strings.Trim(name, "0123456789") == ""
		return (mayBePartition || filename.Classify(name).IsSegment()) && o.Holds(filepath.Join(path, name))
	})
	o.dirs.Store(path, holds)
	return holds
}

// LeavesOut is like [Output.Holds] for a caller that then skips path. It reports that.
func (o *Output) LeavesOut(path string) bool {
	holds := o.Holds(path)
	if holds {
		o.Report(path)
	}
	return holds
}

// Report says that the log with that name is left out, unless it has said so before.
func (o *Output) Report(name string) {
	if _, repeated := o.reported.LoadOrStore(filepath.Clean(name), true); !repeated {
		o.notify(notice.Newf(notice.OutputOmitted, name, "left out, because stdout writes to it"))
	}
}
