package group

import (
	"context"
	"fmt"
	"time"

	"example.com/jlq/internal/skipindex"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/reader"
)

// To selects an offset in a partition, for starting or resetting a group, or for ending an iteration. The
// zero value is [ToStart].
type To struct {
	kind   toKind
	offset uint64           // the offset of ToOffset, or the count of ToLast
	by     int64            // the distance of ToBy
	times  reader.TimeRange // the time of ToTime or ToSince
	plan   *resetPlan       // if not nil, it has the offset of each partition, and the other fields are unused
}

type toKind int

const (
	toStart toKind = iota
	toEnd
	toOffset
	toTime
	toBy
	toLast
)

// ToStart selects the first retained record.
func ToStart() To { return To{} }

// ToEnd selects the offset after the last record.
func ToEnd() To { return To{kind: toEnd} }

// ToOffset selects an absolute offset.
func ToOffset(offset uint64) To { return To{kind: toOffset, offset: offset} }

// ToTime selects the first record whose timestamp is t or later. field names the
// timestamp field; if it is empty, the field is detected.
func ToTime(t time.Time, field string) To { return ToSince(reader.TimeRange{Since: t, Field: field}) }

// ToSince is like [ToTime] for the time r.Since. The search also uses r.Field, r.Format, r.Slack, r.SlackTime and
// r.Scan, and ignores r.Until. If records with earlier timestamps follow the selected one, the group receives them too, and the
// log's Logger receives a warning.
func ToSince(r reader.TimeRange) To { return To{kind: toTime, times: r} }

// ToBy selects the committed offset plus n, clamped to the bounds of the log. n
// may be negative.
func ToBy(n int64) To { return To{kind: toBy, by: n} }

// ToLast selects the offset n records before the end, or the first retained
// record if there are fewer.
func ToLast(n uint64) To { return To{kind: toLast, offset: n} }

// String describes the offset for display.
func (to To) String() string {
	switch to.kind {
	case toEnd:
		return "the end"
	case toOffset:
		return fmt.Sprintf("offset %d", to.offset)
	case toTime:
		return to.times.Since.Format(time.RFC3339Nano)
	case toBy:
		return fmt.Sprintf("%+d records", to.by)
	case toLast:
		return fmt.Sprintf("the last %d records", to.offset)
	}
	return "the start"
}

// resolve returns the selected offset. Only [ToBy] uses committed. An offset
// past the end is rejected here, because it would later look like a truncated
// log.
func (to To) resolve(ctx context.Context, log *reader.Log, committed uint64) (uint64, error) {
	start, next, err := log.Bounds(ctx)
	if err != nil {
		return 0, err
	}
	switch to.kind {
	case toEnd:
		return next, nil
	case toTime:
		times := to.times
		times.Until = time.Time{}
		return skipindex.WithTimes(log).OffsetSince(ctx, times)
	case toOffset:
		if to.offset < start || to.offset > next {
			return 0, &partition.RangeError{Offset: to.offset, Start: start, Next: next}
		}
		return to.offset, nil
	case toBy:
		from := min(max(committed, start), next)
		if to.by < 0 {
			return from - min(uint64(-to.by), from-start), nil // also correct for MinInt64, whose negation wraps
		}
		return from + min(uint64(to.by), next-from), nil
	case toLast:
		return next - min(to.offset, next-start), nil
	}
	return start, nil
}

// A trim on a cluster holds no lock. It announces its new start in the offsets file, and then
// drops the records. A group that chooses an offset reads that file first. awaitTrim handles an
// announcement that it finds there, and avoidTrim one that arrives before the offset is stored.

// trimWait limits the wait for a trim that another process has announced in the offsets file. That process may have been
// killed, so the trim may never happen.
const trimWait = 3 * time.Second

// awaitTrim waits until log starts at or after announced, the offset to which a trim on a cluster
// is about to move the start. It gives up after trimWait.
func awaitTrim(ctx context.Context, log *reader.Log, announced uint64) error {
	for end := time.Now().Add(trimWait); announced > 0 && time.Now().Before(end); {
		start, next, err := log.Bounds(ctx)
		// Stop if the trim is done. Also stop if announced is beyond the log's end: it then comes from a deleted
		// log of the same name, and no trim will follow.
		if err != nil || start >= announced || next < announced {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(trimWait / 100):
		}
	}
	return nil
}

// avoidTrim checks e.Next, the offset that was just computed for the target to. If a trim that began meanwhile will delete
// that record, it advances e.Next to the new start, or fails if the target is an exact offset. earlier and announced are
// the log's planned start according to the offsets file, before and after e.Next was computed.
func (to To) avoidTrim(e *offsets.Entry, earlier, announced uint64) error {
	switch {
	case announced == earlier || announced <= e.Next:
	case to.kind == toOffset:
		return fmt.Errorf("offset %d is being trimmed, and the log will start at offset %d", e.Next, announced)
	default:
		e.Next, e.Check = announced, ""
	}
	return nil
}

// floats reports whether a new member begins at the first record that it can read, without reporting the records that
// are trimmed while it starts. That applies only on a cluster, whose servers can expire records several times a second.
// The group must begin at the start of the log, and not be in the offsets file yet.
func (g *Group) floats(file offsets.File) bool {
	return file.Groups[g.name] == nil && g.opts.Start.kind == toStart && g.src.loc.Can(store.Replication)
}
