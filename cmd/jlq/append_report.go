package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

const (
	invalidLinesShown = 20
	partitionsShown   = 16
)

// printAcks flushes after every batch, because a producer may be waiting for it.
func (c *appendCommand) printAcks(ids []topic.ID) (err error) {
	defer func() {
		// The signal that started a drain may have killed the reader of stdout.
		if brokenPipe(err) && c.shutdown.interrupted() != nil {
			err = nil
		}
	}()
	var line []byte
	for _, id := range ids {
		if id == ingest.NotStored {
			line = append(line[:0], '-')
		} else if id.Offset == ingest.UnknownOffset {
			line = append(line[:0], '?')
		} else if c.isTopic {
			line = id.Append(line[:0])
		} else {
			line = strconv.AppendUint(line[:0], id.Offset, 10)
		}
		if err := c.out.WriteLine(line, "\n"); err != nil {
			return err
		}
	}
	return c.out.Flush()
}

// poisonWarnings is a log handler that remembers warnings, because one may report that a writer has failed permanently.
// An idle writer logs its failure immediately, and the next append returns it again, so it would be printed twice.
type poisonWarnings struct {
	slog.Handler
	mu      sync.Mutex
	printed map[string]bool // the recent lines that have been printed
}

// isNew reports whether line has not been printed, and remembers it. A long run forgets old lines, to bound its memory.
func (h *poisonWarnings) isNew(line string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.printed[line] {
		return false
	}
	if h.printed == nil || len(h.printed) > topic.MaxPartitions {
		h.printed = map[string]bool{}
	}
	h.printed[line] = true
	return true
}

func (h *poisonWarnings) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn {
		for line := range strings.SplitSeq(r.Message, "\n") {
			h.isNew(line)
		}
	}
	return h.Handler.Handle(ctx, r)
}

// reportFailure prints err. The log must be closed, so that no warning can follow.
func (c *appendCommand) reportFailure(err error) {
	if r := &c.Result; errors.Is(err, partition.ErrKeyReused) && r.Stored == r.Repeated {
		*r = ingest.Result{Skipped: r.Skipped} // the other counts only show how far the comparison got
	}
	if errors.Is(err, partition.ErrPoisoned) || err != nil && c.isTopic && strings.Contains(err.Error(), "\n") {
		for line := range strings.SplitSeq(err.Error(), "\n") { // one per failed partition
			if c.poisoned.isNew(line) {
				c.report("%s", line)
			}
		}
		return
	}
	invalid, ok := errors.AsType[*ingest.InvalidError](err)
	if !ok {
		c.complain(err)
		if errors.Is(err, ingest.ErrSpread) {
			c.hint("give all records the same value of --key, or specify a partition, such as " + topic.PartitionPath(c.loc.String(), 0))
		}
		return
	}
	c.report("%s", invalidLineText(invalid))
	syntax, ok := errors.AsType[*partition.SyntaxError](err)
	switch {
	case !ok && len(invalid.Raw) <= int(c.max) && c.loc.MaxBytes() < int(c.max):
		c.hint("raise max_payload on every server and any max_msg_size of the stream, or use --on-bad skip to skip such records")
	case !ok && !invalid.Reframed && bytes.HasPrefix(invalid.Raw, []byte("[")):
		c.hint("use --max-record to raise the size limit, or --input array to store each element as a record")
	case !ok:
		c.hint("use --max-record to raise the size limit")
	case errors.Is(err, jsonl.ErrEmpty) && c.Expect != nil:
		c.hint(`ignoring a blank line, such as an erased record, would shift the later offsets; to store {} in its place, pipe the input through: ` +
			`perl -pe '$|=1; s/^\s*\n/{}\n/'`)
		return
	case errors.Is(err, jsonl.ErrEmpty):
		c.hint("remove --on-bad fail to ignore blank lines")
		return
	case !c.Compact && !invalid.Reframed && syntax.Position >= len(bytes.TrimSuffix(invalid.Raw, []byte("\n"))):
		c.hint("use --compact for JSON values that span several lines")
	case c.inputHint(err) != "":
		c.hint(c.inputHint(err))
	}
	if ok && !c.Compact {
		c.hint(`use --wrap-text to store lines that are not JSON as {"time":…,"msg":…}, or --on-bad skip to skip them`)
	}
}

// inputHint names the --input that would read the line that caused err, if there is one.
func (c *appendCommand) inputHint(err error) string {
	kind := jsonl.SuggestInput(err)
	if kind == "" || c.Input != frame.Auto || c.Compact {
		return ""
	}
	return "use --input " + kind + " to read such lines; see 'jlq help input'"
}

