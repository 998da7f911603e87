package frame

import (
	"bytes"
	"fmt"

	"example.com/jlq/internal/record/jsonl"
)

// criHeader describes what precedes CONTENT in a line of a CRI container log, which has the form "TIME STREAM TAGS CONTENT".
type criHeader struct {
	length  int  // the bytes before CONTENT; 0 if the line has no header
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
	h.partial = string(tag) == "P"
	if !h.partial && string(tag) != "F" {
		return criHeader{}
	}
	h.length = len(line) - len(content)
	return h
}

// criLines converts a container log in the CRI format. It removes the headers, and joins the partial
// lines of each stream. A record is held until it is complete. One that grows beyond 1 MiB is written
// as it arrives, and the other streams are held instead.
//
// The arrays are indexed by stream: 0 for lines without a header, 1 for stdout and 2 for stderr.
type criLines struct {
	header  criHeader // the header of the current line
	midLine bool      // the current line is being converted in pieces, and its header has been read
	held    [3][]byte // the content that has not been written yet
	// split is set for a stream whose record is unfinished: its last line was marked as partial, and did not end in
	// "}".
	split   [3]bool
	writing *[]byte // the element of held whose record is partly written, or nil

	found     *Format                // found.Unfinished is incremented for each record that the input cuts short
	mark      marker                 // reports the time in the header of each line that is written
	originals func(line []byte) bool // selects the first lines of records, with their headers, that mark needs; may be nil
	// starts has an element for each record that begins in the field held, with its position in that buffer and its
	// time.
	starts [3][]Mark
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
		for i, rest := range l.held {
			if l.split[i] {
				l.found.Unfinished++
			}
			if len(rest) > 0 {
				dst = append(l.release(dst, i, len(bytes.TrimSuffix(rest, newline))), '\n')
			}
		}
		*l = criLines{found: l.found, mark: l.mark, originals: l.originals}
		return dst, 0, nil
	}

	n := min(len(line)+1, len(data))
	if !l.midLine {
		l.header = parseCRI(line)
		held, starts := &l.held[l.header.stream], &l.starts[l.header.stream]
		if l.header.length > 0 && (len(*held) == 0 && l.writing != held || bytes.HasSuffix(*held, newline)) {
			start := Mark{Position: int64(len(*held)), Origin: jsonl.Origin{Time: stampTime(line[:bytes.IndexByte(line, ' ')], nil)}}
			if l.originals != nil && l.originals(line) {
				start.Original = bytes.Clone(line)
			}
			*starts = append(*starts, start)
		}
		line = line[l.header.length:]
	}
	l.midLine = !ended
	if ended {
		line = bytes.TrimSuffix(line, []byte("\r"))
	}
	held, complete := &l.held[l.header.stream], ended && !l.header.partial
	if last := bytes.TrimRight(line, "\r"); len(last) > 0 || !l.header.partial {
		l.split[l.header.stream] = l.header.partial && !bytes.HasSuffix(last, []byte("}"))
	}
	*held = append(*held, line...)
	if complete {
		*held = append(*held, '\n')
	}
	switch {
	case l.writing != nil && l.writing != held:
		if len(*held) > jsonl.DefaultMaxBytes {
			return dst, n, fmt.Errorf("%w: a partial CRI record is interrupted by more than %d MiB of other output; read stdout and stderr separately",
				ErrMalformed, jsonl.DefaultMaxBytes>>20)
		}
	case complete:
		if dst = l.release(dst, l.header.stream, len(*held)); l.writing != nil {
			for i, other := range l.held {
				dst = l.release(dst, i, bytes.LastIndexByte(other, '\n')+1)
			}
		}
		l.writing = nil
	case l.writing == held || len(*held) >= window:
		dst, l.writing = l.release(dst, l.header.stream, len(*held)), held
	}
	return dst, n, nil
}

// release moves the first n bytes that are buffered for a stream to dst, and reports the time of each record that
// starts in them.
func (l *criLines) release(dst []byte, stream, n int) []byte {
	held, base, later := l.held[stream], len(dst), l.starts[stream][:0]
	dst = append(dst, held[:n]...)
	for _, m := range l.starts[stream] {
		m.Position -= int64(n)
		if m.Position < 0 {
			l.mark(dst[:base+n+int(m.Position)], m.Origin, m.Original)
		} else {
			later = append(later, m)
		}
	}
	l.held[stream], l.starts[stream] = append(held[:0], held[n:]...), later
	return dst
}
