// Package ingest appends to a log or a topic, for the command and the server.
//
// A [Destination] creates and opens the log, routes the records of a [Batch], and reopens
// the log after a failure. Everything else here is a decoder that produces batches: an
// [Appender] for a byte stream, [Lines] for a request body, and [ImportRecords] for the
// files of another queue. [ImportOffsets] imports that queue's consumer offsets.
//
// The package prints nothing. It returns results and errors as values and sends
// notices to the Logger of the partition options.
package ingest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync/atomic"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/otlp"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// Appender decompresses streams, splits them into records and appends those in batches. A
// batch ends when the input pauses or reaches about 1 MiB, or 4 MiB in a large file. An Appender
// is not safe for concurrent use, but several may share a destination.
//
// With Atomic or IdempotencyKey, all calls of Append form one input, which [Appender.Finish] ends.
// Such an Appender must not be used after an error.
type Appender struct {
	To      *Destination // where the records go; the caller closes it
	Routing              // its Expect applies only to the first record

	// Input is how the stream delimits records. frame.Auto detects that from the content, but only if an invalid line would
	// stop Append. With Compact, WrapText or Skip, or if the log does not validate JSON, it means frame.Lines.
	Input frame.Kind
	// Compact reads JSON values instead of lines, and removes their whitespace.
	Compact bool
	// WrapText stores a line that is not JSON as {"time":…,"msg":…}, whatever the validation
	// mode. It cannot be combined with Compact. A line that does not fit in a record is stored
	// as text in several, all but the last with "partial":true. If Skip is set, a line that is
	// itself longer than the limit is skipped instead.
	WrapText bool
	// RejectBlank makes a blank line before a record invalid, like any other line that is not JSON. Otherwise
	// blank lines are ignored.
	RejectBlank bool

	// Skip, if set, is called for each invalid record, and Append continues.
	// Otherwise Append stores the preceding records and returns the error.
	Skip func(*InvalidError)
	// Rejects, if set, receives each skipped record unchanged, ending in a newline.
	Rejects io.Writer
	// Ack, if set, receives one ID for each input record, in input order. The ID is [NotStored]
	// for a blank line, and for a record that was skipped or is not known to be stored. After a failure,
	// the last records may get no ID. A line that WrapText splits gets the ID of its last record.
	// The slice is valid during the call. See [Batch.IDs] for its fields. An error stops Append.
	Ack func([]topic.ID) error

	// Result accumulates over all calls of Append, including those that fail.
	Result Result

	reframed  bool // the input's records are not lines, so messages count records instead of lines
	wrapped   []item
	suggested []string      // the input formats that a notice has already suggested because lines were stored as text
	unwrapped []byte        // the text of an overlong line that is not yet in a record, because more of the line follows
	waiting   []pendingItem // the input records whose outcome is not reported yet; used only with Ack or WrapText
	acks      []topic.ID
	batch     Batch
}

// InvalidError describes input that is not a valid record.
type InvalidError struct {
	Input string // the name passed to Append
	Line  int    // the line of the input at which Raw begins, counted from 1
	Raw   []byte // the invalid input, or its start if it is too large; valid only during a call of Appender.Skip
	Err   error  // a *partition.SyntaxError, or an error that matches partition.ErrTooLarge

	// Reframed is set if the input's records are not lines, as in a JSON array. Raw has then been converted to one
	// line, and Line counts records.
	Reframed bool
}

// Where names the input and the line or record. line counts the lines of Raw, from 0.
func (e *InvalidError) Where(line int) string {
	return location(e.Input, e.Line+line, e.Reframed)
}

func location(name string, line int, reframed bool) string {
	if reframed {
		return fmt.Sprintf("%s: record %d", name, line)
	}
	return fmt.Sprintf("%s:%d", name, line)
}

func (e *InvalidError) Error() string { return fmt.Sprintf("%s: %v", e.Where(0), e.Err) }
func (e *InvalidError) Unwrap() error { return e.Err }

