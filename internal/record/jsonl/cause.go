package jsonl

import (
	"bytes"
	"errors"
	"regexp"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// These causes of a syntax error mean that the input is in another format, which the --input flag
// can select.
const (
	causeSeveral  = "several values on one line"
	causeCR       = "lines that end in CR instead of a newline"
	causeSequence = "an RFC 7464 record separator"
	causeIndented = "part of a value that spans several lines"
	causeArray    = "the start of an array that spans several lines"
	causePrefix   = "a prefix precedes the JSON"
	causeCRI      = "a CRI prefix precedes the JSON"
	causeLogfmt   = "key=value pairs"
	causeAuditd   = "key=value pairs of Linux's audit log"
)

const notJSON = " is not valid JSON"

var inputForCause = map[string]string{
	causeSeveral: "values", causeSequence: "values", causeIndented: "values",
	causeCR: "cr", causeArray: "array", causePrefix: "prefixed", causeCRI: "cri", causeLogfmt: "logfmt",
	"NaN" + notJSON: "python", "Infinity" + notJSON: "python", "-Infinity" + notJSON: "python",
}

// SuggestInput returns the kind of input, as named by the --input flag, that would
// read the line that caused err. It returns "" if there is none, or if err does not
// wrap a [*SyntaxError].
func SuggestInput(err error) string {
	syntax, ok := errors.AsType[*SyntaxError](err)
	if !ok {
		return ""
	}
	cause := Cause(err)
	afterValue := strings.HasSuffix(syntax.Reason, wantEnd.where(false)+" ("+cause+")")
	switch {
	case cause == "trailing comma" && afterValue:
		return "values" // the comma follows a complete value, and is not inside the record
	case cause == causeIndented && !afterValue:
		// Text such as a stack trace of Node.js also has brackets on lines of their own. Only a quoted key shows JSON.
		return ""
	}
	return inputForCause[cause]
}

// Cause returns the short cause of a syntax error, such as "trailing comma", or else its
// Reason. It returns "" if err does not wrap a [*SyntaxError].
func Cause(err error) string {
	syntax, ok := errors.AsType[*SyntaxError](err)
	if !ok {
		return ""
	}
	if rest, ok := strings.CutSuffix(syntax.Reason, ")"); ok {
		return rest[strings.LastIndexByte(rest, '(')+1:]
	}
	return syntax.Reason
}

// likelyCause names the usual mistake behind a syntax error in d, or returns "". pos and reason are
// the results of scan, and d must not be blank. The result quotes only known words, so it is safe
// to print.
func likelyCause(d []byte, pos int, reason string) string {
	const space = " \t\r\n"
	line, before, rest := bytes.Trim(d, space), bytes.Trim(d[:pos], space), d[pos:]
	afterValue := reason == wantEnd.where(false)
	switch {
	case string(line) == "[":
		return causeArray
	case string(line) == "{", len(bytes.Trim(line, "]},")) == 0 && line[0] != ',':
		return causeIndented
	case len(rest) == 0, reason == inString && (!utf8.FullRune(rest) || string(rest) == "\r"):
		if line[0] == '{' || line[0] == '[' {
			return "the record is truncated"
		}
		return ""
	case reason == inString && rest[0] < ' ':
		return "control characters must be escaped"
	case reason == inEscape:
		return `a literal backslash must be written as \\`
	case reason == inString:
		return ""
	case line[0] == 0x1e:
		return causeSequence
	case bytes.HasPrefix(rest, []byte(BOM)):
		return "a byte order mark is allowed only at the start of a line"
	case bytes.HasPrefix(rest, []byte("//")), bytes.HasPrefix(rest, []byte("/*")), rest[0] == '#':
		return "JSON has no comments"
	case afterValue && line[0] == '"' && rest[0] == ':':
		return causeIndented
	case afterValue && string(bytes.Trim(rest, space)) == ",",
		bytes.HasSuffix(before, []byte(",")) && (rest[0] == '}' || rest[0] == ']'):
		return "trailing comma"
	case afterValue && line[0] == rest[0] && strings.IndexByte(`{["`, rest[0]) >= 0:
		if _, isValue := FirstValue(rest); !isValue && rest[0] == '[' { // as in "[1234][INFO] ready"
			break
		}
		if d[pos-1] == '\r' {
			return causeCR
		}
		return causeSeveral
	case afterValue && line[0] == '{':
		return "text follows the JSON"
	}

	// Lines of text often start with a bracket, as in "[INFO] ready".
	container := line[0] == '{' || line[0] == '[' && line[len(line)-1] == ']'
	// scan fails inside a word that starts like a valid one, such as nan or -Infinity.
	word := d[len(bytes.TrimRightFunc(d[:pos], inWord)) : len(d)-len(bytes.TrimLeftFunc(rest, inWord))]
	if container || len(word) == len(line) {
		switch {
		case rest[0] == '\'':
			return "JSON strings need double quotes, not single quotes"
		case reason == wantKey.where(true) && len(word) > 0:
			return "unquoted key"
		}
		switch word := string(word); word {
		case "NaN", "nan", "-nan", "Infinity", "-Infinity", "+Infinity", "Inf", "-Inf", "+Inf", "inf", "-inf", "undefined", "nil":
			return word + notJSON
		case "True", "False", "None":
			return "Python's " + word + notJSON
		}
	}
	if container {
		return ""
	}
	if i := bytes.IndexByte(line, '{'); i > 0 && Complete(line[i:]) {
		if f := bytes.Fields(line[:i]); len(f) == 3 && (string(f[1]) == "stdout" || string(f[1]) == "stderr") {
			return causeCRI
		}
		return causePrefix
	}
	if ResemblesLogfmt(line) {
		return causeLogfmt
	}
	if isAuditd(line) {
		return causeAuditd
	}
	first, _ := utf8.DecodeRune(line)
	if (unicode.IsLetter(first) || bytes.ContainsAny(line, " \t")) && !bytes.Contains(line, []byte(`":`)) && utf8.Valid(line) {
		return "plain text"
	}
	return ""
}

// logfmtStart matches a line that starts with two key=value pairs. They may follow the prefix that
// Docker, kubectl, CRI, syslog or Heroku adds.
var logfmtStart = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:[^={]*(?:\||\[pod/\S+\]|:\d\d[\d.,+Z-]*(?: std(?:out|err) [FP]| [^ =]+ [^ =]+:)?|\]:)(?: |\x1b\[[\d;]*m)+)?` +
		`[\w.@-]+=(?:"(?:[^"\\]|\\.)*"|[^ "]*) [\w.@-]+=`)
})

// ResemblesLogfmt reports whether line begins with key=value pairs that can be read as logfmt.
func ResemblesLogfmt(line []byte) bool {
	return bytes.IndexByte(line, '=') > 0 && logfmtStart().Match(line[:min(len(line), 1024)]) && !isAuditd(line)
}

// isAuditd reports whether line is from Linux's audit log, as in "type=USER_AUTH msg=audit(1772438401.100:1): …".
// That format nests fields in single quotes, so a reader of logfmt would get wrong values for them.
func isAuditd(line []byte) bool {
	head, _, found := bytes.Cut(line[:min(len(line), 1024)], []byte(" msg=audit("))
	return found && bytes.HasPrefix(head[bytes.LastIndexByte(head, ' ')+1:], []byte("type="))
}

func inWord(r rune) bool {
	return unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("+-_$@", r)
}
