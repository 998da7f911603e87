package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/base/pace"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/recordfmt"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

// queryLogs opens the logs, or stdin if there are none, and calls do, which runs q. It reports
// the events of the query on stderr. streaming is true if do prints results as it finds them.
func (a *app) queryLogs(logs []string, f *selectFlags, q *query.Query, streaming bool, do func(*source) error) error {
	a.failsAtGaps = q.OnBad != query.Skip
	s, err := a.openSelected(a.orStdin(logs), f, q)
	if err != nil {
		return err
	}
	if !s.isSet { // A set is listed only when the query runs.
		a.hintAtUnmatchedPatterns()
	}
	if len(logs) == 1 && (q.Follow || q.Cursor != nil) {
		defer a.watchForNewer(logs[0], q.Follow)()
	}
	events := render.NewEvents(a.ui, s.path, func() int64 {
		if f.ranged() {
			return -1
		}
		return s.size()
	}, streaming)
	if a.pendingTimes != nil {
		private.Of(q).OnStreamTimes(a.pendingTimes.observe)
	}
	own := q.Notify
	q.Notify = func(e query.Event) {
		events.Notify(e)
		if own != nil {
			own(e)
		}
	}
	if err = do(s); errors.Is(err, query.ErrNoPartition) {
		err = ambiguousOffset(store.Resolve(nil, s.path), f.offsets.text)
	} else if overtaken(err) && (a.failsAtGaps || q.OnBad == query.Skip) {
		err = &codeError{exitInvalid, err} // Code 1 would say that nothing matched.
	} else if errors.Is(err, query.ErrMemoryLimit) {
		limit := ""
		if q.Sort != nil && q.Take == (query.Take{}) {
			limit = "limit --sort with -n, "
		}
		narrow := "--where or --since"
		if q.Latest != "" { // it precedes the filter
			narrow = "--since or -o"
		}
		err = &usageError{err, "narrow the query with " + narrow + ", " + limit + "or use DuckDB"}
	}
	events.Finish()
	return s.finish(err)
}

// overtaken reports whether a query has stopped because retention removed the records that it was about to read.
func overtaken(err error) bool {
	gone, ok := errors.AsType[*partition.RangeError](err)
	return ok && gone.Gone() > 0 && !errors.Is(err, query.ErrSkipped)
}

// openSelected opens the logs of q, which with --recursive are those beneath args.
func (a *app) openSelected(args []string, f *selectFlags, q *query.Query) (*source, error) {
	// A reader of one log enters a rotated file only for lines that it has yet to read, so --exclude does not apply there.
	if a.output != nil {
		private.Of(q).OmitFiles(a.output.LeavesOut)
	}
	if s := a.openSet(args, f, q); s != nil {
		return s, nil
	}
	if f.selected {
		return a.openAll(args, nil, f.readFlags)
	}
	if !q.Follow && q.Cursor == nil && !q.Range.Single {
		a.keepFiles(args, f.recursive)
	}
	f.partial = true
	paths, err := a.selectLogs(args)
	if err != nil {
		return nil, err
	}
	paths = a.withoutNonLogs(paths)
	if q.Order == query.BySource {
		a.orderRotated(paths, args, false)
	}
	if !f.recursive {
		wildcard := slices.IndexFunc(args, isWildcard)
		if q.Follow && wildcard >= 0 && !slices.Contains(paths, args[wildcard]) {
			a.report("%s: following only the logs that match now; for new ones, use --recursive with their directory", args[wildcard])
		}
		return a.openAll(a.withoutCopies(a.withoutAliases(paths, q.Follow)), q.Range.Partition, f.readFlags)
	}
	found, err := a.findLogs(paths, f.readFlags, q.Follow)
	if err != nil {
		return nil, err
	}
	s, err := a.openAll(a.withoutCopies(found.Paths), q.Range.Partition, f.readFlags)
	if err == nil && q.Follow {
		opts := f.options()
		opts.Logger = a.logger()
		s.path = strings.Join(paths, ", ")
		private.Of(q).SetFeed(directoryFeed{found, s, opts})
	}
	return s, err
}

