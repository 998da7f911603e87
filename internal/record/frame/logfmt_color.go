package frame

import (
	"bytes"
	"regexp"
	"sync"

	"example.com/jlq/internal/record/jsonl"
)

const colorCode = `(?:\x1b\[[\d;]*m)`

var (
	colorPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(colorCode) })
	coloredKey   = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?:^|` + colorCode + `)[^\s=\x1b]+` + colorCode + `*=`)
	})
	// levelHeader captures a level, and the time that zerolog writes before it or logrus after it.
	levelHeader = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(?:(\d\S*) )?([A-Z]{3,7})\b(?: *\[(\d[^\]]*)\])? *`)
	})
)

// appendColored converts the form of logfmt that loggers print on a terminal: a level, a message
// without quotes, and pairs. Only the color of the first key shows where the message ends. The
// result is nil for any other line.
func appendColored(dst, line []byte) []byte {
	if bytes.IndexByte(line, '\x1b') < 0 {
		return nil
	}
	end := len(line)
	if key := coloredKey().FindIndex(line); key != nil {
		end = key[0]
	}
	object, pairs, _ := appendPairs(nil, colorPattern().ReplaceAll(line[end:], nil))
	if pairs == 0 {
		end = len(line)
	}
	text := bytes.TrimSpace(colorPattern().ReplaceAll(line[:end], nil))

	dst = append(dst, '{')
	if m := levelHeader().FindSubmatch(text); m != nil && jsonl.NamedLevel(wholeLevel(m[2])) != 0 {
		for _, stamp := range [][]byte{m[1], m[3]} {
			if !stampTime(stamp, nil).IsZero() {
				dst = appendText(appendKey(dst, "time"), stamp)
			} else if stamp != nil { // a time of day, or the seconds since the start
				dst = appendText(appendKey(dst, "clock"), stamp)
			}
		}
		dst = append(appendKey(dst, "level"), wholeLevel(m[2])...)
		text = text[len(m[0]):]
	} else if pairs == 0 {
		return nil
	}
	if len(text) > 0 {
		dst = appendText(appendKey(dst, "message"), text)
	}
	if pairs == 0 {
		return append(dst, '}')
	}
	return append(separate(dst), object[1:]...)
}

// wholeLevel returns the name of a level as a JSON string. It completes a name that logrus has cut to four letters, such as ERRO.
func wholeLevel(name []byte) []byte {
	for _, whole := range [...]string{"TRACE", "DEBUG", "ERROR", "FATAL", "PANIC"} {
		if string(name) == whole[:4] {
			name = []byte(whole)
		}
	}
	return appendText(nil, name)
}
