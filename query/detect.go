package query

import (
	"time"

	"example.com/jlq/internal/record/jsonl"
)

// Level is the severity of a record, on one scale for all loggers. A greater
// level is more severe. The zero value means no level.
type Level uint8

// The levels, from least to most severe.
const (
	LevelTrace  = Level(jsonl.LevelTrace)
	LevelDebug  = Level(jsonl.LevelDebug)
	LevelInfo   = Level(jsonl.LevelInfo)
	LevelNotice = Level(jsonl.LevelNotice)
	LevelWarn   = Level(jsonl.LevelWarn)
	LevelError  = Level(jsonl.LevelError)
	LevelFatal  = Level(jsonl.LevelFatal)
)

// String returns the level's name in lower case, such as "warn".
func (l Level) String() string { return jsonl.Level(l).String() }

// ParseLevel returns the level with a name such as "warn" or "CRITICAL". It returns an
// error for an unknown name, and for a number, whose meaning depends on the logger.
func ParseLevel(name string) (Level, error) {
	l, err := jsonl.ParseLevel(name)
	return Level(l), err
}

// Entry is the time, level and message of a record. A part that the record lacks is zero.
type Entry struct {
	Time    time.Time // in UTC
	Level   Level
	Message string
}

// Detect finds the time, level and message of a record, by the rules that queries
// use and that 'jlq help loggers' describes. If timeField is not empty, it names the
// field that holds the time. Detect neither validates nor retains record, and is
// safe for concurrent use.
func Detect(record []byte, timeField string) Entry {
	found := jsonl.Detect(record)
	e := Entry{Level: Level(found.Level)}
	e.Time, _ = jsonl.FindTime(record, jsonl.TimeField{Name: timeField})
	if m := found.Message; m != nil {
		text, _ := jsonl.AppendMessage(nil, m)
		e.Message = string(text)
	}
	return e
}
