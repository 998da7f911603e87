package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/record/jq"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/timesearch"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

const getLong = `get prints the records at the given offsets, one per line, in the order given.

OFFSET is N, -N (the N-th record from the end), start, @TIME (the first record at or after
TIME) or a range. If an offset does not exist, get reports it, prints the other records and
exits with code 1. Ranges are clamped to the log. A damaged record is reported in the same
way, with code 4. With --on-bad fail, get stops there instead.

For an erased record, get says when and why it was erased, and exits with code 1. A range
prints its blank line.

With --jq or a format that parses records, a blank line prints nothing, and a negative offset
that names a blank line or an erased record selects the record before it.

For a topic, each OFFSET needs a partition, as in the record ID orders-0@42.

With -, get reads one offset per line from stdin and answers each immediately. It ignores
text after a tab, so it accepts the output of --offsets and --ids.

LOG may also be a compressed file or stdin; see 'jlq help input'.`

// getCommand holds the flags and the state of 'jlq get'.
type getCommand struct {
	*app
	readFlags
	format    formatFlags
	context   contextFlags
	pager     string
	jq        jqFlags
	noNewline bool
	showPlan  bool

	times   reader.TimeRange
	policy  query.BadPolicy
	events  *render.Events
	printer *render.Printer
	runner  *jq.Runner // runs --jq; nil without that flag
	buf     []byte
	code    int  // the exit code so far
	halted  bool // the jq program or a failure of the output has ended the command
}

func (a *app) getCmd() *cobra.Command {
	c := &getCommand{app: a}
	cmd := &cobra.Command{
		Use:   "get LOG OFFSET…|-",
		Short: "print the records at the given offsets",
		Long:  getLong,
		Example: `  jlq get orders 184467
  jlq get orders orders-0@42 orders-3@-1
  jlq get -C 3 app.jsonl 1000
  jlq get --jq '.items[].sku' orders 184467
  jlq get app.jsonl -1 --no-newline | wc -c
  seq 0 10 100 | jlq get app.jsonl -`,
		Args: wantArgs(2, -1, "a LOG and at least one OFFSET"),
		RunE: func(cmd *cobra.Command, args []string) error { return c.run(cmd, args[0], args[1:]) },
	}
	a.stdinFirst(cmd)
	c.readFlags.add(cmd)
	c.addInput(cmd)
	c.addOnBad(cmd)
	addFailOnWarning(cmd)
	c.format.add(cmd)
	c.jq.add(cmd)
	c.context.add(cmd, "record")
	addPager(cmd, &c.pager)
	addTimeFlags(cmd)
	cmd.Flags().BoolVar(&c.noNewline, "no-newline", false, "do not print a newline after each record")
	cmd.Flags().BoolVar(&c.showPlan, "explain", false, "print the plan of each request on stderr")
	return cmd
}

