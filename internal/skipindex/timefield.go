package skipindex

import (
	"cmp"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/reader"
)

// TimeField returns the Options.TimeField that extends the search index of a log instead
// of replacing it. That is the field of the oldest readable sidecar, because [Update]
// changes it first. The result is "" if there is no such sidecar. fsys may be nil.
func TimeField(fsys vfs.FS, log *reader.Log) string {
	for _, pair := range private.Of(log).Files() {
		file, _, err := vfs.OpenRegular(cmp.Or(fsys, vfs.OS), pair.Search())
		if err != nil {
			continue // Update reports or replaces a sidecar that cannot be read
		}
		head, err := readHeader(file)
		if closeErr := file.Close(); err == nil && closeErr == nil {
			return head.timeField
		}
	}
	return ""
}
