package protocol

import (
	"slices"
	"time"

	"example.com/jlq/internal/record/jsonl"
)

// LocalTimesWarning describes [Events.LocalTimes] to the shipper and to the operator.
const LocalTimesWarning = "records keep a time without a zone, which a query reads in its own zone; no single offset explains how these times differ from the shipper's; " +
	"make the logger write a zone, or query with the time field FIELD@ZONE"

// decodeAgreed calls decode, which adds all events of a request to out. If a later entry has contradicted the offset by
// which a time was replaced, it discards the events and calls decode again. All offsets are known by then.
func (m *merger) decodeAgreed(out *Events, decode func() error) error {
	// The second pass replaces the first, so only the larger one counts against the limit on memory.
	reserve, used, reserved := out.Reserve, 0, 0
	out.Reserve = func(n int) error {
		used += n
		if used <= reserved {
			return nil
		}
		return reserve(min(n, used-reserved))
	}
	empty := *out
	if err := decode(); err != nil || !m.contradicted {
		return err
	}
	*out = empty
	used, reserved = 0, used
	return decode()
}

// zoneAgreed notes the offset of an entry's local time from its shipper's time. It reports whether the offset is 0, or
// all entries of that sender so far have it and it is that of a zone. The shipper's time is then the better one.
//
// Entries have one sender if they share:
//
//	OTLP  the resource, log.file.name and log.file.path
//	Loki  the labels, apart from the level
//	bulk  _index, fromhost, host.name and log.file.path
func (m *merger) zoneAgreed(from jsonl.Sender, offset time.Duration, out *Events) bool {
	agreedEarlier := m.zones.Local(from)
	m.zones.Add(from, offset)
	if m.zones.Local(from) {
		return true
	}
	m.contradicted = m.contradicted || agreedEarlier
	out.LocalTimes = out.LocalTimes || offset != 0
	return offset == 0
}

// replaceLocalTime gives the record the time shipped, if its logger wrote the same instant as a local time without a
// zone, and [merger.zoneAgreed] accepts the offset. A query would read the local time in its own zone. It must be called
// before any field is added.
//
// The value is replaced, and kept as local_time. An added field would not do, because a logger's own field is preferred.
func (m *merger) replaceLocalTime(shipped time.Time, sender func() jsonl.Sender, out *Events) error {
	local, offset := jsonl.LocalTime(m.own, shipped)
	if local == nil || !m.zoneAgreed(sender(), offset, out) {
		return nil
	}
	var originals [][]byte
	agreed := offset
	for local != nil && offset == agreed {
		start := 0 // of local in m.own, where an earlier field may have an equal value
		for &m.own[start] != &local[0] {
			start++
		}
		if err := m.begin(slices.Concat(m.own[:start], m.quoteTime(shipped), m.own[start+len(local):])); err != nil {
			return err
		}
		originals = append(originals, local)
		local, offset = jsonl.LocalTime(m.own, shipped) // Another local time may now be the one that is detected.
	}
	out.LocalTimes = out.LocalTimes || offset != 0
	for _, original := range slices.Backward(originals) {
		m.putFree(original, "local_time")
	}
	return nil
}
