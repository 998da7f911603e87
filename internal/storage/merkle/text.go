package merkle

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"strings"

	"example.com/jlq/internal/record/charset"
)

// Normalize undoes what editors and mail programs do to checkpoints and proofs. jlq signs
// no text that has a byte order mark or trailing white space, so the meaning does not change.
func Normalize(text []byte) string {
	var b strings.Builder
	for line := range bytes.Lines(text) {
		b.Write(trimLine(line))
		b.WriteByte('\n')
	}
	return strings.TrimSpace(b.String()) + "\n"
}

// trimLine normalizes one line. Concatenated files can have a byte order mark on any line.
func trimLine(line []byte) []byte {
	return bytes.TrimRight(bytes.TrimPrefix(line, []byte("\ufeff")), " \t\r\n")
}

// signatureDash starts each signature. Unless a key's name has one, it is the only character of a checkpoint that is not ASCII.
const signatureDash = "— "

// SplitCheckpoints parses one or more concatenated checkpoints. It does not check
// their signatures.
func SplitCheckpoints(text []byte) (list []*Checkpoint, err error) {
	for saved := NewSavedReader(bytes.NewReader(text)); ; {
		c, err := saved.Next()
		if err == io.EOF {
			return list, nil
		} else if err != nil {
			return nil, err
		}
		list = append(list, c)
	}
}

// SavedReader parses any number of concatenated checkpoints in bounded memory.
type SavedReader struct {
	lines *bufio.Scanner
	count int
	ahead []byte // the first line of the next checkpoint, if it has been read
}

// NewSavedReader returns a SavedReader that reads from r.
func NewSavedReader(r io.Reader) *SavedReader {
	lines := bufio.NewScanner(charset.NewReader(r))
	lines.Buffer(make([]byte, bufio.MaxScanTokenSize), maxCheckpointBytes)
	return &SavedReader{lines: lines}
}

// Next returns the next checkpoint without checking its signatures, or io.EOF after the last.
// If the input is malformed or has no checkpoint, the error matches [ErrMismatch].
func (r *SavedReader) Next() (*Checkpoint, error) {
	note, signatures := r.ahead, false
	r.ahead = nil
	for len(note) <= maxCheckpointBytes && r.lines.Scan() {
		line := trimLine(r.lines.Bytes())
		if signatures && !bytes.HasPrefix(line, []byte(signatureDash)) {
			r.ahead = appendLine(nil, line)
			break
		}
		signatures = signatures || len(line) == 0 && len(note) > 0
		note = appendLine(note, line)
	}
	switch err := r.lines.Err(); {
	case err == bufio.ErrTooLong || len(note) > maxCheckpointBytes:
		return nil, mismatch("", "saved checkpoint %d is too large to be a checkpoint", r.count+1)
	case err != nil:
		return nil, err
	case len(note) == 0 && r.count == 0:
		return nil, mismatch("", "the saved checkpoint is empty")
	case len(note) == 0:
		return nil, io.EOF
	}
	r.count++
	c, err := ParseCheckpoint(note)
	if err == nil {
		return c, nil
	}
	if charset.HasMisencoded(note) {
		return nil, mismatch("", "saved checkpoint %d: %v", r.count, charset.ErrUnsupported)
	}
	return nil, fmt.Errorf("saved checkpoint %d: %w; each one must be complete and start on a new line", r.count, err)
}

// appendLine adds a line to note, the text of a checkpoint so far. It drops white space before the first line's text.
func appendLine(note, line []byte) []byte {
	if len(note) == 0 {
		if line = bytes.TrimSpace(line); len(line) == 0 {
			return nil
		}
	}
	return append(append(note, line...), '\n')
}
