package frame

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"sync"

	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/record/jsonl"
)

const (
	enoughVotes = 32        // detection ends once the records have cast this many votes for their Kind
	maxBanner   = 256 << 10 // detection gives up after this many bytes of text without a record
)

// detectBuffers saves most of the garbage of opening a file, which matters to a query of thousands.
var detectBuffers = sync.Pool{New: func() any { return new(Buffer) }}

// Detect returns the format of a file of size bytes. For ordinary JSON lines it reads
// 4 KiB. It returns only the errors of r.
func Detect(r io.ReaderAt, size int64) (Format, error) {
	buf := detectBuffers.Get().(*Buffer)
	defer detectBuffers.Put(buf)
	text := charset.NewReader(io.NewSectionReader(r, 0, size))
	p := newPump(text, buf)
	var d detector
	for !d.scan(p.peek()) {
		if p.err != nil {
			return Format{}, p.err
		}
		p.fill(nil)
		if errors.Is(p.err, charset.ErrUnsupported) { // A Reader reports it after the records.
			p.err = io.EOF
		}
	}
	d.format.Encoding = text.Encoding()
	return d.format, nil
}

// BeginsWithLines reports whether a file that starts with head is certainly ordinary JSON lines. [Detect] then finds
// Lines and nothing else, but takes several times as long.
func BeginsWithLines(head []byte) bool {
	first, rest, _ := bytes.Cut(head, newline)
	return hasPrefix(first, `{"`) && hasPrefix(rest, `{"`) && jsonl.Complete(first)
}

// detector finds the Kind of UTF-8 text. If the first record is a line of valid JSON,
// the kind is Lines. Otherwise the first records vote, so that damage at the start of
// JSON lines does not change how they are read. A tie goes to Lines.
//
// It advances only on evidence that more input cannot change. The result therefore
// does not depend on how the input is divided into reads.
type detector struct {
	keepPrefixes bool
	format       Format

	pos       int  // the position in the input of the next line or value
	midLine   bool // a value precedes pos on the same line
	text      int  // the position after the leading lines that are not JSON; every Kind copies those unchanged
	candidate Kind // the first kind other than Lines to get a vote
	votes     int  // votes for kinds other than Lines
	lines     int  // votes for Lines
	prose     int  // bytes in lines that do not resemble JSON

	// These fields describe unfinished input while the detector waits for more.
	likely Kind // the kind that the input at pos suggests, or Auto
	lone   int  // the position after the first record, if it is complete and nothing follows it yet; otherwise 0
}

// scan examines more of the input, and reports whether d.format is final. data is all the input so far, including what
// earlier calls have seen.
func (d *detector) scan(data []byte, atEOF bool) bool {
	if d.pos == 0 {
		d.format = sniff(data)
		if !d.format.Plain() {
			return true
		}
		d.pos = len(data) - len(jsonl.SkipBOM(data))
	}
	more := canGrow(data, atEOF)
	for d.likely, d.lone = Auto, 0; d.votes+d.lines < enoughVotes && (d.votes > 0 || d.lines == 0 && d.text < maxBanner); {
		n := d.next(data[d.pos:], more)
		if n == 0 && more {
			return false
		}
		if n == 0 {
			break
		}
		d.pos += n
	}
	d.format.Kind = cmp.Or(d.guess(), Lines)
	if d.votes+d.lines > 0 {
		d.format.Maybe = Auto
	}
	if d.format.Kind == Values && beginsBatch(jsonl.SkipBOM(data[:d.pos])) {
		d.format.Maybe = Array
	}
	return true
}

// guess returns the most likely Kind so far, or Auto if there is no evidence.
func (d *detector) guess() Kind {
	switch {
	// A text log may quote some JSON, but containers print long banners before theirs.
	case d.votes > d.lines && (d.prose <= d.pos/2 || d.candidate == Prefixed):
		return d.candidate
	case d.votes+d.lines > 0:
		return Lines
	}
	return d.likely
}

func (d *detector) vote(kind Kind, weight int) {
	d.candidate = cmp.Or(d.candidate, kind)
	d.votes += weight
}

