package jsonl

import (
	"slices"
	"strings"
)

// An application's attribute can have any name, so one field says little about who wrote a
// record. Several fields in the order in which a logger writes them identify it. Its own
// fields then supply the level and the message, whatever else the record has.

// signature is the fields that a logger writes, in its order. Others may lie between them.
type signature struct {
	keys           []mark
	set            markSet // of keys
	level, message mark    // 0 if the signature does not say
	scale          scale   // nil if the logger writes its level as a name
}

// signatures lists the loggers. Of those that fit, the one that starts first in the record
// wins, and then the one listed first. A key ends in ! for the level and in : for the message.
var signatures = []signature{
	sign("level! time pid hostname msg:", defaultScale), // pino
	sign("level! time pid hostname", defaultScale),
	sign("level! msg: time v", defaultScale),            // bunyan
	sign("hostname level! msg: pid time", defaultScale), // either, with sorted keys
	sign("level! time msg:", defaultScale),              // pino without base fields
	sign("level! time message:", nil),                   // zerolog
	sign("level! msg: time", nil),                       // logrus
	sign("time level! msg:", nil),                       // slog
	sign("level! ts msg:", nil),                         // zap
	sign("L! T M:", nil),                                // zap in development
	sign("level! msg: ts", nil),                         // go-kit
	sign("@level! @message: @timestamp", nil),           // hclog
	sign("level! message: timestamp", nil),              // winston
	sign("@fields.level! @message: @timestamp", nil),
	sign("event: level! timestamp", nil),     // structlog
	sign("asctime levelname! message:", nil), // Python
	sign("levelname! message: timestamp", nil),
	sign("msg: levelname! levelno", nil),
	sign("created levelname! message:", nil),
	sign("created levelno! message:", pythonScale),
	sign("text record.level.name! record.message:", nil), // Loguru
	sign("@t @m: @l?", nil),                              // Serilog, which omits the level Information
	sign("@t @mt: @l?", nil),
	sign("@timestamp log.level! message:", nil), // ECS
	sign("log.level! @timestamp message:", nil),
}

// mark numbers the keys that identify loggers, from 1.
type mark uint8

type markSet uint64

var markedKeys = []string{""}

var (
	markTS, markCaller, markMsg, markV, markErr = markOf("ts"), markOf("caller"), markOf("msg"), markOf("v"), markOf("err")
	markLevel, markTime, markPID, markHostname  = markOf("level"), markOf("time"), markOf("pid"), markOf("hostname")
	markLevelno, markSerilog                    = markOf("levelno"), markOf("@t")
	markEvent, markMessage                      = markOf("event"), markOf("message")
)

func markOf(key string) mark {
	if !slices.Contains(markedKeys, key) {
		markedKeys = append(markedKeys, key)
	}
	return mark(slices.Index(markedKeys, key))
}

// sign parses a row of signatures. A key that ends in ? is a level that may be absent.
func sign(keys string, numbers scale) signature {
	s := signature{scale: numbers}
	for key := range strings.FieldsSeq(keys) {
		m := markOf(strings.TrimRight(key, "!?:"))
		switch key[len(key)-1] {
		case '?':
			s.level = m
			continue
		case '!':
			s.level = m
		case ':':
			s.message = m
		}
		s.keys, s.set = append(s.keys, m), s.set|1<<m
	}
	return s
}

// inOrder reports whether the record has all of keys, in that order.
func (d *detector) inOrder(keys ...mark) bool {
	var last uint8
	for _, m := range keys {
		if d.order[m] <= last {
			return false
		}
		last = d.order[m]
	}
	return true
}

// logger returns the signature of the logger that wrote the record, or nil.
func (d *detector) logger() (best *signature) {
	for i := range signatures {
		s := &signatures[i]
		if s.set&^d.seen != 0 || s.scale == nil && d.numeric&(1<<s.level) != 0 || !d.inOrder(s.keys...) {
			continue
		}
		if s.message == markEvent && d.order[markEvent] < max(d.order[markMsg], d.order[markMessage]) {
			continue // structlog writes its attributes first, so event is another logger's attribute
		}
		if d.order[s.keys[0]] == 1 {
			return s
		}
		if best == nil || d.order[s.keys[0]] < d.order[best.keys[0]] {
			best = s
		}
	}
	return best
}

// kubernetesLevel returns the level of a record in the JSON format of Kubernetes, or 0. That
// format has the verbosity v in every record but an error. An error may also lack err, but
// nothing then tells it from the record of a logger without levels.
func (d *detector) kubernetesLevel() Level {
	switch {
	case d.order[markCaller] == 0 || d.order[markTS] != 1 || !d.inOrder(markTS, markCaller, markMsg):
	case d.inOrder(markMsg, markV) && d.verbosity != 0:
		return d.verbosity
	case d.inOrder(markMsg, markErr) && d.levels == 0 && d.order[markV] == 0:
		return LevelError
	}
	return 0
}
