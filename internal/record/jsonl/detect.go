package jsonl

import "bytes"

// Entry holds the parts of a log record other than its time, which [FindTime]
// returns. The slices are raw JSON values that share memory with the record. A
// part that the record lacks is zero.
type Entry struct {
	Level                   Level
	RawLevel                []byte // nil if no field holds the level by itself
	Message, Logger, Caller []byte // strings
}

// Detect finds the level, message, logger and caller of rec. It does not validate rec.
func Detect(rec []byte) Entry {
	obj, _ := soleValue(SkipBOM(rec))
	var d detector
	if !d.walk(obj, entryFields()) {
		return Entry{}
	}
	return d.entry()
}

// Detect is like the function [Detect], but uses the members that the scan has listed.
func (s *Structure) Detect(rec []byte) Entry {
	if s.Len() == 0 {
		return Detect(rec)
	}
	var d detector
	root := entryFields()
	for i := range s.Len() {
		if f := root.child(s.Key(rec, i)); f != nil {
			start, end := s.Value(rec, i)
			d.collect(f, rec[start:end:end])
		}
	}
	return d.entry()
}

// entry chooses among the collected fields.
func (d *detector) entry() Entry {
	name, message := d.best[levelRole], d.best[messageRole]
	e := Entry{d.named, name.raw, message.raw, d.best[loggerRole].raw, d.best[callerRole].raw}
	if d.number.raw != nil {
		level := d.implied.level(d.n)
		if level == 0 || d.number.key != "level" && d.number.key != "severity" {
			level = d.number.scale.level(d.n)
		}
		// 40 is a warning in pino and an error in Python. A name settles which is meant.
		outranks := name.losesTo(d.number.knownField) && (d.named == 0 || d.named != pythonScale.level(d.n))
		if level != 0 && (outranks || d.batch && level > d.named) {
			e.Level, e.RawLevel = level, d.number.raw
		}
	}
	switch {
	case d.batch && message.raw != nil && message.key == "stringValue":
		e.Message = nil // no one message stands for the batch
	case e.Level != 0:
	case d.best[serilogRole].raw != nil:
		e.Level = LevelInfo
	case bytes.HasPrefix(e.Message, []byte(`"{`)) && message.key == "log":
		// Docker stores the application's record as a string.
		e.Level = Detect(AppendUnescaped(nil, unquote(e.Message))).Level
	}
	return e
}

// LevelOf returns the level of rec, and whether it has one. A batch of
// OpenTelemetry records has the highest level in the batch.
func LevelOf(rec []byte) (Level, bool) {
	level := Detect(rec).Level
	return level, level != 0
}

// candidate is a value and the field that holds it.
type candidate struct {
	*knownField
	raw []byte
}

// losesTo reports whether a value in f replaces c. The first of duplicate keys
// wins, because loggers write their own fields before the caller's.
func (c candidate) losesTo(f *knownField) bool { return c.raw == nil || f.rank < c.rank }

type detector struct {
	best    [roles]candidate
	named   Level     // the value of best[levelRole]
	number  candidate // the best numeric level, whose scale may depend on a later field
	n       int       // the value of number
	implied scale
	batch   bool // an array had several entries
}

// walk collects the fields of obj that are children of parent. It reports whether obj is an object.
func (d *detector) walk(obj []byte, parent *knownField) bool {
	return Members(obj, func(key, value []byte) {
		if f := parent.child(key); f != nil {
			d.collect(f, value)
		}
	})
}

// collect considers the value of a known field.
func (d *detector) collect(f *knownField, value []byte) {
	switch {
	case f.children != nil && value[0] == '{':
		d.walk(value, f)
	case f.role == parentRole && value[0] == '[':
		seen := false
		for element := range Elements(value) {
			d.batch = d.batch || seen
			seen = d.walk(element, f)
		}
	case f.role == levelRole:
		text := unquote(value)
		if n, ok := atoi(text); ok && len(text) <= 5 {
			if f.scale != nil && (d.number.losesTo(f) || d.batch && n > d.n) {
				d.number, d.n = candidate{f, value}, n
			}
		} else if l := namedLevel(text); l != 0 && value[0] == '"' && (d.best[levelRole].losesTo(f) || d.batch && l > d.named) {
			d.best[levelRole], d.named = candidate{f, value}, l
		}
	default:
		if f.scale != nil {
			d.implied = f.scale
		}
		if value[0] == '"' && d.best[f.role].losesTo(f) {
			d.best[f.role] = candidate{f, value}
		}
	}
}

// unquote returns the contents of a raw string, with its escapes, or any other value unchanged.
func unquote(raw []byte) []byte {
	if len(raw) > 1 && raw[0] == '"' {
		return raw[1 : len(raw)-1]
	}
	return raw
}
