package jsonl

import (
	"bytes"
	"math/bits"
)

// Entry holds the parts of a log record other than its time, which [FindTime]
// returns. The slices are raw JSON values that share memory with the record. A
// part that the record lacks is zero.
type Entry struct {
	Level                   Level
	RawLevel                []byte // nil if no field holds the level by itself
	Message, Logger, Caller []byte // JSON strings, except that journald may store a message as an array; see [AppendMessage]
}

// Detect finds the level, message, logger and caller of rec. It does not validate rec.
func Detect(rec []byte) Entry { return (*Structure)(nil).Detect(rec) }

// Detect is like the function [Detect], but uses the members that the scan has listed. s may be nil.
func (s *Structure) Detect(rec []byte) Entry {
	var d detector
	if !d.read(rec, s) {
		return Entry{}
	}
	return d.entry(rec, s)
}

// entry chooses the level, message, logger and caller among the fields that d has collected from rec. scanned is the
// structure of rec, or nil.
func (d *detector) entry(rec []byte, scanned *Structure) Entry {
	var logger *signature
	if d.levels > 1 || d.messages > 1 || d.number.raw != nil || d.order[keySerilog] != 0 {
		logger = d.logger()
	}
	level, from := d.level(logger)
	message := d.best[messageRole]
	if logger != nil && (from.raw != nil && from.id != logger.level || d.messages > 1 && message.raw != nil && message.id != logger.message) {
		own := detector{only: logger}
		own.read(rec, scanned)
		if own.best[messageRole].raw != nil {
			message = own.best[messageRole]
		}
		// Python calls a custom level "Level 25", which is no known name. The level from levelno is then kept.
		if l, f := own.level(logger); l != level && (l != 0 || from.id != keyLevelno || logger.keys[0] == keyLevel) {
			level, from, d.unknown, d.rival = l, f, own.unknown, 0
		}
	}
	if logger == nil && d.levels > 1 && !d.batch && d.rival == 0 {
		d.findRival(rec, scanned, level)
	}
	e := Entry{level, from.raw, message.raw, d.best[loggerRole].raw, d.best[callerRole].raw}
	switch k8s := d.kubernetesLevel(); {
	case k8s != 0:
		e.Level, e.RawLevel, d.rival = k8s, nil, 0
	case d.batch && message.raw != nil && message.key == "stringValue":
		e.Message = nil // no one message stands for the batch
	case e.Level != 0:
	case d.best[serilogRole].raw != nil && d.unknown == nil:
		e.Level = LevelInfo
	case bytes.HasPrefix(e.Message, []byte(`"{`)) && message.key == "log":
		// Docker stores the application's record as a string.
		e.Level, d.rival, d.unknown, d.rivalRaw = ReadLevel(AppendUnescaped(nil, unquote(e.Message)), nil)
	}
	return e
}

// findRival looks for fields of rec that state a level other than level. It sets d.rival to the highest such level, and
// d.rivalRaw to its value.
func (d *detector) findRival(rec []byte, scanned *Structure, level Level) {
	// A number does not disagree with a name that it matches on Python's scale.
	if n := d.number; n.raw != nil && d.named != 0 && d.named != pythonScale.level(d.n) && d.numbered != level {
		d.rival, d.rivalRaw = d.numbered, n.raw
	}
	for l := LevelFatal; l > d.rival; l-- {
		if l != level && d.names&(1<<l) != 0 {
			again := detector{rival: l}
			again.read(rec, scanned)
			d.rival, d.rivalRaw = l, again.rivalRaw
		}
	}
}

// level returns the record's level and the field that it comes from, which is either the best field with a name or the
// best with a number. It sets d.rival if the number may mean another level in Python. logger is the logger that wrote
// the record, or nil.
func (d *detector) level(logger *signature) (Level, candidate) {
	name := d.best[levelRole]
	if d.number.raw == nil {
		return d.named, name
	}
	level, python := d.number.scale.level(d.n), pythonScale.level(d.n)
	// 40 is a warning in pino and an error in Python. A name settles which is meant.
	namedByPython := d.named != 0 && d.named == python
	if logger != nil && logger.scale != nil && logger.level == d.number.id && level != 0 {
		if len(logger.keys) <= 3 && (d.python || namedByPython) {
			d.rival = python // a Python program could have chosen these few keys
		}
		return level, d.number
	}
	general := d.number.key == "level" || d.number.key == "severity"
	switch {
	case general && d.implied.level(d.n) != 0:
		level = d.implied.level(d.n)
	case general && d.python && python != 0:
		level = python
	case level == 0:
		if d.unknown == nil {
			d.unknown = d.number.raw
		}
	case d.named != 0, d.order[keyPID] != 0 && d.order[keyHostname] != 0:
	case d.messages == 0 && d.inOrder(keyLevel, keyTime): // Python always has a message
	case d.n >= 10 && (&d.number.scale[0] == &defaultScale[0] || general):
		d.rival = python
	}
	d.numbered = level
	if level != 0 && (name.losesTo(d.number.knownField) && !namedByPython || d.batch && level > d.named) {
		return level, d.number
	}
	return d.named, name
}

