package main

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"iter"
	"slices"
	"syscall"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// This file gives each LOG of grep a result of its own: its matches, its limit and its error.

// grepOutcome sums up the results of the LOGs so far.
type grepOutcome struct {
	only  string // the LOG, if there is just one
	found bool   // some LOG has a match
	worst int    // the highest exit code
	ended bool   // no further LOG is searched, and err is the result of the command
	err   error
}

// errGrepEnded stops a query of several LOGs once grepOutcome.ended is set.
var errGrepEnded = errors.New("grep needs no further log")

// queries yields the LOGs of each query. Consecutive small files share one, in which the workers take whole files. Any
// other LOG has its own, in which they take its blocks.
func (c *grepCommand) queries(logs []string) iter.Seq[[]string] {
	if c.merges {
		return slices.Values([][]string{logs})
	}
	opts := c.readFlags.options()
	alone := func(path string) bool { return !c.isSmall(path, opts) || c.offsets.Partition != nil }
	return func(yield func([]string) bool) {
		for len(logs) > 0 {
			n := slices.IndexFunc(logs, alone)
			if n < 0 {
				n = len(logs)
			}
			n = max(n, 1)
			if !yield(logs[:n]) {
				return
			}
			logs = logs[n:]
		}
	}
}

// settle adds the result of a LOG to c.outcome, and reports its error.
func (c *grepCommand) settle(matches uint64, err error) {
	o := &c.outcome
	// A stream shows only at its end that it has no timestamps, and then its matches may be outside the range of times.
	o.found = o.found || matches > 0 && !errors.Is(err, reader.ErrNoTime)
	answered := c.quiet && o.found
	if answered {
		c.failsAtGaps = false // No other record could change the answer.
	}
	if err == nil {
		o.ended = answered
		return
	}
	denied, absent := errors.Is(err, fs.ErrPermission), errors.Is(err, fs.ErrNotExist)
	unreadable := denied || absent || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, partition.ErrNotLog)
	if c.noMessages && unreadable && exitCode(err) == exitUsage && !hasType[*partition.SegmentAwayError](err) {
		err = silent(exitUsage) // -s does not hide damage
	}
	switch {
	case o.only != "", exitCode(err) >= exitSignal:
		o.ended, o.err = true, err
		return
	}
	c.complain(err)
	o.ended = answered
	if !denied || c.onBad.value != "skip" {
		o.worst = max(o.worst, exitCode(err))
	}
}

// result returns the error of the command.
func (o *grepOutcome) result() error {
	switch {
	case o.ended:
		return o.err
	case !o.found:
		return silent(max(o.worst, exitMissing))
	}
	return silent(o.worst)
}

// settleEachLog makes q, a query of the small files of s, settle each of them as it ends. finish, which may be nil,
// completes the output for a file, given its index in s, its matches and its error. It returns the final error.
func (c *grepCommand) settleEachLog(s *source, q *query.Query, finish func(log int, matches uint64, err error) error) {
	private.Of(q).OnLogEnd(func(log int, matches uint64, err error) error {
		if finish != nil {
			err = finish(log, matches, err)
		}
		if err != nil {
			file := source{Source: s.opened[log], path: s.names[log], names: s.names[log : log+1]}
			err = file.explain(noLog(store.Resolve(nil, file.path), err))
		}
		c.settle(matches, err)
		if c.outcome.ended {
			return errGrepEnded
		}
		return nil
	})
}

// printEachLog runs q, and prints the results of each small file of s with a printer of its own. Each file thus gets its
// own table.
func (c *grepCommand) printEachLog(ctx context.Context, s *source, q *query.Query, newPrinter func() (*render.Printer, error)) error {
	var p *render.Printer // nil until the current file needs it
	begin := func() (err error) {
		if p != nil {
			return nil
		}
		p, err = newPrinter()
		if err == nil && p.Layout.ColumnsAreKeys() {
			p.HoldRows()
		}
		return err
	}
	c.settleEachLog(s, q, func(log int, _ uint64, err error) error {
		if failed := begin(); failed != nil {
			return failed
		}
		defer func() { p = nil }()
		p.Path = s.names[log]
		return finishPrinting(q, p, cmp.Or(p.ReleaseRows(ctx), explainKey(err)))
	})
	noFormatter := func() query.Formatter { return nil }
	_, err := s.Print(ctx, q, c.out, noFormatter, func(rec *query.Record, valid bool) error {
		if err := begin(); err != nil {
			return err
		}
		return s.printResult(q, p, rec, valid)
	})
	if p != nil { // The query has stopped within a file.
		err = cmp.Or(err, p.ReleaseRows(ctx))
	}
	return err
}