func (c *getCommand) run(cmd *cobra.Command, path string, args []string) (err error) {
	ctx, cancel := context.WithCancelCause(cmd.Context())
	defer cancel(nil)
	zone := zoneOf(cmd)
	c.times = timeSearchOf(cmd)
	c.policy = c.badPolicy(cmd)
	c.failsAtGaps = c.policy != query.Skip
	c.events = render.NewEvents(c.ui, path, nil, true)
	c.runner, err = c.jqRunner(cmd, path, &c.jq, &c.format)
	if err != nil {
		return err
	}
	c.printer, err = c.newPrinter(path, &c.format, recordfmt.Options{NoNewline: c.noNewline, TimeField: timesearch.Range(c.times).TimeField(), Zone: zone.location()})
	if err != nil {
		return err
	}
	if c.printer.Layout.ColumnsAreKeys() {
		c.printer.HoldRows()
		defer func() { err = cmp.Or(c.printer.ReleaseRows(ctx), explainKey(err)) }() // A failure also prints the rows so far.
	}
	c.out.Paginate(c.pager)
	requests := make(chan getRequest, max(len(args), 1024))
	fromStdin := len(args) == 1 && args[0] == stdinArg
	if fromStdin && path == stdinArg {
		return usagef("get: the log and the offsets cannot both come from stdin")
	} else if fromStdin {
		c.out.Follow(cancel)
		stdin := c.drainedStdin()
		defer stdin.Close() // leaves stdin open, so it cannot fail
		go readRequests(ctx, stdin, zone, requests)
	} else if err := parseRequests(args, zone, requests); err != nil {
		return &usageError{err: err}
	}

	// Consecutive requests for the same partition share one open log.
	for req := nextRequest(ctx, requests); req.err != io.EOF; {
		if req.err != nil {
			return req.err
		}
		id := req.Partition
		s, err := c.open(path, id, c.readFlags)
		if err == nil && s.Topic() != nil {
			return s.finish(ambiguousOffset(store.Resolve(nil, path), req.text))
		}
		if err == nil && (fromStdin || len(args) > 1 || c.readsRange() || req.From.Kind == query.BeforeEnd) {
			if err := c.spool(ctx, s); err != nil {
				return s.finish(err)
			}
		}
		if err = c.tolerate(err); err != nil {
			return err
		}
		for err == nil && req.err == nil && (req.Partition == id || req.Partition != nil && id != nil && *req.Partition == *id) {
			if s != nil {
				err = c.tolerate(s.explain(c.get(ctx, s, req.Range)))
			}
			if err == nil {
				if req = nextRequest(ctx, requests); req.err == nil && c.context.largest() > 0 {
					err = c.printer.Separate()
				}
			}
		}
		if s != nil {
			err = cmp.Or(err, c.tolerate(s.finish(nil)))
		}
		if err != nil {
			return err
		}
	}
	if err := c.printer.ReleaseRows(ctx); err != nil {
		return err
	}
	if err := c.printer.Finish(); errors.Is(err, query.ErrSkipped) {
		c.code = max(c.code, exitInvalid)
	} else if err != nil {
		return err
	}
	return silent(c.code)
}

// tolerate reports an error that affects only one request. It returns other errors.
func (c *getCommand) tolerate(err error) error {
	code := exitCode(err)
	if c.halted || code != exitMissing && code != exitInvalid && code != exitIndex {
		return err
	}
	if c.policy == query.Fail && code != exitMissing {
		return err
	}
	c.complain(err)
	c.code = max(c.code, code)
	return nil
}

// readsRange reports whether a single record is read again as a range, once its offset is
// known. Only a range can have context or skip a record.
func (c *getCommand) readsRange() bool { return c.context.largest() > 0 || c.policy == query.Skip }

// get prints the records of one request.
func (c *getCommand) get(ctx context.Context, s *source, r query.Range) error {
	c.printer.Path = s.path
	q := query.Query{Range: r, Times: c.times, Positions: c.printer.Layout.Positions(), OptionalOffsets: !r.Single || !c.readsRange()}
	q.Explain = c.showPlan
	q.OnBad = c.policy
	private.Of(&q).SetOnMismatch(c.mismatchPolicy())
	private.Of(&q).AcceptLostRecords() // Notify decides which losses count.
	q.TrimBlankLines = (c.runner != nil || c.format.needsJSON()) && c.policy != query.Fail
	if q.TrimBlankLines {
		private.Of(&q).PassOverBlankLines()
	}
	if c.policy == query.Skip {
		defer c.events.Finish() // each request is answered at once
	}
	var trimmed error // the whole range lies before the first retained record
	q.Notify = func(e query.Event) {
		gone, isTrim := errors.AsType[*partition.RangeError](e.Err)
		if to := q.Range.To; isTrim && to.Kind == query.AtOffset && to.N <= gone.Start {
			trimmed = e.Err
		} else if !isTrim || !r.Single { // context simply ends at the start of the log
			c.events.Notify(e)
		}
	}
	if r.Single {
		point := q
		if !q.Explain && !s.Streamed() && r.From.Kind != query.AtTime {
			point.Notify = nil // the logger gets the notices, which saves a view of the log for each record
		}
		rec, err := s.Get(ctx, &point, c.buf[:0])
		omitted := func() bool { return err == nil && q.TrimBlankLines && jsonl.IsBlank(rec.Data) }
		for r.From.Kind == query.BeforeEnd && (omitted() || q.TrimBlankLines && errors.Is(err, reader.ErrErased)) { // -1 means the last record
			point.Range.From.N++
			rec, err = s.Get(ctx, &point, c.buf[:0])
		}
		if omitted() && !c.readsRange() {
			c.warn(notice.BlankLine, s.path, "%s is a blank line", render.RecordName(rec.ID))
			return nil
		}
		c.buf = rec.Data
		bad := hasType[*partition.CorruptError](err) || hasType[*partition.SegmentAwayError](err) || errors.Is(err, partition.ErrTooLarge)
		skips := bad && c.policy == query.Skip && rec.ID.Offset != reader.UnknownOffset
		if err != nil && !skips {
			return err
		}
		if !c.readsRange() {
			return c.print(ctx, &rec)
		}
		size, at := c.context.size(), rec.ID.Offset
		q.Range.From = query.Bound{Kind: query.AtOffset, N: at - min(at, size.Before)}
		q.Range.To = query.Bound{Kind: query.AtOffset, N: at + 1 + size.After}
	}
	_, err := s.Run(ctx, &q, func(rec *query.Record) error { return c.print(ctx, rec) })
	return cmp.Or(err, trimmed)
}

