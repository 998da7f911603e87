package projection

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/topicfile"
)

// group returns the name of the consumer group that keeps the records after the snapshot.
func (p *Projection[S]) group() string {
	if p.opts.Group != "" {
		return p.opts.Group
	}
	// The hash tells apart the snapshots of two services that have the same file name.
	name := strings.ToLower(filepath.Base(p.file.path))
	name = strings.Map(func(r rune) rune {
		if offsets.CheckName(string(r)) != nil {
			return '-'
		}
		return r
	}, strings.TrimSuffix(name, filepath.Ext(name)))
	return fmt.Sprintf("projection-%.40s-%.8s", name, position.Check([]byte(p.file.absolute)))
}

// hold commits the group at a position, and registers it if necessary. It writes offsets.json directly, because a reset
// by package group would store a check of the log as it is now, instead of the one that the snapshot was computed from.
func (p *Projection[S]) hold(ctx context.Context, at position.Position) error {
	paths, err := offsets.Locate(p.loc)
	if err != nil {
		return err
	}
	held := map[int]position.Position{paths.Partition: at}
	if paths.Topic != "" && p.opts.Group == "" {
		if err := p.addOtherEnds(ctx, paths, held); err != nil {
			return err
		}
	}
	name := p.group()
	change := func(f *offsets.File) (changed bool) {
		for number, at := range held {
			old, known := f.Lookup(name, paths.Key(number))
			if !known || old.Next != at.Offset || old.Check != at.Check || old.Log != at.Log {
				f.Set(name, paths.Key(number), offsets.Entry{Next: at.Offset, Check: at.Check, Log: at.Log, Gen: old.Gen})
				changed = true
			}
		}
		return changed
	}
	// An idle projection takes no lock and syncs nothing. The first commit is never omitted, because the process
	// that stored it may have been killed before it synced the directory.
	if file, _, err := offsets.Read(paths); err == nil && p.holding && !change(&file) {
		return nil
	}
	fallback, err := offsets.Update(paths, 0, func(f *offsets.File) error {
		change(f)
		return nil
	})
	if fallback != nil {
		p.warn(fallback.String())
	}
	p.holding = err == nil
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		if !p.readOnly {
			p.warn("cannot write the log's consumer groups, so retention can drop records that the snapshot lacks", "error", err)
		}
		p.readOnly = true
		return nil
	} else if err != nil {
		return fmt.Errorf("group %s: %w", name, err)
	}
	return nil
}

// addOtherEnds adds the end of each other partition of the topic to held. Without an offset there, the group would keep
// all of that partition's records. A partition that cannot be read is omitted, so its records stay.
func (p *Projection[S]) addOtherEnds(ctx context.Context, paths offsets.Paths, held map[int]position.Position) error {
	meta, err := topicfile.Read(paths.Dir)
	if err != nil {
		return err
	}
	for _, number := range meta.All() {
		if number == paths.Partition {
			continue
		}
		log, err := openLog(paths.Dir.Join(strconv.Itoa(number)), nil)
		if err != nil {
			continue
		}
		if _, next, err := log.Bounds(ctx); err == nil {
			held[number] = position.Position{Offset: next}
		}
		if err := log.Close(); err != nil {
			return err
		}
	}
	return nil
}

// warnOfEarlierGroup warns if the snapshot was saved with another group that still exists, as after its file was moved.
// That group is not deleted, because the snapshot may be a copy of one that is in use.
func (p *Projection[S]) warnOfEarlierGroup(earlier string) error {
	if earlier == p.group() {
		return nil
	}
	paths, err := offsets.Locate(p.loc)
	if err != nil {
		return err
	}
	file, _, err := offsets.Read(paths)
	if file.Groups[earlier] != nil {
		p.warn(fmt.Sprintf("the snapshot was saved with group %s, which still holds back retention; unless another projection uses it, run 'jlq group delete %s %[1]s'",
			earlier, human.ShellPath(paths.Dir.String())))
	}
	return err
}
