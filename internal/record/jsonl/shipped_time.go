package jsonl

import (
	"bytes"
	"slices"
	"strings"
	"time"
)

// TimeBehindStamp returns the time that the logger wrote in an object to which a log shipper has added @timestamp, and
// its raw value. Call it only if the detected time of object is @timestamp. raw is nil if there is no other time, or if
// the logger itself may have written @timestamp.
func TimeBehindStamp(object []byte) (t time.Time, raw []byte) {
	d := timeDetector{record: object, ignored: timeFields().plainChild([]byte("@timestamp"))}
	if !d.walk(object, timeFields()) || d.known.raw == nil || !d.known.mayBeOwn() {
		return time.Time{}, nil
	}
	has := func(names ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return namedField(object, name) != nil })
	}
	// Filebeat shuffles the keys, so a logger is first identified without their order.
	var logged bool
	switch d.known.key {
	case "asctime", "@t", "instant", "timeMillis": // Python, Serilog, Log4j
		logged = true
	case "T": // zap in development
		logged = has("L")
	case "datetime": // Monolog
		logged = has("level_name")
	case "timestamp": // Loguru
		logged = has("record.level.name")
	case "created": // Outside Python, this is the time of the record's subject.
		if !has("levelname", "levelno") {
			return time.Time{}, nil
		}
		logged = true
	}
	// Filebeat always adds @timestamp, but takes its value from logback, hclog or ECS, which write that field themselves.
	if !logged && (has("log.offset") || bytes.Equal(namedField(object, "agent.type"), []byte(`"filebeat"`))) {
		logged = !has("@version", "@message", "log.level")
	}
	if !logged && (!d.settle() || d.known.knownField == d.ignored) {
		return time.Time{}, nil
	}
	if d.known.key == "time" { // refineTime would fall back on @timestamp for a backlog of over 30 days
		return d.known.time, d.known.raw
	}
	return refineTime(object, &d.known)
}

// namedField returns the raw value of the key name or, if there is no such key, of the path with those dots.
// It returns nil if object has neither.
func namedField(object []byte, name string) []byte {
	value, ok := member(object, name)
	if !ok {
		value, _ = Field(object, strings.Split(name, ".")...)
	}
	return value
}
