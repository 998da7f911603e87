// Package frame detects how records are encoded and delimited, and converts them to
// UTF-8 with one record per line.
//
// [Detect] examines a file and [Reader] converts a stream. Both use the same detector,
// which looks at no more than the first MiB. Valid JSON lines always pass through
// unchanged.
//
// Storage packages use Detect, so this package imports no decompressor and no protobuf.
// A caller that converts input decompresses it first, and supplies the decoder of [Batches].
package frame

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"example.com/jlq/internal/base/notice"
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
	Array    Kind = "array"    // the elements of a top-level array, or of the list in an object
	Prefixed Kind = "prefixed" // lines with text before a JSON object
	CRI      Kind = "cri"      // the log files of containerd and CRI-O
	Python   Kind = "python"   // lines in which NaN and Infinity stand for null; never detected

	// In these kinds, a logging tool has put a wrapper, called an envelope, around each record. They are read only on
	// request, but [Examine] recognizes them so that a query can suggest one.
	Docker   Kind = "docker"   // the files of Docker's json-file driver
	Journald Kind = "journald" // journalctl -o json, json-pretty or json-seq
	OTLP     Kind = "otlp"     // batches of OpenTelemetry logs
	Logfmt   Kind = "logfmt"   // key=value pairs
)

// Envelope reports whether k is Docker, Journald, OTLP or Logfmt.
func (k Kind) Envelope() bool { return k == Docker || k == Journald || k == OTLP || k == Logfmt }

// Renumbers reports whether the nth record may be on another line of the input than the nth.
func (k Kind) Renumbers() bool { return k == Values || k == Array || k == CRI || k.Envelope() }

// Kinds lists the names of all kinds, beginning with "auto". It must not be modified.
var Kinds = []string{
	"auto", string(Lines), string(CR), string(Values), string(Array), string(Prefixed), string(CRI),
	string(Docker), string(Journald), string(OTLP), string(Logfmt), string(Python),
}

// Format describes how an input is compressed, encoded and divided into records. The zero value is
// uncompressed UTF-8 with one record per line.
type Format struct {
	Compression string // "gzip", "zstd", "bzip2", "xz" or ""; compressed content is not examined further
	Encoding    string // the encoding that a byte order mark names; empty for UTF-8
	Kind        Kind   // Auto for compressed and binary input
	Maybe       Kind   // another kind that the input may have, although it is read as Kind; Auto if there is none
	Binary      string // a format that cannot be read, such as "zip"

	// Only a Reader sets these, because they are found during conversion.
	// Opaque is the number of objects or wrappers, such as Docker's, that were kept whole because no record was found
	// inside.
	Opaque     uint64
	Unfinished uint64 // the number of messages, split over several lines, whose last part never arrived
	// Omitted lists the first few non-empty arrays that were skipped because another array of the same object holds the
	// records. Each is written as a space and its quoted key.
	Omitted string
}

// Warnings returns a message for each kind of input that the conversion left out or could not unwrap.
func (f Format) Warnings() (texts []string) {
	if f.Opaque > 0 {
		texts = append(texts, fmt.Sprintf(map[Kind]string{
			Array:    "objects without an array of records were read as one record each (%d); use --input values to silence this, or extract a nested array with jq -c '.KEY.KEY[]'",
			Journald: "entries whose MESSAGE is null were kept without it (%d); run journalctl with --all, or it omits messages over 4096 bytes",
			OTLP:     "lines that are not OTLP logs, such as batches of spans or metrics, were kept as one record each (%d)",
		}[f.Kind], f.Opaque))
	}
	if f.Unfinished > 0 {
		texts = append(texts, fmt.Sprintf("split messages that are unfinished at the end were read without their rest (%d); if it is in the next file, join the files, as in 'cat a.log.1 a.log | jlq ... --input %s'", f.Unfinished, f.Kind))
	}
	if f.Omitted != "" {
		texts = append(texts, "left out the arrays beside the list of records, such as"+f.Omitted+"; to choose one, extract it first, as with jq -c '.KEY[]'")
	}
	return texts
}

// Plain reports whether the stored lines are the records.
func (f Format) Plain() bool {
	return f.Compression == "" && f.Encoding == "" && f.Binary == "" && (f.Kind == Lines || f.Kind == Auto)
}

// ReadableAsIs reports whether the stored bytes are UTF-8 text with newlines, which any editor shows as lines.
func (f Format) ReadableAsIs() bool { return f.Compression == "" && f.Encoding == "" && f.Kind != CR }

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
		Docker:   "a Docker container log",
		Journald: "a journal in JSON",
		OTLP:     "OpenTelemetry batches",
		Logfmt:   "logfmt",
		Python:   "JSON lines with NaN or Infinity",
	}[f.Kind]
	if f.Encoding != "" {
		text += ", encoded in " + f.Encoding
	}
	return strings.TrimPrefix(text, ", ")
}

// AmbiguousError is a warning that input may have another framing than the one it was read with.
type AmbiguousError struct {
	Path   string
	Maybe  Kind   // the other framing
	Reason string // why reading the input as Maybe would change the result; may be empty
	Stored bool   // Path is a partition, to which --input does not apply
}

// Error names the other framing.
func (e *AmbiguousError) Error() string { return e.Render(notice.Terms{}) }

// Render returns the message. t decides whether its advice names the command's flags or the server's parameters. If
// Reason is empty, the command's message has no advice, because the command prints that as a separate hint.
func (e *AmbiguousError) Render(t notice.Terms) string {
	switch {
	case e.Reason != "" || t.Parameters:
		problem := fmt.Errorf("%s: %s", e.Path, cmp.Or(e.Reason, "the records may be inside the lines"))
		return t.Render(notice.Advise(problem, e.Remedy()))
	case e.Maybe == Array:
		return e.Path + ": a whole JSON array is read as a single record"
	}
	return fmt.Sprintf("%s: each line is read as one record, but the input may be %v", e.Path, Format{Kind: e.Maybe})
}

// Remedy says how to read the input with the other framing.
func (e *AmbiguousError) Remedy() notice.Remedy {
	other, lines := notice.Option("input", string(e.Maybe)), notice.Option("input", string(Lines))
	where := notice.Remedy{Parameters: " to the count, fields or records route"}
	r := notice.Remedyf("%s%s to read the records in it, or %s if each line is one record", notice.Use(other), where, lines)
	if e.Stored {
		r = notice.Remedy{Flags: "--input does not apply to a partition, so pipe 'jlq cat' into a command with " + other.Flags}
	}
	if e.Stored || e.Maybe == Prefixed { // The server cannot remove prefixes.
		r.Parameters = "pipe the records into a jlq command with " + other.Flags
	}
	return r
}