// printQuery builds the query and the printer that the flags describe. patterns are those of grep, or nil.
func (a *app) printQuery(cmd *cobra.Command, f *printFlags, patterns *query.Grep, lineNumbers bool) (*query.Query, *render.Printer, error) {
	q, err := f.query(cmd)
	if err = cmp.Or(err, f.jq.check(cmd, &f.format)); err != nil {
		return nil, nil, err
	}
	if f.jq.text != "" {
		abort := func(e *query.RecordError) { a.abort(recordError(e.Path, e)) }
		q.JQ, err = query.CompileJQ(f.jq.text, &query.JQOptions{Raw: f.jq.raw, MaxMemory: f.jq.memory, Abort: abort})
		if err != nil {
			return nil, nil, jqCompileError(err)
		}
	}
	if lineNumbers && (f.format.format == "csv" || f.format.format == "tsv") {
		return nil, nil, &usageError{errors.New("line numbers cannot be printed in a csv or tsv table"), "remove --format, or use --offsets instead"}
	}
	q.Grep = cmp.Or(patterns, q.Grep)
	q.Sort = f.sort
	p, err := a.printerFor(cmd, f, q, lineNumbers)
	if err != nil {
		return nil, nil, err
	}
	if f.context.largest() > 0 && (q.Sort != nil || f.valueFlag() != "") {
		return nil, nil, &usageError{fmt.Errorf("-A, -B and -C cannot be combined with %s", cmp.Or(f.valueFlag(), "--sort")), "add --offsets, and print the records around one with 'jlq cat -o A:B'"}
	}
	if q.JQ == nil {
		private.Of(q).SetReads(p.Layout.Reads())
	}
	q.Reverse, q.Step = f.reverse, f.step
	q.TrimBlankLines = f.format.needsJSON()
	if !f.format.needsJSON() {
		private.Of(q).ReportKeptLines()
	}
	q.OptionalOffsets, q.Positions = !p.Layout.Offsets() && !lineNumbers, p.Layout.Positions()
	q.Order = orderOf(cmd)
	if f.limit >= 0 {
		q.Take = query.First(uint64(f.limit))
	}
	if f.cursorFile != "" { // a pager would take records that nobody reads
		q.Cursor = new(query.Cursor)
		return q, p, f.checkCursor(cmd)
	}
	a.out.Paginate(f.pager)
	return q, p, nil
}

// printerFor returns the printer that the flags describe, for the results of q.
func (a *app) printerFor(cmd *cobra.Command, f *printFlags, q *query.Query, lineNumbers bool) (*render.Printer, error) {
	opts := recordfmt.Options{TimeField: f.field.TimeField, Zone: zoneOf(cmd).location(), Human: !lineNumbers}
	if q.Grep != nil {
		opts.Find = q.Grep.Find
	}
	if f.shortening != nil {
		f.shortening.apply(&opts, f)
	}
	f.format.oneLine = f.vimgrep
	p, err := a.newPrinter("", &f.format, opts)
	if err != nil {
		return nil, err
	}
	p.Valid, p.RawText = (q.Filter != nil || q.Sort != nil || q.JQ != nil) && !f.jq.raw, f.jq.raw
	return p, nil
}

// orderOf returns the order that --order selects.
func orderOf(cmd *cobra.Command) query.Order {
	switch flag := cmd.Flags().Lookup("order"); {
	case flag.Value.String() == "partition":
		return query.ByPartition
	case flag.Changed:
		return query.ByTime
	}
	return query.BySource
}

// checkContext rejects context that conflicts with --vimgrep or holds too many records.
func (f *printFlags) checkContext(held uint64) error {
	const maxHeld = 10_000
	switch {
	case held > maxHeld:
		return &usageError{fmt.Errorf("context is held in memory and limited to %d records", maxHeld), "use 'jlq cat -o A:B' to print a larger range"}
	case f.vimgrep:
		return &usageError{errors.New("--vimgrep prints matching records only"), "remove -A, -B and -C"}
	}
	return nil
}

