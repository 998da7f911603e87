package partition

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/storage/offsets"
)

// editedGroups keeps the consumer groups of a partition on their records while a repair accepts an edit.
type editedGroups struct {
	t       *target
	store   offsets.Paths
	groups  []editedGroup
	actions []RepairAction
}

// editedGroup holds the committed offset of a group, and the end of its later acks and nacks.
type editedGroup struct {
	name                string
	committed, furthest *integrity.Bookmark
}

// bookmarks reads the positions of the groups. Files that are damaged or inaccessible do not block the repair of
// the records, and [repairGroups] reports them afterwards.
func (e *editedGroups) bookmarks() (all []*integrity.Bookmark, err error) {
	var file offsets.File
	e.store, err = offsets.Locate(e.t.loc)
	if err == nil {
		file, _, err = offsets.Read(e.store)
	}
	if errors.Is(err, offsets.ErrDamaged) || errors.Is(err, fs.ErrPermission) || isDamagedTopic(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(file.Groups)) {
		if entry, ok := file.Lookup(name, e.store.Key(e.store.Partition)); ok {
			g := editedGroup{name, &integrity.Bookmark{Saved: entry.Position()}, &integrity.Bookmark{Saved: entry.Furthest()}}
			e.groups, all = append(e.groups, g), append(all, g.committed, g.furthest)
		}
	}
	return all, nil
}

// move saves the new positions if execute is set, and otherwise only describes them.
func (e *editedGroups) move(execute bool) error {
	affected := slices.DeleteFunc(slices.Clone(e.groups), func(g editedGroup) bool { return g.committed.Reason == "" && g.furthest.Reason == "" })
	for _, g := range affected {
		a := RepairAction{Action: ActionGroup, Path: e.store.File, Offset: g.committed.Next, Done: execute}
		reason := g.committed.Reason
		if reason == "" {
			a.Offset, reason = g.committed.Saved.Offset, "later records that it has acked were changed, so it gets them again"
		}
		a.Reason = fmt.Sprintf("group %s is at offset %d of %s, and %s", g.name, g.committed.Saved.Offset, e.t.local.Path, reason)
		e.actions = append(e.actions, a)
	}
	if len(affected) == 0 || !execute {
		return nil
	}
	key := e.store.Key(e.store.Partition)
	_, err := offsets.Update(e.store, e.t.opts.Mode.Perm(), func(f *offsets.File) error {
		for i, g := range affected {
			entry, ok := f.Lookup(g.name, key)
			if !ok || entry.Next != g.committed.Saved.Offset {
				return fmt.Errorf("group %s has moved during the repair; stop its consumers, and repair again", g.name)
			}
			if g.committed.Reason != "" {
				entry = offsets.Entry{Next: e.actions[i].Offset, Check: g.committed.Check, Gen: entry.Gen, Log: entry.Log}
			}
			entry.Progress, entry.Suspects = offsets.Progress{}, offsets.Suspects{}
			entry.Gen++ // a new generation makes the commits of a still running consumer fail
			f.Set(g.name, key, entry)
		}
		return nil
	})
	return err
}

// moves reports whether the repair sets the committed offset of the named group.
func (e *editedGroups) moves(name string) bool {
	return slices.ContainsFunc(e.groups, func(g editedGroup) bool { return g.name == name && g.committed.Reason != "" })
}

// warnOfShift names the groups that have consumed the first offset that may change, but need not move.
func (e *editedGroups) warnOfShift(first uint64) {
	for _, g := range e.groups {
		if at := g.committed.Saved.Offset; at > first && g.committed.Reason == "" {
			e.t.warn(fmt.Sprintf("group %s has consumed records whose offsets may change; its own offset, %d, stays right", g.name, at))
		}
	}
}
