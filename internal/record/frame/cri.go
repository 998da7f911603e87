package frame

import (
	"bytes"
	"fmt"

	"example.com/jlq/internal/record/jsonl"
)

// criHeader is the start of a line of the form "TIME STREAM TAGS CONTENT".
type criHeader struct {
	length  int  // 0 if the line has no header
	stream  int  // 1 for stdout, 2 for stderr, 0 without a header
	partial bool // the stream's next line continues the content
}

func parseCRI(line []byte) (h criHeader) {
	stamp, rest, _ := bytes.Cut(line, []byte(" "))
	switch {
	case len(stamp) < len("2006-01-02T15:04:05Z") || stamp[4] != '-' || stamp[10] != 'T':
		return h
	case hasPrefix(rest, "stdout "):
		h.stream = 1
	case hasPrefix(rest, "stderr "):
		h.stream = 2
	default:
		return h
	}
	tags, content, _ := bytes.Cut(rest[len("stdout "):], []byte(" "))
	tag, _, _ := bytes.Cut(bytes.TrimRight(tags, "\r"), []byte(":"))
	if h.partial = string(tag) == "P"; !h.partial && string(tag) != "F" {
		return criHeader{}
	}
	h.length = len(line) - len(content)
	return h
}

// criLines removes CRI headers and joins the partial lines of each stream. A record is
// held until it is complete. One that outgrows the window is written as it arrives,
// and the other streams are held instead.
type criLines struct {
	header  criHeader // of the current line
	midLine bool      // in a line longer than the window
	held    [3][]byte // by stream
	writing *[]byte   // the element of held whose record is partly written
}

func (l *criLines) convert(dst, data []byte, atEOF bool) ([]byte, int, error) {
	line, _, ended := bytes.Cut(data, newline)
	if !ended && canGrow(data, atEOF) {
		return dst, 0, nil
	}
	if len(data) == 0 {
		if l.writing != nil {
			dst = append(dst, '\n')
		}
		for _, rest := range l.held {
			if len(rest) > 0 {
				dst = append(append(dst, bytes.TrimSuffix(rest, newline)...), '\n')
			}
		}
		*l = criLines{}
		return dst, 0, nil
	}

	n := min(len(line)+1, len(data))
	if !l.midLine {
		l.header = parseCRI(line)
		line = line[l.header.length:]
	}
	l.midLine = !ended
	if ended {
		line = bytes.TrimSuffix(line, []byte("\r"))
	}
	held, complete := &l.held[l.header.stream], ended && !l.header.partial
	if *held = append(*held, line...); complete {
		*held = append(*held, '\n')
	}
	switch {
	case l.writing != nil && l.writing != held:
		if len(*held) > jsonl.DefaultMaxBytes {
			return dst, n, fmt.Errorf("%w: a partial CRI record is interrupted by more than %d MiB of other output; read stdout and stderr separately",
				ErrMalformed, jsonl.DefaultMaxBytes>>20)
		}
	case complete:
		if dst, *held = append(dst, *held...), (*held)[:0]; l.writing != nil {
			for i, other := range l.held {
				end := bytes.LastIndexByte(other, '\n') + 1
				dst, l.held[i] = append(dst, other[:end]...), other[end:]
			}
		}
		l.writing = nil
	case l.writing == held || len(*held) >= window:
		dst, *held, l.writing = append(dst, *held...), (*held)[:0], held
	}
	return dst, n, nil
}
