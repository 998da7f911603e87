package ingest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

const maxOffsetsBytes = 64 << 20

// ErrNotOffsets reports a file that [ImportOffsets] cannot parse.
var ErrNotOffsets = errors.New("not a consumer offsets file")

// SelectionError reports that no entry of an offsets file was selected for the log.
type SelectionError struct {
	Log     string
	Choices []string // the names of the topics or partitions that the file has offsets for
}

func (e *SelectionError) Error() string { return "no offsets in the file match " + e.Log }

// GroupOffset is the next offset that a group reads from a partition, such as orders-3.
type GroupOffset struct {
	Group, Partition string
	Next             uint64
}

// ImportOffsets reads consumer groups from the EQueue offsets file at the path from, and registers
// them with the log at to. It returns the imported offsets and the number of other entries.
//
// If the log is a topic or part of one, name selects a topic in the file, and defaults to the log's
// own topic. Otherwise name selects one partition, as in orders-3, and may be empty if the file has
// only one. Only the Logger of opts is used.
func ImportOffsets(from string, to store.Location, name string, opts *partition.Options) (imported []GroupOffset, skipped int, err error) {
	data, err := vfs.ReadFile(vfs.OS, from, maxOffsetsBytes)
	if err != nil {
		return nil, 0, err
	}
	all, err := offsets.DecodeFlat(data)
	if err != nil {
		return nil, 0, fmt.Errorf("import %s: %w: %w", from, ErrNotOffsets, err)
	}
	paths, err := offsets.Locate(to)
	if err != nil {
		return nil, 0, err
	}

	name = cmp.Or(name, paths.Topic)
	var selected []offsets.Flat
	choices := map[string]bool{}
	for _, entry := range all {
		key := entry.Topic
		if paths.Topic == "" {
			key, entry.Partition = fmt.Sprintf("%s-%d", entry.Topic, entry.Partition), paths.Partition
		}
		choices[key] = true
		if (name == "" || strings.EqualFold(key, name)) && (paths.Partition < 0 || paths.Partition == entry.Partition) {
			selected = append(selected, entry)
			imported = append(imported, GroupOffset{strings.ToLower(entry.Group), paths.Key(entry.Partition), entry.Next()})
		}
	}
	if len(selected) == 0 || name == "" && len(choices) > 1 {
		return nil, 0, fmt.Errorf("import %s: %w", from, &SelectionError{cmp.Or(name, to.String()), slices.Sorted(maps.Keys(choices))})
	}

	fallback, err := offsets.Import(paths, 0, selected, func(number int, next uint64) (string, error) {
		path := paths.Path
		if paths.Topic != "" {
			path = topic.PartitionPath(path, number)
		}
		p, err := partition.OpenReader(path, nil)
		if err != nil {
			return "", err
		}
		defer p.Close()
		switch start, end := p.Bounds(); {
		case next > end:
			return "", fmt.Errorf("%s ends at offset %d, before %d; import the records first", path, end, next)
		case next <= start:
			return "", nil // record next-1 is not retained, so it has no checksum
		}
		record, err := p.Get(next - 1)
		if errors.Is(err, partition.ErrErased) {
			return "", nil
		} else if err != nil {
			return "", err
		}
		return position.Check(record), nil
	})
	if fallback != nil {
		notice(opts, "%v", fallback)
	}
	if err != nil {
		return nil, 0, fmt.Errorf("import %s: %w", from, err)
	}
	return imported, len(all) - len(selected), nil
}
