package render

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
)

// MissingSegmentHint suggests how to continue without the segment at base of the
// partition at path. It is empty if the only remedy is to restore the segment.
func MissingSegmentHint(path string, base uint64) string {
	store := segment.LocalLog{Path: path}.Segments(vfs.OS)
	var hints []string
	pair := store.Pair(base)
	for _, name := range []string{pair.Records + ".gz", pair.Records + filename.ZstdExt, pair.Index + ".gz", pair.Index + filename.ZstdExt} {
		if _, err := os.Stat(name); err == nil && hints == nil {
			hints = append(hints, name+" exists: decompress the segment's .jsonl and .index files")
		}
	}
	pairs, err := store.Pairs()
	if i := slices.IndexFunc(pairs, func(p segment.Pair) bool { return p.Base > base }); i >= 0 {
		hints = append(hints, fmt.Sprintf("'jlq cat -o %[2]d: %[1]s' reads the later records; if the segment is lost, 'jlq trim --before %[2]d --execute %[1]s' discards everything before offset %[2]d", human.ShellPath(path), pairs[i].Base))
	} else if err == nil && len(pairs) > 0 {
		last := pairs[len(pairs)-1]
		// Starting over at base is safe only if it is the last segment and the only missing one.
		meta, _, metaErr := segment.ReadMeta(vfs.OS, path)
		_, recordsErr := store.Stat(last)
		if info, err := store.StatIndex(last); errors.Join(err, recordsErr, metaErr) == nil && meta.Synced.Base <= base &&
			info.Size >= index.EntrySize && last.Base+index.Count(info.Size) == base {
			evidence := filepath.Join(path, filename.Partition)
			if _, err := store.StatIndex(pair); err == nil {
				evidence += " and " + pair.Index
			}
			remedy := fmt.Sprintf("move %s elsewhere, and the next append reuses the offsets from %d", evidence, base)
			if meta.Audit {
				remedy = "continue in a new log, because an audit log cannot reuse signed offsets"
			}
			hints = append(hints, fmt.Sprintf("'jlq cat -o :%d %s' reads the earlier records; if the segment is lost, %s", base, human.ShellPath(path), remedy))
		}
	}
	return strings.Join(hints, "; ")
}
