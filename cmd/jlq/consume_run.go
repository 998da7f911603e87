package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"example.com/jlq/cmd/jlq/internal/shell"
	"github.com/spf13/cobra"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/idle"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jq"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/service/render"
	"example.com/jlq/internal/service/ui"
	groupfiles "example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

// run joins the group, delivers its messages and reports the outcome.
func (c *consumeCommand) run(cmd *cobra.Command) error {
	parent := cmd.Context()
	g, err := c.openGroup(c.loc, c.group, c.opts)
	if err != nil {
		return err
	}
	defer c.watchForNewer(c.path, c.follow)()
	c.warnOfIgnoredStart(cmd)
	ctx, cancel := context.WithCancelCause(parent)
	defer cancel(nil)
	c.out.Follow(cancel)
	if c.follow {
		c.out.WaitForSpace(parent, c.logger())
	}
	if c.where.Given() && !c.follow {
		c.events = render.NewEvents(c.ui, c.path, func() int64 { return -1 }, true)
		defer c.events.Finish()
	}
	if limit := max(c.timeout, c.idleTimeout); limit > 0 {
		c.idle = idle.NewTimer(time.Duration(limit), cancel)
		defer c.idle.Stop()
	}
	if c.timeout > 0 {
		c.idle.Start() // unlike --idle-timeout, it also limits the join
	}
	c.member, err = g.Join(ctx)
	if err != nil {
		return c.explain(err)
	}
	if c.filter != nil {
		private.Of(c.member).SetFilter(c.filter, c.follow, func(bytes int, rejected error) {
			if c.events != nil {
				c.events.Notify(query.Event{Kind: query.Scanned, Bytes: int64(bytes)})
			}
			if rejected != nil {
				c.invalid++
			}
		})
	}
	if c.idleTimeout > 0 {
		private.Of(c.member).WatchTakeover()
	}
	if c.idle != nil {
		c.idle.Unless(func() bool {
			if c.idleTimeout > 0 && private.Of(c.member).AwaitsTakeover() {
				return true // Exit code 0 would pass for a finished backlog.
			}
			if private.Of(c.member).LeftOutLetter() {
				return true
			}
			return c.member.Rotating() || private.Of(c.member).Paused() || c.exec != "" && private.Of(c.member).WaitsInOrder()
		})
	}
	if c.idleTimeout > 0 {
		c.idle.Start()
	}
	c.out.OnHangup(cancel) // after Join, so that a closed pipe still leads to a commit
	var monitor sync.WaitGroup
	if c.follow {
		monitor.Go(func() { c.monitor(ctx, cancel) })
	}

	if c.exec != "" {
		defer c.command.Close()
		pool := shell.Pool{Runner: c.command, Parallel: c.parallel, Limit: int64(c.limit), Follow: c.follow, Idle: c.idle}
		if ui.IsTerminal(c.ui.Stderr) {
			pool.Stopping = func(running int) {
				if hasType[signalError](context.Cause(ctx)) {
					c.report("waiting for %s to finish; press Ctrl-C again to stop at once", ui.Count(running, "command"))
				}
			}
		}
		err = pool.Consume(ctx, c.member, c.messages)
	} else if c.limit != 0 {
		err = c.print(ctx)
	}
	cancel(nil)
	monitor.Wait()
	if err == nil || errors.Is(err, idle.ErrTimeout) {
		err = cmp.Or(private.Of(c.member).TakeStuck(), err) // Delivery can end before it has returned this error.
	}
	if errors.Is(err, idle.ErrTimeout) && c.idleTimeout > 0 {
		err = nil
	} else if errors.Is(err, idle.ErrTimeout) && len(c.member.Partitions()) == 0 {
		lags, lagErr := g.Lag(parent)
		err = cmp.Or(lagErr, err)
		if i := slices.IndexFunc(lags, func(l group.PartitionLag) bool { return l.Member != nil }); i >= 0 {
			err = &group.HeldError{Group: c.group, Partition: lags[i].Partition, Holder: *lags[i].Member}
		}
	}
	return c.finish(err)
}

// deadReportEvery is the least time between two reports of dead letters while consume follows its log.
const deadReportEvery = time.Minute

// monitor runs beside a consumer that follows its log, until ctx is done. It reports new dead letters. It stops the
// consumer when a partition has failed for good, so that a service manager notices.
func (c *consumeCommand) monitor(ctx context.Context, stop context.CancelCauseFunc) {
	var reported time.Time
	for tick := time.Tick(100 * time.Millisecond); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		if err := c.member.Stalled(); err != nil {
			stop(&codeError{exitCode(err), fmt.Errorf("giving up, because the error persists: %v", c.explain(err))})
		}
		if time.Since(reported) >= deadReportEvery && c.reportDead() {
			reported = time.Now()
		}
	}
}

