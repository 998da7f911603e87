package jsonl

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Level is the severity of a record. A greater level is more severe, and zero means none.
type Level uint8

// The levels to which every logger's names and numbers are mapped.
const (
	LevelTrace Level = iota + 1
	LevelDebug
	LevelInfo
	LevelNotice
	LevelWarn
	LevelError
	LevelFatal
)

// levelNames lists the names of each level, starting with the canonical one.
var levelNames = [...][]string{
	0:           {"none"},
	LevelTrace:  {"trace", "trc", "trce", "vrb", "finest", "finer", "silly"},
	LevelDebug:  {"debug", "dbg", "dbug", "verbose", "fine", "config"},
	LevelInfo:   {"info", "inf", "information", "informational", "default", "log", "success"},
	LevelNotice: {"notice", "note"},
	LevelWarn:   {"warn", "warning", "wrn"},
	LevelError:  {"error", "err", "eror", "severe", "fail", "exception"},
	LevelFatal:  {"fatal", "ftl", "critical", "crit", "panic", "dpanic", "alert", "emerg", "emergency"},
}

var levelByName = func() map[string]Level {
	m := map[string]Level{}
	for l := LevelTrace; l <= LevelFatal; l++ {
		for _, name := range levelNames[l] {
			m[name] = l
		}
	}
	return m
}()

// String returns the level's name in lower case, such as "warn".
func (l Level) String() string {
	if l > LevelFatal {
		return fmt.Sprintf("Level(%d)", uint8(l))
	}
	return levelNames[l][0]
}

// ParseLevel returns the level that any known logger calls name, ignoring case.
// It rejects numbers, because their meaning depends on the logger.
func ParseLevel(name string) (Level, error) {
	if l, ok := levelByName[strings.ToLower(name)]; ok {
		return l, nil
	}
	return 0, fmt.Errorf("%q is not a level; use trace, debug, info, notice, warn, error or fatal", name)
}

// NamedLevel returns the level that a raw JSON string names, or 0. It applies slog's offsets, as
// in WARN+4. It ignores padding, and other text after the letters, as in PostgreSQL's DEBUG1 and MongoDB's D2.
func NamedLevel(raw []byte) Level {
	switch string(raw) { // the common names need no map lookup
	case `"debug"`, `"DEBUG"`:
		return LevelDebug
	case `"info"`, `"INFO"`:
		return LevelInfo
	case `"warn"`, `"WARN"`:
		return LevelWarn
	case `"error"`, `"ERROR"`:
		return LevelError
	}
	text := unquote(raw)
	if len(text) == len(raw) {
		return 0
	}
	text = trimPadding(text)
	const otlpEnum = "SEVERITY_NUMBER_"
	if len(text) > len(otlpEnum) && string(text[:len(otlpEnum)]) == otlpEnum {
		text = text[len(otlpEnum):]
	}
	if bytes.HasPrefix(text, []byte(`\u001b[`)) { // zap and winston can wrap the level in color codes
		_, text, _ = bytes.Cut(text, []byte("m"))
		text, _, _ = bytes.Cut(text, []byte(`\u001b[`))
		text = trimPadding(text)
	}
	var word [16]byte
	if len(text) > len(word) {
		return 0
	}
	n := 0
	for ; n < len(text) && isLetter(text[n]); n++ {
		word[n] = text[n] | 0x20
	}
	if len(text) == 1 || len(text) == 2 && text[0] == 'D' && isDigit(text[1]) {
		return [...]Level{0, LevelTrace, LevelDebug, LevelInfo, LevelWarn, LevelError, LevelFatal}[strings.IndexByte("TDIWEF", text[0])+1]
	}
	if string(text) == "Verbose" {
		return LevelTrace // this is Serilog's lowest level, whereas winston's "verbose" is not below debug
	}
	if n+1 < len(text) && (text[n] == '+' || text[n] == '-') {
		steps := slices.Index([]string{"DEBUG", "INFO", "WARN", "ERROR"}, string(text[:n])) // slog's levels are 4 apart
		if offset, err := strconv.ParseInt(string(text[n:]), 10, 16); err == nil && steps >= 0 {
			return [...]Level{LevelDebug, LevelInfo, LevelWarn, LevelError}[min(max(4*steps+int(offset), 0)/4, 3)]
		}
	}
	return levelByName[string(word[:n])]
}

// levelNumber parses the unquoted value of a level field as a whole number of at most five digits. It accepts 40.0,
// because an export that stores all numbers as floats writes that.
func levelNumber(text []byte) (n int, ok bool) {
	text = trimPadding(text)
	end := digits(text, 0)
	if end == 0 || end > 5 || end < len(text) && string(bytes.TrimRight(text[end:], "0")) != "." {
		return 0, false
	}
	return atoi(text[:end])
}

// trimPadding removes the spaces with which a format such as %5level aligns a level.
func trimPadding(text []byte) []byte {
	for len(text) > 0 && text[0] == ' ' {
		text = text[1:]
	}
	for len(text) > 0 && text[len(text)-1] == ' ' {
		text = text[:len(text)-1]
	}
	return text
}

func isLetter(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' }

// scale maps a logger's numbers to levels. Its steps ascend, and each covers the numbers up to the next step. The level
// 0 marks numbers that have no meaning.
type scale []struct {
	from  int
	level Level
}

var (
	// defaultScale joins pino's and bunyan's scale with Monolog's, which starts at 100.
	defaultScale = scale{
		{10, LevelTrace}, {20, LevelDebug}, {30, LevelInfo}, {40, LevelWarn}, {50, LevelError}, {60, LevelFatal}, {61, 0},
		{100, LevelDebug}, {200, LevelInfo}, {250, LevelNotice}, {300, LevelWarn}, {400, LevelError}, {500, LevelFatal}, {601, 0},
	}
	// googleScale starts at 100. Smaller numbers come from pino with a renamed level key.
	googleScale = append(defaultScale[:7:7], scale{
		{100, LevelDebug}, {200, LevelInfo}, {300, LevelNotice}, {400, LevelWarn}, {500, LevelError}, {600, LevelFatal}, {801, 0},
	}...)
	pythonScale   = scale{{1, LevelTrace}, {10, LevelDebug}, {20, LevelInfo}, {30, LevelWarn}, {40, LevelError}, {50, LevelFatal}, {61, 0}}
	syslogScale   = scale{{0, LevelFatal}, {3, LevelError}, {4, LevelWarn}, {5, LevelNotice}, {6, LevelInfo}, {7, LevelDebug}, {8, 0}}
	otelScale     = scale{{1, LevelTrace}, {5, LevelDebug}, {9, LevelInfo}, {13, LevelWarn}, {17, LevelError}, {21, LevelFatal}, {25, 0}}
	dotnetScale   = scale{{0, LevelTrace}, {1, LevelDebug}, {2, LevelInfo}, {3, LevelWarn}, {4, LevelError}, {5, LevelFatal}, {6, 0}}
	fiveStepScale = scale{{0, LevelDebug}, {1, LevelInfo}, {2, LevelWarn}, {3, LevelError}, {4, LevelFatal}, {5, 0}}
	logbackScale  = scale{{5000, LevelTrace}, {10000, LevelDebug}, {20000, LevelInfo}, {30000, LevelWarn}, {40000, LevelError}, {50000, LevelFatal}}
)

// level returns the level that n stands for, or 0 if n is not on the scale.
func (s scale) level(n int) (l Level) {
	for _, step := range s {
		if n < step.from {
			break
		}
		l = step.level
	}
	return l
}
