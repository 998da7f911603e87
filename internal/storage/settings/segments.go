package settings

import "time"

// DefaultSegmentBytes limits the segments of a log that has retention but no segment limit.
const DefaultSegmentBytes = 64 << 20

// Retention drops whole segments, so a log exceeds a limit by about one of its segmentsPerLimit parts. Rolls are slow,
// so a segment has at least smallBytes or smallRecords. A smaller limit is its own segment size, down to leastBytes or
// leastRecords.
const (
	segmentsPerLimit = 8
	smallBytes       = 1 << 20
	smallRecords     = 1000
	leastBytes       = 4 << 10
	leastRecords     = 10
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
	bytes, records, age = c.SegmentBytesOrDefault(), c.SegmentRecords, c.SegmentAge
	if c.MaxSegments == 1 {
		return bytes, records, age // Each further roll would drop the whole log.
	}
	parts := segmentsPerLimit
	if c.laidOut() {
		// MaxSegments or a trim may count segments. If an added one spans a whole limit, that count keeps no less.
		parts = 1
	}
	// A tiny limit beside a segment limit is a way to drop all that the groups have consumed, so it gets no tiny segments.
	if c.SegmentBytes == 0 && c.MaxBytes > 0 {
		bytes = max(c.MaxBytes/int64(parts), smallBytes)
		if !c.laidOut() {
			bytes = min(bytes, max(c.MaxBytes, leastBytes), DefaultSegmentBytes)
		}
	}
	if records == 0 && c.MaxRecords > 0 {
		records = max(c.MaxRecords/uint64(parts), smallRecords)
		if !c.laidOut() {
			records = min(records, max(c.MaxRecords, leastRecords))
		}
	}
	// A smaller age is a number without its unit, such as 28, and would empty the log every second.
	if age == 0 && c.MaxAge >= time.Millisecond {
		age = max(c.MaxAge/time.Duration(parts), time.Second)
	}
	return bytes, records, age
}
