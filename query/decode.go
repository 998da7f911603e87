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

	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/shortage"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/otlp"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/reader"
)

const (
	chunkBytes = 128 << 10
	blankBytes = " \t\r\n"
)

// chunk is a group of whole lines from a log or a decoder. They are valid until the next chunk is received.
type chunk struct {
	reader.Lines
	position   int64       // the position of the first line in the file or the decoded text, or -1
	origins    lineOrigins // the source names and times of these lines, and possibly of later ones
	warnings   warnings    // what the reader of a log noticed while it read these lines
	misencoded bool        // these are the first lines of a stream that are in another encoding than UTF-8
	caughtUp   bool        // the chunk has no lines, and signals that a followed file was read to its current end
}

// take removes the first line from c, and returns it as a record.
func (c *chunk) take() reader.Record {
	rec := reader.Record{Offset: c.First, Position: c.position}
	rec.Data, c.Data, _ = bytes.Cut(c.Data, newline)
	if c.First != reader.UnknownOffset {
		c.First++
	}
	c.Count--
	if c.position >= 0 {
		c.position += int64(len(rec.Data)) + 1
	}
	return rec
}

// takeBytes removes whole lines of about n bytes from the start or the end of c, and returns them. It takes all of c
// unless that is over twice as much.
func (c *chunk) takeBytes(n int, fromEnd bool) (taken chunk) {
	switch data := c.Data; {
	case len(data) <= 2*n:
	case fromEnd:
		at := bytes.LastIndexByte(data[:len(data)-n], '\n') + 1
		*c, taken = c.cut(at, c.Count-1-bytes.Count(data[at:len(data)-1], newline))
		return taken
	default:
		if i := bytes.IndexByte(data[n:], '\n'); i >= 0 {
			taken, *c = c.cut(n+i+1, bytes.Count(data[:n], newline)+1)
			return taken
		}
	}
	taken, *c = *c, chunk{}
	return taken
}

// cut divides c after its first lines, which take size bytes.
func (c chunk) cut(size, lines int) (head, tail chunk) {
	head, tail = c, c
	head.Data, head.Count = c.Data[:size], lines
	tail.Data, tail.Count = c.Data[size:], c.Count-lines
	if c.First != reader.UnknownOffset {
		tail.First += uint64(lines)
	}
	if c.position >= 0 {
		tail.position += int64(size)
	}
	return head, tail
}

// decoder turns a stream into chunks of whole lines. It has its own goroutine, so that
// decompression overlaps with matching, and a query can end while a read is blocked.
type decoder struct {
	ctx       context.Context
	query     *run
	source    *Source
	limit     int   // the size of the largest record, in bytes
	readBytes int   // the size of each read; 0 means chunkBytes
	trimBlank bool  // blank lines at the end of the stream are dropped
	follow    bool  // the decoder waits for more data at the end of the file
	next      chunk // the offset, position and line origins with which the next chunk starts

	deliver func(chunk) // if not nil, receives the chunks in place of the channel, on the goroutine that decodes
	chunks  chan chunk  // carries the chunks; closed after err and format are set
	err     error
	format  frame.Format

	misencoded bool // a chunk with misencoded lines has been sent
	unfinished bool // the input ended with an error in the middle of a line
}