// ReadLevel returns the level of rec, or 0, and the reasons to doubt it. A batch of OpenTelemetry records has the
// highest level in the batch. scanned is the structure of rec, or nil.
//
// rival is a different level that rec may mean instead, or 0. If it comes from a second level field, other is the value
// of that field. Otherwise other is nil, and rival is what the level's number means in Python. raw is the value from
// which level was read, or else the first unknown value in a level field, or nil.
func ReadLevel(rec []byte, scanned *Structure) (level, rival Level, raw, other []byte) {
	var d detector
	if !d.read(rec, scanned) {
		return 0, 0, nil, nil
	}
	e := d.entry(rec, scanned)
	if e.RawLevel == nil {
		e.RawLevel = d.unknown
	}
	if d.rival == e.Level {
		d.rival = 0
	}
	return e.Level, d.rival, e.RawLevel, d.rivalRaw
}

// candidate is a value and the field that holds it.
type candidate struct {
	*knownField
	raw []byte
}

// losesTo reports whether a value in f replaces c. The first of duplicate keys
// wins, because loggers write their own fields before the caller's.
func (c candidate) losesTo(f *knownField) bool { return c.raw == nil || f.rank < c.rank }

// detector collects the fields of one record that may hold its level, message, logger or caller.
// Loggers number their levels differently, and a scale is one such numbering.
type detector struct {
	best    [roles]candidate // the preferred field for each role
	named   Level            // the level that best[levelRole] names
	number  candidate        // the preferred level field that holds a number; its scale may depend on a later field
	n       int              // the value of number
	implied scale            // the scale that another field, such as facility, implies for a number below 10
	python  bool             // a field suggests Python's scale
	batch   bool             // the record has an array of several log entries, and takes the highest of their levels

	unknown []byte // the first value of a level field that is not a known level
	rival   Level  // a different level that the record may mean instead, or 0
	// rivalRaw is the raw value from which rival comes. It is nil if rival comes from reading the numeric level on
	// Python's scale.
	rivalRaw  []byte
	names     uint8 // a bit for each level that a field names
	numbered  Level // the level that number stands for
	verbosity Level // the level that Kubernetes' verbosity key "v" implies; 0 if a level field precedes that key

	levels, messages int        // the number of level fields and of message fields
	seen             keySet     // the record's keys that help to identify a logger
	numeric          keySet     // those of them that hold a numeric level
	order            [64]uint8  // for each key in seen, its position among them in the record, from 1
	only             *signature // if not nil, only this logger's level and message fields count
}

// read collects the fields of rec. It reports whether rec is an object.
func (d *detector) read(rec []byte, s *Structure) bool {
	root := entryFields()
	if s == nil || s.Len() == 0 {
		obj, _ := soleValue(SkipBOM(rec))
		return d.walk(obj, root)
	}
	for i := range s.Len() {
		if f := root.child(s.Key(rec, i)); f != nil {
			start, end := s.Value(rec, i)
			d.collect(f, rec[start:end:end])
		}
	}
	return true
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
	if f.id != 0 {
		if d.order[f.id] == 0 {
			d.seen |= 1 << f.id
			d.order[f.id] = uint8(bits.OnesCount64(uint64(d.seen)))
		} else if f.role == levelRole {
			return // the first of duplicate keys wins, because loggers write their own fields first
		}
	}
	switch {
	case f.role == signatureRole:
		if f.id == keyV && d.levels == 0 && isDigit(value[0]) {
			d.verbosity = LevelDebug
			if string(value) == "0" {
				d.verbosity = LevelInfo
			}
		}
	case f.children != nil && value[0] == '{':
		d.walk(value, f)
	case f.role == parentRole && value[0] == '[':
		seen := false
		for element := range Elements(value) {
			d.batch = d.batch || seen
			seen = d.walk(element, f)
		}
	case d.only != nil && (f.id == 0 || f.id != d.only.level && f.id != d.only.message):
	case f.role == levelRole:
		d.levels++
		text := unquote(value)
		if n, ok := levelNumber(text); ok {
			d.numeric |= 1 << f.id
			if f.scale != nil && (d.number.losesTo(f) || d.batch && n > d.n) {
				d.number, d.n = candidate{f, value}, n
			}
		} else if l := NamedLevel(value); l == 0 {
			// A key of one letter has too many other uses.
			if d.unknown == nil && len(f.key) > 1 && len(text) > 0 && value[0] != 'n' {
				d.unknown = value
			}
		} else {
			if d.best[levelRole].losesTo(f) || d.batch && l > d.named {
				d.best[levelRole], d.named = candidate{f, value}, l
			}
			if len(f.key) > 1 {
				d.names |= 1 << l
			}
			if l == d.rival {
				d.rivalRaw = value // findRival has asked for the value that names this level
			}
		}
	case f.role == pythonRole:
		d.python = true
	default:
		if d.implied == nil {
			d.implied = f.scale
		}
		if f.role == messageRole {
			d.messages++
		}
		if (value[0] == '"' || isJournalText(f, value)) && d.best[f.role].losesTo(f) {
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
