package jsonl

import (
	"slices"
	"strings"
)

// An application's attribute can have any name, so one field says little about who wrote a
// record. Several fields in the order in which a logger writes them identify it. Its own
// fields then supply the level and the message, whatever else the record has.

// signature identifies a logger by the keys that it writes, in their order. Other keys may lie between
// them.
type signature struct {
	keys           []keyID
	set            keySet // keys, as a set
	level, message keyID  // the keys that hold the level and the message; 0 if unknown
	scale          scale  // what the logger's level numbers mean; nil if it writes names
}

// signatures lists the known loggers. If several fit a record, the logger whose first key comes
// earliest in the record wins, and then the logger that is listed first. The suffix ! marks the key
// of the level, and : that of the message.
var signatures = []signature{
	sign("level! time pid hostname msg:", defaultScale), // pino
	sign("level! time pid hostname", defaultScale),
	sign("level! msg: time v", defaultScale),            // bunyan
	sign("hostname level! msg: pid time", defaultScale), // pino or bunyan, with sorted keys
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

// keyID numbers the keys that identify loggers, from 1.
type keyID uint8

type keySet uint64

var signatureKeys = []string{""}

var (
	keyTS, keyCaller, keyMsg, keyV, keyErr = idOfKey("ts"), idOfKey("caller"), idOfKey("msg"), idOfKey("v"), idOfKey("err")
	keyLevel, keyTime, keyPID, keyHostname = idOfKey("level"), idOfKey("time"), idOfKey("pid"), idOfKey("hostname")
	keyLevelno, keySerilog                 = idOfKey("levelno"), idOfKey("@t")
	keyEvent, keyMessage                   = idOfKey("event"), idOfKey("message")
)

func idOfKey(key string) keyID {
	if !slices.Contains(signatureKeys, key) {
		signatureKeys = append(signatureKeys, key)
	}
	return keyID(slices.Index(signatureKeys, key))
}

// sign returns the signature for a list of keys that are separated by spaces. The suffix ! marks
// the key of the level, ? a level that may be absent, and : the message. numbers is the scale of
// the logger's levels, or nil if it writes names.
func sign(keys string, numbers scale) signature {
	s := signature{scale: numbers}
	for key := range strings.FieldsSeq(keys) {
		m := idOfKey(strings.TrimRight(key, "!?:"))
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
func (d *detector) inOrder(keys ...keyID) bool {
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
		if s.message == keyEvent && d.order[keyEvent] < max(d.order[keyMsg], d.order[keyMessage]) {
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

// kubernetesLevel returns the level of a record in the JSON format of Kubernetes, or 0. In that
// format, an error has no verbosity key v, and every other record has one. An error is recognized
// only if it has the key err. Without that key, it looks like the record of a logger without
// levels.
func (d *detector) kubernetesLevel() Level {
	switch {
	case d.order[keyCaller] == 0 || d.order[keyTS] != 1 || !d.inOrder(keyTS, keyCaller, keyMsg):
	case d.inOrder(keyMsg, keyV) && d.verbosity != 0:
		return d.verbosity
	case d.inOrder(keyMsg, keyErr) && d.levels == 0 && d.order[keyV] == 0:
		return LevelError
	}
	return 0
}