// Append stores the records of r, which may be compressed or in UTF-16. name
// identifies r in messages. progress, if not nil, is called after each batch with
// the bytes read and the size of r, or -1 if r is not a regular file.
//
// A final line without a newline is a record. With Atomic or IdempotencyKey, that holds only if r is a
// regular file or the line is a whole object or array. Any other such line gives [frame.ErrCut]. Blank lines
// at the end of r are ignored.
//
// Append does not wait for a blocked Read: after an error, one may still be in progress until the caller closes r.
func (a *Appender) Append(ctx context.Context, name string, r io.Reader, progress func(done, total int64)) error {
	if err := cmp.Or(a.To.CheckRouting(a.Routing), a.To.CheckLog(a.Routing)); err != nil {
		return err
	}
	if a.WrapText && a.Compact {
		return fmt.Errorf("%w: WrapText cannot be combined with Compact", fs.ErrInvalid)
	}
	opts, size := &a.To.opts.Log, int64(-1)
	if f, ok := r.(fs.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			size = info.Size()
		}
	}
	// Reading a regular file outlasts a cancellation, so that a long line that is already stored in part can
	// be completed.
	reading, stopReading := context.WithCancel(context.WithoutCancel(ctx))
	defer stopReading()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if size < 0 {
		reading = ctx
	}
	counted := &countingReader{r: r}
	kind := a.Input
	// These modes define a result for every line, so detecting another input format would change what they store.
	if kind == frame.Auto && (a.Compact || a.WrapText || a.Skip != nil || opts.Validate == partition.Frame) {
		kind = frame.Lines
	}
	framing := frame.Options{Kind: kind, Stored: size >= 0, Text: a.WrapText, AddTime: true, Origins: true, MaxBytes: opts.MaxRecordBytes}
	framing.Batches = new(otlp.Reader)
	// If a truncated record were stored under an idempotency key, a retry with the complete input would be
	// refused as different.
	framing.MayBeCut = a.sequenced() && size < 0
	in := &decoder{r: frame.NewReader(compress.NewReader(counted), framing)}
	in.format.Store(new(frame.Format))
	verbatim := opts.Validate == partition.Frame && !a.Compact && !a.WrapText
	s := newScanner(reading, in, jsonl.Splitter{Values: a.Compact, KeepLaterBOM: verbatim}, opts.MaxRecordBytes)
	s.mayBeCut = framing.MayBeCut
	blanks := blankLines{is: blankUnder(opts.Validate)}
	if a.WrapText { // WrapText ignores the validation mode
		blanks.is = jsonl.IsBlank
	}
	if !a.RejectBlank {
		s.blank = blanks.is
	}
	next := s.next
	if size >= 0 {
		var stop func()
		s.readsFile(size)
		next, stop = a.scanAhead(ctx, s)
		defer stop()
	}
	// list is set if the only record is an indented object that wraps an array.
	untimed, list := uint64(0), false
	defer func() {
		if untimed > 0 {
			notice(opts, `%s: dropped the prefix with the only time of %s; to keep it, append the output of: `+
				`jlq cat --input %s -F '{"time":"%%t","r":%%v}\n' FILE | jlq cat --jq '{time}+.r'`, name, human.Count(untimed, "record"), in.format.Load().Kind)
		}
	}()
	for first := true; ; first = false {
		items, err := next(ctx)
		a.reframed = in.reframed()
		if first && s.split.SkippedBOM {
			notice(opts, "%s: skipped the leading byte order mark", name)
		}
		if err == frame.ErrCut {
			err = fmt.Errorf("%w, so its producer may have died; if it is complete, end the last line with a newline, or read it from a file", err)
		}
		if err == io.EOF {
			// A conversion is reported, because it drops any text that precedes the JSON on a line.
			f := in.format.Load()
			for _, text := range f.Warnings() {
				notice(opts, "%s: %s", name, text)
			}
			if f.Maybe == frame.Array || list {
				notice(opts, "%s: stored the JSON array as one record; --input array stores each element as a record", name)
			} else if a.Input == frame.Auto && !f.Plain() {
				notice(opts, "%s: the input is %v; converted it to JSON lines", name, f)
			}
			return nil
		}
		if err != nil {
			err = fmt.Errorf("%s: %w", location(name, s.line, a.reframed), err)
			return cmp.Or(a.storeUnterminated(name, s, &blanks), err)
		}
		list = first && len(items) == 1 && a.Input == frame.Auto && a.reframed && frame.ListKey(items[0].data, true) != ""
		if err := a.store(name, blanks.filter(items)); err != nil {
			return err
		}
		untimed += in.untimed(items)
		if progress != nil {
			progress(counted.n.Load(), size)
		}
	}
}

// Finish ends the input, and must be called only if every call of Append has succeeded. It stores an atomic input, and
// fails if a longer input was stored under the same idempotency key.
func (a *Appender) Finish() error {
	if !a.sequenced() {
		return nil
	}
	_, err := a.write(nil, false)
	return cmp.Or(err, a.acknowledge(a.batch.IDs))
}

// storeUnterminated handles the text after the last newline when the input has failed or was canceled. It drops the
// text if a retry can supply the whole line. Otherwise it stores a whole object or array, and with WrapText any text
// whose rest will never arrive. All other text goes to Rejects.
func (a *Appender) storeUnterminated(name string, s *scanner, blanks *blankLines) error {
	rest := s.buf[s.pos:]
	if jsonl.IsBlank(rest) && !s.oversized || s.canceled && s.fullBatches {
		return nil
	}
	// The rest of an oversized line goes to the same place as its start, which is the log or Rejects.
	keep := s.oversized || jsonl.Complete(rest) || a.WrapText && !s.canceled
	if a.sequenced() {
		keep = s.oversized && a.Skip != nil
	}
	if keep {
		s.add(rest, false)
		if n := len(s.items); n > 0 {
			s.items[n-1].cut = !jsonl.Complete(rest)
		}
		return a.store(name, blanks.filter(s.items))
	}
	notice(&a.To.opts.Log, "%s: the incomplete last record (%s) was not stored", location(name, s.line, a.reframed), human.Count(len(rest), "byte"))
	if a.Rejects == nil || a.sequenced() {
		return nil
	}
	a.Result.Skipped++
	_, err := a.Rejects.Write(append(rest, '\n'))
	return err
}

