package audit

import (
	"bytes"
	"fmt"
	"strings"

	"example.com/jlq/internal/frame"
)

// normalize undoes what editors and mail programs do to checkpoints and proofs. jlq signs
// no text that has a byte order mark or trailing white space, so the meaning does not change.
func normalize(text []byte) string {
	var b strings.Builder
	for line := range bytes.Lines(text) {
		// Concatenated files can have a mark on any line.
		b.Write(bytes.TrimRight(bytes.TrimPrefix(line, []byte("\ufeff")), " \t\r\n"))
		b.WriteByte('\n')
	}
	return strings.TrimSpace(b.String()) + "\n"
}

// checkEncoding returns an error if text is UTF-16 or UTF-32. Converting it would not
// help, because a shell that writes UTF-16 can also change non-ASCII characters.
func checkEncoding(text []byte) error {
	format, err := frame.Detect(bytes.NewReader(text), int64(len(text)))
	if err == nil && format.Encoding != "" {
		err = fmt.Errorf("the text is %s, not UTF-8; save it again with a program that keeps the bytes unchanged", format.Encoding)
	}
	return err
}
