package jsonl

import (
	"bytes"
	"hash/maphash"
	"math"
	"slices"
	"time"
)

// noZone is a special offset. It means that no time zone explains the difference between two times.
const noZone = time.Duration(math.MinInt64)

// LocalTime checks whether the [LoggedTime] of object is a local time, without a zone. If so, raw is its value, which
// shares memory with object. Otherwise raw is nil. shipped is the time that a log shipper gives to the same event.
//
// offset is the offset from UTC that makes both times the same instant. It is 0 if they agree in UTC or raw is nil, and noZone if
// no zone fits. One entry does not prove a zone, because a line that the shipper has read an hour late looks the same.
// Pass the offset to [Zones.Add].
func LocalTime(object []byte, shipped time.Time) (raw []byte, offset time.Duration) {
	t, raw, certain := loggedTime(object)
	if !certain {
		return nil, 0
	}
	return LocalOffset(t, raw, shipped)
}

// LocalOffset is like [LocalTime] for a time t that the caller has already read from raw. local is raw if that has no
// zone, and otherwise nil. offset is how far t is ahead of shipped.
func LocalOffset(t time.Time, raw []byte, shipped time.Time) (local []byte, offset time.Duration) {
	// The suffix saves parsing the most common form again.
	if len(raw) <= len(`"2006-01-02"`) || bytes.HasSuffix(raw, []byte(`Z"`)) || new(timeDetector).hasZone(raw) {
		return nil, 0
	}
	ahead := t.Sub(shipped)
	offset = ahead.Round(15 * time.Minute)
	if (ahead-offset).Abs() >= timeTolerance || !isZoneOffset(offset.Hours()) {
		return raw, noZone
	}
	return raw, offset
}

// isZoneOffset reports whether some time zone is that many hours ahead of UTC. Accepting every quarter of an hour would
// mistake more of a shipper's backlog for local times.
func isZoneOffset(hours float64) bool {
	fractional := []float64{-9.5, -3.5, -2.5, 3.5, 4.5, 5.5, 5.75, 6.5, 8.75, 9.5, 10.5, 12.75, 13.75}
	return hours >= -11 && hours <= 14 && (hours == float64(int(hours)) || slices.Contains(fractional, hours))
}

// Sender identifies the source of some entries in a shipper's batch, such as one file of one host. It is a hash of
// labels, which is valid only in this process.
type Sender uint64

var senderSeed = maphash.MakeSeed()

// With returns s with one more label. The order of the labels does not matter.
func (s Sender) With(key, value []byte) Sender {
	return s + Sender(maphash.Comparable(senderSeed, [2]uint64{maphash.Bytes(senderSeed, key), maphash.Bytes(senderSeed, value)}))
}

// Zones finds the senders whose entries in one batch all agree on one offset from UTC. The zero value is empty.
type Zones struct{ offsets map[Sender]time.Duration }

// Add notes the offset that [LocalTime] returned for an entry. Adding an entry again changes nothing.
func (z *Zones) Add(s Sender, offset time.Duration) {
	if z.offsets == nil {
		z.offsets = map[Sender]time.Duration{}
	}
	if earlier, ok := z.offsets[s]; ok && earlier != offset {
		offset = noZone
	}
	z.offsets[s] = offset
}

// Local reports whether all entries of s so far are in one zone other than UTC. An entry whose offset is 0 needs no such
// evidence, because its two times agree as they are written.
func (z *Zones) Local(s Sender) bool {
	offset := z.offsets[s]
	return offset != 0 && offset != noZone
}