// next counts the vote of the value or line that begins data, and returns its length. It returns 0 if it needs more
// input. more says that further input may arrive.
func (d *detector) next(data []byte, more bool) int {
	start := skip(data, 0, blanks)
	switch {
	case start == len(data):
		return 0
	case data[start] == '\n':
		d.midLine = false
		return start + 1
	case d.format.Maybe == Array: // the array is not the only line
		d.lines++
		return len(data)
	case hasPrefix(data[start:], jsonl.BOM): // another file was joined here
		return start + len(jsonl.BOM)
	case data[start] != '{' && data[start] != '[' && data[start] != jsonl.RS:
		return d.line(data, more)
	}

	separated := data[start] == jsonl.RS
	if separated {
		start++
	}
	n, ok := jsonl.FirstValue(data[start:])
	value, end := data[start:start+n], start+n
	kind := Values
	if !separated && hasPrefix(value, "[") {
		kind = Array
	}
	if !ok {
		waiting := end == len(data) && more
		switch indented := continuesOnNextLine(value); {
		case waiting && indented:
			d.likely = kind
		case indented:
			d.vote(kind, 2)
			return start + bytes.LastIndexByte(value, '\n') + 1
		}
		if waiting {
			return 0
		}
		return d.line(data, more)
	}

	after := skip(data, end, blanks)
	switch rest := data[after:]; {
	case separated && end == len(data) && more: // a number may continue
		d.likely = Values
		return 0
	case separated || bytes.IndexByte(value, '\n') >= 0:
		d.vote(kind, 2)
	case len(rest) == 0 && more:
		if kind == Values {
			d.lone = d.pos + end
		}
		return 0
	case len(rest) == 0 || rest[0] == '\n':
		return d.line(data, more)
	case data[end] == '\r' && bytes.IndexByte(value, '\r') < 0:
		d.vote(CR, 1)
	case kind == Values && (rest[0] == '{' || rest[0] == ','), rest[0] == '[' && beginsObjectArray(value):
		d.vote(kind, 1)
		if rest[0] == ',' {
			end = after + 1
		}
	default:
		return d.line(data, more)
	}
	d.midLine = true
	return end
}

// line counts the vote of the whole line that begins data, and returns its length. It returns 0 if the line has not
// ended, and more says that further input may arrive.
func (d *detector) line(data []byte, more bool) int {
	line, _, ended := bytes.Cut(data, newline)
	n := min(len(line)+1, len(data))
	if !ended && more {
		return 0
	}
	trimmed, votes := bytes.Trim(line, blanks), d.votes
	end, ok := jsonl.FirstValue(trimmed)
	switch {
	case d.midLine:
		d.midLine = false
	case d.text == 0 && d.votes == 0 && (beginsObjectArray(trimmed) || beginsBatch(trimmed)):
		d.format.Maybe = Array
	case end == len(trimmed) && (ok || !ended):
		// An indented line may be the inside of an invalid value.
		if ok && (d.votes == 0 || !jsonl.IsSpace(line[0])) {
			d.lines++
		}
	case bytes.Count(line, []byte("}\r")) > 1 && bytes.Contains(line, []byte("\r{")):
		d.vote(CR, 2)
	case bytes.Count(line, []byte(`}{"`)) > 1 && trimmed[0] == '{', hasPrefix(line, "\x1e{"):
		d.vote(Values, 2)
	case d.keepPrefixes:
	case parseCRI(line).length > 0:
		d.vote(CRI, 1)
	default:
		if line = trimLineEnd(line); !bytes.HasSuffix(line, []byte("}")) {
			break
		}
		if knownPrefix(line) > 0 {
			d.vote(Prefixed, 1)
		} else if i := anyPrefix(line); i > 0 && jsonl.Complete(line[i:]) {
			d.format.Maybe = Prefixed
		}
	}
	if d.votes == votes && skip(line, 0, blanks+`{}]"`) == 0 {
		d.prose += n
	}
	if d.votes+d.lines == 0 {
		d.text = d.pos + n
	}
	return n
}

// continuesOnNextLine reports whether the valid start of a value was written on several
// lines, as opposed to being a torn line that the next record happens to continue.
func continuesOnNextLine(value []byte) bool {
	_, rest, _ := bytes.Cut(value, newline)
	start := jsonl.SkipSpace(rest, 0)
	if start == len(rest) {
		return false
	}
	if start > 0 && rest[start-1] != '\n' {
		return true
	}
	rest = bytes.TrimSpace(rest)
	n, _ := jsonl.FirstValue(rest)
	return n < len(rest) || bytes.IndexByte(rest, '\n') >= 0
}

func beginsObjectArray(data []byte) bool {
	return hasPrefix(data, "[") && hasPrefix(data[jsonl.SkipSpace(data, 1):], "{")
}

// beginsBatch reports whether data begins with {"Records":[{…}]}, in which CloudTrail
// and Azure deliver their logs.
func beginsBatch(data []byte) bool {
	l, _ := nextMember(data, 0)
	if !beginsObject(data) || !bytes.EqualFold(l.key, []byte(`"records"`)) || !beginsObjectArray(data[l.at:]) {
		return false
	}
	n, _ := jsonl.FirstValue(data[l.at:])
	return !hasPrefix(data[jsonl.SkipSpace(data, l.at+n):], ",")
}
