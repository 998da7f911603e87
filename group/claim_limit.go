package group

import (
	"fmt"

	"example.com/jlq/internal/base/vfs"
)

// claimable returns how many more partitions the member may claim, up to count. numbers lists the candidate partitions in
// order. Each claim keeps a lock file open, so claims may use only half of the open-file limit, which leaves descriptors
// for reads and commits. The first time that the limit excludes partitions, claimable reports an error for the first of
// them.
func (m *Member) claimable(numbers []int, count int) int {
	most, held := m.g.fileLimit/2, len(m.Partitions()) // 0 means no limit
	if count == 0 || most == 0 || held+count <= most {
		return count
	}
	room := max(0, most-held)
	if !m.limitReported {
		m.limitReported = true
		m.report(&PartitionError{Partition: numbers[room], Err: &CrowdedError{
			Group: m.g.name, Held: held + room, Left: count - room, Files: m.g.fileLimit}})
	}
	return room
}

// fileLimitHint adds advice to err if an operation that must lock all partitions at once ran out of file descriptors.
// claims is the number of those partitions.
func (g *Group) fileLimitHint(claims int, err error) error {
	if !vfs.Exhausted(err) {
		return err
	}
	return fmt.Errorf("group %s: locking %d partitions needs one open file each, and the open-file limit is %d; raise it with ulimit -n: %w",
		g.name, claims, g.fileLimit, err)
}
