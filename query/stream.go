package query

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/otlp"
)

// ErrMalformed is matched by the error of a stream that cannot be decoded to its end, such as a truncated gzip file.
// The records before that point are delivered first. If Query.OnBad is [Skip], it is a [Warning] instead.
var ErrMalformed = frame.ErrMalformed

// Framing is the way in which a file or stream separates its records. The zero value
// detects it, and always reads valid JSON lines as [Lines]. Compression (gzip, zstd,
// bzip2, xz) and UTF-16 are detected with every framing.
type Framing string

// The supported framings. Records that span lines are compacted.
const (
	Lines    Framing = "lines"    // one record per line
	CR       Framing = "cr"       // lines that end with a carriage return
	Values   Framing = "values"   // concatenated or indented JSON values, or RFC 7464
	Array    Framing = "array"    // the elements of a top-level array, or of the list in an object
	Prefixed Framing = "prefixed" // lines with text before the JSON, as from docker compose
	CRI      Framing = "cri"      // the container log format of Kubernetes nodes
	Python   Framing = "python"   // lines whose NaN, Infinity and -Infinity are read as null; never detected

	// These framings yield the records inside an envelope, a format that wraps them, as 'jlq help input' describes.
	// They are never detected, but a query reports a [Warning] if one of them could change its result.
	Docker   Framing = "docker"   // the files of Docker's json-file driver
	Journald Framing = "journald" // the JSON output of journalctl
	OTLP     Framing = "otlp"     // batches of OpenTelemetry logs in JSON
	Logfmt   Framing = "logfmt"   // lines of key=value pairs
)

func (f Framing) validate() error {
	if names := frame.Kinds[1:]; f != "" && !slices.Contains(names, string(f)) {
		return fmt.Errorf("query: unknown Framing %q; use one of %s", f, strings.Join(names, ", "))
	}
	return nil
}

// FromReader returns a stream that reads r, which may be compressed. name identifies it
// in errors and events. The source supports one query and does not close r.
//
// A query that ends early does not wait for a Read in progress. The goroutine that made
// the call exits when the call returns.
func FromReader(name string, r io.Reader, opts *Options) (*Source, error) {
	s := &Source{path: name, plain: true, streamed: true, reader: r, consumed: new(atomic.Bool), opts: new(*cmp.Or(opts, &Options{}))}
	if err := s.opts.Framing.validate(); err != nil {
		return nil, err
	}
	return s, nil
}

// Streamed reports whether s is a stream or, for a [Union], contains one.
func (s *Source) Streamed() bool { return s.streamed }

// pipe reports whether s is a stream that can be read only once, and may block.
func (s *Source) pipe() bool {
	return s.streamed && s.members == nil && s.log.Log == nil && !s.unopened
}

// grows reports whether s is a stream that can be followed past its current end.
func (s *Source) grows() bool { return s.streamed && !s.pipe() && s.format.Compression == "" }

// detectFormat sets s.format from the content of the file. If the file must be decoded, because its
// stored lines are not its records, s becomes a stream.
func (s *Source) detectFormat() error {
	var detected vfs.Info
	err := private.Of(s.log.Log).UseFile(func(file io.ReaderAt, opened vfs.Info) (err error) {
		detected = opened
		s.format, err = s.formatOf(file, opened.Size)
		return err
	})
	if err != nil || s.format.Plain() {
		return err
	}
	// A stream keeps a file of its own open, so that the query reads the same file even if another program rotates it.
	file, info, err := vfs.OpenRegular(vfs.Rationed(s.files()), s.path)
	if err != nil {
		return err
	}
	s.file, s.owned = file, &closers{s.owned.Close, file.Close}
	if !info.Unchanged(detected) {
		s.format, err = s.formatOf(file, info.Size)
	}
	s.streamed = !s.format.Plain()
	return err
}

