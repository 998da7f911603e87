package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/group"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/grammar"
	groupfiles "example.com/jlq/internal/storage/offsets"
	"example.com/jlq/query"
)

// configureRange sets the start of a new group and the end of the run from -o, --since and --until.
func (c *consumeCommand) configureRange(cmd *cobra.Command) error {
	from, to := c.offsets.From, c.offsets.To
	if c.offsets.Single {
		c.start = c.offsets.text
	} else if from.Kind != query.AtStart || strings.Contains(c.offsets.text, "start:") {
		c.start = boundText(from)
	}
	switch {
	case c.since.text != "" && c.start != "":
		return badUsage(cmd, "-o cannot be combined with --since")
	case c.until.text != "" && to.Kind != query.AtEnd:
		return badUsage(cmd, "--until cannot be combined with an -o that has an end")
	}
	if c.since.text != "" {
		from = query.Bound{Kind: query.AtTime, Time: c.since.time}
		c.start = boundText(from)
	}
	if c.until.text != "" {
		to = query.Bound{Kind: query.AtTime, Time: c.until.time}
	}
	switch {
	case to.Kind != query.AtEnd && c.follow && !c.exitAtEnd:
		return &usageError{errors.New("consume: -f cannot be combined with --until, or with an -o that has an end"), "remove -f; consume never waits for an end"}
	case from.Kind == query.AtTime && to.Kind == query.AtTime && to.Time.Before(from.Time):
		return badUsage(cmd, "the end (%s) is before the start (%s)", zoneOf(cmd).stamp(to.Time), zoneOf(cmd).stamp(from.Time))
	}
	c.opts.Start, c.end = grammar.GroupBound(from, timeSearchOf(cmd)), grammar.GroupBound(to, timeSearchOf(cmd))
	return c.refuseOffsetsOfTopic()
}

// refuseOffsetsOfTopic returns an error if the log is a whole topic, and -o can only be meant for one of its partitions.
func (c *consumeCommand) refuseOffsetsOfTopic() error {
	if c.offsets.Partition != nil {
		log, _, err := within(c.loc, c.offsets.Partition)
		switch {
		case err != nil || log.Path() == c.loc.Path():
			return err
		case c.offsets.Single:
			return &usageError{
				err:  fmt.Errorf("consume: -o: %s is in one partition, but a new group starts in all partitions", c.offsets.text),
				hint: fmt.Sprintf("run 'jlq group reset --create %s %s %s'", human.ShellPath(c.path), c.group, human.ShellQuote(c.offsets.text)),
			}
		}
		return &usageError{
			err:  fmt.Errorf("consume: -o: %s is in one partition, but %s is the whole topic", c.offsets.text, c.path),
			hint: "to consume only that partition, give " + human.ShellPath(c.loc.Join(strconv.Itoa(c.offsets.Partition.Partition)).String()) + " as the log",
		}
	}
	place, _ := groupfiles.Locate(c.loc) // joining the group reports the error
	if !c.offsets.Single && c.offsets.HasOffset() && place.Topic != "" && place.Partition < 0 {
		return &usageError{
			err:  fmt.Errorf("%s: offset %s is ambiguous in a topic, because each partition has its own offsets", c.path, c.offsets.text),
			hint: "use times, or give one partition as the log, such as " + human.ShellPath(c.loc.Join("0").String()),
		}
	}
	return nil
}

// boundText returns one end of a range in the syntax of an OFFSET.
func boundText(b query.Bound) string {
	switch b.Kind {
	case query.AtEnd:
		return "end"
	case query.AtOffset:
		return strconv.FormatUint(b.N, 10)
	case query.BeforeEnd:
		return "-" + strconv.FormatUint(b.N, 10)
	case query.AtTime:
		return "@" + b.Time.UTC().Format(time.RFC3339Nano)
	}
	return "start"
}

// warnOfIgnoredStart warns if a flag gives the start of a group that exists already.
func (c *consumeCommand) warnOfIgnoredStart(cmd *cobra.Command) {
	if c.start == "" {
		return
	}
	// If the groups cannot be listed, Join reports why.
	if names, err := group.List(c.path, nil); err != nil || !slices.Contains(names, c.group) {
		return
	}
	ignored := "-o"
	if c.since.text != "" {
		ignored = "--since"
	} else if !c.offsets.Single {
		ignored = "the start of -o"
	}
	position := human.ShellQuote(c.start)
	if c.since.text != "" || c.offsets.From.Kind == query.AtTime {
		position = strings.TrimSpace(position + " " + jsonl.TimeFlags(timeFieldOf(cmd).TimeField))
		position += textIf(zoneOf(cmd).named != nil, " --zone "+human.ShellQuote(zoneOf(cmd).text))
	}
	c.warn(notice.FlagIgnored, c.path, "group %s already exists, so %s is ignored; run 'jlq group reset %s %[1]s %[4]s' to move it",
		c.group, ignored, human.ShellPath(c.path), position)
}
