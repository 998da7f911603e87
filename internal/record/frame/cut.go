package frame

import (
	"bytes"
	"errors"

	"example.com/jlq/internal/record/jsonl"
)

// ErrCut reports input that ends within a record. A [Reader] returns it only if Options.MayBeCut is set.
var ErrCut = errors.New("the input ends within a record")

// framer converts input to lines. At the end of the input, it writes any unfinished record as if it were complete.
type framer interface {
	convert(dst, data []byte, atEOF bool) (out []byte, n int, err error)
	// whole reports whether the unconverted rest is an object or array that lacks only its newline.
	whole(rest []byte) bool
}

func (v *values) whole(rest []byte) bool {
	return v.rough == nil && v.textEnds == "" && jsonl.Complete(rest)
}

func (e *envelopes) whole(rest []byte) bool {
	return len(e.line) == 0 && jsonl.Complete(rest)
}

func (l *prefixedLines) whole(rest []byte) bool {
	rest = trimLineEnd(rest)
	return !l.midLine && jsonl.Complete(rest[anyPrefix(rest):])
}

func (l *criLines) whole(rest []byte) bool {
	h := parseCRI(rest)
	held := &l.held[h.stream]
	return !l.midLine && l.writing != held && jsonl.Complete(append(bytes.Clone(*held), rest[h.length:]...))
}

// refuseCut returns a converter like f that fails with [ErrCut] if the input ends within a record, instead of writing the
// part that has arrived. Its output is therefore a prefix of the output for any longer input.
func refuseCut(f framer) converter {
	return func(dst, data []byte, atEOF bool) ([]byte, int, error) {
		out, n, err := f.convert(dst, data, false)
		if !atEOF || n > 0 || len(out) > len(dst) || err != nil {
			return out, n, err
		}
		if f.whole(data) {
			out, n, err = f.convert(dst, append(bytes.Clone(data), '\n'), false)
			return out, min(n, len(data)), err
		}
		out, n, err = f.convert(dst, data, true)
		if len(out) > len(dst) || jsonl.SkipSpace(data, 0) < len(data) {
			return dst, 0, ErrCut
		}
		return dst, n, err
	}
}