// formatOf returns the format in which s reads a file.
func (s *Source) formatOf(file io.ReaderAt, size int64) (frame.Format, error) {
	detected, err := frame.Detect(file, size)
	f := s.opts.formatFor(detected)
	doubtful := !detected.Plain() || detected.Maybe != frame.Auto
	overridden := s.opts.Framing != "" || f != detected
	if doubtful && !overridden && s.log.Log != nil && s.log.Log.Info().HasIndex {
		// The file has an index of its stored lines, so read those as the records, whatever was detected.
		f.Kind, f.Maybe, f.Binary = frame.Lines, frame.Auto, ""
		if f.Encoding != "" {
			// A record that was stored without validation can start like a byte order mark, but never has a NUL byte.
			head, err := io.ReadAll(io.NewSectionReader(file, 0, 4<<10))
			if bytes.IndexByte(head, 0) < 0 {
				f.Encoding = ""
			}
			return f, err
		}
	}
	return f, err
}

// formatFor returns the format in which a file without an index is read, given the one that was detected.
func (o *Options) formatFor(f frame.Format) frame.Format {
	switch {
	case o.Framing != "":
		f.Kind, f.Maybe, f.Binary = frame.Kind(o.Framing), frame.Auto, ""
	case o.KeepPrefixes && (f.Kind == frame.Prefixed || f.Kind == frame.CRI):
		f.Kind = frame.Lines
	}
	return f
}

// headBytes is how much of a pipe is kept to detect its format. Detection looks at 1 MiB of decoded text, which
// takes no more than this in any supported encoding.
const headBytes = 4 << 20

// WatchFormat returns a function that finds the format of one input, including that of the text inside a compressed
// stream. member is the index of the input in a union of sources, or 0 for a single source. Call WatchFormat before the
// query and the function after it, because a pipe shows its format only as it is read.
func (p *privateSource) WatchFormat(member int) func() (frame.Format, error) {
	s := (*Source)(p).sources()[member]
	if !s.pipe() {
		return func() (frame.Format, error) {
			if !s.streamed {
				return frame.Format{}, nil
			}
			return s.decodedFormat(io.NewSectionReader(s.file, 0, math.MaxInt64))
		}
	}
	// A file that can seek is simply read again later. Wrapping it in a TeeReader would keep the decoder from
	// recognizing a regular file, and from stopping at its current size.
	if file, ok := s.reader.(*os.File); ok {
		if start, err := file.Seek(0, io.SeekCurrent); err == nil {
			return func() (frame.Format, error) {
				return s.decodedFormat(io.NewSectionReader(file, start, math.MaxInt64-start))
			}
		}
	}
	head := new(pipeHead)
	if s.reader != nil {
		s.reader = io.TeeReader(s.reader, head)
	}
	return func() (frame.Format, error) {
		head.mu.Lock()
		defer head.mu.Unlock()
		return s.decodedFormat(bytes.NewReader(head.data))
	}
}

// decodedFormat returns the format of a stream that begins with raw.
func (s *Source) decodedFormat(raw io.Reader) (frame.Format, error) {
	text := frame.NewReader(compress.NewReader(raw), frame.Options{
		Kind: frame.Kind(s.opts.Framing), KeepPrefixes: s.opts.KeepPrefixes, Stored: true, MaxBytes: s.opts.MaxRecordBytes, Batches: new(otlp.Reader),
	})
	// Reading one byte is enough to decide the format. raw may be cut off anywhere, so ErrMalformed is
	// no failure.
	if _, err := text.Read(make([]byte, 1)); err != nil && err != io.EOF && !errors.Is(err, ErrMalformed) {
		return frame.Format{}, err
	}
	f := text.Format()
	f.Compression = s.format.Compression
	if s.opts.Framing == Python && f.Kind == frame.Lines {
		f.Kind = frame.Python
	}
	return f, nil
}

// pipeHead keeps the first headBytes that are written to it.
type pipeHead struct {
	mu   sync.Mutex // guards data, because a read of the pipe can outlast the query
	data []byte
}

func (h *pipeHead) Write(p []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.data = append(h.data, p[:min(len(p), headBytes-len(h.data))]...)
	return len(p), nil
}

// closers is an io.Closer that calls its functions, last first.
type closers []func() error

func (c *closers) Close() (err error) {
	for _, do := range slices.Backward(*c) {
		err = errors.Join(err, do())
	}
	return err
}
