package mirrorfile

import (
	"slices"
	"strconv"

	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// Writer is the kind of program that last wrote the records of a log.
type Writer int

// Values of [Writer].
const (
	UnknownWriter Writer = iota
	MirrorWriter         // the log is a mirror's destination, and nothing else has appended to it since
	OtherWriter          // the log is an original, or was restored and then appended to
)

// LastWriter returns what partition.json shows of the last writer of a log, or of all partitions of a topic. It shows
// that only for a local log in the validation mode strict.
func LastWriter(paths offsets.Paths) Writer {
	if paths.Plain || !paths.Dir.Can(store.Segments) {
		return UnknownWriter
	}
	last := MirrorWriter
	for _, part := range partitions(paths) {
		switch meta, found, err := segment.ReadMeta(part.FS(), part.Path()); {
		case err != nil, !found, meta.Validate != segment.ValidateStrictName:
			last = UnknownWriter
		case !meta.Mirror:
			return OtherWriter
		}
	}
	return last
}

// partitions returns the log at paths, or all partitions of its topic.
func partitions(paths offsets.Paths) (parts []store.Location) {
	if paths.Topic == "" {
		parts = append(parts, paths.Dir)
	}
	for i := range paths.Partitions {
		if !slices.Contains(paths.Deleted, i) {
			parts = append(parts, paths.Dir.Join(strconv.Itoa(i)))
		}
	}
	return parts
}

// MayBeCopy reports whether the audit log or topic at loc may be a mirror's copy, to which no other program has appended.
func MayBeCopy(loc store.Location) bool {
	if !loc.Can(store.Signing) { // Only a mirror can store an audit log there.
		return true
	}
	paths, err := offsets.Locate(loc)
	return err == nil && LastWriter(paths) != OtherWriter
}