func (c *getCommand) print(ctx context.Context, rec *query.Record) error {
	switch err := c.printer.PrintJQ(ctx, c.runner, rec); {
	case refused(err) && c.policy == query.Skip:
		c.events.Notify(query.Event{Kind: query.Invalid, Path: c.printer.Path, ID: rec.ID, Records: 1, Bytes: int64(len(rec.Data)) + 1, Err: err})
	case refused(err) && c.policy == query.Fail:
		return &query.RecordError{Path: c.printer.Path, ID: rec.ID, Err: fmt.Errorf("not valid JSON: %w", err)}
	case recordFailed(err) && c.runner == nil:
		c.printer.Reject(rec, err)
	case recordFailed(err):
		return c.tolerate(&codeError{exitInvalid, fmt.Errorf("%s: %s: jq: %w", c.printer.Path, render.RecordName(rec.ID), err)})
	case err != nil:
		c.halted = true
		return cmp.Or(jqError(c.printer.Path, rec.ID, err), err)
	}
	return nil
}

// getRequest is one OFFSET, or the error that ends the requests.
type getRequest struct {
	query.Range
	text string
	err  error
}

func nextRequest(ctx context.Context, requests <-chan getRequest) getRequest {
	select {
	case req, ok := <-requests:
		if !ok {
			req.err = cmp.Or(context.Cause(ctx), io.EOF)
		}
		return req
	case <-ctx.Done():
		return getRequest{err: context.Cause(ctx)}
	}
}

// parseRequests sends a request for each argument, and closes the channel, which must have room for all of them.
func parseRequests(args []string, zone *zoneFlag, requests chan<- getRequest) error {
	defer close(requests)
	for _, text := range args {
		r, err := query.ParseRange(text, zone.now())
		if err != nil {
			return err
		}
		requests <- getRequest{Range: r, text: text}
	}
	return nil
}

// readRequests parses stdin. It runs on its own goroutine, because a read cannot be
// interrupted.
func readRequests(ctx context.Context, stdin io.Reader, zone *zoneFlag, requests chan<- getRequest) {
	defer close(requests)
	lines := bufio.NewScanner(charset.NewReader(stdin))
	var req getRequest
	for n := 1; req.err == nil && (lines.Scan() || lines.Err() != nil); n++ {
		req.text, _, _ = strings.Cut(string(jsonl.SkipBOM(lines.Bytes())), "\t")
		req.text = strings.TrimSpace(req.text)
		req.err = lines.Err()
		switch {
		case req.err == bufio.ErrTooLong:
			req.err = fmt.Errorf("not an offset: the line is longer than %d bytes", bufio.MaxScanTokenSize)
		case req.err == nil && strings.Contains(req.text, "\x00"):
			req.err = charset.ErrUnsupported
		case req.err == nil && req.text == "":
			continue
		case req.err == nil:
			req.Range, req.err = query.ParseRange(req.text, zone.now())
		}
		if req.err != nil {
			req.err = usagef("stdin:%d: %w", n, req.err)
		}
		select {
		case requests <- req:
		case <-ctx.Done():
			return
		}
	}
}
