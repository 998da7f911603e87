// Package frame detects how records are encoded and delimited, and converts them to
// UTF-8 with one record per line.
//
// [Detect] examines a file and [Reader] converts a stream. Both use the same detector,
// which looks at no more than the first MiB. Valid JSON lines always pass through
// unchanged. The package recognizes compressed data but imports no decompressor, so
// that storage packages can use it.
package frame

import (
	"errors"
	"fmt"
	"strings"
)

// ErrMalformed matches errors for input that cannot be decoded any further: truncated
// or corrupt compressed data, an unfinished array, or an unsupported binary format.
var ErrMalformed = errors.New("malformed input")

// Kind is a way of delimiting records.
type Kind string

// The values are the arguments of --input.
const (
	Auto     Kind = ""         // detect the kind
	Lines    Kind = "lines"    // one record per line
	CR       Kind = "cr"       // lines that end in a carriage return
	Values   Kind = "values"   // concatenated, indented or RFC 7464 values
	Array    Kind = "array"    // the elements of a top-level array, or of an object's only member
	Prefixed Kind = "prefixed" // lines with text before a JSON object
	CRI      Kind = "cri"      // the log files of containerd and CRI-O
)

// Kinds lists the names of all kinds, beginning with "auto". It must not be modified.
var Kinds = []string{"auto", string(Lines), string(CR), string(Values), string(Array), string(Prefixed), string(CRI)}

// Format describes an input. The zero value is plain lines.
type Format struct {
	Compression string // "gzip", "zstd", "bzip2" or "xz"; the content is not examined
	Encoding    string // such as "UTF-16LE"; empty for UTF-8
	Kind        Kind   // Auto for compressed and binary input
	Maybe       Kind   // the input is read as Kind, but may be of this kind
	Binary      string // a format that cannot be read, such as "zip"
}

// Plain reports whether the stored lines are the records.
func (f Format) Plain() bool {
	return f.Compression == "" && f.Encoding == "" && f.Binary == "" && (f.Kind == Lines || f.Kind == Auto)
}

// String completes the sentence "the file is ...".
func (f Format) String() string {
	switch {
	case f.Compression != "":
		return "compressed with " + f.Compression
	case f.Binary != "":
		return "in " + f.Binary + " format"
	case f.Plain():
		return "JSON lines"
	}
	text := map[Kind]string{
		CR:       "JSON with CR line ends",
		Values:   "a sequence of JSON values that are not one per line",
		Array:    "one JSON array",
		Prefixed: "JSON with a prefix on each line",
		CRI:      "a CRI container log",
	}[f.Kind]
	if f.Encoding != "" {
		text += ", encoded in " + f.Encoding
	}
	return strings.TrimPrefix(text, ", ")
}

// AmbiguousError is a warning that input may have another framing than the one it was read with.
type AmbiguousError struct {
	Path  string
	Maybe Kind
}

// Error names the other framing.
func (e *AmbiguousError) Error() string {
	if e.Maybe == Array {
		return e.Path + ": a whole JSON array is read as a single record"
	}
	return fmt.Sprintf("%s: each line is read as one record, but the input may be %v", e.Path, Format{Kind: e.Maybe})
}
