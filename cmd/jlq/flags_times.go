package main

import (
	"context"
	"os"
	"strings"
	"sync"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/discover"
	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// timeCheck compares the ambiguous TIME arguments of a command with the times of its logs.
type timeCheck struct {
	arguments []grammar.Ambiguous

	mu    sync.Mutex
	times []time.Time // from the ends of the logs
}

// observe adds timestamps of a log. It is safe for concurrent use.
func (c *timeCheck) observe(times ...time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.times = append(c.times, times...)
}

// checkTimes refuses a range whose ends do not fit together. It says how a TIME argument was read if that rests on the
// machine's zone, or if it was probably meant differently. If a log is a stream, its times are known only after the command
// has read it, so the comparison with them is left in l.pendingTimes.
func (l commandLine) checkTimes() error {
	if !takes(l.cmd, "zone") {
		return nil
	}
	logs, positions := l.splitOperands()
	if l.cmd.Name() == "seek" {
		for i, position := range positions { // Its @ is optional.
			positions[i] = "@" + strings.TrimPrefix(position, "@")
		}
	}
	now, since, until := zoneOf(l.cmd).now(), l.value("since"), l.value("until")
	ranges := append(positions, l.value("offset"), l.value("before"))
	if err := grammar.CheckEnds(now, since, until, ranges...); err != nil {
		return badUsage(l.cmd, "%w", err)
	}
	if err := assumeZone(l.cmd, grammar.TimeTexts(now, since, until, ranges...)); err != nil {
		return err
	}
	check := &timeCheck{arguments: grammar.AmbiguousTimes(now, since, until, ranges...)}
	if len(check.arguments) == 0 {
		return nil
	}
	if l.cmd.Name() == "seek" {
		for i := range check.arguments {
			check.arguments[i].AsOffset = "for offset %[1]s, use 'jlq get LOG %[1]s', or -o %[1]s in cat or consume"
		}
	}

	logs = without(l.expandWildcards(l.orStdin(logs)), discover.IsOwnFile)
	if l.given("recursive") != "" {
		if found, err := discover.NewSearch(logs, frame.Auto, false, nil, nil, l.exclusion, func(*reader.Notice) {}); err == nil { // The command reports any error.
			logs = found.Paths
		}
	}
	for _, path := range logs {
		if times, known := l.timesAtEnds(l.cmd.Context(), path); known {
			check.observe(times...)
		} else {
			l.pendingTimes = check
		}
	}
	if l.pendingTimes == nil {
		l.remarkOnTimes(check)
	}
	return nil
}

// remarkOnTimes reports the first argument that does not fit the times of the logs.
func (a *app) remarkOnTimes(check *timeCheck) {
	check.mu.Lock()
	defer check.mu.Unlock()
	for _, argument := range check.arguments {
		if remark := argument.Remark(check.times); remark != "" {
			a.report("%s", remark)
			return
		}
	}
}

// timesAtEnds returns the timestamps of the first and the last records of a log. known is false for a stream, whose end
// cannot be read cheaply. The function reports no error, because the command reports any that affects it.
func (l commandLine) timesAtEnds(ctx context.Context, path string) (times []time.Time, known bool) {
	const recordsPerEnd = 20 // Some may have no timestamp.
	if info, err := os.Stat(path); l.isStdin(path) || err == nil && !info.IsDir() && !info.Mode().IsRegular() {
		return nil, false // Opening a FIFO could take its records.
	}
	input := readFlags{input: choice{value: l.value("input")}}
	log, err := query.Open(path, input.options())
	if err != nil {
		return nil, false
	}
	defer log.Close() // It was only read.
	if log.Streamed() {
		return nil, false
	}
	field := timeFieldOf(l.cmd)
	for _, take := range []query.Take{query.First(recordsPerEnd), query.Last(recordsPerEnd)} {
		q := &query.Query{Times: field.timeRange(), Take: take, OnBad: query.Skip, OptionalOffsets: true, Notify: func(query.Event) {}}
		private.Of(q).SetOnMismatch(reader.MismatchIgnore)
		for rec, err := range log.Records(ctx, q) {
			if err != nil {
				break
			}
			if t, ok := (*jsonl.Origin)(&rec.Origin).TimeOf(rec.Data, field.TimeField); ok {
				times = append(times, t)
			}
		}
	}
	return times, true
}
