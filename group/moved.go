package group

import (
	"context"
	"fmt"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/position"
)

// These limit the search for a record that has moved, because a failed claim is repeated.
const (
	searchRecords = 10_000 // on each side of the old offset
	searchBytes   = 64 << 20
)

// adviseOffset says where the group can continue, if the record before saved is no longer the one that it consumed. now
// holds the bounds of the log. The old offset is never offered, because it skips records if lines were removed.
// The result is "" if the log is simply too short.
func (c *claim) adviseOffset(ctx context.Context, saved position.Position, now position.State) string {
	reset := fmt.Sprintf("jlq group reset %s %s", human.ShellPath(c.path), c.g.name)
	if offset, ok := c.findMoved(ctx, saved, now); ok {
		return fmt.Sprintf("the record that it consumed last is now at offset %d; run '%s %d' to continue after it", offset, reset, offset+1)
	}
	if saved.Offset > now.Next {
		return ""
	}
	return fmt.Sprintf("offsets may have moved, so restore the log, or find the first record that the group has not processed and run '%s OFFSET'", reset)
}

// findMoved returns the offset of the record that has the check of saved. ok is false unless all records near the old
// offset can be read, and exactly one of them has that check.
func (c *claim) findMoved(ctx context.Context, saved position.Position, now position.State) (offset uint64, ok bool) {
	from := max(now.Start, saved.Offset-min(saved.Offset, searchRecords))
	to := min(now.Next, saved.Offset+searchRecords)
	if saved.Check == "" || from >= to {
		return 0, false
	}
	matches, size := 0, 0
	for rec, err := range c.log.Range(from, to) {
		size += len(rec.Data)
		if err != nil || ctx.Err() != nil || size > searchBytes {
			return 0, false
		}
		if position.Check(rec.Data) == saved.Check {
			offset = rec.Offset
			matches++
		}
	}
	return offset, matches == 1
}