// store appends the valid items and rejects the others, in input order.
func (a *Appender) store(name string, items []item) error {
	if a.WrapText {
		items = a.wrapText(name, items)
	}
	for len(items) > 0 {
		n := 0
		for n < len(items) && items[n].err == nil {
			n++
		}
		if n == 0 {
			if err := a.reject(name, &items[0]); err != nil {
				return err
			}
			items = items[1:]
			continue
		}
		// A blank line does not end the batch, because each batch costs an fsync.
		records := withoutBlank(items[:n])
		var stored int
		var err error
		if len(records) > 0 {
			stored, err = a.write(records, true)
		}
		if invalid, ok := errors.AsType[*InvalidError](err); ok {
			for i := invalid.Line - 1; i < n; i++ {
				if !items[i].blank {
					items[i].err = a.To.check(items[i].data)
				}
			}
			continue
		}
		spread := a.To.opts.Topic && a.Partition == nil
		if first := stored; err != nil && !a.sequenced() && (a.Result.Unknown || spread && stored > 0) {
			if spread {
				first = 0 // each partition fails separately, so any record may be missing
			}
			last := len(records) - 1
			a.Result.Uncertain = fmt.Sprintf("%s to %d", location(name, records[min(first, last)].line, a.reframed), records[last].line)
		}
		// The stored records are acknowledged even if others failed.
		for i := 0; i < n && (a.Ack != nil || a.WrapText); i++ {
			a.waiting = append(a.waiting, pendingItem{skipped: items[i].blank, more: items[i].more, continued: items[i].continued, wrapped: items[i].wrapped})
		}
		if stored > 0 {
			err = cmp.Or(err, a.acknowledge(a.batch.IDs))
		} else if err == nil {
			err = a.acknowledge(nil)
		}
		if err != nil {
			a.waiting = nil
			return err
		}
		items = items[n:]
	}
	return nil
}

// write appends items as one batch. more means that the input may continue.
func (a *Appender) write(items []item, more bool) (stored int, err error) {
	b := &a.batch
	b.Records = slices.Grow(b.Records[:0], len(items))
	b.Keys, b.Routing, b.NoIDs = nil, a.Routing, a.Ack == nil && !a.WrapText
	b.Sources, b.more, b.noOffsets = nil, more, a.Ack == nil
	if a.Result.Stored > 0 || len(items) == 0 {
		b.Expect = nil
	}
	b.valid = true
	for i := range items {
		b.Records, b.valid = append(b.Records, items[i].data), b.valid && items[i].valid
		if items[i].more || items[i].continued {
			if b.Keys == nil {
				b.Keys = make([][]byte, len(items))
			}
			b.Keys[i] = splitKey
		}
		if items[i].wrapped && a.IdempotencyKey != "" {
			if b.Sources == nil {
				b.Sources = make([][]byte, len(items))
			}
			b.Sources[i] = Wrapper{}.Source(items[i].data)
		}
	}
	// Records that were read are stored even after a cancellation.
	return a.To.Append(context.Background(), b, &a.Result)
}

func (a *Appender) reject(name string, it *item) error {
	if !it.continued {
		invalid := &InvalidError{Input: name, Line: it.line, Raw: it.raw, Err: it.err, Reframed: a.reframed}
		if a.Skip == nil {
			return invalid
		}
		a.Skip(invalid)
	}
	if a.Rejects != nil {
		_, err := a.Rejects.Write(it.raw)
		if err == nil && !it.more && !bytes.HasSuffix(it.raw, newline) {
			_, err = a.Rejects.Write(newline)
		}
		if err != nil {
			return err
		}
	}
	if it.more {
		return nil
	}
	a.Result.Skipped++
	if a.Ack == nil {
		return nil
	}
	a.waiting = append(a.waiting, pendingItem{skipped: true})
	return a.acknowledge(nil)
}

func notice(opts *partition.Options, format string, args ...any) {
	if opts.Logger != nil {
		opts.Logger.Info(fmt.Sprintf(format, args...))
	}
}

// countingReader counts the bytes that the read-ahead goroutine has read.
type countingReader struct {
	r io.Reader
	n atomic.Int64
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n.Add(int64(n))
	return n, err
}
