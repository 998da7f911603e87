package partition

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"syscall"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/reader"
)

// repairGroups moves the consumer groups that are past offset next, the end of the
// repaired log, back to it. They have consumed every record that remains, and would
// otherwise refuse to run. The caller holds the writer's lock. The offsets file is
// replaced atomically, so after a crash the next repair finds the same groups or none.
//
// moves reports whether the repair of an edit gives a group a new offset. A preview leaves such a group out, because
// the file still has its old offset.
func repairGroups(t *target, next uint64, execute bool, moves func(group string) bool, report *RepairReport) error {
	groupStore, err := offsets.Locate(t.loc)
	if isDamagedTopic(err) {
		t.warn(fmt.Sprintf("consumer groups were not checked: %v", err)) // a damaged topic.json does not block a partition
		return nil
	} else if err != nil {
		return err
	}
	file, _, err := offsets.Read(groupStore)
	if errors.Is(err, offsets.ErrDamaged) { // the log itself is usable without its groups
		t.warn(fmt.Sprintf("consumer groups were not checked: %v", err))
		return nil
	} else if err != nil {
		return err
	}
	key := groupStore.Key(groupStore.Partition)
	var actions []RepairAction
	change := func(f *offsets.File) error {
		actions = nil
		for _, group := range slices.Sorted(maps.Keys(f.Groups)) {
			e, _ := f.Lookup(group, key)
			reached := max(e.Next, e.Progress.End())
			if reached <= next || !execute && moves(group) {
				continue
			}
			if e.Next > next {
				e = offsets.Entry{Next: next, Gen: e.Gen, Log: e.Log}
			}
			e.Progress, e.Suspects = offsets.Progress{}, offsets.Suspects{}
			e.Gen++ // a new generation makes the commits of a still running consumer fail
			f.Set(group, key, e)
			actions = append(actions, RepairAction{Action: ActionGroup, Path: groupStore.File, Offset: e.Next, Done: execute,
				Reason: fmt.Sprintf("group %s has consumed records up to %d, but %s ends at offset %d", group, reached-1, t.local.Path, next)})
		}
		return nil
	}
	err = change(&file)
	if len(actions) > 0 && execute {
		report.Begun = true
		_, err = offsets.Update(groupStore, t.opts.Mode.Perm(), change)
	}
	if err == nil {
		report.Actions = append(report.Actions, actions...)
	}
	return err
}

// isDamagedTopic reports whether err is about the content of topic.json.
func isDamagedTopic(err error) bool {
	pe, ok := errors.AsType[*fs.PathError](err)
	return ok && !errors.As(pe, new(syscall.Errno)) && filepath.Base(pe.Path) == filename.Topic
}

// hasSearchIndex reports whether any segment has a search index.
func (t *target) hasSearchIndex() (bool, error) {
	if !vfs.IsOS(t.opts.FS) { // queries use a search index only on the real file system
		return false, nil
	}
	names, err := t.opts.FS.List(t.local.Path)
	return slices.ContainsFunc(names, func(name string) bool { return filename.Classify(name).Kind == filename.Search }), err
}

// repairSearch adds the stale or damaged files of the search index to report, and rebuilds them if
// execute is set.
func repairSearch(ctx context.Context, t *target, execute bool, report *RepairReport) (err error) {
	if searchable, err := t.hasSearchIndex(); !searchable {
		return err
	}
	log, err := reader.Open(t.local.Path, t.opts.reader())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	status, err := skipindex.Check(ctx, log)
	if err == nil && len(status.Wrong) > 0 && execute {
		report.Begun = true
		_, err = skipindex.Update(ctx, log, &skipindex.Options{Verify: true, TimeField: skipindex.TimeField(t.opts.FS, log), Progress: t.opts.Progress})
	}
	if err != nil {
		return err
	}
	for _, wrong := range status.Wrong {
		report.Actions = append(report.Actions, RepairAction{Action: ActionSearch, Path: wrong.Path, Reason: wrong.Err.Error(), Done: execute})
	}
	return nil
}
