package render

import (
	"fmt"
	"os"
	"slices"
	"strings"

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
	if err != nil || len(pairs) == 0 {
		return strings.Join(hints, "; ")
	}
	log, audited := human.ShellPath(path), segment.IsAudited(vfs.OS, path)
	reads := fmt.Sprintf("'jlq cat -o :%d %s' reads the earlier records", base, log)
	// An empty file tells repair that the segment is not coming back. Unlike a redirection, touch cannot empty one that has.
	accept := fmt.Sprintf("run 'touch %s' as the log's owner, and then 'jlq repair --execute %s'", human.ShellPath(pair.Records), log)
	// An empty file among the records of a truncated segment would make a restore refuse a good copy.
	doubt := func(previous segment.Pair) string {
		return fmt.Sprintf("%s; do not create the file, because segment %d may be truncated instead", segment.PreviewAdvice(path), previous.Base)
	}
	remedy := accept + " before any append; new records then reuse the lost offsets"
	if i := slices.IndexFunc(pairs, func(p segment.Pair) bool { return p.Base > base }); i >= 0 {
		reads = fmt.Sprintf("'jlq cat -o %d: %s' reads the later records", pairs[i].Base, log)
		remedy = accept + ", which keeps all other records"
		if i > 0 && !beginsSegment(store, pairs[i-1], base) {
			remedy = doubt(pairs[i-1])
		}
		// A trim costs nothing if no segment precedes this one. An audit log does not verify with a gap.
		if i == 0 || audited {
			remedy = fmt.Sprintf("'jlq trim --before %[1]d --execute %[2]s' discards everything before offset %[1]d", pairs[i].Base, log)
		}
	} else if audited {
		remedy = "continue in a new log, because an audit log cannot reuse signed offsets"
	} else if last := pairs[len(pairs)-1]; !beginsSegment(store, last, base) {
		remedy = doubt(last)
	}
	hints = append(hints, reads, "if the segment was moved or archived, put it back", "if it is lost and you have no copy, "+remedy)
	return strings.Join(hints, "; ")
}

// beginsSegment reports whether a segment is known to have begun at base. Either it has left a file, or the previous
// segment was written up to there. An error counts as not knowing.
func beginsSegment(store segment.Set, previous segment.Pair, base uint64) bool {
	pair := store.Pair(base)
	for _, name := range []string{pair.Index, pair.Checksums(), pair.Hashes()} {
		if _, err := os.Lstat(name); err == nil {
			return true
		}
	}
	if meta, ok, err := segment.ReadMeta(store.FS, store.Local.Path); ok && err == nil && meta.Synced.Base == base {
		return true
	}
	ends, err := store.EndsAt(previous, base)
	return ends && err == nil
}
