package settings

import "time"

// DefaultSegmentBytes limits the segments of a log that has retention but no segment limit.
const DefaultSegmentBytes = 64 << 20

// Retention drops whole segments, so a log exceeds a limit by about one of its segmentsPerLimit parts. Segments below
// the other sizes slow a busy writer, because each roll takes several syncs.
const (
	segmentsPerLimit = 8
	smallBytes       = 1 << 20
	smallRecords     = 1000
	diskBlock        = 4 << 10
)

// laidOut reports whether the user has chosen where segments end. Whoever counts segments may be rolling them by hand.
func (c Values) laidOut() bool {
	return c.SegmentBytes > 0 || c.SegmentRecords > 0 || c.SegmentAge > 0 || c.MaxSegments > 0
}

// SegmentBytesOrDefault returns c.SegmentBytes, or [DefaultSegmentBytes] if c has retention and says nothing of segments.
func (c Values) SegmentBytesOrDefault() int64 {
	if !c.laidOut() && (c.MaxBytes > 0 || c.MaxRecords > 0 || c.MaxAge > 0) {
		return DefaultSegmentBytes
	}
	return c.SegmentBytes
}

// SegmentLimits returns the segment limits of a writer: those that c sets, and those that its retention needs.
func (c Values) SegmentLimits() (bytes int64, records uint64, age time.Duration) {
	parts := segmentsPerLimit
	if c.MaxSegments > 0 {
		parts = 1 // More segments would reach that count sooner, and so drop records within the other limits.
	}
	bytes, records, age = c.SegmentBytesOrDefault(), c.SegmentRecords, c.SegmentAge
	// A tiny limit beside a segment limit is a way to drop all that the groups have consumed. It must not shrink the segments.
	if c.SegmentBytes == 0 && c.MaxBytes > 0 {
		bytes = max(c.MaxBytes/int64(parts), smallBytes)
		if !c.laidOut() {
			bytes = min(bytes, max(c.MaxBytes, diskBlock), DefaultSegmentBytes)
		}
	}
	if records == 0 && c.MaxRecords > 0 {
		records = max(c.MaxRecords/uint64(parts), smallRecords)
		if !c.laidOut() {
			records = min(records, c.MaxRecords)
		}
	}
	// A smaller age is a number without its unit, such as 28, and would empty the log every second.
	if age == 0 && c.MaxAge >= time.Millisecond {
		age = max(c.MaxAge/time.Duration(parts), time.Second)
	}
	return bytes, records, age
}
