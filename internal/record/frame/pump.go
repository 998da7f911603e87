package frame

import (
	"bytes"
	"cmp"
	"io"
	"time"

	"example.com/jlq/internal/record/jsonl"
)

// window is the most input, in bytes, that any decision depends on. Longer lines and
// values are converted piece by piece.
const window = 1 << 20

// firstRead is the size of a pump's first read. It is small, because it is all that [Detect] usually needs.
const firstRead = 4 << 10

// Buffer holds the first read of an input, and the records in it. A caller that reads the start of many files
// can use one Buffer for them in turn.
type Buffer struct{ text, records [firstRead]byte }

// converter consumes n bytes from the start of data and appends their conversion to dst. To ask for more input, it
// consumes and appends nothing. It may do so only if data is empty, or is shorter than a window and not the end of the input.
type converter func(dst, data []byte, atEOF bool) (out []byte, n int, err error)

// canGrow reports whether waiting for input can make data longer.
func canGrow(data []byte, atEOF bool) bool { return !atEOF && len(data) < window }

// pump is a reader that applies a converter. It reads its source only when it has no
// output, so a blocked source never delays a record.
type pump struct {
	src       io.Reader
	convert   converter // nil copies the input
	dropsRest bool      // if src fails, discard the unconverted input instead of passing it on

	buf     []byte
	in      []byte          // the part of buf that is not yet converted
	err     error           // the error to return once in is used up
	pending chan readResult // delivers the result of a read that outlasted its deadline; nil if there is none

	out    []byte // converted output
	sent   int    // the bytes of out that Read has returned
	before int64  // the bytes of output that precede out

	// marks holds the source name and the time that the converter removed from each line, such as those in a prefix
	// that Docker added. They stay here until the caller collects them.
	marks []Mark
}

// marker records the source name and the time of the line that a converter is about to append to dst. original is
// the value for Mark.Original, and need be valid only during the call.
type marker func(dst []byte, origin jsonl.Origin, original []byte)

// newPump returns a pump that copies src. It uses buf, unless that is nil, until it needs more room.
func newPump(src io.Reader, buf *Buffer) pump {
	if buf == nil {
		return pump{src: src}
	}
	return pump{src: src, buf: buf.text[:], in: buf.text[:0], out: buf.records[:0]}
}

type readResult struct {
	n   int
	err error
}

func (p *pump) Read(b []byte) (int, error) {
	for p.sent == len(p.out) && len(b) > 0 {
		p.out, p.sent, p.before = p.out[:0], 0, p.before+int64(p.sent)
		if p.convert == nil && len(p.in) == 0 && p.err == nil && p.pending == nil {
			return p.src.Read(b)
		}
		p.drain()
		if len(p.out) > 0 {
			break
		}
		if p.err != nil && p.err != io.EOF && !p.dropsRest && len(p.in) > 0 && bytes.IndexByte(p.in, '\n') < 0 {
			// The caller must be able to report an incomplete line.
			p.out, p.in = append(p.out, p.in...), nil
			break
		}
		if p.err != nil {
			return 0, p.err
		}
		p.fill(nil)
	}
	n := copy(b, p.out[p.sent:])
	p.sent += n
	return n, nil
}

// peek returns up to a window of input.
func (p *pump) peek() (data []byte, atEOF bool) {
	return p.in[:min(len(p.in), window)], p.err == io.EOF && len(p.in) < window
}

// drain converts the buffered input, or enough of it for a window of output.
func (p *pump) drain() {
	if p.convert == nil {
		p.out, p.in = append(p.out, p.in...), p.in[len(p.in):]
		return
	}
	for progress := true; progress && len(p.out) < window; {
		data, atEOF := p.peek()
		out, n, err := p.convert(p.out, data, atEOF)
		progress = n > 0 || len(out) > len(p.out)
		p.out, p.in = out, p.in[n:]
		if err != nil {
			p.convert, p.in, p.err = nil, nil, err
			return
		}
	}
}

// fill adds one read of the source to p.in. It returns false if deadline, which may be nil, comes first. The
// next call then waits for the same read.
func (p *pump) fill(deadline <-chan time.Time) bool {
	if p.pending == nil {
		if len(p.in) == cap(p.in) {
			if len(p.buf) < max(64<<10, 2*len(p.in)) {
				p.buf = make([]byte, cmp.Or(4*len(p.buf), firstRead))
			}
			p.in = p.buf[:copy(p.buf, p.in)]
		}
		src, free := p.src, p.in[len(p.in):cap(p.in)]
		if deadline == nil {
			n, err := src.Read(free)
			p.in, p.err = p.in[:len(p.in)+n], err
			return true
		}
		done := make(chan readResult, 1)
		p.pending = done
		go func() {
			n, err := src.Read(free)
			done <- readResult{n, err}
		}()
	}
	select {
	case r := <-p.pending:
		p.in, p.err, p.pending = p.in[:len(p.in)+r.n], r.err, nil
		return true
	case <-deadline:
		return false
	}
}
