package query

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/otlp"
	"example.com/jlq/reader"
)

const (
	chunkBytes = 128 << 10
	blankBytes = " \t\r\n"
)

// chunk is one message from a decoder. Its lines are valid until the next is received.
type chunk struct {
	reader.Lines
	position int64 // in the decoded text
	origins  lineOrigins
	caughtUp bool // instead of lines: a followed file was read to its current end
}

// decoder turns a stream into chunks of whole lines. It has its own goroutine, so that
// decompression overlaps with matching, and a query can end while a read is blocked.
type decoder struct {
	ctx       context.Context
	query     *run
	source    *Source
	limit     int   // of one record, in bytes
	readBytes int   // as in input
	trimBlank bool  // drop blank lines at the end
	follow    bool  // wait at the end of the file
	next      chunk // its marks are those that were not sent yet

	deliver func(chunk) // if not nil, replaces chunks, for a caller that runs decode itself
	chunks  chan chunk  // closed after err and format are set
	err     error
	format  frame.Format

	unfinished bool // the input failed within a line
}

func (in *input) newDecoder(ctx context.Context) *decoder {
	r, s := in.run, in.source
	d := &decoder{
		ctx: ctx, query: r, source: s, limit: cmp.Or(cmp.Or(s.opts, &Options{}).MaxRecordBytes, jsonl.DefaultMaxBytes),
		trimBlank: r.blank != keepBlank, follow: r.Follow && s.grows() && !r.final(s),
		chunks: make(chan chunk), readBytes: in.readBytes,
	}
	if d.limit < 0 {
		d.limit = math.MaxInt
	}
	return d
}

// run decodes the stream. It starts again if a followed file is replaced.
func (d *decoder) run() {
	defer close(d.chunks)
	if !d.follow {
		d.err = d.decode(d.source.reader)
	} else if file, err := openGrowing(d); err != nil {
		d.err = err
	} else {
		defer file.close()
		for d.err == nil {
			d.err = d.decodeFile(file)
			file.left = false
		}
	}
	if _, named := errors.AsType[*os.PathError](d.err); d.err != nil && !named {
		d.err = fmt.Errorf("%s: %w", d.source.path, d.err)
	}
}

// decodeFile decodes one file of a rotated set.
func (d *decoder) decodeFile(file *growingFile) error {
	err := d.decode(file)
	for _, text := range d.format.Warnings() {
		d.query.notices.warn(notice.InputIncomplete, file.path, text)
	}
	return err
}

func (d *decoder) decode(raw io.Reader) error {
	s := d.source
	if s.pipe() && s.consumed.Swap(true) {
		return errors.New("the stream has already been read; use Source.Spool to query it more than once")
	}
	opts := frame.Options{Kind: frame.Kind(s.opts.Framing), KeepPrefixes: s.opts.KeepPrefixes, Stored: !s.pipe(), Origins: true, MaxBytes: s.opts.MaxRecordBytes}
	opts.Batches = new(otlp.Reader)
	if d.follow {
		// Detection could hold back records until the file grows.
		opts.Kind, opts.Detected, opts.Growing = s.format.Kind, s.opts.Framing == "", true
	} else if s.file != nil {
		// A regular file ends at its current size, even if the results are appended to it.
		info, err := s.file.Stat()
		if err != nil {
			return err
		}
		raw = io.NewSectionReader(s.file, 0, info.Size)
	} else if raw == nil {
		file, err := vfs.OpenOS(s.path)
		if err != nil {
			return err
		}
		defer file.Close()
		defer context.AfterFunc(d.ctx, func() { file.Close() })() // interrupts a read from a FIFO
		raw = file
	} else if file, ok := raw.(*os.File); ok {
		switch info, err := file.Stat(); {
		case err != nil:
			return err
		case info.Mode().IsRegular() && info.Size() > 0:
			raw, opts.Stored = io.LimitReader(file, info.Size()), true
		}
	}
	if file, ok := raw.(*io.SectionReader); ok && d.readBytes > 0 {
		raw = compress.Preload(file)
	} else {
		raw = compress.NewReader(raw)
	}
	text := frame.NewReader(raw, opts)
	err := d.split(text)
	d.format = text.Format()
	return err
}