// decoded yields the chunks of a stream. For a followed file, the first iteration stops
// at the current end and the second continues from there.
func (in *input) decoded(yield func(chunk, error) bool) {
	r, s := in.run, in.source
	if in.decoder == nil {
		ctx := r.ctx
		if !r.Follow { // Stop the decoder on return, so that an unfinished stream frees its buffers while other inputs are read.
			var cancel context.CancelFunc
			ctx, cancel = context.WithCancel(ctx)
			defer func() {
				if !in.awaitsTime() { // Otherwise [run.readToFirstTimes] may read on, and the decoder stops with the query.
					cancel()
				}
			}()
		}
		in.decoder = in.newDecoder(ctx)
		if s.pipe() {
			go in.decoder.run() // The query does not wait for this goroutine, because its read may block forever.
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
		in.reportEncoding(c)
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

// reportEncoding warns if c has the first misencoded lines of a stream, which a search would miss.
func (in *input) reportEncoding(c chunk) {
	if c.misencoded {
		in.notify(charset.Notice(in.path))
	}
}

func skippedRest(cause error) error { return fmt.Errorf("%w; skipping the rest", cause) }

func (in *input) newDecoder(ctx context.Context) *decoder {
	r, s := in.run, in.source
	d := &decoder{
		ctx: ctx, query: r, source: s, limit: cmp.Or(cmp.Or(s.opts, &Options{}).MaxRecordBytes, jsonl.DefaultMaxBytes),
		trimBlank: r.blank != keepBlank, follow: in.followsStream(),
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

// decodeFile decodes a followed file until it is replaced, and then warns of anything that could not
// be decoded.
func (d *decoder) decodeFile(file *growingFile) error {
	err := d.decode(file)
	for _, text := range d.format.Warnings() {
		d.query.notices.warn(notice.InputAmbiguous, file.path, "%s", text)
	}
	return err
}

// decode decompresses a stream, converts it to one record per line, and sends the lines. raw is a followed file or the
// io.Reader that the user supplied. If it is nil, decode reads the source's own file or FIFO.
func (d *decoder) decode(raw io.Reader) error {
	s := d.source
	if s.pipe() && s.consumed.Swap(true) {
		return errors.New("the stream has already been read; use Source.Spool to query it more than once")
	}
	opts := frame.Options{Kind: frame.Kind(s.opts.Framing), KeepPrefixes: s.opts.KeepPrefixes, Stored: !s.pipe(), Origins: true, MaxBytes: s.opts.MaxRecordBytes, Zone: s.opts.Zone}
	opts.Batches = new(otlp.Reader)
	if q := d.query.searcher(); q != nil && (opts.Kind == frame.Auto || opts.Kind == frame.Logfmt) {
		opts.Originals = q.Grep.occursIn
	}
	if d.follow {
		// Use the framing that was detected earlier. Detecting it again could wait for more data, and so delay the records
		// that are already in the file.
		opts.Kind, opts.Detected, opts.Growing = s.format.Kind, s.opts.Framing == "", true
	} else if s.file != nil {
		// Read only up to the current size. Otherwise a query whose output is appended to this file would never end.
		info, err := s.file.Stat()
		if err != nil {
			return err
		}
		raw = io.NewSectionReader(s.file, 0, info.Size)
	} else if raw == nil {
		file, err := vfs.OpenOS(vfs.Reach(s.fs, s.path))
		if err != nil {
			return err
		}
		defer file.Close()
		defer context.AfterFunc(d.ctx, func() { file.Close() })() // Closing interrupts a read from a FIFO.
		raw = vfs.Interruptible(file)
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
	} else if opts.Stored && !d.follow {
		raw = compress.NewFileReader(raw)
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
	base := d.next.position // Positions keep counting when a followed file is replaced by a new one.
	d.next.origins = nil
	var buf, spare []byte // The two buffers alternate, because the receiver may still be using spare.
	complete := 0         // buf[:complete] consists of whole lines.
	discarding := false   // discarding is set while the rest of an oversized line is dropped.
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
			// Blank lines at the end of the stream must be dropped, so hold back up to chunkBytes of them until a record follows.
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

// sendLines sends data as chunks, and reports each oversized line in a chunk of its own. data consists
// of whole lines, except that an oversized last line may lack its end.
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
		if !d.misencoded && charset.HasMisencoded(c.Data) {
			c.misencoded, d.misencoded = true, true
		}
		c.origins = d.next.origins
		// The method at is called for its side effect. It drops the origins before the position, which belong to this
		// chunk.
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

// growingFile is an io.Reader for a file that another program is still writing, and may rotate (rename and replace).
// Read waits at the end of the file, and returns io.EOF once it has moved on to the next file.
type growingFile struct {
	run    *run
	path   string
	file   *rotation.File                // the current file
	walker *rotation.Walker              // finds the successor of file; nil if there is never one
	atEnd  func() (rotation.Step, error) // called at the end of the current file; normally calls growingFile.next
	read   int64                         // the position of the next Read
	limit  int64                         // the position at which reading stops, unless the file has a successor
	// left is set when reading has moved on to another file. Read returns io.EOF until the caller clears it.
	left bool
	// name is that of the file from which the last Read took its bytes. It is empty unless the log is a dated one.
	name   string
	waiter reader.Waiter
	short  *shortage.Pause // waits for disk space or a file descriptor; nil unless the query follows
}

// openGrowing opens the file that d follows. It is for a query that has no Query.Cursor to resume from.
func openGrowing(d *decoder) (*growingFile, error) {
	g := &growingFile{run: d.query, path: d.source.path}
	g.atEnd = func() (rotation.Step, error) {
		if !d.next.caughtUp {
			d.send(chunk{caughtUp: true})
			d.next.caughtUp = true
		}
		if d.query.frontEnd.feed != nil {
			return rotation.End, errCaughtUp
		}
		step, err := g.next()
		if logger := d.source.opts.Logger; g.left && logger != nil {
			logger.Info("file was replaced; following the new file from the beginning", "path", g.path)
		}
		return step, err
	}
	return g, g.open(d.source.files(), rotation.Position{}, rotation.Options{Restart: true})
}

// open opens the file of the saved position from, even if another program has since renamed (rotated) it. If from is
// zero, it opens the file that is now at g.path.
func (g *growingFile) open(fsys vfs.FS, from rotation.Position, opts rotation.Options) (err error) {
	g.limit = math.MaxInt64
	opts.Settle, opts.Notify = g.run.Follow, func(n *notice.Notice) { g.run.notices.notify(warning(n)) }
	opts.Hurry = g.run.parent.forFeed
	if g.run.Follow {
		g.short = g.run.source.newPause(true)
		g.short.Log = g.path
	}
	g.walker, err = rotation.Resume(rotation.Without(fsys, g.run.frontEnd.omitFile), g.path, from, opts)
	if err == nil {
		g.file = g.walker.File()
	}
	return err
}

func (g *growingFile) Read(p []byte) (int, error) {
	var n int
	var step rotation.Step
	try := func() (err error) {
		n, err = g.file.ReadAt(p[:min(int64(len(p)), max(0, g.limit-g.read))], g.read)
		if err != nil && err != io.EOF {
			return err
		}
		if n > 0 {
			return nil
		}
		step, err = g.atEnd()
		return err
	}
	for !g.left {
		var err error
		if g.short != nil {
			err = g.short.Retry(g.run.ctx, try)
		} else {
			err = try()
		}
		if err == nil && n > 0 {
			g.read += int64(n)
			if g.walker != nil {
				g.name = g.file.State().Fingerprint.Name
			}
			return n, nil
		}
		if err == nil && (step == rotation.End || step == rotation.Settling) {
			err = g.pause(step == rotation.Settling)
		}
		if err != nil {
			return 0, err
		}
	}
	return 0, io.EOF
}

// next moves on to the following file, if another program has rotated the current one. If an editor has only replaced
// the file by a new copy, reading continues at the same position.
func (g *growingFile) next() (rotation.Step, error) {
	step, err := g.walker.Next(g.read)
	if step != rotation.End {
		g.limit = math.MaxInt64
	}
	if step == rotation.Moved {
		g.file, g.read = g.walker.File(), g.walker.Start()
		g.left = g.read == 0
	}
	return step, err
}

// pause waits for the file to grow. rotated says that another program has already started a newer file, in which case
// the wait does not count toward Query.IdleTimeout.
func (g *growingFile) pause(rotated bool) error {
	if rotated {
		g.run.busy.Add(1)
		defer g.run.busy.Add(-1)
		// A parent query that takes its records from this one must not count the wait as idle time either.
		defer idle.Busy(g.run.ctx, 0)()
	}
	return private.Of(&g.waiter).WaitFile(g.run.ctx, vfs.Reach(g.run.source.fs, g.path), g.file.Opened(), g.read)
}

func (g *growingFile) close() {
	_ = g.walker.Close() // The files were only read.
	_ = g.waiter.Close() // The waiter only watched them.
}
