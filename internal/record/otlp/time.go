package otlp

import (
	"bytes"
	"cmp"
	"time"

	"example.com/jlq/internal/record/jsonl"
)

// lineTimes says which times the line of a record gets.
type lineTimes struct {
	origin        jsonl.Origin
	at, observed  time.Time // the values of the keys time and observed_time; zero omits the key
	hideTimestamp bool      // the body's key timestamp lacks a zone, so it is renamed to hide it from detection
	doubted       bool      // a time without a zone differs from the shipper's, and no agreed offset explains that
}

// chooseTime decides between the time fields of a record and the time that its logger wrote. structured is the object
// in the record's body, or nil. It overwrites r.line.
func (r *Reader) chooseTime(record, structured, at, observed []byte) lineTimes {
	t := lineTimes{at: unixNano(at), observed: unixNano(observed)}
	t.origin = jsonl.Origin{Name: r.service, Time: cmp.Or(t.at, t.observed, r.Received)}
	// A time without a zone would be read in the zone of each reader. yields reports whether object has one that the
	// shipper's time should replace, because the two agree in UTC, or all records of the sender so far imply the same zone.
	yields := func(object []byte) bool {
		local, offset := jsonl.LocalTime(object, t.origin.Time)
		if local == nil {
			return false
		}
		sender := r.senderOf(record)
		r.zones.Add(sender, offset)
		if r.zones.Local(sender) && !r.surveyed {
			r.survey()
		}
		agreed := offset == 0 || r.zones.Local(sender)
		t.doubted = t.doubted || !agreed
		return agreed
	}
	untimed := func(object []byte) bool {
		if !t.observed.IsZero() {
			_, logged := jsonl.LoggedTime(object)
			return !logged || yields(object)
		}
		own, ok := jsonl.Time(object, jsonl.DetectedInUTC)
		return t.origin.Replaces(object, jsonl.TimeField{}, own, ok)
	}
	// A time that the logger wrote in the body or in an attribute is closer to the event than the time of collection,
	// so the latter is used only as a last resort.
	if t.at.IsZero() && untimed(structured) && untimed(r.appendList(r.line[:0], logRecord, record, attributesField)) {
		t.at, t.observed = t.origin.Time, time.Time{}
	}
	// For a few loggers, detection prefers the key timestamp even to the key time. That is wrong if the
	// timestamp lacks a zone.
	t.hideTimestamp = !t.at.IsZero() && bytes.Contains(structured, []byte(`timestamp"`)) && yields(structured)
	return t
}

// senderOf identifies the source of a record by its resource, and by the file that the Collector names in an attribute.
func (r *Reader) senderOf(record []byte) jsonl.Sender {
	sender := r.sender
	for n, pair := r.next(&record, logRecord); n > 0; n, pair = r.next(&record, logRecord) {
		if n != attributesField {
			continue
		}
		if key, value := r.pair(pair); string(key) == "log.file.name" || string(key) == "log.file.path" {
			sender = sender.With(key, value)
		}
	}
	return sender
}

// survey reads ahead, and adds to r.zones the offsets from UTC that the remaining records imply. One of them may
// contradict a sender's zone, and a line cannot be corrected once it has been returned.
func (r *Reader) survey() {
	ahead := Reader{Batch: r.Batch, Received: r.Received, scopes: r.scopes, records: r.records, sender: r.sender, zones: r.zones, surveyed: true}
	ahead.Reserve = r.Reserve
	for record, ok := ahead.nextRecord(); ok; record, ok = ahead.nextRecord() {
		f := ahead.fields(record, logRecord)
		ahead.chooseTime(record, ahead.readBody(f[bodyField]), f[timeField], f[observedField])
	}
	r.zones, r.surveyed = ahead.zones, true
	r.Err = cmp.Or(r.Err, ahead.Err)
}
