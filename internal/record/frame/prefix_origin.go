package frame

import (
	"bytes"
	"regexp"
	"sync"
	"time"

	"example.com/jlq/internal/record/jsonl"
)

// prefixOrigin parses the prefix that Docker or kubectl puts before a line. It returns the time and the pod or service
// in that prefix, and the rest of the line, which need not be JSON. name is the previous line's pod or service, which
// is reused to avoid an allocation.
func prefixOrigin(line []byte, name string, zone *jsonl.DefaultZone) (o jsonl.Origin, content []byte) {
	for rest := skipGap(line); ; {
		content = rest
		end := bytes.IndexAny(rest, " \x1b")
		if end <= 0 {
			return o, content
		}
		word, named := rest[:end], []byte(nil)
		rest = skipGap(rest[end:])
		if pod, ok := bytes.CutPrefix(word, []byte("[pod/")); ok {
			named, _, _ = bytes.Cut(pod, []byte("/"))
		} else if hasPrefix(rest, "|") && !bytes.ContainsAny(word, `{":=`) {
			named, rest = word, skipGap(rest[1:])
		} else if at := stampTime(word, zone); !at.IsZero() && o.Time.IsZero() {
			o.Time = at
			continue
		}
		if named == nil || o.Name != "" {
			return o, content
		}
		o.Name = name
		if name != string(named) {
			o.Name = string(named)
		}
	}
}

// skipGap removes the leading spaces and terminal color codes of text.
func skipGap(text []byte) []byte {
	for text = bytes.TrimLeft(text, " \r"); hasPrefix(text, "\x1b["); text = bytes.TrimLeft(text, " \r") {
		text = text[min(skip(text, 2, "0123456789;")+1, len(text)):]
	}
	return text
}

// stampTime parses a date with a time of day. The result is zero for any other text. zone may be nil for UTC.
func stampTime(text []byte, zone *jsonl.DefaultZone) time.Time {
	if len(text) >= len("2006-01-02T15:04:05") && text[13] == ':' {
		if at, ok := zone.ValueTime(text); ok {
			return at
		}
	}
	return time.Time{}
}

// otherPrefix matches a date and time, and the host and tag that syslog or Heroku writes after them.
// Syslog's traditional date has no year, and so gives no time.
var otherPrefix = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:\[?(\d{4}[-/]\d\d[-/]\d\d[T ][\d:.,]+(?:Z| ?[+-]\d\d:?\d\d)?)\]?|\w{3} [ \d]\d [\d:.]+) ` +
		`(?:[^ =]+ ([\w./@-]+): |(?:[^ =]+ )?(?:([\w./@-]+)\[\d+\]|[\w.-]+\[([\w.-]+)\]): )?`)
})

// otherOrigin returns the time and the program's name in a prefix such as that of syslog or Heroku, which is never
// detected automatically. n is the length of the prefix, or 0 if line has none.
func otherOrigin(line []byte, zone *jsonl.DefaultZone) (o jsonl.Origin, n int) {
	if m := otherPrefix().FindSubmatch(line); m != nil {
		o, n = jsonl.Origin{Name: string(m[2]) + string(m[3]) + string(m[4]), Time: stampTime(m[1], zone)}, len(m[0])
	}
	return o, n
}