// reportDead reports the dead letters since its last report, and returns false if there are none.
func (c *consumeCommand) reportDead() bool {
	total := private.Of(c.member).DeadLettered()
	dead := total - c.deadReported
	c.deadReported = total
	if dead > 0 && c.opts.NoCommit {
		c.report("%s: skipped %s that could not be processed", c.path, ui.Records(dead))
	} else if dead > 0 {
		c.report("%s: %s dead-lettered; run 'jlq dead list -g %s %s' for details", c.path, ui.Records(dead), c.group, human.ShellPath(c.path))
	}
	return dead > 0
}

// finish leaves the group after delivery ended with err.
func (c *consumeCommand) finish(err error) error {
	if err == nil && !c.follow {
		err = private.Of(c.member).UnwrittenLetters()
	}
	if closeErr := c.member.Close(); closeErr != nil && !errors.Is(err, closeErr) {
		c.complain(c.explain(err))
		err = closeErr // a failed commit decides the exit code
	}
	c.reportDead()
	if (err == nil || errors.Is(err, idle.ErrTimeout)) && c.limit != 0 {
		// Other commands print this line, so it would otherwise seem lost.
		unterminated, readErr := inspect.Unterminated(c.loc)
		err = cmp.Or(err, readErr)
		if unterminated {
			c.report("%s: the last line will not be consumed until it ends with a newline", c.path)
		}
	}
	if c.invalid > 0 {
		c.code = max(c.code, exitInvalid)
	}
	incomplete := c.deadReported > 0 || c.ui.Notices.Gaps.Cause() != nil // A report or a notice has named the cause.
	if !c.follow && c.code == exitOK && incomplete {
		c.code = exitInvalid
	}
	if err == nil && c.code != exitOK {
		return silent(c.code)
	}
	return c.explain(err)
}

// messages yields the member's messages. It reports the errors of single partitions
// itself, because the other partitions continue.
func (c *consumeCommand) messages(ctx context.Context) iter.Seq2[*group.Message, error] {
	source := c.member.MessagesTo(ctx, c.end)
	if c.follow {
		source = c.member.Messages(ctx)
	}
	return func(yield func(*group.Message, error) bool) {
		source(func(msg *group.Message, err error) bool {
			if err != nil && hasType[*group.PartitionError](err) {
				c.report("%v", c.explain(err))
				if code := exitCode(err); code != exitUsage || c.code == exitOK {
					c.code = code
				}
				return true
			}
			return yield(msg, err)
		})
	}
}

// print prints and acks each message. It gives up a record on which --jq or
// the format fails at once, because a retry would fail too.
func (c *consumeCommand) print(ctx context.Context) error {
	defer c.printer.ReportMissingFields()
	place, err := groupfiles.Locate(c.loc)
	if err != nil {
		return err
	}
	var rec query.Record
	origin := query.Origin{Name: c.sourceName()}
	raw := c.runner == nil && c.limit < 0 && c.printer.Layout.Raw()
	for msg, err := range c.messages(ctx) {
		if err != nil {
			return err
		}
		if c.idle != nil {
			c.idle.Start()
		}
		if raw {
			err = c.out.WriteLine(private.Of(c.member).Lines(msg), "\n")
		} else {
			rec = query.Record{Data: msg.Data, Position: msg.Position, Origin: origin, ID: topic.ID{Topic: place.Topic, Partition: msg.Partition(), Offset: msg.Offset}}
			err = c.printer.PrintJQ(ctx, c.runner, &rec)
		}
		switch {
		case err == nil:
			msg.Ack()
		case recordFailed(err) && jsonl.IsBlank(msg.Data): // the group passes over those of a plain file
			msg.Ack()
			continue
		case recordFailed(err):
			private.Of(msg).Reject(err)
			c.invalid++
		default:
			if halt, ok := errors.AsType[*jq.Halt](err); ok && halt.Code == exitOK && !halt.HasValue {
				msg.Ack()
				return nil // The exit code must still show the records that failed earlier.
			}
			return cmp.Or(jqError(c.path, rec.ID, err), explainKey(err))
		}
		c.limit--
		if c.limit == 0 {
			break
		}
	}
	return nil
}

// explain adds the log's path and a hint to an error.
func (c *consumeCommand) explain(err error) error {
	if _, stdout := errors.AsType[*ui.OutputError](err); stdout || err == nil || quiet(err) {
		return err
	}
	if stuck, ok := errors.AsType[*group.StuckError](err); ok {
		problem, advice := private.Of(stuck).Parts()
		return &codeError{exitInvalid, &usageError{fmt.Errorf("%s: %s", c.path, problem), advice}}
	}
	if errors.Is(err, idle.ErrTimeout) {
		err = &codeError{exitLocked, fmt.Errorf("nothing to consume for %v", time.Duration(c.timeout))}
	}
	if one, ok := errors.AsType[*group.PartitionError](err); ok && strings.HasPrefix(one.Err.Error(), c.path) {
		err = one.Err // its path already names the partition
	}
	err = notice.WithPath(c.path, err)
	if _, unsaved := errors.AsType[*group.SaveError](err); unsaved && c.exec == "" && !errors.Is(err, store.ErrUnavailable) {
		return withRemedies(err, "", notice.Remedyf("use %s to read without saving offsets", notice.Switch("no-commit")))
	}
	return groupError(err, c.loc)
}
