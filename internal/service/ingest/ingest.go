// Package ingest stores byte streams in a partition or a topic.
//
// An [Appender] decompresses a stream, splits it into records and appends them in
// batches. A batch ends when the input pauses or reaches about 1 MiB. [ImportRecords]
// and [ImportOffsets] read the files of other queues.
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
	"sync/atomic"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/remote"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// Appender appends streams to an open partition or topic, which the caller closes.
// It is not safe for concurrent use, but several Appenders may share a destination.
type Appender struct {
	// Exactly one of Partition and Topic must be set.
	Partition *partition.Partition
	Topic     *topic.Topic
	// Options are those that the destination was opened with.
	Options partition.Options

	// Input is how records are delimited. Auto detects that only if an invalid line would
	// stop Append. With Compact, WrapText, Skip or frame validation it means Lines.
	Input frame.Kind
	// Compact reads JSON values instead of lines, and removes their whitespace.
	Compact bool
	// WrapText stores a line that is not JSON as {"time":…,"msg":…}, whatever the validation
	// mode. It cannot be combined with Compact. A line that does not fit in a record is stored
	// as text in several, all but the last with "partial":true. If Skip is set, a line that is
	// itself longer than the limit is skipped instead.
	WrapText bool
	// Key is the field that selects a partition of Topic. Records without it are
	// distributed round-robin.
	Key string
	// Expect, if set, is the offset that the first record must get in Partition.
	// Otherwise Append stores nothing and returns a [*partition.ConflictError].
	Expect *uint64

	// Skip, if set, is called for each invalid record, and Append continues.
	// Otherwise Append stores the preceding records and returns the error.
	Skip func(*InvalidError)
	// Rejects, if set, receives each skipped record unchanged, ending in a newline.
	Rejects io.Writer
	// Ack, if set, receives one ID for each input record, in input order. The ID is [NotStored]
	// for a record that was skipped, or is not known to be stored. After a failure, the last
	// records may get no ID. A line that WrapText splits gets the ID of its last record.
	// The slice is valid during the call. For a Partition only Offset is set. An error stops Append.
	Ack func([]topic.ID) error

	// Result accumulates over all calls of Append, including those that fail.
	Result Result

	reframed  bool // see InvalidError
	wrapped   []item
	suggested []string // the values of Input that wrapText has suggested
	splitRune []byte   // the start of a character that continues in the next fragment
	records   [][]byte
	keyed     []topic.Keyed
	ids       []topic.ID
}

// NotStored stands for a record without an ID in [Appender.Ack].
var NotStored = topic.ID{Partition: -1}

// Result counts the records that an [Appender] has handled.
type Result struct {
	Stored  uint64
	Skipped uint64
	Wrapped uint64 // lines that were stored as text
	Split   uint64 // those of them that needed several records
	Unknown bool   // a failed append may have stored more; reopening the log decides

	// Uncertain names the input of a failed batch that may be stored in part, such as
	// "stdin:7 to 12". All earlier records are stored, and no later ones. It is "" if the
	// stored records are known to be a prefix of the input.
	Uncertain string

	// For a partition: the stored records are in [First, Next), possibly among those
	// of other writers.
	First, Next uint64

	// For a topic: the stored records by partition, and how many lacked the Key field.
	PerPartition map[int]uint64
	Keyless      uint64
}