// printLogs implements cat, filter, head, tail and sample. adjust, if not nil,
// completes the query.
func (a *app) printLogs(cmd *cobra.Command, logs []string, f *printFlags, adjust func(*query.Query)) error {
	q, p, err := a.printQuery(cmd, f, nil, f.vimgrep)
	if err != nil {
		return err
	}
	if f.context.largest() > 0 {
		q.Context = f.context.size()
		if !f.matches() {
			return &usageError{errors.New("-A, -B and -C require --where, --level or --grep"), "use -o A:B to print a range"}
		}
		if err := f.checkContext(max(q.Context.Before, q.Context.After)); err != nil {
			return err
		}
	}
	if q.Grep != nil && q.JQ == nil && a.useColor(f.format.color.value) {
		p.Highlight(q.Grep)
	}
	if adjust != nil {
		adjust(q)
	}
	return a.queryLogs(logs, &f.selectFlags, q, true, func(s *source) error {
		if (len(logs) > 1 || f.recursive) && q.Order == query.BySource && q.Sort == nil && a.out.Terminal && (cmd.Name() == "head" || cmd.Name() == "tail") {
			a.hint("reading the logs one after another; add --order time to merge them by timestamp")
		}
		ctx := cmd.Context()
		a.prepareSummaries(ctx, f, s, q, p.Layout, false)
		if !f.recursive && s.allowsBatches(q) {
			var release func()
			ctx, release = pace.Allow(ctx)
			defer release()
		}
		ctx, cancel := liveOutput(ctx, a.out, q.Follow || s.hasPipe() && q.Sort == nil && f.valueFlag() == "")
		defer cancel(nil)
		if q.Follow {
			a.out.WaitForSpace(cmd.Context(), a.logger())
		}
		if f.vimgrep {
			lines, warn := a.locate(ctx, s, render.Shown{File: true})
			defer warn()
			style := render.Grep{Lines: lines, ShowPath: true, Column: true, Escape: a.out.Terminal}
			p.Prefix = style.Prefix
		}
		var stats query.Stats
		if f.cursorFile != "" {
			stats, err = s.printFromCursor(ctx, f.cursorFile, q, p)
		} else {
			stats, err = s.print(ctx, q, p)
		}
		if f.printed != nil && (err == nil || errors.Is(err, query.ErrSkipped)) {
			f.printed(ctx, s, *q, stats)
		}
		if err == nil && stats.Results == 0 && (f.matches() || q.JQ != nil) {
			return silent(exitMissing)
		}
		return err
	})
}

// allowsBatches reports whether q follows s, and may pause while it is busy.
func (s *source) allowsBatches(q *query.Query) bool {
	if !q.Follow || s.Streamed() {
		return false
	}
	if q.IdleTimeout > 0 && q.IdleTimeout <= pace.MaxDelay {
		return false // The timeout could expire during a pause.
	}
	// Batches would lose the order in which records arrive in different logs or partitions.
	return len(s.opened) == 1 && s.Topic() == nil
}

// liveOutput makes each result appear at once if live is set. The returned
// context then ends when stdout is closed.
func liveOutput(ctx context.Context, out *ui.Output, live bool) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	if live {
		out.Follow(cancel)
		out.OnHangup(cancel)
	}
	return ctx, cancel
}

// print runs q and prints its results.
func (s *source) print(ctx context.Context, q *query.Query, p *render.Printer) (query.Stats, error) {
	p.Path = s.path
	if copiesLines(p) {
		return s.Copy(ctx, q, p.Console.Out)
	}
	stats, err := s.withAllColumns(ctx, q, p, func() (query.Stats, error) {
		defer func() { p.Path = s.path }()
		return s.Print(ctx, q, p, p.Fork, func(rec *query.Record, valid bool) error { return s.printResult(q, p, rec, valid) })
	})
	return stats, finishPrinting(q, p, err)
}

// copiesLines reports whether p prints each result unchanged.
func copiesLines(p *render.Printer) bool { return p.Layout.Raw() && p.Prefix == nil }

// printResult prints one result of q. valid reports that it is known to be valid JSON.
func (s *source) printResult(q *query.Query, p *render.Printer, rec *query.Record, valid bool) error {
	if rec.Gap && p.Prefix == nil {
		if err := p.Separate(); err != nil {
			return err
		}
	}
	p.Path = s.names[rec.Source]
	err := p.Print(rec, valid)
	if _, ok := err.(*render.FormatError); !ok {
		return err
	}
	// --on-bad also covers invalid JSON that only the output format notices.
	path := p.Path
	if s.opened[rec.Source].Topic() != nil {
		path = topic.PartitionPath(path, rec.ID.Partition)
	}
	switch _, invalid := errors.AsType[*partition.SyntaxError](err); {
	case invalid && q.OnBad == query.Fail:
		return &query.RecordError{Path: path, ID: rec.ID, Err: fmt.Errorf("not valid JSON: %w", err)}
	case invalid && rec.Context && q.Filter != nil: // the query has reported it
	case invalid && q.OnBad == query.Skip:
		q.Notify(query.Event{Kind: query.Invalid, Path: path, ID: rec.ID, Records: 1, Bytes: int64(len(rec.Data)) + 1, Err: err})
	default:
		p.Reject(rec, err)
	}
	return nil
}

// finishPrinting completes the output of q, which has ended with err, and returns the final error.
func finishPrinting(q *query.Query, p *render.Printer, err error) error {
	if err == nil || errors.Is(err, query.ErrSkipped) {
		return cmp.Or(p.Finish(), err)
	}
	if q.Follow { // Ctrl-C is the usual end of a follower.
		p.ReportMissingFields()
	}
	return err
}
