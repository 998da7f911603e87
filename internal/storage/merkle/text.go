package merkle

import (
	"bytes"
	"fmt"
	"strings"

	"example.com/jlq/internal/record/frame"
)

// Normalize undoes what editors and mail programs do to checkpoints and proofs. jlq signs
// no text that has a byte order mark or trailing white space, so the meaning does not change.
func Normalize(text []byte) string {
	var b strings.Builder
	for line := range bytes.Lines(text) {
		// Concatenated files can have a mark on any line.
		b.Write(bytes.TrimRight(bytes.TrimPrefix(line, []byte("\ufeff")), " \t\r\n"))
		b.WriteByte('\n')
	}
	return strings.TrimSpace(b.String()) + "\n"
}

// CheckEncoding returns an error if text is UTF-16 or UTF-32. Converting it would not
// help, because a shell that writes UTF-16 can also change non-ASCII characters.
func CheckEncoding(text []byte) error {
	format, err := frame.Detect(bytes.NewReader(text), int64(len(text)))
	if err == nil && format.Encoding != "" {
		err = fmt.Errorf("the text is %s, not UTF-8; save it again with a program that keeps the bytes unchanged", format.Encoding)
	}
	return err
}

// SplitCheckpoints parses one or more concatenated checkpoints. It does not check
// their signatures.
func SplitCheckpoints(text []byte) (list []*Checkpoint, err error) {
	if err := CheckEncoding(text); err != nil {
		return nil, &MismatchError{Reason: "saved checkpoint: " + err.Error()}
	}
	for rest := Normalize(text); rest != ""; {
		_, after, _ := strings.Cut(rest, "\n\n")
		for strings.HasPrefix(after, "— ") {
			_, after, _ = strings.Cut(after, "\n")
		}
		c, err := ParseCheckpoint([]byte(rest[:len(rest)-len(after)]))
		if err != nil {
			return nil, fmt.Errorf("saved checkpoint %d: %w; each one must be complete and start on a new line", len(list)+1, err)
		}
		list, rest = append(list, c), strings.TrimLeft(after, "\n")
	}
	return list, nil
}
