package projection

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/topicfile"
)

// chooseGroup names the consumer group that keeps the records after the snapshot. stored is nil if there is no intact
// snapshot. If that group is new, chooseGroup returns a warning for each one that this projection may have left behind.
// It does not delete those, because they may belong to a service that is stopped.
func (p *Projection[S]) chooseGroup(stored *snapshot) (warnings []string, err error) {
	paths, err := offsets.Locate(p.loc)
	if err != nil {
		return nil, err
	}
	prefix := groupPrefix(p.file.path, paths)
	isDefault := regexp.MustCompile("^" + regexp.QuoteMeta(prefix) + "[0-9a-f]{8}$").MatchString
	switch {
	case p.opts.Group != "":
		p.group = p.opts.Group
	case stored != nil && isDefault(stored.Group):
		// The snapshot may have been moved or copied, as by a deploy. Nothing else would advance its group.
		p.group = stored.Group
	default:
		// The hash tells apart the snapshots of two services that have the same file name.
		p.group = prefix + position.Check([]byte(p.file.absolute))[:8]
	}
	file, _, err := offsets.Read(paths)
	if err != nil || file.Groups[p.group] != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(file.Groups)) {
		if isDefault(name) || stored != nil && name == stored.Group {
			warnings = append(warnings, fmt.Sprintf("this projection has the new group %s, and group %s still holds back retention; unless another projection uses that one, run 'jlq group delete %s %[2]s'",
				p.group, name, human.ShellPath(paths.Dir.String())))
		}
	}
	return warnings, nil
}

// groupPrefix returns the name of a default group without its hash. In a topic it includes the partition's number,
// because a default group is committed at the end of all other partitions.
func groupPrefix(snapshot string, paths offsets.Paths) string {
	name := strings.ToLower(filepath.Base(snapshot))
	name = strings.Map(func(r rune) rune {
		if offsets.CheckName(string(r)) != nil {
			return '-'
		}
		return r
	}, strings.TrimSuffix(name, filepath.Ext(name)))
	if paths.Topic != "" {
		return fmt.Sprintf("projection-%.32s-%d-", name, paths.Partition)
	}
	return fmt.Sprintf("projection-%.32s-", name)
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
	change := func(f *offsets.File) (changed bool) {
		for number, at := range held {
			old, known := f.Lookup(p.group, paths.Key(number))
			if !known || old.Next != at.Offset || old.Check != at.Check || old.Log != at.Log {
				f.Set(p.group, paths.Key(number), offsets.Entry{Next: at.Offset, Check: at.Check, Log: at.Log, Gen: old.Gen})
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
		return fmt.Errorf("group %s: %w", p.group, err)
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
