package query

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"example.com/jlq/internal/base/notice"
)

// reportCursorStart warns that the cursor moves past the records that the query rejects, and says where it started. Call
// it after a warning about the selection. It warns at most once, and only with Query.Cursor.
func (n *notifier) reportCursorStart() {
	if start := n.cursorStart.Swap(nil); start != nil {
		n.warn(notice.RecordsPassed, n.source.path, "the cursor passes over the records that were not selected; it started at %s", *start)
	}
}

func (p *logProgress) describeStart() string {
	var parts []string
	for _, n := range slices.Sorted(maps.Keys(p.start)) {
		part := fmt.Sprintf("offset %d", p.start[n].Offset)
		if p.run.source.topic != nil {
			part += fmt.Sprintf(" of partition %d", n)
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ", ")
}

func (p *fileProgress) describeStart() string {
	return fmt.Sprintf("offset %d of %s", max(p.at.offset, p.skip.Offset), p.walker.File().State().Name)
}