// invalidLineText describes an invalid line and shows an excerpt of it.
func invalidLineText(e *ingest.InvalidError) string {
	if errors.Is(e, jsonl.ErrEmpty) {
		return fmt.Sprintf("%s: blank line", e.Where(0))
	}
	syntax, ok := errors.AsType[*partition.SyntaxError](e)
	if !ok {
		return fmt.Sprintf("%v\n%s", e, ui.Locate(e.Raw, 0).Excerpt())
	}
	at := ui.Locate(e.Raw, syntax.Position)
	return fmt.Sprintf("%s: %s, column %d\n%s", e.Where(at.Line), syntax.Reason, at.Column, at.Excerpt())
}

// reportResult prints what was stored, skipped and dropped. variables is the clause that names the environment
// variables that set the retention limits, or "". It ends each message about dropped records.
func (c *appendCommand) reportResult(path, variables string) {
	r := &c.Result
	if r.Skipped > 0 && c.Rejects != nil {
		c.report("%s written to %s", ui.Count(r.Skipped, "invalid line"), c.onBad)
	} else if r.Skipped > 0 {
		c.report("%s skipped", ui.Count(r.Skipped, "invalid line"))
	}
	if r.Wrapped > 0 {
		c.report("%s stored as text", ui.Count(r.Wrapped, "line"))
	}
	if r.Split > 0 {
		c.report("%s split into several records to fit the size limit", ui.Count(r.Split, "line"))
	}
	var where string
	switch {
	case r.Stored == 0:
	case r.Repeated > 0:
		where = fmt.Sprintf(", %d by an earlier run and %d by this one", r.Repeated, r.Stored-r.Repeated)
	case len(r.PerPartition) > partitionsShown:
		counts := slices.Collect(maps.Values(r.PerPartition))
		where = fmt.Sprintf(" in %d partitions, %d to %d in each", len(counts), slices.Min(counts), slices.Max(counts))
	case c.isTopic:
		for _, i := range slices.Sorted(maps.Keys(r.PerPartition)) {
			where += fmt.Sprintf(", %d in partition %d", r.PerPartition[i], i)
		}
	case r.Stored == 1:
		where = fmt.Sprintf(", offset %d", r.First)
	case r.Stored == r.Next-r.First:
		where = fmt.Sprintf(", offsets %d to %d", r.First, r.Next-1)
	default:
		where = fmt.Sprintf(", at offsets between %d and %d, interleaved with other writers", r.First, r.Next-1)
	}
	c.report("%s: %s stored%s", path, ui.Records(r.Stored), where)
	if r.Uncertain != "" {
		c.report("%s: any of these records may be stored or missing; all earlier ones are stored, and no later ones", r.Uncertain)
	}
	switch local := c.loc.Can(store.Segments); { // only files are recovered
	case !r.Unknown:
	case c.Atomic && c.IdempotencyKey != "":
		c.report("%s: the whole input may have been stored; repeat the command, which stores it only if it is missing", path)
	case c.IdempotencyKey != "":
		c.report("%s: more records may have been stored; repeat the command to store the rest", path)
	case c.Atomic:
		c.report("%s: the whole input may have been stored; check the log before you repeat the command", path)
		if local {
			c.hint("before you count its records, open the log for appending: jlq append " + human.ShellPath(path) + " </dev/null")
		}
		c.hint("a command that has --idempotency-key from its first run is safe to repeat")
	case local:
		c.report("%s: more records may have been stored; the count is known once the log is reopened for appending", path)
	}
	if r.Keyless > 0 {
		c.report("%s: distributed %s without the field %s round-robin", path, ui.Records(r.Keyless), c.Key)
	}
	for _, p := range c.logs {
		r := p.Stats().Retention
		if r.Segments > 0 {
			c.report("%s: retention dropped %s with %s (%s)%s", p.Path(), ui.Count(r.Segments, "segment"), ui.Records(r.Records), ui.Bytes(r.Bytes), variables)
		} else if r.Records > 0 {
			c.report("%s: retention dropped %s%s", p.Path(), ui.Records(r.Records), variables)
		}
		for _, h := range r.Held {
			c.report("%s: retention limit exceeded: group %s still needs offset %d", p.Path(), h.Name, h.Offset)
		}
		if r.Lost > 0 {
			c.report("%s: retention dropped %s that a group had not consumed", p.Path(), ui.Records(r.Lost))
		}
		if r.Error != "" {
			c.report("%s: retention failed: %s", p.Path(), r.Error)
		}
	}
}