// InvalidError describes input that is not a valid record.
type InvalidError struct {
	Input string // the name passed to Append
	Line  int    // where Raw begins, from 1
	Raw   []byte // the input, or its start if it is too large; Skip must not retain it
	Err   error  // a *partition.SyntaxError, or matches partition.ErrTooLarge

	// Reframed means that Raw was converted to one line, and that Line counts records.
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
// A final line without a newline is a record. If r failed or ctx was canceled, it may be
// incomplete, so it is stored only if it is a whole object or array, or with WrapText.
// Blank lines at the end of r are not an error.
// Append does not wait for a blocked Read: after an error, one may still be in
// progress until the caller closes r.
func (a *Appender) Append(ctx context.Context, name string, r io.Reader, progress func(done, total int64)) error {
	if a.Topic != nil && a.Expect != nil || a.Topic == nil && a.Key != "" {
		return fmt.Errorf("%w: a key requires a topic, and an expected offset requires a partition", fs.ErrInvalid)
	}
	if a.WrapText && a.Compact {
		return fmt.Errorf("%w: WrapText cannot be combined with Compact", fs.ErrInvalid)
	}
	size := int64(-1)
	if f, ok := r.(fs.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			size = info.Size()
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	counted := &countingReader{r: r}
	in, blanks := a.newDecoder(counted, size >= 0), blankLines{validate: a.Options.Validate}
	if a.WrapText {
		blanks.validate = partition.Strict
	}
	s := newScanner(ctx, in, jsonl.Splitter{Values: a.Compact}, a.Options.MaxRecordBytes)
	s.fullBatches = size >= 0
	for first := true; ; first = false {
		items, err := s.next(ctx)
		a.reframed = in.reframed()
		if first && s.split.SkippedBOM {
			notice(&a.Options, "%s: skipped the leading byte order mark", name)
		}
		if err == io.EOF {
			// Conversion drops prefixes, so it is reported.
			if f := in.format.Load(); f.Maybe == frame.Array {
				notice(&a.Options, "%s: stored the JSON array as one record; --input array stores each element as a record", name)
			} else if a.Input == frame.Auto && !f.Plain() {
				notice(&a.Options, "%s: the input is %v; converted it to JSON lines", name, f)
			}
			return nil
		}
		if err != nil {
			err = fmt.Errorf("%s: %w", location(name, s.line, a.reframed), err)
			return cmp.Or(a.storeUnterminated(name, s, &blanks), err)
		}
		if err := a.store(name, blanks.filter(items)); err != nil {
			return err
		}
		if progress != nil {
			progress(counted.n.Load(), size)
		}
	}
}

// storeUnterminated handles the input after the last newline, when the input has failed.
func (a *Appender) storeUnterminated(name string, s *scanner, blanks *blankLines) error {
	rest := s.buf[s.pos:]
	if len(rest) == 0 && !s.oversized {
		return nil
	}
	if a.WrapText || s.oversized || jsonl.Complete(rest) {
		s.add(rest, false)
		if n := len(s.items); n > 0 {
			s.items[n-1].cut = !jsonl.Complete(rest)
		}
		return a.store(name, blanks.filter(s.items))
	}
	notice(&a.Options, "%s: the incomplete last record (%s) was not stored", location(name, s.line, a.reframed), segment.Plural(uint64(len(rest)), "byte"))
	if a.Rejects == nil {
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
		stored, err := a.write(items[:n])
		// The log validates a whole batch before it stores any of it, so records are
		// checked here only after a failure.
		if err != nil && stored == 0 && a.markInvalid(items[:n]) {
			continue
		}
		if first := stored; err != nil && (a.Result.Unknown || a.Topic != nil && stored > 0) {
			if a.Topic != nil {
				first = 0 // its partitions fail separately
			}
			a.Result.Uncertain = fmt.Sprintf("%s to %d", location(name, items[min(first, n-1)].line, a.reframed), items[n-1].line)
		}
		if err := a.acknowledge(items[:n], stored, err); err != nil {
			return err
		}
		items = items[n:]
	}
	return nil
}

// write appends items as one batch. It leaves their IDs in a.ids, up to the last stored one or further.
func (a *Appender) write(items []item) (stored int, err error) {
	if a.ids = a.ids[:0]; a.Topic != nil {
		stored, err = a.writeTopic(items)
	} else {
		stored, err = a.writePartition(items)
	}
	a.Result.Stored += uint64(stored)
	return stored, err
}

// acknowledge passes the IDs that write found for items to Ack, even if write failed with err.
func (a *Appender) acknowledge(items []item, stored int, err error) error {
	if stored == 0 {
		return err
	}
	ids := a.ids
	if a.WrapText {
		ids = a.idsOfLines(items)
	}
	if a.Ack == nil || len(ids) == 0 {
		return err
	}
	return cmp.Or(err, a.Ack(ids))
}

// markInvalid validates items and reports whether any is invalid.
func (a *Appender) markInvalid(items []item) (found bool) {
	for i := range items {
		items[i].err = a.check(items[i].data)
		found = found || items[i].err != nil
	}
	return found
}

// check validates a record. Without a destination, it cannot apply the limit of a cluster.
func (a *Appender) check(record []byte) error {
	return private.Of(&a.Options).Check(record, remote.MaxBytes(a.path()))
}

// path returns the path of the destination, or "" if there is none.
func (a *Appender) path() string {
	switch {
	case a.Topic != nil:
		return a.Topic.Path()
	case a.Partition != nil:
		return a.Partition.Path()
	}
	return ""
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
	if a.Result.Skipped++; a.Ack == nil {
		return nil
	}
	return a.Ack([]topic.ID{NotStored})
}

func (a *Appender) writePartition(items []item) (stored int, err error) {
	a.records = a.records[:0]
	for i := range items {
		a.records = append(a.records, items[i].data)
	}
	expect := a.Expect
	if a.Result.Stored > 0 {
		expect = nil
	}
	err = private.Of(a.Partition).AppendRuns(context.Background(), expect, a.records, func(first uint64, n int) {
		if stored == 0 && a.Result.Stored == 0 {
			a.Result.First = first
		}
		stored, a.Result.Next = stored+n, first+uint64(n)
		for k := 0; (a.Ack != nil || a.WrapText) && k < n; k++ {
			a.ids = append(a.ids, topic.ID{Offset: first + uint64(k)})
		}
	})
	if batch, ok := errors.AsType[*partition.BatchError](err); ok {
		a.Result.Unknown, err = a.Result.Unknown || batch.Unknown, batch.Err
	}
	return stored, err
}

// After an error, the records that writeTopic stored need not be a prefix of items.
func (a *Appender) writeTopic(items []item) (stored int, err error) {
	a.keyed = a.keyed[:0]
	for i := range items {
		record := topic.Keyed{Data: items[i].data}
		if items[i].more || items[i].continued {
			record.Key = splitKey
		} else if a.Key != "" {
			record.Key, _ = topic.FieldKey(record.Data, a.Key) // nil if the field is missing
		}
		a.keyed = append(a.keyed, record)
	}
	ids, err := a.Topic.AppendBatch(a.keyed)
	if batch, ok := errors.AsType[*topic.BatchError](err); ok {
		ids, err = batch.IDs, batch.Err
		a.Result.Unknown = a.Result.Unknown || batch.Unknown
	}
	if a.Result.PerPartition == nil {
		a.Result.PerPartition = map[int]uint64{}
	}
	for i, id := range ids {
		if id == (topic.ID{}) {
			a.ids = append(a.ids, NotStored)
			continue
		}
		a.ids, stored = append(a.ids, id), stored+1
		a.Result.PerPartition[id.Partition]++
		if a.Key != "" && a.keyed[i].Key == nil {
			a.Result.Keyless++
		}
	}
	return stored, err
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