// split sends the lines of r as soon as they are complete.
func (d *decoder) split(r *frame.Reader) error {
	base := d.next.position // not 0 after a rotation
	d.next.origins = nil
	var buf, spare []byte // the receiver may still use spare
	complete := 0         // buf[:complete] is whole lines
	discarding := false   // inside an oversized line
	for d.ctx.Err() == nil {
		old, size := len(buf), cmp.Or(d.readBytes, chunkBytes)
		buf = slices.Grow(buf, size)
		n, err := r.Read(buf[old : old+size])
		d.next.origins = r.Marks(d.next.origins, base)
		buf = buf[:old+n]
		if discarding {
			_, rest, ended := bytes.Cut(buf, newline)
			d.next.position += int64(len(buf) - len(rest))
			buf, discarding = append(buf[:0], rest...), !ended
		}
		if i := bytes.LastIndexByte(buf[old:], '\n'); i >= 0 {
			complete = old + i + 1
		}
		if len(buf)-complete > d.limit {
			complete, discarding = len(buf), true
		} else if err == io.EOF && !jsonl.IsBlank(buf[complete:]) {
			buf = append(buf, '\n')
			complete = len(buf)
		}

		end := complete
		if d.trimBlank && !discarding {
			// Hold back a bounded run of blank lines until a record follows it.
			if text := len(bytes.TrimRight(buf[:end], blankBytes)); end-text <= chunkBytes {
				end = 0
				if text > 0 {
					end = text + bytes.IndexByte(buf[text:], '\n') + 1
				}
			}
		}
		if end > 0 {
			d.sendLines(buf[:end])
			if d.ctx.Err() != nil {
				break
			}
			buf, spare, complete = append(spare[:0], buf[end:]...), buf, complete-end
		}
		if err == io.EOF {
			return nil
		} else if err != nil {
			d.unfinished = !jsonl.IsBlank(buf)
			return err
		}
	}
	return context.Cause(d.ctx)
}

// sendLines sends whole lines. The last one may lack its end if it is oversized.
func (d *decoder) sendLines(data []byte) {
	for len(data) > 0 {
		c := chunk{Lines: reader.Lines{First: d.next.First}, position: d.next.position}
		n := bytes.LastIndexByte(data[:min(len(data)-1, d.limit)+1], '\n') + 1
		c.Data, c.Count = data[:n], bytes.Count(data[:n], newline)
		if n == 0 {
			n = cmp.Or(bytes.IndexByte(data, '\n')+1, len(data))
			err := fmt.Errorf("%s: record at offset %d: %w: more than %d bytes", d.source.path, c.First, jsonl.ErrTooLarge, d.limit)
			c.Large = &reader.Damage{Offset: c.First, Records: 1, Position: c.position, Err: err}
		}
		c.origins = d.next.origins
		d.next.origins.at(c.position + int64(n))
		d.send(c)
		d.next.First += uint64(max(c.Count, 1))
		d.next.position += int64(n)
		data = data[n:]
	}
}

func (d *decoder) send(c chunk) {
	if d.deliver != nil {
		d.deliver(c)
		return
	}
	select {
	case d.chunks <- c:
	case <-d.ctx.Done():
	}
}

// decoded yields the chunks of a stream. For a followed file, the first iteration stops
// at the current end and the second continues from there.
func (in *input) decoded(yield func(chunk, error) bool) {
	r, s := in.run, in.source
	if in.decoder == nil {
		ctx := r.ctx
		if !r.Follow { // a stream that is left early must not hold its buffers while others are read
			var cancel context.CancelFunc
			ctx, cancel = context.WithCancel(ctx)
			defer cancel()
		}
		in.decoder = in.newDecoder(ctx)
		if s.pipe() {
			go in.decoder.run() // a blocked read must not delay the end of the query
		} else {
			r.background.Go(in.decoder.run)
		}
	}
	for open := true; open; {
		var c chunk
		select {
		case c, open = <-in.decoder.chunks:
		case <-r.ctx.Done():
		}
		if r.ctx.Err() != nil {
			yield(chunk{}, context.Cause(r.ctx))
			return
		}
		if open && !c.caughtUp {
			r.envelopes[in.member].block(c.Lines, c.First == 0)
		}
		if open && (c.caughtUp || !yield(c, nil)) {
			return
		}
	}
	in.reportFraming(in.decoder.format)
	r.envelopes[in.member].end(in.decoder.format)
	if err := in.decoder.err; r.OnBad == Skip && errors.Is(err, ErrMalformed) {
		in.warn(notice.InputIncomplete, skippedRest(err))
	} else if err != nil {
		yield(chunk{}, err)
	}
}

func skippedRest(cause error) error { return fmt.Errorf("%w; skipping the rest", cause) }
